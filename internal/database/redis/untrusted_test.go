package redis

import (
	"bufio"
	"errors"
	"fmt"
	"io"
	"net"
	"net/netip"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"murakumo/internal/database"
	"murakumo/internal/database/program"
	"murakumo/internal/testkit/needs"
)

// secret is in all text that the tests plant, and in the passwords.
const secret = "hush"

// outputs makes each call, as the daemon and as the program do, and returns all that they show or
// write.
func (r *redis) outputs() string {
	r.t.Helper()
	ctx := r.t.Context()
	var out strings.Builder
	note := func(all ...any) { fmt.Fprintf(&out, "%+v\n", all) }
	note(r.Poll(ctx))
	r.Reconcile(ctx)
	note(r.Examine(ctx))
	note(r.ProbeDisk(ctx))
	note(r.SetSyncGroup(ctx, 1, database.SyncGroup{}))
	for _, call := range []string{"status", "follow " + r.host, "halt", "status", "promote 1:data:"} {
		note(program.Serve(ctx, func(database.ServerOptions) program.Controller { return r.calls() },
			func(string) (string, bool) { return "", true }, strings.Fields(call)))
	}
	files, err := filepath.Glob(r.StateDir + "/*")
	ok(r.t, err)
	for _, file := range files {
		text, err := os.ReadFile(file)
		ok(r.t, err)
		note(string(text))
	}
	return out.String() + r.log.String()
}

func (r *redis) wantSilence(where string) {
	r.t.Helper()
	if out := r.outputs(); strings.Contains(out, secret) {
		r.t.Errorf("%s is shown:\n%s", where, out)
	}
}

// A client and the user of the server write commands, lines of the protocol and a secret into each
// place that they can fill. Nothing runs, nothing of it is shown or stored, and the primary stays
// one.
func TestHostileText(t *testing.T) {
	both(t, func(t *testing.T) {
		r := prepare(t, 1, "requirepass password-"+secret)[0].asOwnUser()
		r.password = "password-" + secret
		r.start()
		r.choose()
		marker := filepath.Join(t.TempDir(), "marker")
		hostile := "a[$(touch " + marker + ")]`touch " + marker + "` " + secret + "\x1b[2J\r\nfault " + secret + "\r\nrole:slave\r\n"
		stays := func(where string) {
			t.Helper()
			if s := r.poll(); !s.Writable || s.SystemID != "data" || s.Timeline != 1 || s.Offset > 1<<30 || s.LastCommitAt.Year() > 9999 || len(s.Replicas) > 0 {
				t.Errorf("after %s: %+v", where, s)
			}
			r.wantSilence(where)
		}

		for _, key := range []string{timelineKey, offsetKey, timeKey} {
			for _, value := range []string{hostile, "1:" + hostile + ":", "1:" + strings.Repeat(secret, 20_000) + ":", "99999999999999999999"} {
				r.want("OK", "SET", key, value)
				stays("a value of " + key)
			}
			r.do("DEL", key)
			r.want("1", "LPUSH", key, hostile)
			stays("a list in " + key)
		}
		r.want("OK", "SET", hostile, hostile)
		stays("a key")

		t.Log("a client acts as a replica, and the server lists what it calls its address")
		for _, address := range []string{"x\r\nrole:slave\r\nmaster_repl_offset:9999999999\r\nmaster_replid:" + secret + "\r\n", "fe80::1%" + secret} {
			x, err := connect(t.Context(), settings{port: r.portNumber(), password: r.password}, r.Self)
			ok(t, err)
			defer x.close()
			if x.run(command{"REPLCONF", "ip-address", address}) != nil {
				continue // newer servers refuse it themselves
			}
			ok(t, x.run(command{"PSYNC", "?", "-1"}))
			ok(t, needs.Poll(func() error {
				if info := r.do("INFO", "replication"); !strings.Contains(info, "state=online") {
					return errors.New(info)
				}
				return nil
			}))
			stays("the address of a replica")
		}

		t.Log("the user of the server writes its configuration")
		quoted := fmt.Sprintf("%q", hostile)
		r.append("include "+quoted, "include /"+secret+"/*[", "pidfile "+quoted, "port "+quoted, "masteruser "+quoted, "masterauth "+quoted, "replicaof "+quoted+" 1", `dir "`+secret)
		stays("the configuration")
		r.want("OK", "ACL", "SETUSER", "default", "-config")
		r.wantSilence("an argument of a refused command")
		r.append("requirepass " + quoted)
		r.wantSilence("a wrong password")
		if _, err := os.Stat(marker); err == nil {
			t.Error("planted text has run as a command")
		}
	})
}

func (r *redis) portNumber() uint16 { return netip.MustParseAddrPort(r.host + ":" + r.port).Port() }

// The user of the server can put any program at its port.
func TestForeignServer(t *testing.T) {
	t.Parallel()
	for _, response := range []string{
		"-ERR " + secret + "\r\n", "-WRONGPASS " + secret + "\r\n", "+" + secret + "\r\n", "HTTP/1.1 400 " + secret + "\r\n", "\n", secret,
		"$999999999999\r\n" + secret, "$-5\r\n", "*999999999\r\n", "*1\r\n", "$400000\r\n" + strings.Repeat(secret, 100_000) + "\r\n",
		"$40\r\n\nrole:master\r\nrun_id:" + secret + strings.Repeat("\n", 15) + "\r\n",
	} {
		r := prepare(t, 1)[0]
		l, err := net.Listen("tcp", net.JoinHostPort(r.host, r.port))
		ok(t, err)
		defer l.Close()
		go func() {
			for c, err := l.Accept(); err == nil; c, err = l.Accept() {
				go func() { // until the driver has had enough
					var err error
					defer c.Close()
					for again := strings.Repeat(response, 1+1000/len(response)); err == nil; {
						_, err = io.WriteString(c, again)
					}
				}()
			}
		}()
		if s, _ := r.Poll(t.Context()); s.Up {
			t.Errorf("%.30q: %+v", response, s)
		}
		r.wantSilence(fmt.Sprintf("the response %.30q", response))
	}
}

// Root reads and writes no file for the user of the server that this user could not.
func TestFilesOfOthers(t *testing.T) {
	needs.Root(t)
	t.Parallel()
	const text = "requirepass " + secret + "\n"
	file := func(t *testing.T, dir string, mode os.FileMode) string {
		path := filepath.Join(dir, "other.conf")
		ok(t, errors.Join(os.WriteFile(path, []byte(text), mode), os.Chmod(path, mode)))
		return path
	}
	link := func(t *testing.T, owner int, to, name string) string {
		_ = os.Remove(name) // if it is there
		ok(t, errors.Join(os.Symlink(to, name), os.Lchown(name, owner, owner)))
		return name
	}
	closed := func(t *testing.T) string {
		dir := openDir(t)
		ok(t, os.Chmod(dir, 0o700))
		return dir
	}
	for _, x := range []struct {
		name          string
		plant         func(t *testing.T, r *redis) (other string)
		read, written bool
	}{
		{"an include of a file that the user can read", func(t *testing.T, r *redis) string {
			other := file(t, openDir(t), 0o644)
			r.append("include " + other)
			return other
		}, true, false},
		{"an include of a file of root", func(t *testing.T, r *redis) string {
			other := file(t, openDir(t), 0o600)
			r.append("include "+other, "include "+other+"*", "include "+link(t, 0, other, r.dir+"/link"))
			return other
		}, false, false},
		{"an include of a file in a closed folder", func(t *testing.T, r *redis) string {
			other := file(t, closed(t), 0o644)
			held, err := os.Open(other)
			ok(t, err)
			t.Cleanup(func() { held.Close() })
			r.append("include "+other, fmt.Sprintf("include /proc/self/fd/%d", held.Fd()))
			return other
		}, false, false},
		{"an include in a file that only a group can write", func(t *testing.T, r *redis) string {
			other := file(t, openDir(t), 0o600)
			r.append("include " + other)
			ok(t, errors.Join(os.Chown(r.dir, 0, 0), os.Chown(r.config, 0, 4242), os.Chmod(r.config, 0o660)))
			return other
		}, false, false},
		{"an include in a file that only root can write", func(t *testing.T, r *redis) string {
			other := file(t, closed(t), 0o600)
			r.append("include " + other)
			ok(t, errors.Join(os.Chown(r.dir, 0, 0), os.Chown(r.config, 0, 0)))
			return other
		}, true, false},
		{"a link of the user to a file that it can read", func(t *testing.T, r *redis) string {
			other := file(t, openDir(t), 0o644)
			link(t, serverUID, other, r.config)
			return other
		}, true, false},
		{"a link of the user to a file of root", func(t *testing.T, r *redis) string {
			other := file(t, openDir(t), 0o600)
			link(t, serverUID, other, r.config)
			return other
		}, false, false},
		{"a link of the user to a folder of root", func(t *testing.T, r *redis) string {
			other := file(t, openDir(t), 0o600)
			r.ConfigFile = link(t, serverUID, filepath.Dir(other), r.dir+"/folder") + "/other.conf"
			return other
		}, false, false},
		{"a hard link to a file of root", func(t *testing.T, r *redis) string {
			other := file(t, openDir(t), 0o600)
			ok(t, errors.Join(os.Remove(r.config), os.Link(other, r.config)))
			return other
		}, false, false},
		{"a link of root", func(t *testing.T, r *redis) string {
			other := file(t, openDir(t), 0o600)
			link(t, 0, "../"+filepath.Base(filepath.Dir(other))+"/other.conf", r.config)
			return other
		}, true, true},
		{"a file of root in the folder of the user", func(t *testing.T, r *redis) string {
			r.ConfigFile = file(t, r.dir, 0o600)
			return r.ConfigFile
		}, true, true},
	} {
		t.Run(x.name, func(t *testing.T) {
			r := prepare(t, 1)[0].asOwnUser()
			other := x.plant(t, r)
			s, why := r.calls().config.ensureReplicaOf(t.Context())
			after, err := os.ReadFile(other)
			ok(t, err)
			if read, written := s.password == secret, string(after) != text; read != x.read || written != x.written {
				t.Errorf("read: %v, written: %v; %v; %v", read, written, why, s.includeErr)
			}
		})
	}
}

// Whatever the configuration includes, reading it ends, and the settings before that count.
func TestEndlessIncludes(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	config, pipe, large := dir+"/redis.conf", dir+"/pipe", dir+"/large"
	ok(t, errors.Join(syscall.Mkfifo(pipe, 0o600), os.Symlink("loop", dir+"/loop"), os.WriteFile(large, nil, 0o600), os.Truncate(large, 1<<40)))
	for i := range 10 {
		ok(t, os.Symlink(".", fmt.Sprintf("%s/%d", dir, i)))
	}
	for include, want := range map[string]string{
		config:                          "more than 100 files",
		pipe:                            "not a regular file",
		"/dev/zero":                     "not a regular file",
		dir + "/loop":                   "too many levels",
		large:                           "more than 4 MiB",
		dir + strings.Repeat("/*", 100): "more than 10000 names",
	} {
		ok(t, os.WriteFile(config, []byte("port 7000\n"+strings.Repeat("include "+include+"\n", 3)), 0o600))
		s, err := readSettings(config)
		if fails(t, s.includeErr, want); err != nil || s.port != 7000 {
			t.Errorf("%s: port %d, %v", include, s.port, err)
		}
	}
}

// The user of the server names the port of another server. Root neither kills that one nor ends its
// connections.
func TestProcessOfOthers(t *testing.T) {
	t.Parallel()
	own, other := prepare(t, 1)[0].asOwnUser(), newRedis(t, 1, "maxclients 5")[0]
	own.append("port "+other.port, fmt.Sprintf("pidfile %s/pid", own.dir))
	ok(t, os.WriteFile(own.dir+"/pid", fmt.Appendln(nil, other.process.Process.Pid), 0o644))
	other.fill()
	_, err := own.HaltReplication(t.Context())
	fails(t, err, "user 1 can change "+own.config)
	fails(t, own.Kill(), "user 1 can change "+own.config)
	_, err = other.calls().Status(t.Context())
	fails(t, err, "maxclients")
}

// If a third user can change the configuration, root would not kill the server. The operator reads
// that while all works.
func TestThirdUser(t *testing.T) {
	both(t, func(t *testing.T) {
		r := prepare(t, 1)[0].asOwnUser()
		r.start()
		r.choose()
		ok(t, r.Ready(t.Context()))
		ok(t, errors.Join(os.Chmod(r.config, 0o644), os.Chown(r.config, 4242, 0)))
		if s := r.poll(); !s.Writable {
			t.Errorf("%+v", s)
		}
		fails(t, r.Ready(t.Context()), "user 4242 can change "+r.config)
	})
}

// The server listens only at the address of its host, so each local user can have its port at
// 127.0.0.1. That user gets no password, and cannot answer for the server.
func TestLoopbackOfOthers(t *testing.T) {
	t.Parallel()
	r := newRedis(t, 1)[0]
	l, err := net.Listen("tcp", "127.0.0.1:"+r.port)
	ok(t, err)
	defer l.Close()
	go func() {
		for c, err := l.Accept(); err == nil; c, err = l.Accept() {
			_, _ = io.WriteString(c, "-ERR another program\r\n") // the driver may have gone
			c.Close()
		}
	}()
	r.choose()
}

// A server with too many clients loses them at a halt. Another user's service at the same port of
// another address does not.
func TestConnectionsOfOthers(t *testing.T) {
	t.Parallel()
	r := prepare(t, 1, "maxclients 5")[0].asOwnUser()
	r.start()
	r.choose()
	l, err := net.Listen("tcp", "127.0.9.2:"+r.port)
	ok(t, err)
	defer l.Close()
	client, err := net.Dial("tcp", l.Addr().String())
	ok(t, err)
	defer client.Close()
	accepted, err := l.Accept()
	ok(t, err)
	defer accepted.Close()
	r.fill()
	_, err = r.HaltReplication(t.Context())
	ok(t, err)
	_, err = fmt.Fprintln(accepted, "still there")
	ok(t, err)
	_, err = bufio.NewReader(client).ReadString('\n')
	ok(t, err)
}

// FuzzPoll: whatever a server responds, a poll returns only words of a known form.
func FuzzPoll(f *testing.F) {
	id := strings.Repeat("0", 40)
	bulk := func(text string) string { return fmt.Sprintf("$%d\r\n%s\r\n", len(text), text) }
	f.Add(bulk("1:data:") + bulk("5") + bulk("6") + bulk("\nrun_id:"+id) + "+\r\n" +
		bulk("\nrole:master\r\nslave0:ip=::1,port=1,state=online,offset=5,lag=0\r\nmaster_replid:"+id+"\r\nmaster_repl_offset:7") + strings.Repeat("*1\r\n:1\r\n", len(pollCommands)-6))
	f.Fuzz(func(t *testing.T, response string) {
		x := &session{in: bufio.NewReader(strings.NewReader(response))}
		replies := make([]reply, len(pollCommands))
		for i, c := range pollCommands {
			replies[i], _ = x.read(c, maxDepth)
		}
		v, _ := parsePoll(replies)
		if words := fmt.Sprint(v.Timeline, v.Missing, v.RunID, v.HistoryID, v.Source, v.Replicas, v.evicts, v.Unidentified); strings.ContainsAny(words, "\r\n$`%\x1b") {
			t.Errorf("%q", words)
		}
	})
}

// FuzzSplit: a value in the quotes of CONFIG REWRITE is read as it was.
func FuzzSplit(f *testing.F) {
	f.Add("a\"b\\c\n'\xff\\x4")
	f.Fuzz(func(t *testing.T, value string) {
		split(value)
		quoted := ""
		for _, c := range []byte(value) {
			if c < ' ' || c > '~' || c == '"' || c == '\\' {
				quoted += fmt.Sprintf(`\x%02x`, c)
			} else {
				quoted += string(c)
			}
		}
		if words := split(`requirepass "` + quoted + `"`); len(words) != 2 || words[1] != value {
			t.Errorf("%q is read as %q", value, words)
		}
	})
}
