package rules

import (
	"errors"
	"slices"
	"time"

	"murakumo/internal/core/problem"
	"murakumo/internal/database/fault"
)

// This file detects that a disk of the primary is full or hangs. The server can look alive for
// hours then, while no client can commit.

// DiskState is what a primary knows about its disks.
type DiskState struct {
	// ProbedAt is when the last probe began, or was last found to hang.
	ProbedAt time.Time
	// FailureScore rises while probes fail or hang, and Fault is the latest reason.
	FailureScore int
	Fault        problem.Faults
	// WantsReplacement reports that the score has reached its limit, and another host can take over.
	WantsReplacement bool
	// Errors counts the probes in a row that returned an error. It is only for reports.
	Errors int
	// NoSession reports that the latest of them did not reach the server.
	NoSession bool
}

// finding returns what failed probes show of a primary, as the end of a sentence about it.
func (d DiskState) finding() string {
	if d.NoSession {
		return "cannot be tested"
	}
	return "cannot write"
}

const (
	probeInterval      = 5 * time.Second
	probeRetryInterval = time.Second // after a failure
	// A probe that hangs scores 1 each second. So a disk may hang for half a minute: a checkpoint or
	// a backup takes less. The score counts failures and not time, so that a daemon that was
	// suspended does not blame the disk.
	maxFailureScore = 30
	// An error is certain, and scores more. That leaves ten seconds to delete a large file.
	errorScore = 3
)

// probeDisk starts a probe when one is due, and decides what follows if probes keep failing.
func (s *step) probeDisk() {
	disk := &s.AsPrimary.Disk
	interval := probeInterval
	if disk.FailureScore > 0 {
		interval = probeRetryInterval
	}
	if s.now.Sub(disk.ProbedAt) >= interval {
		disk.ProbedAt = s.now
		if s.Process.ProbingDisk {
			disk.FailureScore++
			disk.Fault, disk.NoSession = fault.DiskHangs.With(problem.None{}), false
		} else {
			s.Process.ProbingDisk = true
			s.emit(ProbeDisk{})
		}
	}
	disk.WantsReplacement = disk.FailureScore >= maxFailureScore && s.isReplaceable()
	switch {
	case disk.FailureScore < maxFailureScore:
		s.Wait.Why = ""
	case disk.WantsReplacement:
		s.Wait.explain(disk.finding()+", so another host should take over: "+disk.Fault.String(), disk.Fault)
	default:
		s.Wait.explain(disk.finding()+", and goes on because no other host could take over: "+disk.Fault.String(), disk.Fault)
	}
}

func (s *step) diskProbed(ev DiskProbed) {
	s.Process.ProbingDisk = false
	disk := &s.AsPrimary.Disk
	if ev.Err == nil {
		disk.FailureScore = 0
		disk.Errors, disk.NoSession = 0, false
	} else if s.Phase == Primary {
		disk.FailureScore += errorScore
		disk.Fault = fault.Of(fault.DiagnoseWrite(ev.Err))
		disk.Errors++
		_, disk.NoSession = errors.AsType[fault.NoSession](ev.Err)
	}
}

// isUnwritable reports whether the disk of a primary accepts no writes. One error does not prove
// that, nor do errors while polls fail: the server may just have ended.
func (s State) isUnwritable() bool {
	disk := s.AsPrimary.Disk
	return disk.FailureScore >= maxFailureScore || disk.Errors > 1 && s.Polls.Failures == 0
}

// isReplaceable reports whether another host could take over without a report from this host.
func (s *step) isReplaceable() bool {
	hasReplica := slices.ContainsFunc(s.Server.Replicas, s.isStreaming)
	return hasReplica && !s.env.ArbiterDown && s.Lease.Topology.awaitedHosts(s.isStreaming) == nil
}
