package mysql

import (
	"cmp"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"murakumo/internal/database/dbreport"
	"murakumo/internal/lib/textfile"
)

// This file reads the option files of a server. The server's program prints its settings, but not
// which file has them.

// options is the content of the option files, in the order in which the server reads them.
type options struct {
	files, dirs []string
	settings    []dbreport.Setting
}

// Limits of what is read. Files can include each other.
const (
	maxOptionFiles = 256
	maxOptionSize  = 1 << 20 // bytes of one file
	maxSettings    = 10_000
)

// serverGroup matches the option groups that the server reads.
var serverGroup = regexp.MustCompile(`(?i)^\[\s*(mysqld|mariadbd?|server)(-\d[\d.]*)?\s*\]`)

// synonyms replaces the old words in setting names by the current words.
var synonyms = strings.NewReplacer("slave", "replica", "master", "source")

// readOptionFile returns an option file, or "" if it cannot be read. Root reads it only if no other
// user can change it.
func (inst installation) readOptionFile(file string) string {
	var text []byte
	_ = inst.owner.In(file, func() (err error) { // /etc/my.cnf need not exist
		text, _, err = textfile.Read(file, maxOptionSize)
		return err
	})
	return string(text)
}

// readOptions reads all option files.
func (inst installation) readOptions() (o options) {
	for _, f := range inst.configFiles {
		o.read(inst, f)
	}
	return o
}

// read reads a file and the files that it includes. If another user can change it, all of them are
// read as the owner of the data.
func (o *options) read(inst installation, file string) {
	if len(o.files) < maxOptionFiles {
		o.files = append(o.files, file)
		_ = inst.owner.In(file, func() error { o.parse(inst, file); return nil })
	}
}

// parse adds the settings of a file, and follows its includes.
func (o *options) parse(inst installation, file string) {
	inServerGroup := false
	for line := range strings.Lines(inst.readOptionFile(file)) {
		line = strings.TrimSpace(line)
		if dir, ok := strings.CutPrefix(line, "!includedir"); ok {
			o.readDir(inst, strings.TrimSpace(dir))
		} else if other, ok := strings.CutPrefix(line, "!include"); ok {
			o.read(inst, strings.TrimSpace(other))
		} else if strings.HasPrefix(line, "[") {
			inServerGroup = serverGroup.MatchString(line)
		} else if inServerGroup {
			o.addSetting(line, file)
		}
	}
}

// addSetting adds the setting in a line of a server group, unless the line is empty or a comment.
func (o *options) addSetting(line, file string) {
	line, _, _ = strings.Cut(line, "#")
	if line == "" || line[0] == ';' || len(o.settings) >= maxSettings {
		return
	}
	name, value, has := strings.Cut(line, "=")
	value = choose(has, strings.Trim(strings.TrimSpace(value), `"'`), "ON")
	name = strings.ToLower(strings.ReplaceAll(strings.TrimSpace(name), "-", "_"))
	name = strings.TrimPrefix(name, "loose_")
	o.settings = append(o.settings, dbreport.Setting{Name: name, Value: value, File: file})
}

// readDir reads the option files of an included directory.
func (o *options) readDir(inst installation, dir string) {
	if len(o.dirs) >= maxOptionFiles {
		return
	}
	o.dirs = append(o.dirs, dir)
	var files []os.DirEntry
	_ = inst.owner.In(dir, func() (err error) { // unreadableReason reports a failure
		files, err = os.ReadDir(dir)
		return err
	})
	for _, f := range files {
		if strings.HasSuffix(f.Name(), ".cnf") {
			o.read(inst, filepath.Join(dir, f.Name()))
		}
	}
}

// last returns the effective line of a setting, ignoring the file without. If there is no such
// line, File is "".
func (o options) last(name, without string) dbreport.Setting {
	for _, x := range slices.Backward(o.settings) {
		if synonyms.Replace(x.Name) == synonyms.Replace(name) && x.File != without {
			return x
		}
	}
	return dbreport.Setting{}
}

// setting returns a setting of the running server, with the option file that sets it.
func (inst installation) setting(name, value string) dbreport.Setting {
	return dbreport.Setting{Name: name, Value: value, File: inst.readOptions().last(name, "").File}
}

// wantsScheduler reports whether the server would start its event scheduler without the daemon's
// option file. By default, only MySQL does.
func (inst installation) wantsScheduler() bool {
	configured := inst.readOptions().last("event_scheduler", inst.optionFile).Value
	return normalize("", cmp.Or(configured, choose(inst.maria, "OFF", "ON"))) == "ON"
}

// normalize returns one value for all spellings that have the same effect.
func normalize(name, value string) string {
	if name == "bind_address" && listensEverywhere(value) {
		return "*"
	}
	value = strings.ToUpper(value)
	switch value {
	case "1", "TRUE":
		return "ON"
	case "0", "FALSE":
		return "OFF"
	}
	return value
}
