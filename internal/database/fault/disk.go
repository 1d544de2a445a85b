package fault

import (
	"regexp"

	"murakumo/internal/core/problem"
)

// NoSession is the error of a probe that did not reach the server. It says nothing of the disk, or of other clients.
type NoSession struct{ error }

// WithoutSession marks the error of a connection that a probe could not open.
func WithoutSession(err error) error { return NoSession{err} }

func (e NoSession) Unwrap() error { return e.error }

var diskFailure = regexp.MustCompile(
	`(?i)no space left on device|disk quota exceeded|read-only file system|input/output error`)

// IsDiskFailure reports whether a text has the system's error for a disk that takes no writes.
// Servers and their programs report such errors only as text.
func IsDiskFailure(text string) bool { return diskFailure.MatchString(text) }

// DiagnoseWrite returns the error of something that writes files. If the error has no fault yet and
// the disk is its cause, it then carries that fault.
func DiagnoseWrite(err error) error {
	if err == nil || problem.FaultsIn(err).Any() || !IsDiskFailure(err.Error()) {
		return err
	}
	return DiskUnwritable.With(problem.Failure{Error: err}).AttachTo(err)
}
