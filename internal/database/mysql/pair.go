package mysql

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"
	"regexp"
	"strings"

	"murakumo/internal/database/datadir"
)

// This file recognises data whose binary log belongs to another copy. Both can have a disk of their own. If that of the data is missing when the host
// starts, the empty mount point gets a copy, and the log is replaced. When the earlier data are back, the server would take them for as new as that log,
// and never ask for what they lack. So the data and a log outside of their folder have the identifier of their copy. The mark cannot
// show this, because the position comes from the log.

// copyNote has the identifier of the copy that the data are.
func (s *Server) copyNote() string { return filepath.Join(s.DataDir, "murakumo.copy") }

// logOutside finds a binary log that is not in the data folder.
var logOutside = regexp.MustCompile(`(?m)^log_bin = (/.*)$`)

// logElsewhere returns the path of the binary log without the endings of its files, "" if it is in the data folder.
func (s *Server) logElsewhere() string {
	if log := logOutside.FindStringSubmatch(s.logLines()); log != nil {
		return log[1]
	}
	return ""
}

// copyNoteOfLog has the identifier of the copy to which the binary log belongs, beside the log. "": that is in the data folder.
func (s *Server) copyNoteOfLog() string {
	if log := s.logElsewhere(); log != "" {
		return log + ".murakumo"
	}
	return ""
}

// logToKeep returns the binary log outside of the data folder that a copy would delete; "" for the log of a failed copy, or one in the data folder.
func (s *Server) logToKeep() string {
	if s.files.Is(datadir.Copying) {
		data, _ := s.readCopy(filepath.Join(s.files.Unfinished(), filepath.Base(s.copyNote())))
		if log, _ := s.readCopy(s.copyNoteOfLog()); log == "" || log == data {
			return ""
		}
	}
	return s.logElsewhere()
}

// readCopy returns the identifier in a note, or "": earlier releases did not write it.
func (s *Server) readCopy(note string) (string, error) {
	text, err := s.readNote(note)
	if errors.Is(err, fs.ErrNotExist) {
		err = nil
	}
	return strings.TrimSpace(string(text)), err
}

// writeCopy writes a note as the owner of the data, who chooses the name of the log.
func (s *Server) writeCopy(note, id string) error {
	return s.files.Owner.Do(func() error { return s.files.Write(note, id+"\n") })
}

// wrongCopy is the error of data with the binary log of another copy.
type wrongCopy string

func (w wrongCopy) Error() string { return string(w) }

// checkCopy returns a wrongCopy if the binary log of the data belongs to another copy. Earlier releases used the time as the identifier, and
// noted that of the last copy in the folder of the daemon: older data do not count.
func (s *Server) checkCopy() error {
	if !datadir.Exists(s.systemFile()) { // an operator chooses restored data, with any log
		return nil
	}
	data, err := s.readCopy(s.copyNote())
	var others []string // notes of other copies
	if made := number(data); made != 0 && made < number(s.files.Copied()) {
		others = append(others, s.files.CopyFile())
	}
	if note := s.copyNoteOfLog(); note != "" {
		log, err2 := s.readCopy(note)
		if err = errors.Join(err, err2); log != "" && log != data {
			others = append(others, note)
		}
	}
	if err != nil || others == nil {
		return err
	}
	return wrongCopy("its data are older than others that this host had: a disk was probably missing for a while, or was set back. They are copied again when another host is the primary. If no other host has newer data, delete " + strings.Join(others, " and "))
}

// missingLog returns what to do if the binary log of the data was outside of their folder, and is not there, "" if nothing speaks for that.
func (s *Server) missingLog() string {
	note := s.copyNoteOfLog()
	if note == "" {
		return ""
	}
	data, err := s.readCopy(s.copyNote())
	if log, err2 := s.readCopy(note); err != nil || err2 != nil || data == "" || log != "" {
		return ""
	}
	log, mount := s.logElsewhere(), "mount its disk"
	if err := (&datadir.Dir{Path: filepath.Dir(log)}).CheckDisk(); err != nil {
		mount = err.Error()
	}
	return fmt.Sprintf("the binary log %s is missing, so nobody knows how far the data go: %s. If it is lost, %s. If no other host has the data, delete %s",
		log, mount, s.RebuildAdvice(), s.copyNote())
}

// beginCopy notes that a running server has a new copy, before its binary log is replaced. Earlier data no longer fit then, also if the host loses its power now.
func (s *Server) beginCopy(ctx context.Context, c *session) error {
	if err := s.noteLogs(ctx, c); err != nil || s.copyNoteOfLog() == "" {
		return err
	}
	if err := s.writeCopy(s.copyNoteOfLog(), rand.Text()); err != nil {
		return err
	}
	return s.pair()
}

// pair notes that the data and a binary log outside of their folder belong together.
func (s *Server) pair() error {
	note := s.copyNoteOfLog()
	if note == "" {
		return nil
	}
	data, err := s.readCopy(s.copyNote())
	log, err2 := s.readCopy(note)
	id := cmp.Or(log, data, rand.Text())
	if err = errors.Join(err, err2); err == nil && data != id { // first: a log without a note fits all data
		err = s.writeCopy(s.copyNote(), id)
	}
	if err == nil && log != id {
		err = s.writeCopy(note, id)
	}
	return err
}
