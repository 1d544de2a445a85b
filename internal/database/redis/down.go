package redis

import (
	"bytes"
	"context"
	"io"
	"log/slog"
	"os"
	"path"
	"slices"
	"sync/atomic"

	"murakumo/internal/core/problem"
	"murakumo/internal/database"
)

// This file looks after a server that serves no clients: it removes what a power failure or a full disk
// has left in its way, and finds out what to tell an operator.

// downState is why a server serves no clients.
type downState uint8

const (
	isUp       downState = iota
	isStopped            // nothing listens at its port
	isStarting           // it reads its data
)

// downServer examines the files of a server that is down. Polls only read the result, because the
// disk of the data can hang.
type downServer struct {
	config configFile
	alias  string
	log    *slog.Logger

	runs   runWatch
	gaps   gapCloser                      // only the examination that is under way uses it
	busy   atomic.Bool                    // an examination is under way
	faults atomic.Pointer[problem.Faults] // nil: there was none since the server has last responded
}

// lastFaults returns what the last examination has found, or nil.
func (d *downServer) lastFaults() problem.Faults {
	if faults := d.faults.Load(); faults != nil {
		return *faults
	}
	return nil
}

// faultsAfter returns lastFaults, unless the error of a later poll shows that the server has begun or
// ceased to read its data since then.
func (d *downServer) faultsAfter(pollErr error) problem.Faults {
	faults, isLoading := d.lastFaults(), pollErr == errLoading
	if readsData.In(faults) != isLoading {
		return nil
	}
	return faults
}

// presence returns whether the server has a process. It searches for none, so a poll may call it.
func (d *downServer) presence() database.Presence {
	switch faults := d.lastFaults(); {
	case notRunning.In(faults):
		return database.Absent
	case noConnection.In(faults):
		return database.PresenceUnknown
	}
	return d.runs.lastRun().presence()
}

// examine removes zeros from the append-only file, and records why the server is down. It returns when
// ctx is done, even if the disk hangs.
func (d *downServer) examine(ctx context.Context, state downState) {
	s, err := d.config.read(ctx)
	if err != nil || d.busy.Swap(true) {
		return
	}
	faults, err := abandonable(ctx, func() (problem.Faults, error) {
		defer d.busy.Store(false)
		last := d.runs.lastRun()
		if state == isStopped && last.presence() == database.Present { // its files are in use
			return notListening.With(closedPort{PID: last.pid, Port: s.port}), nil
		}
		d.repair(s, state)
		return d.explain(s, state), nil
	})
	if err == nil {
		d.faults.Store(&faults)
	}
}

// repair removes zeros from the append-only file, and logs that.
func (d *downServer) repair(s settings, state downState) {
	file, zeros, err := cutZeros(s, state)
	file = shownPath(file, "the append-only file")
	if err != nil {
		d.log.Debug("database: cannot cut zeros off the append-only file", "alias", d.alias, "file", file, "error", err)
	} else if zeros > 0 {
		d.log.Warn("database: zeros were cut off the end of the append-only file, as a power failure leaves them",
			"alias", d.alias, "file", file, "bytes", zeros)
	}
	gaps, err := d.gaps.closeGaps(s, state)
	if err != nil {
		d.log.Debug("database: cannot close a gap in the append-only file", "alias", d.alias, "error", err)
	} else if gaps > 0 {
		d.log.Warn("database: gaps of zeros in the append-only file were closed, as a full disk leaves them",
			"alias", d.alias, "gaps", gaps)
	}
}

// explain returns why a server serves no clients.
func (d *downServer) explain(s settings, state downState) problem.Faults {
	log := serverLog{Log: shownPath(s.logFile, "its log")}
	switch {
	case state == isStarting:
		return readsData.With(log)
	case hasRefusedAppendOnlyFile(s):
		return damagedFile(s)
	case d.runs.provesAbsence():
		return notRunning.With(log)
	}
	return noConnection.With(silentPort{Port: s.port, Log: log.Log})
}

// damagedFile returns the fault of a server that has refused its append-only file.
func damagedFile(s settings) problem.Faults {
	file := s.aof.manifest()
	if _, err := os.Lstat(file); err != nil {
		file = s.aof.singleFile()
	}
	return aofDamaged.With(namedFile{File: shownPath(file, "FILE")})
}

// aofRefusals are in the last line that Redis logs when it refuses a damaged append-only file.
var aofRefusals = []string{
	"Bad file format reading the append only file",
	"Unexpected end of file reading the append only file",
	"the truncated file is not the last file",
}

// hasRefusedAppendOnlyFile reports whether the log of the server ends with one of aofRefusals.
func hasRefusedAppendOnlyFile(s settings) bool {
	const maxLine = 4 << 10
	if !path.IsAbs(s.logFile) {
		return false
	}
	f, _, err := open(s.logFile, os.O_RDONLY, s.writers)
	if err != nil {
		return false
	}
	defer f.Close()
	size, _ := f.Seek(0, io.SeekEnd) // after an error of these two, the line is empty
	end, _ := io.ReadAll(io.NewSectionReader(f, max(0, size-maxLine), maxLine))
	end = bytes.TrimSpace(end)
	line := end[bytes.LastIndexByte(end, '\n')+1:]
	return slices.ContainsFunc(aofRefusals, func(text string) bool { return bytes.Contains(line, []byte(text)) })
}

// shownPath returns a path from the configuration if it is safe to show, and otherwise a stand-in.
func shownPath(file, standIn string) string {
	if path.IsAbs(file) && plainPath.MatchString(file) {
		return file
	}
	return standIn
}
