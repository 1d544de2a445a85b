package redis

import (
	"net/netip"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// Another Redis takes the port of the stopped server. The server counts as down, with its own data,
// and the other Redis is left alone.
func TestPortIsTaken(t *testing.T) {
	both(t, func(t *testing.T) {
		r := newRedis(t, 1, "appendonly yes")[0]
		r.choose()
		own := r.poll().SystemID
		r.kill()
		r.poll()

		other := *r
		other.config = filepath.Join(t.TempDir(), "other.conf")
		text := "port " + r.port + "\nbind " + r.host + "\ndir " + filepath.Dir(other.config) + "\n"
		ok(t, os.WriteFile(other.config, []byte(text), 0o600))
		t.Cleanup(other.kill)
		other.start()
		const want = "another Redis has the port"
		for range 2 { // without data, and with some
			s := r.poll()
			if s.Up || s.Empty || s.SystemID != own || !portTaken.In(s.Unready) {
				t.Errorf("got %+v", s)
			}
			_, err := r.HaltReplication(t.Context())
			fails(t, err, want)
			other.send(command{"SET", "key", "value"})
		}
		if role := other.do("ROLE"); !strings.Contains(role, "master") {
			t.Errorf("the other Redis has the role %q", role)
		}

		other.kill()
		r.start()
		if s := r.poll(); !s.Up || s.SystemID != own || s.Unready.Any() {
			t.Errorf("after the start of the server: %+v", s)
		}
		_, err := r.HaltReplication(t.Context())
		ok(t, err)
	})
}

// Only another file together with other data is proof, and only after the expected file was seen.
func TestPortIsNotTaken(t *testing.T) {
	state := func(file, missing string) (s serverState) {
		s.RunID, s.configFile, s.Missing = "run", file, missing
		return s
	}
	for name, polls := range map[string][]serverState{
		"a container has its own path":    {state("/conf", ""), state("/conf", "none")},
		"the server has lost its data":    {state("/etc/r.conf", ""), state("/etc/r.conf", "none")},
		"the data came with another file": {state("/etc/r.conf", ""), state("", "")},
		"these data were then deleted":    {state("/etc/r.conf", ""), state("", ""), state("", "none")},
		"the other Redis has ended":       {state("/etc/r.conf", ""), state("", "none"), {}},
	} {
		w := portWatch{configPath: "/etc/r.conf"}
		for _, s := range polls {
			w.record(s)
		}
		if err := w.err(); err != nil {
			t.Errorf("%s: %v", name, err)
		}
	}
}

// The other Redis gets no copy of the data. A link to the own file is no other Redis.
func TestFollowAtTakenPort(t *testing.T) {
	file, link := filepath.Join(t.TempDir(), "r.conf"), filepath.Join(t.TempDir(), "link.conf")
	ok(t, os.WriteFile(file, nil, 0o600))
	ok(t, os.Symlink(file, link))
	c := &controller{config: newConfigFile(file), port: portWatch{configPath: file}}
	c.port.reported.Store(true)
	empty := serverState{configFile: link}
	empty.RunID, empty.Missing = "run", "none"
	c.port.record(empty)
	ok(t, c.port.err())
	empty.configFile = ""
	c.port.record(empty)
	fails(t, c.Follow(t.Context(), netip.Addr{}), "another Redis has the port")
}
