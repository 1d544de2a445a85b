package machine

import (
	"fmt"
	"os"
	"strconv"
	"strings"
)

// PacketsReceived returns how many packets have arrived at the interfaces of this machine, other than loopback. That includes those
// that a firewall has dropped.
func PacketsReceived() (uint64, error) {
	table, err := os.ReadFile("/proc/self/net/dev") // unlike /proc/net, it is there with ProcSubset=pid of systemd
	if err != nil {
		return 0, err
	}
	return sumReceived(string(table))
}

func sumReceived(table string) (sum uint64, err error) {
	for line := range strings.Lines(table) {
		name, counters, isInterface := strings.Cut(line, ":")
		if !isInterface || strings.TrimSpace(name) == "lo" {
			continue
		}
		_, rest, _ := strings.Cut(strings.TrimSpace(counters), " ") // the bytes come first
		word, _, _ := strings.Cut(strings.TrimSpace(rest), " ")
		packets, err := strconv.ParseUint(word, 10, 64)
		if err != nil {
			return 0, fmt.Errorf("read the packets that %s has received: %w", strings.TrimSpace(name), err)
		}
		sum += packets
	}
	return sum, nil
}
