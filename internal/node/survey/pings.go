package survey

import (
	"time"

	"murakumo/internal/report/doctor"
)

// This file measures which packets get lost on the way to a host. A daemon that restarts or stands
// still answers none for a while. That must not look like a fault of the network.

const (
	pings = 10
	// pingsTimeout is after which time late packets lead to no more of them.
	pingsTimeout = 3 * time.Second
	// fullPacket is a request that fills a packet of 1,500 bytes on the wire.
	fullPacket = 1380
	// pause is how many pings in a row are a pause of the daemon. Fewer are below the tolerated loss.
	pause = 3
)

// pinger sends a request of a size, and reports whether a response came in time.
type pinger func(size int) bool

// measure returns the link by the responses that came in time.
func (ping pinger) measure() doctor.Link {
	l := ping.count()
	if l.Received > 0 {
		l.Large = !ping.losesLarge()
	} else if ping.answersFullPacket() { // it has just come back
		l = ping.count()
		l.Large = true
	}
	return l
}

// answersFullPacket reports whether one of three large pings gets a response.
func (ping pinger) answersFullPacket() bool {
	for range 3 {
		if ping(fullPacket) {
			return true
		}
	}
	return false
}

// answersAll reports whether a row of small pings gets responses.
func (ping pinger) answersAll() bool {
	for range pings {
		if !ping(1) {
			return false
		}
	}
	return true
}

// count sends small pings. It leaves out one pause of a host that has responded at all.
func (ping pinger) count() (l doctor.Link) {
	start, inARow, longest := time.Now(), 0, 0
	// If a few are late, the machine may only be busy: more of them tell.
	for l.Sent < pings || l.Sent < 3*pings && l.Received > 0 && l.Received < l.Sent && time.Since(start) < pingsTimeout {
		l.Sent++
		begin := time.Now()
		if !ping(1) {
			inARow++
			longest = max(longest, inARow)
			continue
		}
		inARow = 0
		took := time.Since(begin).Seconds()
		if l.Received++; l.Received == 1 || took < l.Seconds {
			l.Seconds = took
		}
	}
	if l.Received > 0 && longest >= pause {
		l.Sent -= longest
	}
	return l
}

// losesLarge reports whether three large pings get lost, each just before a small one that arrives.
func (ping pinger) losesLarge() bool {
	const proof, tries = 3, 4
	lost := 0
	for try := 0; try < tries && lost < proof; try++ {
		if ping(fullPacket) {
			return false
		}
		if ping(1) {
			lost++
		}
	}
	return lost == proof
}
