package redis

import (
	"os"
	"sync/atomic"
)

// portWatch notices that another Redis has taken the port while the server was down. Its data say
// nothing about the data of this host, and it must not get a copy of them.
//
// A server can report another path for the same file: in a container, behind a link, or with
// --include. So a path proves something only after the server has reported the expected one.
type portWatch struct {
	configPath string
	reported   atomic.Bool // the last server with a timeline has reported configPath
	taken      atomic.Bool // the last poll has reached another Redis
}

// record notes the result of a poll. The state of a failed poll is zero.
func (w *portWatch) record(state serverState) {
	usesFile, lacksTimeline := state.configFile == w.configPath, state.Missing != ""
	if state.RunID != "" && !lacksTimeline {
		w.reported.Store(usesFile)
	}
	w.taken.Store(w.reported.Load() && !usesFile && lacksTimeline && !isSameFile(state.configFile, w.configPath))
}

func isSameFile(a, b string) bool {
	x, errA := os.Stat(a)
	y, errB := os.Stat(b)
	return errA == nil && errB == nil && os.SameFile(x, y)
}

// err returns an error if the last poll has reached another Redis.
func (w *portWatch) err() error {
	if !w.taken.Load() {
		return nil
	}
	return portTaken.With(namedFile{File: w.configPath}).Err()
}
