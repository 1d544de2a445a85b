package dbreport

import (
	"fmt"
	"strings"
	"time"
)

// Progress is how far a long operation is. No decision depends on it.
type Progress struct {
	Work Work `json:"work"`
	Unit Unit `json:"unit"`
	// Total is an estimate that grows while clients write; 0: unknown.
	Done  uint64 `json:"done"`
	Total uint64 `json:"total,omitempty"`
	// Rate is the recent amount per second. Left is the estimated time in seconds; 0: unknown.
	Rate float64 `json:"rate"`
	Left float64 `json:"left,omitempty"`
}

// Work is a kind of long operation.
type Work string

// The kinds of work.
const (
	WorkCopy    Work = "copy"
	WorkRewind  Work = "rewind"
	WorkCatchUp Work = "catch-up"
)

// Unit is what work is counted in.
type Unit string

// The units.
const (
	Bytes        Unit = "bytes"
	Transactions Unit = "transactions"
)

// format returns an amount as text, such as "12.5 MB".
func (u Unit) format(n float64) string {
	if u != Bytes {
		return fmt.Sprintf("%.0f %s", n, u)
	}
	prefix := "kMGT"
	for n /= 1000; n >= 1000 && len(prefix) > 1; n /= 1000 {
		prefix = prefix[1:]
	}
	return fmt.Sprintf("%.1f %cB", n, prefix[0])
}

// String returns a text such as "275.0 MB of 1.0 GB, 12.5 MB/s, 58s left".
func (p Progress) String() string {
	parts := []string{p.Unit.format(float64(p.Done))}
	switch {
	case p.Work == WorkCatchUp:
		parts[0] = p.Unit.format(float64(p.Total-p.Done)) + " behind"
	case p.Total > 0:
		parts[0] += " of " + p.Unit.format(float64(p.Total))
	}
	if p.Rate > 0 {
		parts = append(parts, p.Unit.format(p.Rate)+"/s")
	}
	if p.Left > 0 {
		parts = append(parts, max(time.Second, time.Duration(p.Left)*time.Second).String()+" left")
	}
	return strings.Join(parts, ", ")
}

// rateWindow is the time over which a rate is measured.
const rateWindow = 20 * time.Second

// Meter computes a [Progress] from a series of samples. The zero value has no samples.
type Meter struct {
	Work    Work
	Unit    Unit
	samples []sample // the oldest first
}

type sample struct {
	at          time.Time
	done, total uint64
}

func (s sample) remaining() float64 { return float64(s.total) - float64(s.done) }

// Record adds a sample.
func (m *Meter) Record(now time.Time, done, total uint64) {
	if n := len(m.samples); n > 0 && done < m.samples[n-1].done { // the work has begun again
		m.samples = nil
	}
	for len(m.samples) > 1 && now.Sub(m.samples[1].at) >= rateWindow {
		m.samples = m.samples[1:]
	}
	if total > 0 {
		total = max(total, done)
	}
	m.samples = append(m.samples, sample{at: now, done: done, total: total})
}

// Progress returns the current progress, or nil without samples. After rateWindow without a
// sample, the work counts as stalled.
func (m *Meter) Progress(now time.Time) *Progress {
	if len(m.samples) == 0 {
		return nil
	}
	first, last := m.samples[0], m.samples[len(m.samples)-1]
	p := &Progress{Work: m.Work, Unit: m.Unit, Done: last.done, Total: last.total}
	seconds := last.at.Sub(first.at).Seconds()
	if seconds < 1 || now.Sub(last.at) >= rateWindow {
		return p
	}
	p.Rate = float64(last.done-first.done) / seconds
	gained := first.remaining() - last.remaining() // the total can grow faster than the work is done
	if gained > 0 && first.total > 0 {
		p.Left = last.remaining() * seconds / gained
	}
	return p
}
