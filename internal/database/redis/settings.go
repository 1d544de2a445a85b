package redis

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"io"
	"os"
	"slices"
	"strconv"
	"strings"
)

// Limits for a configuration with all files that it includes. The sample of Redis has 110 kB.
const (
	maxBytes = 4 << 20
	maxFiles = 100
)

// settings are what the configuration of the server contains. They last for one call.
type settings struct {
	port               uint16
	loopbackUnbound    bool   // the server does not listen at 127.0.0.1
	password           string // of the default user
	user, userPassword string // of the replicas
	startsAsReplica    bool   // of nobody
	writers            []user // all users other than root that can change these settings
	includeErr         error  // why an included file was not read
	logFile            string // "": the standard output
	aof                appendOnlySettings
}

// defaultSettings are those of an empty configuration.
var defaultSettings = settings{
	port: 6379,
	aof:  appendOnlySettings{loadsTruncated: true, subdir: "appendonlydir", name: "appendonly.aof"},
}

// replicaPassword returns the password with which a replica logs in at its primary.
func (s settings) replicaPassword() string {
	if s.user != "" {
		return s.userPassword
	}
	return s.password
}

// configParser reads a configuration as Redis does: the last line with a setting counts.
type configParser struct {
	settings
	bytesLeft, filesLeft, namesLeft int // how much may still be read
}

func readSettings(path string) (settings, error) {
	r := configParser{settings: defaultSettings, bytesLeft: maxBytes, filesLeft: maxFiles, namesLeft: maxNames}
	if err := r.read(path, nil); err != nil {
		return settings{}, fileUnreadable.With(fileError{File: path, Error: err}).Wrap(err)
	}
	if r.port == 0 {
		return settings{}, noPlainPort.With(fileError{File: path}).Err()
	}
	return r.settings, nil
}

// read reads a file whose path these users can have chosen.
func (r *configParser) read(path string, choosers []user) error {
	r.filesLeft--
	if r.filesLeft < 0 {
		return fmt.Errorf("there are more than %d files", maxFiles)
	}
	f, writers, err := open(path, os.O_RDONLY, choosers)
	if err != nil {
		return err
	}
	defer f.Close()
	var text bytes.Buffer
	if info, err := f.Stat(); err == nil {
		text.Grow(int(min(info.Size(), int64(r.bytesLeft))) + bytes.MinRead)
	}
	_, err = text.ReadFrom(io.LimitReader(f, int64(r.bytesLeft)+1))
	r.bytesLeft -= text.Len()
	if err != nil || r.bytesLeft < 0 {
		r.bytesLeft = max(r.bytesLeft, 0)
		return cmp.Or(withoutPath(err), fmt.Errorf("there are more than %d MiB", maxBytes>>20))
	}
	r.writers = union(r.writers, writers...)
	for line := range bytes.Lines(text.Bytes()) {
		line = bytes.TrimSpace(line)
		if len(line) > 0 && line[0] != '#' {
			r.apply(split(string(line)), writers)
		}
	}
	return nil
}

// apply records the setting of a line. Valkey has names of its own, and CONFIG REWRITE writes them.
func (r *configParser) apply(words []string, writers []user) {
	if len(words) < 2 {
		return
	}
	switch value := words[1]; strings.ToLower(words[0]) {
	case "port":
		if port, err := strconv.ParseUint(value, 10, 16); err == nil {
			r.port = uint16(port)
		}
	case "bind":
		r.loopbackUnbound = !slices.ContainsFunc(words[1:], func(word string) bool {
			return slices.Contains([]string{"*", "0.0.0.0", "127.0.0.1"}, strings.TrimPrefix(word, "-"))
		})
	case "requirepass":
		r.password = value
	case "masteruser", "primaryuser":
		r.user = value
	case "masterauth", "primaryauth":
		r.userPassword = value
	case "replicaof", "slaveof":
		r.startsAsReplica = slices.Equal(words[1:], nobody)
	case "logfile":
		r.logFile = value
	case "dir":
		r.aof.dir = value
	case "appendonly":
		r.aof.enabled = strings.EqualFold(value, "yes")
	case "aof-load-truncated":
		r.aof.loadsTruncated = strings.EqualFold(value, "yes")
	case "appenddirname":
		r.aof.subdir = value
	case "appendfilename":
		r.aof.name = value
	case "include":
		r.include(value, writers)
	}
}

// include reads the files that match a pattern: passwords are often in a file of their own. A
// running server does not notice if such a file is gone, so a failure is only recorded.
func (r *configParser) include(pattern string, choosers []user) {
	if r.filesLeft < 0 {
		return
	}
	paths, err := glob(pattern, choosers, &r.namesLeft)
	for _, path := range paths {
		err = cmp.Or(err, r.read(path, choosers))
	}
	r.includeErr = cmp.Or(r.includeErr, err)
}

// withoutPath removes the path from an error: the path of an include is untrusted input.
func withoutPath(err error) error {
	if p, ok := errors.AsType[*os.PathError](err); ok {
		return p.Err
	}
	if l, ok := errors.AsType[*os.LinkError](err); ok {
		return l.Err
	}
	return err
}

// maxWords is the length of the longest line that matters: bind has up to 16 addresses.
const maxWords = 17

// split returns the first words of a line, with quotes and escapes as Redis reads them. It returns
// nil if a quote does not end.
func split(line string) (words []string) {
	const blanks = " \t\r"
	line = strings.TrimLeft(line, blanks)
	for line != "" && len(words) < maxWords {
		var word []byte
		var quote byte
		for line != "" && (quote != 0 || strings.IndexByte(blanks, line[0]) < 0) {
			c, size := line[0], 1
			switch {
			case quote == 0 && (c == '"' || c == '\''):
				quote = c
				line = line[1:]
				continue
			case quote != 0 && c == quote:
				quote = 0
				line = line[1:]
				continue
			case quote == '\'' && strings.HasPrefix(line, `\'`):
				c, size = '\'', 2
			case quote == '"' && c == '\\' && len(line) > 1:
				c, size = unescape(line)
			}
			word = append(word, c)
			line = line[size:]
		}
		if quote != 0 {
			return nil
		}
		words = append(words, string(word))
		line = strings.TrimLeft(line, blanks)
	}
	return words
}

// unescape decodes the escape sequence at the beginning of a text, and returns its length.
func unescape(text string) (c byte, size int) {
	if len(text) >= 4 && text[1] == 'x' {
		if n, err := strconv.ParseUint(text[2:4], 16, 8); err == nil {
			return byte(n), 4
		}
	}
	if i := strings.IndexByte("abnrt", text[1]); i >= 0 {
		return "\a\b\n\r\t"[i], 2
	}
	return text[1], 2
}
