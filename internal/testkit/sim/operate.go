package sim

import (
	"net/netip"
	"slices"
	"strings"
	"sync"
	"time"

	"murakumo/internal/config"
)

// lines is a log in memory.
type lines struct {
	mu  sync.Mutex // guards all
	all []line
}

type line struct {
	at   time.Time
	text string
}

func (l *lines) Write(p []byte) (int, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.all = append(l.all, line{time.Now(), string(p)})
	return len(p), nil
}

// Logged returns the times of the host's log lines since a time that contain the text.
func (h *Host) Logged(since time.Time, text string) []time.Time {
	h.log.mu.Lock()
	defer h.log.mu.Unlock()
	var at []time.Time
	for _, l := range h.log.all {
		if !l.at.Before(since) && strings.Contains(l.text, text) {
			at = append(at, l.at)
		}
	}
	return at
}

// Log returns the host's log since a time.
func (h *Host) Log(since time.Time) string {
	h.log.mu.Lock()
	defer h.log.mu.Unlock()
	var all strings.Builder
	for _, l := range h.log.all {
		if !l.at.Before(since) {
			all.WriteString(l.text)
		}
	}
	return all.String()
}

// Edit changes the host's file. The next start or reload reads it; the running configuration does not change.
func (h *Host) Edit(edit func(*config.Config)) {
	next := *h.cfg
	next.Aliases = slices.Clone(next.Aliases)
	next.HealthChecks = slices.Clone(next.HealthChecks)
	next.ActivityChecks = slices.Clone(next.ActivityChecks)
	next.Duties = slices.Clone(next.Duties)
	edit(&next)
	h.cfg = &next
}

// File returns the contents of the host's file. Do not change them; see Edit.
func (h *Host) File() *config.Config { return h.cfg }

// Disk returns the host's working-dir.
func (h *Host) Disk() string { return h.dir }

// Reload makes the running daemon read the file again.
func (h *Host) Reload() error {
	return h.Core().Reload(func() (*config.Config, error) { return h.cfg, nil })
}

// Slow sets the response time of the host's service.
func (h *Host) Slow(d time.Duration) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.slow = d
}

// HangHooks makes the host's hooks run until hook-timeout without any effect.
func (h *Host) HangHooks() { h.setHang(true) }

// MendHooks ends that for the hooks that start from now on.
func (h *Host) MendHooks() { h.setHang(false) }

func (h *Host) setHang(hang bool) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.hang = hang
}

// Stall lets the daemon stand still for a time, and returns then: it decides and sends nothing, and
// the kernel removes its VIP after 5 s.
func (h *Host) Stall(d time.Duration) {
	h.mu.Lock()
	if h.stalled = time.Now().Add(d); d >= kernelKeeps {
		h.expired = h.stalled
	}
	h.mu.Unlock()
	h.c.Net.Pause(h.Addr, d)
	h.c.World.expireVIP(h.Addr, kernelKeeps)
	time.Sleep(d)
	h.c.World.keepVIP(h.Addr)
}

// StallDuties lets only the duties of the daemon stand still for a time, and returns at once.
// With a shorter [Network.Pause], it is a standstill after which the duties wake last.
func (h *Host) StallDuties(d time.Duration) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.stalled = time.Now().Add(d)
}

// FailHooks makes the host's on-activate fail, or succeed again.
func (h *Host) FailHooks(fail bool) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.fail = fail
}

// Unplug takes the host's network link down. plug brings it back.
func (h *Host) Unplug() (plug func()) {
	up := h.linkDown(&h.unplugged)
	heal := h.c.Net.Cut(func(from, to netip.Addr) bool { return from != to && (from == h.Addr || to == h.Addr) })
	return func() { up(); heal() }
}

// UnplugVIP takes only the link of the VIP down. The hosts reach each other by another network.
func (h *Host) UnplugVIP() (plug func()) { return h.linkDown(&h.unreachable) }

func (h *Host) linkDown(since *time.Time) (up func()) {
	set := func(t time.Time) {
		h.mu.Lock()
		*since = t
		changed := h.addressChanged
		h.mu.Unlock()
		if changed != nil { // the daemon has run
			changed()
		}
	}
	set(time.Now())
	return func() { set(time.Time{}) }
}

// LoseAddress takes the host's address from its machine, which stays connected. back restores it.
func (h *Host) LoseAddress() (back func()) {
	set := func(lost bool) {
		h.mu.Lock()
		h.Foreign = lost
		changed := h.addressChanged
		h.mu.Unlock()
		changed()
	}
	heal := h.c.Net.Cut(func(from, to netip.Addr) bool { return from != to && (from == h.Addr || to == h.Addr) })
	set(true)
	return func() { heal(); set(false) }
}

// Running reports whether the host's daemon runs.
func (h *Host) Running() bool { return h.process() != nil }

// Pause stops the daemon as a restart does: it keeps its duties.
func (h *Host) Pause() {
	h.Core().Keep()
	h.Shutdown()
}
