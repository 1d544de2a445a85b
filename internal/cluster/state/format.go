package state

import (
	"bytes"
	"encoding/json"
	"fmt"
	"log/slog"
	"reflect"
	"strings"
)

// format is the format of the file. A file without a format has format 1. New fields need no new format: a release
// that lacks them keeps them in the file, so they return with the next upgrade. Raise it if a field gets another meaning.
const format = 1

// decode reads a file of this or another release. later is the format of a file that only a later release
// understands whole, otherwise 0. Then the fields count that this release can read.
func decode(b []byte) (data stateData, later int, err error) {
	if err := json.Unmarshal(b, &data.unknown); err != nil {
		return stateData{}, 0, err
	}
	_ = json.Unmarshal(data.unknown["format"], &later)
	if later <= format {
		later = 0
	}
	v := reflect.ValueOf(&data).Elem()
	for i := range v.NumField() {
		name, _, _ := strings.Cut(v.Type().Field(i).Tag.Get("json"), ",")
		text, written := data.unknown[name]
		if !written {
			continue
		}
		if err := json.Unmarshal(text, v.Field(i).Addr().Interface()); err != nil && later == 0 {
			return stateData{}, 0, fmt.Errorf("%s: %w", name, err)
		}
		delete(data.unknown, name)
	}
	if hasCarriedMarks(b) {
		data.Marks = nil
	}
	return data, later, nil
}

// hasCarriedMarks reports whether the last run was of a release that does not know marks. It has kept
// them in the file while the data changed, so they prove nothing. Such a release writes them behind
// all fields that it knows, and every other release writes them before the peers.
func hasCarriedMarks(file []byte) bool {
	_, afterPeers, _ := bytes.Cut(file, []byte("\n  \"peers\":"))
	return bytes.Contains(afterPeers, []byte("\n  \"marks\":"))
}

// encode returns the file, with the fields of later releases at its end.
func (d *stateData) encode() ([]byte, error) {
	d.Format = format
	b, err := json.MarshalIndent(d, "", "  ")
	if err != nil || len(d.unknown) == 0 {
		return append(b, '\n'), err
	}
	more, err := json.MarshalIndent(d.unknown, "", "  ")
	return fmt.Appendf(nil, "%s,%s\n", b[:len(b)-len("\n}")], more[len("{"):]), err
}

// setAside copies a file of a later format, because this release replaces it.
func (s *File) setAside(b []byte, later int, log *slog.Logger) {
	path := fmt.Sprintf("%s.format-%d", s.Path, later)
	err := s.Replace(path, b)
	log.Warn("the state is from a later release; this one uses what it understands, and keeps a copy for that release", "path", s.Path, "copy", path, "error", err)
}
