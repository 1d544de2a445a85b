package main

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// Old scripts search the log for these messages of Murakumo 0.6.1. docs/reference/original.md has the same
// list. All other messages are constant, with their data in attributes.
func TestOldMessages(t *testing.T) {
	read := func(pattern string) string {
		files, err := filepath.Glob(pattern)
		if err != nil || len(files) == 0 {
			t.Fatalf("%s: no such files (%v)", pattern, err)
		}
		var all strings.Builder
		for _, file := range files {
			text, err := os.ReadFile(file)
			if err != nil {
				t.Fatal(err)
			}
			if !strings.HasSuffix(file, "_test.go") {
				all.Write(text)
			}
		}
		return all.String()
	}
	docs, source := read("../../docs/reference/original.md"), read("../../internal/*/*/*.go")
	for _, message := range []string{"initial activity", "activity condition changed", "health condition changed", "sent notice"} {
		if !strings.Contains(docs, "- `"+message+": ") {
			t.Errorf("docs/reference/original.md does not list %q", message)
		}
		if !strings.Contains(source, `"`+message) {
			t.Errorf("the daemon does not log %q", message)
		}
	}
}
