package service

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"os"
	"strings"
	"time"

	"murakumo/internal/database/datadir"
	"murakumo/internal/host/systemd"
	"murakumo/internal/lib/shell"
)

// This file finds out why a server does not start. systemctl only points to the logs.

// maxLogRead is how much of the log of a start is read.
const maxLogRead = 64 << 10

// journalTimeout is how long the journal may take after a start: another host can take over meanwhile.
const journalTimeout = time.Second

// FailedStart is what is known about a start that has failed.
type FailedStart struct {
	Reason  string // from Explain, or else from the start command
	Log     []byte // the text that Explain has read last
	Sources string // where an operator finds the whole log
}

// Failure returns why the server does not start: the last error in its log, or else fallback.
func (s Service) Failure(fallback string) error {
	var failed FailedStart
	why := s.LastStart.Find(s.Unit, func(log []byte) string {
		failed.Log = log
		return s.Explain(log)
	})
	failed.Reason = cmp.Or(why, fallback)
	failed.Sources = s.logs()
	if s.Diagnose != nil {
		return s.Diagnose(failed).Err()
	}
	return fmt.Errorf("%s does not start: %s: see %s", s.Name, failed.Reason, failed.Sources)
}

// Find applies find to the log since the start. If that yields nothing, it tries the journal of the
// unit.
func (s *LogPosition) Find(unit string, find func(log []byte) string) string {
	found := find(s.Read())
	if found == "" && systemd.Runs() { // the server has not begun its own log yet, or has none
		ctx, cancel := context.WithTimeout(context.Background(), journalTimeout)
		defer cancel()
		found = find(systemd.LinesSince(ctx, unit, s.at))
	}
	return found
}

// logs returns where an operator finds out why the server does not run.
func (s Service) logs() string {
	if !systemd.Runs() {
		return shell.List(s.Log(), " and ")
	}
	sources := []string{"journalctl -u " + string(shell.Word(s.Unit))}
	for _, file := range s.Log() {
		if fileSize(file) > 0 {
			sources = append(sources, shell.Shown(file))
		}
	}
	return strings.Join(sources, " and ")
}

// fileSize returns the size of a file, or 0 if it is missing.
func fileSize(file string) int64 {
	info, err := os.Stat(file)
	if err != nil {
		return 0
	}
	return info.Size()
}

// Read returns the end of each file of the log, at most what was written since the start.
func (s *LogPosition) Read() (text []byte) {
	if s.log == nil { // there was no start
		return nil
	}
	_ = s.owner.Do(func() error {
		for _, file := range s.log() { // the server can have begun a new file
			text = append(text, readFrom(file, s.sizes[file])...)
		}
		return nil
	})
	return text
}

func readFrom(file string, begin int64) []byte {
	f, err := datadir.Open(file)
	if err != nil {
		return nil
	}
	defer f.Close()
	info, err := f.Stat()
	if err != nil {
		return nil
	}
	if info.Size() < begin { // it was rotated
		begin = 0
	}
	begin = max(begin, info.Size()-maxLogRead)
	text, _ := io.ReadAll(io.NewSectionReader(f, begin, maxLogRead))
	return text
}
