package redis

import (
	"cmp"
	"context"
	"fmt"
	"os"
	"strings"
)

// nobody are the arguments of replicaof for a port where nothing listens. Such a replica keeps its
// data and its offset.
var nobody = []string{"127.0.0.1", "0"}

// configFile reads and changes redis.conf. It caches nothing. At most one goroutine uses the file at
// a time, so a disk that hangs blocks only one thread.
type configFile struct {
	path  string
	inUse chan struct{} // has an element while the file is read or written
}

func newConfigFile(path string) configFile {
	return configFile{path: path, inUse: make(chan struct{}, 1)}
}

// read returns the present settings.
func (c configFile) read(ctx context.Context) (settings, error) {
	return c.use(ctx, func() (settings, error) { return readSettings(c.path) })
}

// ensureReplicaOf makes sure that the server starts as a replica of nobody. It returns the settings
// even if it cannot write the file.
func (c configFile) ensureReplicaOf(ctx context.Context) (settings, error) {
	return c.use(ctx, func() (settings, error) {
		s, err := readSettings(c.path)
		if err != nil || s.startsAsReplica {
			return s, err
		}
		if err := c.appendReplicaOf(); err != nil {
			return s, fileUnwritable.With(fileError{File: c.path, Error: err}).Wrap(err)
		}
		return s, nil
	})
}

func (c configFile) appendReplicaOf() error {
	f, _, err := open(c.path, os.O_WRONLY|os.O_APPEND, nil)
	if err != nil {
		return err
	}
	_, err = fmt.Fprintf(f, "\nreplicaof %s\n", strings.Join(nobody, " "))
	return cmp.Or(err, f.Sync(), f.Close())
}

// use runs do with exclusive use of the file. It returns when ctx is done, even if the disk hangs.
func (c configFile) use(ctx context.Context, do func() (settings, error)) (s settings, err error) {
	select {
	case c.inUse <- struct{}{}:
		s, err = abandonable(ctx, func() (settings, error) {
			defer func() { <-c.inUse }()
			return do()
		})
	case <-ctx.Done():
		err = context.Cause(ctx)
	}
	if err != nil && err == context.Cause(ctx) {
		err = fmt.Errorf("use %s: %w", c.path, err)
	}
	return s, err
}

// abandonable runs a function that can hang. It returns the result, or the cause of the end of ctx.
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
