package mysql

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"time"

	"murakumo/internal/database/folder"
)

// This file recognises data whose binary log belongs to another copy. Both can have a disk of their own. If that of the data is missing when the host
// starts, the empty mount point gets a copy, and the log is replaced. When the earlier data are back, the server would take them for as new as that log,
// and never ask for what they lack. So the data and a log outside of their folder have the identifier of their copy. The folder of the daemon has it, too:
// with the copy, this host has confirmed commits that the earlier data lack.

// copyNote has the identifier of the copy that the data are.
func (s *Server) copyNote() string { return filepath.Join(s.Data, "murakumo.copy") }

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
	if s.files.Is(folder.Copying) {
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

// checkCopy returns a wrongCopy if the data are not the last copy on this host, or if their binary log belongs to another one.
func (s *Server) checkCopy() error {
	if !folder.Exists(s.systemFile()) { // an operator chooses restored data, with any log
		return nil
	}
	data, err := s.readCopy(s.copyNote())
	var others []string // notes of other copies
	if data != "" && numberOfCopy(data) < numberOfCopy(s.files.Copied()) {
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
	if err := (&folder.Folder{Path: filepath.Dir(log)}).CheckDisk(); err != nil {
		mount = err.Error()
	}
	return fmt.Sprintf("the binary log %s is missing, so nobody knows how far the data go: %s. If it is lost, %s. If no other host has the data, delete %s",
		log, mount, s.Rebuild(), s.copyNote())
}

// newCopy returns the identifier of another copy: when it was made, so that it is higher than that of each earlier one.
func (s *Server) newCopy() string {
	return fmt.Sprint(max(uint64(time.Now().UnixNano()), numberOfCopy(s.files.Copied())+1))
}

func numberOfCopy(id string) uint64 {
	n, _ := strconv.ParseUint(id, 10, 64) // 0 without an identifier
	return n
}

// beginCopy notes that a running server has a new copy, before its binary log is replaced. Earlier data no longer fit then, also if the host loses its power now.
func (s *Server) beginCopy(ctx context.Context, c *session) error {
	if err := s.noteLogs(ctx, c); err != nil {
		return err
	}
	id := s.newCopy()
	if note := s.copyNoteOfLog(); note != "" {
		if err := s.writeCopy(note, id); err != nil {
			return err
		}
	}
	return s.writeCopy(s.copyNote(), id)
}

// endCopy notes that a complete copy was the last one on this host.
func (s *Server) endCopy() error {
	id, err := s.readCopy(s.copyNote())
	return errors.Join(err, s.files.NoteCopy(id))
}

// pair notes that the data and their binary log belong together.
func (s *Server) pair() error {
	data, err := s.readCopy(s.copyNote())
	note, log := s.copyNoteOfLog(), ""
	if err == nil && note != "" {
		log, err = s.readCopy(note)
	}
	id := cmp.Or(log, data, s.files.Copied(), s.newCopy())
	if err == nil && data != id { // first: a log without a note fits all data
		err = s.writeCopy(s.copyNote(), id)
	}
	if err == nil && note != "" && log != id {
		err = s.writeCopy(note, id)
	}
	if err == nil && numberOfCopy(id) > numberOfCopy(s.files.Copied()) { // the next copy gets a higher one then, whatever the clock says
		_ = s.files.NoteCopy(id) // a full disk of the daemon must not stop a takeover. The next call repeats it
	}
	return err
}
