package sighting

import (
	"net/netip"
	"slices"
	"time"

	"murakumo/internal/core/availability"
)

// This file says what was behind the silence of a host. In a log, each one is [Silent], and Other is the host of that log.

// lastSignLag is how much older than a crash the last sign of life of its daemon can be.
const lastSignLag = 12 * time.Second

// isAway reports whether a host says of itself that it could not be heard.
func (c Cause) isAway() bool {
	return slices.Contains([]Code{HostRemoved, Stopped, PowerLost, Crashed, Stalled, LinkDown}, c.Code)
}

// reconcile returns causes in which the own account of a host replaces what others have missed.
func (e Evidence) reconcile(near []Sighting[Cause]) (all []Sighting[Cause]) {
	for _, c := range near {
		switch c.Saw.Code {
		case Crashed, PowerLost:
			c.From = lastHeard(c, near)
		case Silent:
			if slices.ContainsFunc(near, func(own Sighting[Cause]) bool { return explainsSilence(own, c) }) {
				continue
			}
			c.Saw = e.judgeSilence(c)
		}
		all = append(all, c)
	}
	return all
}

// lastHeard dates a crash. Its own log has only the last sign of life on its disk.
func lastHeard(crash Sighting[Cause], near []Sighting[Cause]) time.Time {
	at, limit := crash.From, earliest(crash.To, crash.From.Add(lastSignLag))
	for _, c := range near {
		if c.Saw.Code == Silent && c.Saw.Host == crash.Saw.Host && c.From.Before(limit) {
			at = latest(at, c.From)
		}
	}
	return at
}

// explainsSilence reports whether one of the two ends of a silence was away when it began.
func explainsSilence(own, silence Sighting[Cause]) bool {
	isAnEnd := own.Saw.Host == silence.Saw.Host || own.Saw.Host == silence.Saw.Other && !own.Saw.IsOrder()
	return isAnEnd && own.Saw.isAway() && own.Overlaps(silence.From, silence.From.Add(together))
}

// judgeSilence blames a host only if its daemon is not known to have run, and if the witness has heard others meanwhile.
func (e Evidence) judgeSilence(silence Sighting[Cause]) Cause {
	c, middle := silence.Saw, silence.From.Add(min(silence.Length()/2, together))
	_, c.RanOn = e.logOf(c.Host).Watch.At(middle)
	isAlone := func(s Sighting[Company]) bool { return s.Saw == Alone }
	if c.RanOn || slices.ContainsFunc(e.logOf(c.Other).Watch.Between(middle, silence.To), isAlone) {
		c.Code = Unheard
	} else {
		c.Other = netip.Addr{}
	}
	return c
}

// logOf returns the log of a host. It is empty if the host has sent none.
func (e Evidence) logOf(host netip.Addr) Log {
	if i := slices.IndexFunc(e.Logs, func(l Log) bool { return l.Host == host }); i >= 0 {
		return e.Logs[i]
	}
	return Log{}
}

// served reports whether the log of a host has it in service at some time between two others.
func (l Log) served(subject availability.Subject, from, to time.Time) bool {
	serves := func(s Sighting[Claim]) bool {
		return s.Saw.Weight == FirstHand && (s.Saw.State == availability.Up || s.Saw.State == availability.Degraded)
	}
	return slices.ContainsFunc(l.Of(subject).Views.Between(from, to), serves)
}
