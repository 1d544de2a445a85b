package mysql

import "strings"

// This file decides whether a replica has all commits that it has acknowledged. ackrecord.go gathers
// the facts, and keeps the marker.
//
// A replica acknowledges a commit when it has written it to its relay log, which it does not sync by
// default. So the commit may be only in the page cache. A reboot drops that cache, and so does a file
// system that fails and is mounted again. The same boot of the kernel is therefore no proof.

// ackVerdict is whether a replica has all commits that it has acknowledged.
type ackVerdict string

const (
	noAcks       ackVerdict = "none"     // no marker says that its relay log has any
	acksProven   ackVerdict = "proven"   // its relay log has all that are not applied
	acksUnproven ackVerdict = "unproven" // it may lack some
	acksLost     ackVerdict = "lost"     // it has lost transactions that it had
)

// isDoubtful reports whether the host does not count until it has caught up with a primary.
func (v ackVerdict) isDoubtful() bool { return v == acksUnproven || v == acksLost }

// ackFacts are all that is known about the relay log of a running replica.
type ackFacts struct {
	marker  ackMarker
	replica replicaStatus // nil: the server has no source
	// boot and run identify the present boot of the kernel and run of the server; "": unknown.
	boot, run string
	// wentBack: see receiveTracker.
	wentBack bool
	// stayedMounted reports that the file system of the relay log has been mounted ever since this
	// daemon saw the log whole.
	stayedMounted bool

	// The remaining facts need the disk, so only a halt gathers them.

	// wasShutDown reports that the run which received the log has synced it in a shutdown.
	wasShutDown bool
	// syncFailed reports that the kernel could not write the log to its disk.
	syncFailed bool
}

// judgeAcks returns whether a replica has all commits that it has acknowledged.
func judgeAcks(f ackFacts) ackVerdict {
	switch {
	case f.wentBack:
		return acksLost
	case f.marker == noMarker:
		return noAcks
	case f.marker == relayLogLost:
		return acksUnproven
	case f.replica == nil, f.replica.byGTID(): // the server has lost its relay log, or deletes it
		return acksUnproven
	case f.marker == relayLogSynced, f.wasShutDown, f.isSameRun():
		return acksProven
	case f.isSameBoot() && f.stayedMounted && !f.syncFailed: // only the server has ended
		return acksProven
	}
	return acksUnproven
}

// isSameBoot reports whether the relay log was written in the present boot of the kernel.
func (f ackFacts) isSameBoot() bool {
	boot, _ := f.marker.writer()
	return boot != "" && boot == f.boot
}

// isSameRun reports whether the running server has written the relay log. It has its files open, so
// their file system has stayed mounted.
func (f ackFacts) isSameRun() bool {
	_, run := f.marker.writer()
	if run == "" { // stored data of 0.11 name only the boot. No server starts its receiver by itself
		return f.isSameBoot() && f.replica["Replica_IO_Running"] != "No"
	}
	return f.isSameBoot() && run == f.run
}

// ackMarker is the text of the file that a replica has while its relay log can have acknowledged
// commits. It is one of the constants, or comes from cachedBy.
type ackMarker string

const (
	noMarker       ackMarker = ""
	relayLogSynced ackMarker = "synced" // each acknowledged commit is on the disk
	relayLogLost   ackMarker = "lost"   // stays until the replica has caught up with a primary
)

// cachedBy returns the marker of a relay log that a run of the server writes without syncing it.
func cachedBy(boot, run string) ackMarker {
	if boot == "" || run == "" {
		return relayLogLost
	}
	return ackMarker(boot + " " + run)
}

// writer returns the arguments of cachedBy.
func (m ackMarker) writer() (boot, run string) {
	boot, run, _ = strings.Cut(string(m), " ")
	return boot, run
}
