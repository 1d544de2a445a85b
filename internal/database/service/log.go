package service

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"os"
	"os/exec"
	"strings"
	"time"

	"murakumo/internal/database/datadir"
)

// This file finds out why a server does not start. systemctl only says where to look.

// maxLogRead is how much of the log of a start is read.
const maxLogRead = 64 << 10

// Failure returns why the server does not start: the last error in its log, or what is known without that.
func (s Service) Failure(what string) error {
	why := s.Last.Find(s.Unit, s.Explain)
	return fmt.Errorf("%s does not start: %s: see %s", s.Name, cmp.Or(why, what), s.logs())
}

// Find returns what a function finds in the log since the start, or in the journal of the unit.
func (s *Start) Find(unit string, find func(log []byte) string) string {
	found := find(s.Read())
	if found == "" && HasSystemd() { // the server has not begun its own log yet, or has none
		found = find(journal(unit, s.at))
	}
	return found
}

// logs returns where a person reads why the server does not run.
func (s Service) logs() string {
	if !HasSystemd() {
		return strings.Join(s.Log(), " and ")
	}
	places := []string{"journalctl -u " + s.Unit}
	for _, file := range s.Log() {
		if length(file) > 0 {
			places = append(places, file)
		}
	}
	return strings.Join(places, " and ")
}

// length returns how long a log is, 0 without one.
func length(file string) int64 {
	info, err := os.Stat(file)
	if err != nil {
		return 0
	}
	return info.Size()
}

// Read returns the end of each file of the log, at most what was written since the start.
func (s *Start) Read() (text []byte) {
	if s.log == nil { // there was none
		return nil
	}
	_ = s.owner.Do(func() error {
		for _, file := range s.log() { // the server can have begun another one
			text = append(text, readFrom(file, s.lengths[file])...)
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
	text, _ := io.ReadAll(io.NewSectionReader(f, max(begin, info.Size()-maxLogRead), maxLogRead))
	return text
}

// journalTime is how long the journal may take: another host can take over meanwhile.
const journalTime = time.Second

// journal returns the newest lines of a systemd unit since a time, none if the journal does not answer soon.
func journal(unit string, since time.Time) []byte {
	ctx, cancel := context.WithTimeout(context.Background(), journalTime)
	defer cancel()
	found := make(chan []byte, 1)
	go func() { // a program that waits for a disk does not end when it is killed
		text, _ := exec.CommandContext(ctx, "journalctl", "--unit="+unit, fmt.Sprintf("--since=@%d", since.Unix()), "--lines=200", "--output=cat").Output()
		found <- text
	}()
	select {
	case text := <-found:
		return text
	case <-ctx.Done():
		return nil
	}
}
