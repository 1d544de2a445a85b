package redis

import (
	"bytes"
	"cmp"
	"context"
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

// nobody are the arguments of replicaof for a port where nobody is. Such a replica keeps its data and its place.
var nobody = []string{"127.0.0.1", "0"}

// settings are what the configuration of the server says. They live for one call.
type settings struct {
	port               uint16
	leavesLoopback     bool   // the server does not listen at 127.0.0.1
	password           string // of the default user
	user, userPassword string // of the replicas
	startsAsReplica    bool   // of nobody
	writers            []user // all besides root that can change these settings
	skipped            error  // why an included file was not read
}

// replicaPassword returns the password with which a replica logs in at its primary.
func (s settings) replicaPassword() string {
	if s.user != "" {
		return s.userPassword
	}
	return s.password
}

// settings reads the configuration.
func (c *controller) settings(ctx context.Context) (settings, error) {
	return c.onDisk(ctx, func() (settings, error) { return readSettings(c.config) })
}

// startAsReplica makes each start of the server one as a replica of nobody. It returns the settings also if only the writing fails.
func (c *controller) startAsReplica(ctx context.Context) (settings, error) {
	return c.onDisk(ctx, func() (settings, error) {
		s, err := readSettings(c.config)
		if err != nil || s.startsAsReplica {
			return s, err
		}
		f, _, err := open(c.config, os.O_WRONLY|os.O_APPEND, nil)
		if err == nil {
			_, err = fmt.Fprintf(f, "\nreplicaof %s\n", strings.Join(nobody, " "))
			err = cmp.Or(err, f.Sync(), f.Close())
		}
		if err != nil {
			return s, fmt.Errorf("cannot write %s, and without that Redis would start as a primary with old data: %w", c.config, err)
		}
		return s, nil
	})
}

// onDisk returns when ctx is done, also if the disk hangs. Only one thread waits for it then.
func (c *controller) onDisk(ctx context.Context, do func() (settings, error)) (s settings, err error) {
	select {
	case c.disk <- struct{}{}:
		s, err = abandonable(ctx, func() (settings, error) {
			defer func() { <-c.disk }()
			return do()
		})
	case <-ctx.Done():
		err = context.Cause(ctx)
	}
	if err != nil && err == context.Cause(ctx) {
		err = fmt.Errorf("use %s: %w", c.config, err)
	}
	return s, err
}

// abandonable returns the result of a function that can hang, or the cause of the end of ctx.
func abandonable[T any](ctx context.Context, do func() (T, error)) (none T, _ error) {
	var result T
	done := make(chan error, 1)
	go func() {
		var err error
		result, err = do()
		done <- err
	}()
	select {
	case err := <-done:
		return result, err
	case <-ctx.Done():
		return none, context.Cause(ctx)
	}
}

// reader reads a configuration as Redis does: the last line with a setting counts.
type reader struct {
	settings
	bytes, files, names int // that may still be read
}

func readSettings(path string) (settings, error) {
	r := reader{settings{port: 6379}, maxBytes, maxFiles, maxNames}
	if err := r.read(path, nil); err != nil {
		return settings{}, fmt.Errorf("cannot read %s, the configuration of Redis: %w", path, err)
	}
	if r.port == 0 {
		return settings{}, fmt.Errorf("%s has no port without TLS, which Murakumo and the replicas need: write \"port 6379\" there", path)
	}
	return r.settings, nil
}

// read reads a file whose path these users can have chosen.
func (r *reader) read(path string, namers []user) error {
	if r.files--; r.files < 0 {
		return fmt.Errorf("there are more than %d files", maxFiles)
	}
	f, writers, err := open(path, os.O_RDONLY, namers)
	if err != nil {
		return err
	}
	defer f.Close()
	var text bytes.Buffer
	if info, err := f.Stat(); err == nil {
		text.Grow(int(min(info.Size(), int64(r.bytes))) + bytes.MinRead)
	}
	_, err = text.ReadFrom(io.LimitReader(f, int64(r.bytes)+1))
	if r.bytes -= text.Len(); err != nil || r.bytes < 0 {
		r.bytes = max(r.bytes, 0)
		return cmp.Or(withoutPath(err), fmt.Errorf("there are more than %d MiB", maxBytes>>20))
	}
	r.writers = join(r.writers, writers...)
	for line := range bytes.Lines(text.Bytes()) {
		if line = bytes.TrimSpace(line); len(line) > 0 && line[0] != '#' {
			r.apply(split(string(line)), writers)
		}
	}
	return nil
}

// apply notes a line. Valkey has names of its own, and CONFIG REWRITE writes them.
func (r *reader) apply(words []string, writers []user) {
	if len(words) < 2 {
		return
	}
	switch value := words[1]; strings.ToLower(words[0]) {
	case "port":
		if port, err := strconv.ParseUint(value, 10, 16); err == nil {
			r.port = uint16(port)
		}
	case "bind":
		r.leavesLoopback = !slices.ContainsFunc(words[1:], func(word string) bool {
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
	case "include": // passwords are often in a file of their own. The server goes on if it is gone, so that is no error
		if r.files < 0 {
			return
		}
		paths, err := glob(value, writers, &r.names)
		for _, path := range paths {
			err = cmp.Or(err, r.read(path, writers))
		}
		r.skipped = cmp.Or(r.skipped, err)
	}
}

// withoutPath removes the path from an error: an included one is text of a stranger.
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

// split returns the first words of a line, as Redis reads quotes and escapes. It returns nil if a quote does not end.
func split(line string) (words []string) {
	const blanks = " \t\r"
	for line = strings.TrimLeft(line, blanks); line != "" && len(words) < maxWords; line = strings.TrimLeft(line, blanks) {
		var word []byte
		var quote byte
		for line != "" && (quote != 0 || strings.IndexByte(blanks, line[0]) < 0) {
			c, size := line[0], 1
			switch {
			case quote == 0 && (c == '"' || c == '\''):
				quote, line = c, line[1:]
				continue
			case quote != 0 && c == quote:
				quote, line = 0, line[1:]
				continue
			case quote == '\'' && strings.HasPrefix(line, `\'`):
				c, size = '\'', 2
			case quote == '"' && c == '\\' && len(line) > 1:
				c, size = unescape(line)
			}
			word, line = append(word, c), line[size:]
		}
		if quote != 0 {
			return nil
		}
		words = append(words, string(word))
	}
	return words
}

// unescape returns the byte that a text begins with after its backslash, and the length of that escape.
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
