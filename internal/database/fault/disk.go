package fault

import (
	"regexp"

	"murakumo/internal/core/problem"
)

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
