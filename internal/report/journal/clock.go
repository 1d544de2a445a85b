package journal

import (
	"sync"
	"time"
)

// This file keeps steps of the wall clock out of the past. An entry has the time since its boot, which
// counts a suspension and no step. It leaves the journal at that distance from the wall time of the boot.

const (
	// minStep is the smallest change of the wall clock that counts as a step.
	minStep = 500 * time.Millisecond
	// bootDigits is how much of the ID of a boot each line has.
	bootDigits = 8
)

// Stamp is a time by the clock of a boot. Stored data of 0.11 have none.
type Stamp struct {
	Boot   string  `json:"boot,omitempty"`   // differs after each boot of the machine
	Uptime float64 `json:"uptime,omitempty"` // in seconds
}

func (s Stamp) uptime() time.Duration {
	return time.Duration(s.Uptime * float64(time.Second)).Round(time.Millisecond)
}

// clock is that of the present boot. Without [Journal.SetClock] it has only the wall time.
type clock struct {
	mu     sync.Mutex // guards all fields
	boot   string
	uptime func() time.Duration
	// first is the wall time of the boot as it was at the start, and booted as it is now.
	first, booted time.Time
}

// SetClock sets the ID of this boot, and the source of CLOCK_BOOTTIME. Call it before Run.
func (j *Journal) SetClock(boot string, uptime func() time.Duration) {
	c := &j.clock
	c.mu.Lock()
	c.boot, c.uptime = boot[:min(len(boot), bootDigits)], uptime
	c.first = time.Now().Add(-uptime()).UTC().Truncate(time.Millisecond)
	c.booted = c.first
	c.mu.Unlock()
	j.mu.Lock()
	defer j.mu.Unlock()
	_, j.booted = c.read()
}

// read returns the ID of this boot, and when it began by the present wall clock.
func (c *clock) read() (boot string, booted time.Time) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.uptime == nil {
		return "", booted
	}
	now := time.Now()
	booted = now.Add(-c.uptime()).UTC().Truncate(time.Millisecond)
	if isExact := time.Since(now) < minStep/10; isExact && booted.Sub(c.booted).Abs() >= minStep {
		c.booted = booted
	}
	return c.boot, c.booted
}

// steady returns what the wall clock would show if nobody had set it since the start.
func (c *clock) steady() time.Time {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.uptime == nil {
		return time.Now()
	}
	return c.first.Add(c.uptime())
}

// stamp sets the time of an entry by the clock of this boot. Callers hold mu.
func (j *Journal) stamp(e *Entry) {
	if boot, booted := j.clock.read(); boot != "" && e.Boot == "" {
		e.Stamp = Stamp{Boot: boot, Uptime: float64(e.Time.Sub(booted).Milliseconds()) / 1000}
	}
}

// noteStep adds an entry if the wall clock was set. So the file has the last wall time of each boot. Callers hold mu.
func (j *Journal) noteStep() {
	if _, booted := j.clock.read(); !booted.Equal(j.booted) {
		step := booted.Sub(j.booted)
		j.booted = booted
		j.edition += 2 // all times have changed
		j.add(Entry{Time: time.Now(), Event: ClockSet, Seconds: step.Seconds()})
	}
}

// boots has by its ID when each boot began, by its last known wall time.
type boots map[string]time.Time

// learn takes the entries in the order in which they were written.
func (b boots) learn(e Entry) {
	if e.Boot != "" {
		b[e.Boot] = e.Time.Add(-e.uptime())
	}
}

// place corrects the times of entries that were written before a step.
func (b boots) place(entries []Entry) []Entry {
	for i := range entries {
		if booted, isKnown := b[entries[i].Boot]; isKnown {
			entries[i].Time = booted.Add(entries[i].uptime())
		}
	}
	return entries
}
