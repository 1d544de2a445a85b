package manual

import (
	"reflect"
	"strings"
	"testing"
)

func TestCommandsOf(t *testing.T) {
	page := strings.ReplaceAll(`# Page
    server-01# too early
## Steps
1. Text, with each# in it.

       each# cat >file <<'END'
       # no heading
       client$ no command
       END
       server-02# one |
           two   # repeat until it prints:
       first

       second

2. More text.
### Below
'''text
client$ three \
  four
# output
'''
text
## Next
    server-01# too late
`, "'''", "```")
	want := []Command{
		{6, "each", "cat >file <<'END'\n# no heading\nclient$ no command\nEND", ""},
		{10, "server-02", "one |\n    two   # repeat until it prints:", "first\n\nsecond\n\n"},
		{19, "client", "three \\\n  four", "# output\n"},
	}
	got := CommandsOf(page, "Steps")
	if !reflect.DeepEqual(got, want) {
		t.Fatalf("got  %#v\nwant %#v", got, want)
	}
	if got[0].Has("repeat") || !got[1].Has("repeat") || got[1].Has("fails") {
		t.Error("the comments are misread")
	}
}

func TestShows(t *testing.T) {
	for _, c := range []struct {
		shown, real string
		want        bool
	}{
		{"", "anything", true},
		{"a  b\n…\nz", "a b\nc\nd\nz\n", true},
		{"a", "a\nb", false},
		{"down for 1.2 s, until 09:50:37", "down for 1 min 3 s, until 23:01:02", true},
		{"down for 1.2 s", "down for up to 2.0 s", true},
		{"down for up to 1.2 s", "down for 2.0 s", false},
		{"for 3 seconds.", "for 1 second.", true},
		{"main.before-20260301-120000", "main.before-20270101-000001", true},
		{"server-01 is the primary", "server-02 is the primary", false},
		{"at 10.0.0.1", "at 10.0.0.2", false},
		{"count\n 3\n", "count\n 2\n", false},
		{"in_progress:0", "in_progress:1", false},
		{"OK: db works", "WARNING: db works", false},
	} {
		if got := shows(c.shown, c.real); got != c.want {
			t.Errorf("shows(%q, %q) = %v", c.shown, c.real, got)
		}
	}
}
