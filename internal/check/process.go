package check

import (
	"context"
	"errors"
	"os"
	"slices"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"time"

	"golang.org/x/sync/singleflight"

	"murakumo/internal/check/expr"
	"murakumo/internal/lib/procstat"
)

func init() { newProbe["process_check"] = processes.check }

// maxProcessName is how many bytes of a process's name the kernel keeps.
const maxProcessName = 15

// check succeeds if the number of matching processes is within bounds. Zombies do not count. A process that hangs matters only
// if it could change the result.
func (p *processFiles) check(c expr.Call) Probe {
	name, isName := c.Value("process").(string)
	file, matches := "stat", func(stat string) bool { return isLiving(stat, name) }
	if !isName {
		words, match := c.Words("process"), c.Text("match")
		file, matches = "cmdline", func(line string) bool { return isCommand(line, words, match) }
	}
	return func(ctx context.Context) error {
		all, err := p.ofAll(ctx, file)
		if err != nil {
			return err
		}
		count := 0
		for _, text := range all.texts {
			if matches(text) {
				count++
			}
		}
		switch most, hasMost := c.Value("max").(int); {
		case hasMost && count > most:
			return failf("matching processes: %d, want at most %d", count, most)
		case hasMost && count+all.hanging > most, count < c.Int("min") && count+all.hanging >= c.Int("min"):
			return cannotTell(failf("matching processes: %d, and %d that cannot be read", count, all.hanging))
		case count >= c.Int("min"):
			return nil
		case len(name) > maxProcessName:
			return failf("no process can have this name: the kernel keeps only its first %d bytes", maxProcessName)
		}
		return failf("matching processes: %d, want at least %d", count, c.Int("min"))
	}
}

// isLiving reports whether /proc/PID/stat belongs to a process with this name that is no zombie.
func isLiving(text, name string) bool {
	if !strings.Contains(text, name) { // each check looks at each process, and parsing costs more
		return false
	}
	stat, err := procstat.Parse(text)
	return err == nil && stat.Name == name && !stat.IsZombie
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

// processFiles reads a file of each process. That blocks while the process hangs in the kernel, and nothing can end the call.
type processFiles struct {
	read    func(path string) ([]byte, error)
	scans   singleflight.Group // checks share a scan
	reading sync.Map           // the paths whose read has not returned
}

var processes = &processFiles{read: os.ReadFile}

// hangsAfter is how long a scan waits for one process.
const hangsAfter = time.Second

// processScan has the files of all processes, except those that hang.
type processScan struct {
	texts   []string
	hanging int
}

var errHangs = errors.New("the process hangs")

// ofAll returns a file of each process in /proc. It cannot tell after half of the time that is left: a timeout would count as a
// failure of the service.
func (p *processFiles) ofAll(ctx context.Context, file string) (processScan, error) {
	var late <-chan time.Time
	if deadline, ok := ctx.Deadline(); ok {
		late = time.After(time.Until(deadline) / 2)
	}
	select {
	case result := <-p.scans.DoChan(file, func() (any, error) { return p.scan(file) }):
		if result.Err != nil {
			return processScan{}, cannotTell(ownError(result.Err))
		}
		return result.Val.(processScan), nil
	case <-late:
		return processScan{}, cannotTell(failf("reading the list of processes takes too long"))
	case <-ctx.Done():
		return processScan{}, ownError(ctx.Err())
	}
}

func (p *processFiles) scan(file string) (all processScan, _ error) {
	entries, err := os.ReadDir("/proc")
	if err != nil {
		return all, err
	}
	for _, entry := range entries {
		if _, err := strconv.Atoi(entry.Name()); err != nil {
			continue
		}
		switch text, err := p.ofOne("/proc/" + entry.Name() + "/" + file); {
		case err == nil:
			all.texts = append(all.texts, string(text))
		case errors.Is(err, errHangs):
			all.hanging++
		case errors.Is(err, syscall.EMFILE), errors.Is(err, syscall.ENFILE): // otherwise it has ended
			return all, err
		}
	}
	return all, nil
}

// ofOne returns a file, or errHangs. It leaves at most one thread in the kernel for each file.
func (p *processFiles) ofOne(path string) ([]byte, error) {
	if _, isBusy := p.reading.LoadOrStore(path, true); isBusy {
		return nil, errHangs
	}
	var text []byte
	done := make(chan error, 1)
	go func() {
		var err error
		text, err = p.read(path)
		p.reading.Delete(path)
		done <- err
	}()
	select {
	case err := <-done:
		return text, err
	case <-time.After(hangsAfter):
		return nil, errHangs
	}
}
