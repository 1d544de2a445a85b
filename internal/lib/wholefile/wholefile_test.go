package wholefile

import (
	"errors"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"testing/iotest"
)

// oldFile returns the path of a file that has the text "old", alone in its directory.
func oldFile(t *testing.T) string {
	t.Helper()
	path := filepath.Join(t.TempDir(), "file")
	if err := os.WriteFile(path, []byte("old"), 0o666); err != nil {
		t.Fatal(err)
	}
	return path
}

// wantOnly expects that a file has a text, and is alone in its directory.
func wantOnly(t *testing.T, path, want string) {
	t.Helper()
	all, _ := os.ReadDir(filepath.Dir(path))
	if text, err := os.ReadFile(path); string(text) != want || len(all) != 1 {
		t.Errorf("got %q, %v, among %v; want only %q", text, err, all, want)
	}
}

func TestModeIsExact(t *testing.T) {
	defer syscall.Umask(syscall.Umask(0o077))
	for _, mode := range []fs.FileMode{0o600, 0o644, 0o755} {
		path := oldFile(t)
		if err := WriteDurably(path, strings.NewReader("new"), Options{Mode: mode}); err != nil {
			t.Fatal(err)
		}
		wantOnly(t, path, "new")
		if info, err := os.Stat(path); err != nil || info.Mode() != mode {
			t.Errorf("got %v, %v, want mode %v", info, err, mode)
		}
	}
}

func TestFailureChangesNothing(t *testing.T) {
	failure := errors.New("failure")
	for name, c := range map[string]struct {
		rest    io.Reader
		options Options
	}{
		"content": {rest: iotest.ErrReader(failure)},
		"sync":    {strings.NewReader(""), Options{Sync: func(*os.File) error { return failure }}},
		"approve": {strings.NewReader(""), Options{Approve: func(string) error { return failure }}},
	} {
		path := oldFile(t)
		if err := Write(path, io.MultiReader(strings.NewReader("new"), c.rest), c.options); !errors.Is(err, failure) {
			t.Errorf("%s: got %v", name, err)
		}
		wantOnly(t, path, "old")
	}
}

func TestDiskHasDraftBeforeRename(t *testing.T) {
	path := oldFile(t)
	var story []string
	note := func(step, draft string) error {
		inDraft, draftErr := os.ReadFile(draft)
		inFile, fileErr := os.ReadFile(path)
		story = append(story, step+" "+string(inDraft)+" beside "+string(inFile))
		return errors.Join(draftErr, fileErr)
	}
	err := Write(path, strings.NewReader("new"), Options{
		Mode:    0o600,
		Sync:    func(f *os.File) error { return note("sync", f.Name()) },
		Approve: func(draft string) error { return note("approve", draft) },
	})
	if want := []string{"sync new beside old", "approve new beside old"}; err != nil || !slices.Equal(story, want) {
		t.Errorf("got %q, %v", story, err)
	}
}

func TestLinksAreReplaced(t *testing.T) {
	for _, link := range []func(target, name string) error{os.Symlink, os.Link} {
		other := oldFile(t)
		path := filepath.Join(t.TempDir(), "file")
		o := Options{Mode: 0o600, Draft: path + ".new"}
		if err := errors.Join(link(other, path), link(other, o.Draft), Write(path, strings.NewReader("new"), o)); err != nil {
			t.Fatal(err)
		}
		wantOnly(t, path, "new")
		wantOnly(t, other, "old")
	}
}
