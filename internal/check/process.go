package check

import (
	"context"
	"errors"
	"os"
	"slices"
	"strconv"
	"strings"
	"syscall"

	"golang.org/x/sync/singleflight"

	"murakumo/internal/check/expr"
)

func init() { newProbe["process_check"] = processCheck }

// maxProcessName is how many bytes of a process's name the kernel keeps.
const maxProcessName = 15

// processCheck succeeds if the number of matching processes is within bounds. Zombies do not count.
func processCheck(c expr.Call) Probe {
	name, isName := c.Value("process").(string)
	file, matches := "stat", func(stat string) bool { return isLiving(stat, name) }
	if !isName {
		words, match := c.Words("process"), c.Text("match")
		file, matches = "cmdline", func(line string) bool { return isCommand(line, words, match) }
	}
	return func(ctx context.Context) error {
		all, err := ofAllProcesses(ctx, file)
		if err != nil {
			return ownError(err)
		}
		count := 0
		for _, text := range all {
			if matches(text) {
				count++
			}
		}
		switch most, hasMost := c.Value("max").(int); {
		case hasMost && count > most:
			return failf("matching processes: %d, want at most %d", count, most)
		case count >= c.Int("min"):
			return nil
		case len(name) > maxProcessName:
			return failf("no process can have this name: the kernel keeps only its first %d bytes", maxProcessName)
		}
		return failf("matching processes: %d, want at least %d", count, c.Int("min"))
	}
}

// isLiving reports whether /proc/PID/stat belongs to a process with this name that is no zombie.
func isLiving(stat, name string) bool {
	begin, end := strings.IndexByte(stat, '('), strings.LastIndexByte(stat, ')')
	return begin >= 0 && end > begin && stat[begin+1:end] == name && !strings.HasPrefix(stat[end:], ") Z")
}

// isCommand reports whether /proc/PID/cmdline has these words.
func isCommand(line string, want []string, match string) bool {
	words := strings.Split(strings.TrimSuffix(line, "\x00"), "\x00")
	last := len(want) - 1
	switch {
	case len(words) < len(want), match == "exact" && len(words) > len(want):
		return false
	case match == "initial" && last > 0:
		return slices.Equal(words[:last], want[:last]) && strings.HasPrefix(words[last], want[last])
	}
	return slices.Equal(words[:len(want)], want)
}

// processScans lets checks share a scan. Reading a command line blocks while its process hangs in
// the kernel, and each further scan would leave another thread there.
var processScans singleflight.Group

// ofAllProcesses returns a file of each process in /proc.
func ofAllProcesses(ctx context.Context, file string) ([]string, error) {
	scan := processScans.DoChan(file, func() (any, error) {
		entries, err := os.ReadDir("/proc")
		var all []string
		for _, entry := range entries {
			if _, err := strconv.Atoi(entry.Name()); err != nil {
				continue
			}
			text, failed := os.ReadFile("/proc/" + entry.Name() + "/" + file)
			if failed == nil {
				all = append(all, string(text))
			} else if errors.Is(failed, syscall.EMFILE) || errors.Is(failed, syscall.ENFILE) { // otherwise it has ended
				err = failed
			}
		}
		return all, err
	})
	select {
	case result := <-scan:
		if result.Err != nil {
			return nil, cannotTell(ownError(result.Err))
		}
		return result.Val.([]string), nil
	case <-ctx.Done():
		return nil, ctx.Err()
	}
}
