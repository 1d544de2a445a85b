package main

import (
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"time"

	"murakumo/test/lab"
)

// idle returns the share of one CPU that the programs of the active host and of a standby use, and
// the packets and the memory of the active host.
func (c *cluster) idle(active *host) []string {
	standby := c.hosts[(slices.Index(c.hosts, active)+1)%len(c.hosts)]
	packets, cpu, other := active.packets(), active.cpu(), standby.cpu()
	time.Sleep(*period)
	share := func(used time.Duration) string { return fmt.Sprintf("%.2f %%", 100*used.Seconds()/period.Seconds()) }
	return []string{
		share(active.cpu() - cpu), share(standby.cpu() - other),
		fmt.Sprintf("%.0f", float64(active.packets()-packets)/period.Seconds()), fmt.Sprintf("%d MB", active.memory()>>20),
	}
}

// busy returns how many addresses leave their host or come to a second one while two programs for each CPU compute.
func (c *cluster) busy(*host) []string {
	left, came := c.watch(func(*moves) {
		for range 2 * runtime.NumCPU() {
			defer c.Switch.Start("sh", "-c", "while :; do :; done").Kill()
		}
		time.Sleep(*period)
	})
	maps.Copy(left, came)
	return []string{strconv.Itoa(len(left))}
}

// stop stops the program of the active host. It returns the median and the longest time in which
// no host had an address, and the time until other hosts had all.
func (c *cluster) stop(active *host) []string {
	n, all := len(active.held()), ""
	left, came := c.watch(func(m *moves) {
		start := time.Now()
		lab.Must(active.agent.Signal(syscall.SIGTERM))
		all = m.await(n, start)
		for active.agent.Signal(syscall.Signal(0)) == nil && time.Since(start) < patience {
			time.Sleep(100 * time.Millisecond)
		}
		active.agent = nil
	})
	var gaps []time.Duration
	for ip, at := range came {
		if !left[ip].IsZero() {
			gaps = append(gaps, at.Sub(left[ip]))
		}
	}
	if len(gaps) < n {
		return []string{"never", "never", all}
	}
	slices.Sort(gaps)
	return []string{seconds(gaps[len(gaps)/2]), seconds(gaps[len(gaps)-1]), all}
}

// death cuts the active host off and kills it, and returns the time until other hosts have all its addresses.
func (c *cluster) death(active *host) (back []string) {
	n := len(active.held())
	c.watch(func(m *moves) {
		start := time.Now()
		active.Unplug()
		active.Kill()
		back = []string{m.await(n, start)}
	})
	return back
}

// processes returns the folders in /proc of the program and its children.
func (h *host) processes() []string {
	all := []string{fmt.Sprint("/proc/", h.agent.Pid)}
	for _, children := range read(all[0] + "/task/*/children") {
		for _, pid := range children {
			all = append(all, "/proc/"+pid)
		}
	}
	return all
}

// cpu returns the time that the program has used.
func (h *host) cpu() (sum time.Duration) {
	for _, p := range h.processes() {
		for _, thread := range read(p + "/task/*/schedstat") {
			sum += time.Duration(number(thread[0]))
		}
	}
	return sum
}

// memory returns the resident bytes of the program.
func (h *host) memory() (sum int) {
	for _, p := range h.processes() {
		sum += number(read(p + "/statm")[0][1]) * os.Getpagesize()
	}
	return sum
}

// packets returns how many the host has sent.
func (h *host) packets() int {
	return number(lab.Run("ip", "netns", "exec", h.NS, "cat", "/sys/class/net/eth0/statistics/tx_packets"))
}

// read returns the words of each file that matches a pattern.
func read(pattern string) (all [][]string) {
	files, _ := filepath.Glob(pattern)
	for _, file := range files {
		if text, err := os.ReadFile(file); err == nil { // a thread may have ended
			all = append(all, strings.Fields(string(text)))
		}
	}
	return all
}

func number(text string) int {
	n, err := strconv.Atoi(strings.TrimSpace(text))
	lab.Must(err)
	return n
}
