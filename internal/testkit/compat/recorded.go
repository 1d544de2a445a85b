package compat

import (
	"compress/gzip"
	"embed"
	"io"
	"testing"
)

//go:embed testdata
var recorded embed.FS

// File returns a recording of the release, such as what it wrote to state.json, journal.jsonl or arbiter.db.
func (r Release) File(t testing.TB, name string) []byte {
	t.Helper()
	if b, err := recorded.ReadFile("testdata/" + r.Name + "/" + name); err == nil {
		return b
	}
	f, err := recorded.Open("testdata/" + r.Name + "/" + name + ".gz")
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	unzipped, err := gzip.NewReader(f)
	if err != nil {
		t.Fatal(err)
	}
	b, err := io.ReadAll(unzipped)
	if err != nil {
		t.Fatal(err)
	}
	return b
}
