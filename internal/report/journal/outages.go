package journal

import (
	"context"
	"encoding/json"
	"log/slog"
	"path/filepath"
	"sync"
	"time"

	"murakumo/internal/core/sighting"
)

const (
	// outagesName is the file beside the journal.
	outagesName = "outages.jsonl"
	// outagesFormat is that of its lines. Raise it if a field gets another meaning.
	outagesFormat = 1
	// maxOutagesFile is the size at which the file is written again, without the lines that later ones have replaced.
	maxOutagesFile = 12 << 20
	// maxForeign is how many bytes of lines with a later format are kept.
	maxForeign = 4 << 20
)

// Outages is the archive of this host, with its file. No user waits for the disk. Many goroutines may use it.
type Outages struct {
	file  *file
	clock *clock

	mu      sync.Mutex // guards what follows
	archive *sighting.Archive
	boot    string
	booted  time.Time // the wall time of that boot, to which the times of the archive belong
	foreign []byte    // the lines of later releases
}

// storedItem is a line of the file.
type storedItem struct {
	Format int `json:"format"`
	// Booted is the wall time of Boot when the line was written. It has changed if the clock was set since then.
	Boot   string    `json:"boot,omitempty"`
	Booted time.Time `json:"booted,omitzero"`
	sighting.Item
}

func newOutages(o Options, c *clock) *Outages {
	if o.Path != "" {
		o.Path = outagesPath(o.Path)
	}
	s := &Outages{clock: c, archive: new(sighting.Archive)}
	s.file = newFile(o, maxOutagesFile, s.content)
	return s
}

// Use calls f with the archive, in the times of the present wall clock. What f changes is written later.
func (s *Outages) Use(f func(*sighting.Archive)) {
	s.mu.Lock()
	defer s.mu.Unlock()
	boot, booted := s.clock.read()
	if boot == s.boot && !booted.Equal(s.booted) {
		s.archive = s.archive.Shifted(booted.Sub(s.booted), time.Now())
	}
	s.boot, s.booted = boot, booted
	f(s.archive)
	switch news, isWhole := s.archive.Changes(); {
	case s.file.opts.Path == "":
	case isWhole:
		s.file.outdate()
		s.file.wake.Set()
	case len(news) > 0:
		s.file.add(encodeItems(news, boot, booted))
	}
}

func encodeItems(items []sighting.Item, boot string, booted time.Time) (text []byte) {
	for _, item := range items {
		s := storedItem{Format: outagesFormat, Item: item}
		if !item.IsOfEarlierBoot {
			s.Boot, s.Booted = boot, booted
		}
		if line, err := json.Marshal(s); err == nil { // it fails for a year above 9999
			text = append(append(text, line...), '\n')
		}
	}
	return text
}

// content returns all lines, for the file.
func (s *Outages) content() []byte {
	s.mu.Lock()
	items, foreign := s.archive.Items(), s.foreign
	boot, booted := s.boot, s.booted
	s.file.restart()
	s.mu.Unlock()
	return append(encodeItems(items, boot, booted), foreign...)
}

// Run reads the outages of earlier runs, and then writes new ones until ctx is done. The journal reports
// a disk that refuses. It returns nil, and may be called once.
func (s *Outages) Run(ctx context.Context) error {
	s.file.beside(func() {
		s.load()
		s.file.follow(ctx, s.file.flush, nil, nil)
	}, func() { <-ctx.Done() })
	return nil
}

// load replaces the archive by the file. The logs still have what was judged meanwhile.
func (s *Outages) load() {
	boot, booted := s.clock.read()
	archive, foreign, hasStepped := restore(s.file.read(), boot, booted)
	s.mu.Lock()
	defer s.mu.Unlock()
	s.archive, s.foreign = archive, foreign
	s.boot, s.booted = boot, booted
	if pending, stale := s.file.restart(); stale || len(pending) > 0 || hasStepped { // after another boot, only the file knows of a step
		s.file.outdate()
	}
}

// ReadOutages returns the outages that are stored beside a journal, if it can read them. It needs no daemon.
func ReadOutages(journal string) *sighting.Archive {
	archive, _, _ := restore(newFile(Options{Path: outagesPath(journal), Log: slog.New(slog.DiscardHandler)}, 0, nil).read(), "", time.Time{})
	return archive
}

func outagesPath(journal string) string { return filepath.Join(filepath.Dir(journal), outagesName) }

// restore returns the archive in some lines, the lines of later releases, and whether the clock of a boot was set since one was written.
func restore(lines [][]byte, boot string, booted time.Time) (archive *sighting.Archive, foreign []byte, hasStepped bool) {
	archive = new(sighting.Archive)
	for _, line := range lines {
		var stored storedItem
		switch err := json.Unmarshal(line, &stored); {
		case stored.Format > outagesFormat && line[len(line)-1] == '\n' && len(foreign) < maxForeign:
			foreign = append(foreign, line...)
		case err != nil, stored.Format != outagesFormat:
		case stored.Boot == boot:
			hasStepped = hasStepped || !stored.Booted.Equal(booted)
			archive.Restore(stored.Item, booted.Sub(stored.Booted), time.Now())
		default:
			stored.IsOfEarlierBoot = true
			archive.Restore(stored.Item, 0, time.Now())
		}
	}
	return archive, foreign, hasStepped
}
