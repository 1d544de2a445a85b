package redis

import (
	"cmp"
	"errors"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"murakumo/internal/testkit/needs"
)

const (
	firstPart = "appendonlydir/appendonly.aof.1.incr.aof"
	lastPart  = "appendonlydir/appendonly.aof.2.incr.aof"
	manifest  = "appendonlydir/appendonly.aof.manifest"
	twoParts  = "file appendonly.aof.1.base.rdb seq 1 type b\nfile appendonly.aof.1.incr.aof seq 1 type i\n" +
		"file appendonly.aof.2.incr.aof seq 2 type i startoffset 7\n"
	someCommand = "*2\r\n$3\r\nDEL\r\n$1\r\nk\r\n"
)

func zeros(n int) string { return strings.Repeat("\x00", n) }

// withFiles returns the settings of an adopted server with appendonly yes, further lines, and these
// files in its directory.
func withFiles(t *testing.T, lines string, files map[string]string) settings {
	t.Helper()
	dir := openDir(t)
	ok(t, os.Mkdir(dir+"/appendonlydir", 0o755))
	for name, text := range files {
		ok(t, os.WriteFile(filepath.Join(dir, name), []byte(text), 0o600))
	}
	config := "dir " + dir + "\nappendonly yes\nreplicaof 127.0.0.1 0\n" + lines
	ok(t, os.WriteFile(dir+"/redis.conf", []byte(config), 0o600))
	s, err := readSettings(dir + "/redis.conf")
	ok(t, err)
	return s
}

func wantFile(t *testing.T, file, want string) {
	t.Helper()
	if got, err := os.ReadFile(file); err != nil || string(got) != want {
		t.Errorf("%s has %d bytes, want %d: %.60q, %v", file, len(got), len(want), got, err)
	}
}

func TestCutZeros(t *testing.T) {
	const torn = someCommand + "*2\r\n$3\r\nDEL\r\n$4\r\n\xffk"
	const snapshot = "REDIS0009\xfe\x00\xff"
	for _, c := range []struct {
		name, lines string
		file, text  string
		zeros       int // after the text
		isCut       bool
	}{
		{name: "after a command", file: lastPart, text: someCommand, zeros: 1, isCut: true},
		{name: "within a command", file: lastPart, text: torn, zeros: 200_000, isCut: true},
		{name: "nothing else", file: lastPart, zeros: 100, isCut: true},
		{name: "a gap", file: lastPart, text: someCommand + zeros(100) + someCommand, zeros: 9, isCut: true},
		{name: "no zeros", file: lastPart, text: torn},
		{name: "too many", file: lastPart, text: someCommand, zeros: maxZeros + 1},
		{name: "an earlier part", file: firstPart, text: someCommand, zeros: 9},
		{name: "a single file", file: "appendonly.aof", text: snapshot + zeros(8) + someCommand, zeros: 9, isCut: true},
		{name: "no checksum", file: "appendonly.aof", text: snapshot, zeros: 8},
		{name: "the end of a checksum", file: "appendonly.aof", text: snapshot + "1234567", zeros: 1},
		{name: "another name", lines: "appendfilename a", file: "a", text: someCommand, zeros: 9, isCut: true},
		{name: "not wanted", lines: "aof-load-truncated no", file: lastPart, text: someCommand, zeros: 9},
		{name: "not in use", lines: "appendonly no", file: lastPart, text: someCommand, zeros: 9},
		{name: "not adopted", lines: "replicaof no one", file: lastPart, text: someCommand, zeros: 9},
	} {
		t.Run(c.name, func(t *testing.T) {
			files := map[string]string{}
			if strings.HasPrefix(c.file, "appendonlydir/") {
				files = map[string]string{manifest: twoParts, firstPart: someCommand, lastPart: someCommand}
			}
			want := c.text + zeros(c.zeros)
			files[c.file] = want
			s := withFiles(t, c.lines, files)
			_, _, err := cutZeros(s, isStopped)
			ok(t, err)
			if c.isCut {
				want = c.text
			}
			wantFile(t, filepath.Join(s.aof.dir, c.file), want)
		})
	}
}

func TestCloseGaps(t *testing.T) {
	valueOfZeros := "*2\r\n$3\r\nDEL\r\n$3\r\n" + zeros(3) + "\r\n"
	const torn = "*2\r\n$3\r\nDEL\r\n"
	for _, c := range []struct{ name, text, want string }{
		{"a gap", someCommand + zeros(4) + someCommand, someCommand + "#\n#\n" + someCommand},
		{"an odd gap", zeros(3) + someCommand, "#\n*0" + someCommand[1:]},
		{"after a value of zeros", valueOfZeros + zeros(2) + someCommand, valueOfZeros + "#\n" + someCommand},
		{name: "within a command", text: torn + zeros(4) + someCommand},
		{name: "before a part of a command", text: someCommand + zeros(4) + someCommand[1:]},
		{name: "before a torn command", text: someCommand + zeros(4) + torn},
		{name: "before the end of a value", text: someCommand + zeros(4) + "#ffffff\r\n" + someCommand},
		{name: "at the end", text: someCommand + zeros(4)},
	} {
		t.Run(c.name, func(t *testing.T) {
			s := withFiles(t, "", map[string]string{manifest: twoParts, firstPart: c.text, lastPart: c.text})
			_, err := new(gapCloser).closeGaps(s, isStopped)
			ok(t, err)
			for _, part := range []string{firstPart, lastPart} {
				wantFile(t, filepath.Join(s.aof.dir, part), cmp.Or(c.want, c.text))
			}
		})
	}
}

// A server with another port, or a restore, may be in the middle of a write. A server that loads
// the file is not.
func TestCutZerosOfOpenFile(t *testing.T) {
	s := withFiles(t, "", map[string]string{manifest: twoParts, lastPart: someCommand + zeros(9)})
	file := filepath.Join(s.aof.dir, lastPart)
	other, err := os.OpenFile(file, os.O_WRONLY|os.O_APPEND, 0)
	ok(t, err)
	defer other.Close()
	_, _, err = cutZeros(s, isStopped)
	fails(t, err, "another process")
	wantFile(t, file, someCommand+zeros(9))
	_, _, err = cutZeros(s, isStarting)
	ok(t, err)
	wantFile(t, file, someCommand)
}

// The user of the server can write the manifest, which names a file that only root can write.
func TestCutsAsTheServer(t *testing.T) {
	needs.Root(t)
	s := withFiles(t, "", map[string]string{manifest: twoParts, lastPart: someCommand + zeros(9)})
	ok(t, os.Chown(filepath.Join(s.aof.dir, manifest), serverUID, serverUID))
	_, _, err := cutZeros(s, isStopped)
	ok(t, err)
	wantFile(t, filepath.Join(s.aof.dir, lastPart), someCommand+zeros(9))
}

// A server starts with all its writes after a power failure has left zeros. Other damage stays, and
// the poll names the command that repairs it.
func TestDamagedAppendOnlyFile(t *testing.T) {
	both(t, func(t *testing.T) {
		r := prepare(t, 1, "appendonly yes")[0].asOwnUser()
		r.start()
		r.choose()
		r.want("OK", "SET", "kept", "1")
		file := filepath.Join(r.dir, firstPart)
		crash := func(tail string) {
			r.kill()
			text, err := os.ReadFile(file)
			ok(t, errors.Join(err, os.WriteFile(file, append(text, tail...), 0o600)))
			if out, err := r.server().CombinedOutput(); err == nil {
				t.Fatalf("the server has accepted the file: %s", out)
			}
		}

		crash("*3\r\n$3\r\nSET\r\n$4\r\nkept\r\n$4\r\n2" + zeros(100))
		r.poll()
		r.start()
		r.want("1", "GET", "kept")
		if s := r.poll(); !s.Up || s.Unready.Any() {
			t.Errorf("%+v", s)
		}

		r.kill()
		r.poll()
		fails(t, r.poll().Unready.Err(), r.dir+"/log") // also if the server of another test could be this one

		t.Log("a full disk has left gaps of an even and an odd size")
		const count = "*2\r\n$4\r\nINCR\r\n$4\r\nkept\r\n"
		crash(zeros(2000) + count + zeros(1) + count + zeros(3) + "#TS:1\r\n" + count)
		r.poll()
		r.start()
		r.want("4", "GET", "kept")

		crash(zeros(100) + someCommand[1:])
		r.poll()
		fails(t, r.poll().Unready.Err(), "repair "+filepath.Join(r.dir, manifest)+" there as the user of Redis")
	})
}

// The disk fills twice in the middle of a write. Afterwards the server starts with all its writes.
func TestDiskFillsTwice(t *testing.T) {
	needs.Root(t)
	both(t, func(t *testing.T) {
		r := prepare(t, 1, "appendonly yes", "appendfsync everysec")[0] // with always, a full disk ends the server
		disk := filepath.Join(r.dir, "disk")
		r.append("dir " + disk)
		ok(t, errors.Join(os.Mkdir(disk, 0o755), syscall.Mount("tmpfs", disk, "tmpfs", 0, "size=8m")))
		t.Cleanup(func() { ok(t, syscall.Unmount(disk, syscall.MNT_DETACH)) })
		r.start()
		r.choose()
		await := func(field string) {
			t.Helper()
			ok(t, needs.Poll(func() error {
				info := r.do("INFO", "persistence")
				if r.poll(); !strings.Contains(info, field) {
					return errors.New("the server does not report " + field)
				}
				return nil
			}))
		}
		r.do("BGREWRITEAOF") // only a file that a rewrite has begun gets gaps
		await("aof_rewrite_in_progress:0")
		value, filler := strings.Repeat("v", 10_000), filepath.Join(disk, "filler")
		for _, key := range []string{"first", "second"} {
			r.want("OK", "SET", "small", "1") // so that a part of the next write fits into the last block
			fails(t, os.WriteFile(filler, make([]byte, 8<<20), 0o600), "no space left")
			r.want("OK", "SET", key, value)
			await("aof_last_write_status:err")
			rewrites := firstField(r.do("INFO", "persistence"), "aof_rewrites")
			ok(t, os.Truncate(filler, 7<<20))
			await("aof_last_write_status:ok")
			if firstField(r.do("INFO", "persistence"), "aof_rewrites") != rewrites {
				t.Error("a rewrite has begun on a disk with too little room")
			}
			ok(t, os.Remove(filler))
			r.poll()
			await("aof_rewrite_in_progress:0")
		}
		r.kill()
		r.poll()
		r.start()
		r.want(value, "GET", "first")
		r.want(value, "GET", "second")
	})
}
