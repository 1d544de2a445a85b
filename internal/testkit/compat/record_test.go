package compat

import (
	"bytes"
	"compress/gzip"
	"errors"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
)

// record writes the folder of a release. It takes over the log messages of the release before, whose lines can go then.
func record(t *testing.T, name string) {
	i := slices.IndexFunc(Releases, func(r Release) bool { return r.Name == name })
	if i < 0 {
		t.Fatalf("no release %s: add it to releases.go", name)
	}
	source := Releases[i].Source(t)
	bin := Build(t, source, sameVersion, programs...)
	files := map[string][]byte{"surface.txt": surface(t, source, bin, append(documented(t, source), promised(t)...)).text()}
	var same lines
	for range runs {
		if !t.Run("cluster", func(t *testing.T) {
			w := cluster(t, bin)
			if same == nil {
				same = w.seen
				maps.Copy(files, w.stored())
			}
			maps.DeleteFunc(same, func(line string, _ bool) bool { return !w.seen[line] })
		}) {
			return
		}
	}
	files["cluster.txt"] = same.text()
	folder := filepath.Join("testdata", name)
	for file, content := range files {
		if err := errors.Join(os.MkdirAll(folder, 0o755), os.WriteFile(filepath.Join(folder, file), content, 0o644)); err != nil {
			t.Fatal(err)
		}
	}
}

// text returns the lines in order, without the types of those that have a value.
func (l lines) text() []byte {
	valued := map[string]bool{}
	for line := range l {
		if path, _, found := strings.Cut(line, " = "); found {
			valued[path] = true
		}
	}
	all := slices.DeleteFunc(slices.Sorted(maps.Keys(l)), func(line string) bool {
		at := strings.LastIndex(line, " (")
		return at > 0 && valued[line[:at]]
	})
	return []byte(strings.Join(all, "\n") + "\n")
}

// stored stops the first host as an upgrade does, with a drain and a freeze, and returns its files.
func (w *world) stored() map[string][]byte {
	w.until("POST", "/v1/orders", `{"action": "drain", "alias": "app", "reason": "kernel update"}`, `"steps"`)
	w.until("POST", "/v1/orders", `{"action": "freeze", "alias": "db"}`, `"steps"`)
	if err := errors.Join(w.hosts[0].Process.Signal(syscall.SIGUSR1), w.hosts[0].Wait()); err != nil {
		w.t.Fatal(err)
	}
	file := func(name string) []byte {
		return []byte(read(w.t, w.values["DIR"], "server-1/lib/murakumo/"+name))
	}
	var packed bytes.Buffer // most of the file is zeros
	zip := gzip.NewWriter(&packed)
	if _, err := zip.Write(file("arbiter.db")); errors.Join(err, zip.Close()) != nil {
		w.t.Fatal("cannot compress arbiter.db")
	}
	return map[string][]byte{"state.json": file("state.json"), "journal.jsonl": file("journal.jsonl"), "arbiter.db.gz": packed.Bytes()}
}
