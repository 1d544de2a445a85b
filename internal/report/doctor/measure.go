package doctor

import (
	"net/netip"
	"slices"
	"time"

	"murakumo/internal/core/problem"
)

// Report is what one host has measured, with its facts.
type Report struct {
	Facts
	Links []Link `json:"links"`
	// Heard are the hosts whose packets arrived during the measurement.
	Heard []netip.Addr `json:"heard"`
	// Disk is how long the working directory took for a durable write, in seconds. DiskError is why it failed.
	Disk      float64 `json:"disk"`
	DiskError string  `json:"disk_error,omitempty"`
	// Watchdog is nil on a host without a fence.
	Watchdog *Watchdog `json:"watchdog,omitempty"`
}

// Link is the network from one host to another.
type Link struct {
	To netip.Addr `json:"to"`
	// Sent and Received count small requests over UDP, Seconds is the shortest time to a
	// response: longer ones are mostly due to a busy CPU.
	Sent     int     `json:"sent"`
	Received int     `json:"received"`
	Seconds  float64 `json:"seconds"`
	// Late counts the responses that came too late for Received. Slowest is the longest time to one, in seconds.
	Late    int     `json:"late,omitempty"`
	Slowest float64 `json:"slowest,omitempty"`
	// Large reports whether a request of almost 1,500 bytes had a response.
	Large bool `json:"large"`
	// TCP is why no connection could be opened; "" if one was.
	TCP string `json:"tcp,omitempty"`
	// TCPError is the error behind TCP. Only the host that has measured has it.
	TCPError error `json:"-"`
	// NoRoute is why the sender has no working route to the other host; "" if it has one.
	NoRoute string `json:"no_route,omitempty"`
	// Ahead is how many seconds the clock of the other host is ahead.
	Ahead float64 `json:"ahead,omitempty"`
}

const (
	slowDisk  = time.Second
	wrongTime = 2 * time.Second
	maxLoss   = 0.1
)

// isMany reports whether a number of late or lost requests is above the tolerated share.
func (l Link) isMany(count int) bool { return float64(count) > maxLoss*float64(l.Sent) }

func seconds(s float64) time.Duration { return time.Duration(s * float64(time.Second)) }

// Measured returns the problems that the measurements show. port is that of gossip, and directory
// the working directory.
func (r Report) Measured(port uint16, directory string) (all []problem.Problem) {
	add := func(is bool, p problem.Problem) {
		if is {
			all = append(all, p)
		}
	}
	for _, l := range r.Links {
		path := func(detail string) problem.PathFault {
			return problem.PathFault{Peer: l.To, Port: port, Detail: detail}
		}
		lost := l.Sent - l.Received - l.Late
		loss := problem.Loss.With(problem.PathLoss{Peer: l.To, Lost: lost, Sent: l.Sent})
		switch {
		case l.NoRoute != "":
			add(true, problem.NoRoute.With(path(l.NoRoute)))
		case l.isMany(l.Late):
			add(true, problem.SlowPath.With(problem.PathDelay{Peer: l.To, Slowest: seconds(l.Slowest)}))
			add(l.isMany(lost), loss)
		case l.Received == 0 && slices.Contains(r.Heard, l.To):
			add(true, problem.Deaf.With(path("")))
		case l.Received == 0:
			add(true, problem.Unheard.With(path("")))
		default:
			add(l.isMany(lost), loss)
			add(!l.Large, problem.MTU.With(path("")))
			add(l.TCP != "", problem.NoTCP.With(path(l.TCP)).AfterConnect(l.TCPError))
		}
		offset := seconds(l.Ahead).Abs()
		add(offset > wrongTime, problem.Clock.With(problem.Offset{Peer: l.To, Offset: offset}))
	}
	add(r.DiskError != "", problem.WorkingDir.With(problem.Detail{Detail: r.DiskError}))
	add(seconds(r.Disk) > slowDisk, problem.DiskSlow.With(problem.Writes{Directory: directory, Longest: seconds(r.Disk)}))
	return all
}
