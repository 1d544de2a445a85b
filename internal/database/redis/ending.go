package redis

import (
	"context"
	"io"
	"os"
	"path"
	"regexp"
	"strings"
	"time"

	"murakumo/internal/database"
	"murakumo/internal/database/service"
	"murakumo/internal/host/systemd"
	"murakumo/internal/lib/clue"
)

// This file reads from the log why the server has ended. A line only chooses among known words.

// MarkLog is part of [program.Builtin].
func (c *controller) MarkLog(ctx context.Context) func(context.Context) database.Ending {
	since := time.Now()
	s, _ := c.config.read(ctx) // without a log file, systemd may still know
	_, size := readLog(ctx, s, 0)
	return func(ctx context.Context) database.Ending {
		trace := service.Trace{Product: productName(c.config.path), Since: since, Parse: parseEnding}
		if systemd.Runs() {
			trace.Unit = c.unit.find(ctx)
		}
		trace.Log = func() []byte {
			text, _ := readLog(ctx, s, size)
			return text
		}
		return trace.Ending(ctx)
	}
}

// productName returns the name of the server that has a configuration file.
func productName(config string) string {
	if strings.Contains(config, "valkey") {
		return "Valkey"
	}
	return "Redis"
}

// maxCrashLog is how much of the log is read. The report of a crash begins with its reason.
const maxCrashLog = 64 << 10

// readLog returns the log from an offset, and its size. It returns nothing if it cannot read it.
func readLog(ctx context.Context, s settings, from int64) (text []byte, size int64) {
	type excerpt struct {
		text []byte
		size int64
	}
	if !path.IsAbs(s.logFile) {
		return nil, 0
	}
	read, _ := abandonable(ctx, func() (x excerpt, err error) {
		f, _, err := open(s.logFile, os.O_RDONLY, s.writers)
		if err != nil {
			return x, err
		}
		defer f.Close()
		if x.size, err = f.Seek(0, io.SeekEnd); x.size < from { // it was rotated
			from = 0
		}
		if err == nil {
			x.text, err = io.ReadAll(io.NewSectionReader(f, from, maxCrashLog))
		}
		return x, err
	})
	return read.text, read.size
}

var (
	// serverLine matches a line of the main process. The end of a child that saves data is no crash.
	serverLine  = regexp.MustCompile(`^\d+:[MS] .{0,30}? [#*] (.*)`)
	fatalSignal = regexp.MustCompile(`^\w+ [\w.-]+ crashed by signal: (\d+)`)
	givesUp     = regexp.MustCompile(`^Can't (recover from AOF write error|persist AOF for fsync error)`)
)

// parseEnding returns the first ending in a log.
func parseEnding(log []byte) (found database.Ending) {
	previous := ""
	for line := range strings.Lines(string(log)) {
		match := serverLine.FindStringSubmatch(line)
		if match == nil {
			continue
		}
		text := match[1]
		switch signal := fatalSignal.FindStringSubmatch(text); {
		case signal != nil:
			return service.Crash(service.Signal(signal[1]))
		case givesUp.MatchString(text):
			return service.Crash(clue.SystemError(text), clue.SystemError(previous), "it could not write its append-only file")
		case strings.HasPrefix(text, "Out Of Memory allocating"):
			return service.Crash("out of memory")
		case strings.Contains(text, "is now ready to exit, bye bye"):
			return database.Ending{Kind: database.ShutDown}
		}
		previous = text
	}
	return found
}
