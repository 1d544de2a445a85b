package compat

import (
	"encoding/json"
	"flag"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"murakumo/internal/needs"
)

var (
	programs = flag.String("programs", "", "record a release: the folder of its programs")
	source   = flag.String("source", "../..", "the source of these programs")
)

// latest is the folder of the latest release.
const latest = "testdata/1"

// runs is how often a recording observes the cluster. Only what is the same each time is a promise.
const runs = 3

// TestOffers compares what the present programs offer with what the latest release offered.
func TestOffers(t *testing.T) {
	for name, observe := range map[string]func(t *testing.T, bin string) lines{
		"surface": surface,
		"cluster": cluster,
	} {
		t.Run(name, func(t *testing.T) {
			file := filepath.Join(latest, name+".txt")
			if *programs != "" {
				record(t, file, func() lines { return observe(t, *programs) })
				return
			}
			if testing.Short() {
				t.Skip("builds and runs the programs")
			}
			text, err := os.ReadFile(file)
			if err != nil {
				t.Fatal(err)
			}
			now := observe(t, build(t))
			for line := range strings.Lines(string(text)) {
				if line = strings.TrimSuffix(line, "\n"); !now[line] && !corrected[line] {
					t.Errorf("the release had this, and the present code does not: %s%s", line, now.near(line))
				}
			}
		})
	}
}

// corrected are lines of the release that were mistakes. Each needs a line in CHANGELOG.md, and a reason why nobody relies on it.
var corrected = map[string]bool{
	// Debian 13 warned about the folder. /lib is a link to /usr/lib, so the file has both names.
	"file /lib/systemd/system/murakumo.service": true,
}

// lines are what somebody may rely on. A fact is `path = value`, or `path (type)` if the value differs each time. The length of a
// list is a fact, too: an answer that gets longer is another one, and null is no empty list.
type lines map[string]bool

func (l lines) add(format string, args ...any) { l[fmt.Sprintf(format, args...)] = true }

// settings are numbers that do not depend on time and chance.
var settings = regexp.MustCompile(`\.(ttl|weight|port|interval|timeout)$`)

// growing are lists whose length depends on time and on how busy the machine is.
var growing = regexp.MustCompile(`\.(events|findings|heard)$`)

// sentences are texts for people, even if they have one word only.
var sentences = regexp.MustCompile(`\.(text|why|error|remedy)$`)

// fact adds a value, and its type in case that the value is not always the same.
func (l lines) fact(path string, value any) {
	switch v := value.(type) {
	case map[string]any:
		for key, value := range v {
			l.fact(path+"."+key, value)
		}
	case []any:
		l.add("%s (list)", path)
		if !growing.MatchString(path) {
			l.add("%s = %d entries", path, len(v))
		}
		for _, value := range v {
			l.fact(path+"["+label(value)+"]", value)
		}
	case string:
		if _, err := time.Parse(time.RFC3339Nano, v); err == nil {
			l.add("%s (time)", path)
			return
		}
		l.add("%s (text)", path)
		if !strings.Contains(v, " ") && !sentences.MatchString(path) {
			l.add("%s = %s", path, v)
		}
	case float64:
		l.add("%s (number)", path)
		if settings.MatchString(path) {
			l.add("%s = %v", path, v)
		}
	default:
		l.add("%s = %v", path, v)
	}
}

// label returns what tells an entry of a list from the others: its owner and name. Entries that depend on time have none.
func label(entry any) string {
	e, _ := entry.(map[string]any)
	if e["time"] != nil || e["links"] != nil || e["remedy"] != nil {
		return ""
	}
	var words []string
	for _, key := range []string{"owner", "name", "alias"} {
		if word, is := e[key].(string); is {
			words = append(words, word)
		}
	}
	return strings.Join(words, " ")
}

// labels matches the entries of lists.
var labels = regexp.MustCompile(`\[[^\]]*\]`)

// fields adds only the types of a JSON text: the same values are in a response of the API.
func (l lines) fields(path string, text []byte) error {
	all := lines{}
	err := all.json(path, text)
	for line := range all {
		if !strings.Contains(line, " = ") {
			l[labels.ReplaceAllString(line, "[]")] = true
		}
	}
	return err
}

// json adds the facts of a JSON text.
func (l lines) json(path string, text []byte) error {
	var value any
	if err := json.Unmarshal(text, &value); err != nil {
		return fmt.Errorf("%s: %w: %q", path, err, text)
	}
	l.fact(path, value)
	return nil
}

// near returns what is now at the place of a line that is gone.
func (l lines) near(line string) string {
	path, _, _ := strings.Cut(line, " = ")
	var similar []string
	for other := range l {
		if strings.HasPrefix(other, path+" = ") || strings.HasPrefix(other, path+" (") {
			similar = append(similar, other)
		}
	}
	if similar == nil {
		return ""
	}
	slices.Sort(similar)
	return "\n\tnow: " + strings.Join(similar, "\n\tnow: ")
}

// record writes the lines that are the same in all runs.
func record(t *testing.T, file string, observe func() lines) {
	all := observe()
	for range runs - 1 {
		again := observe()
		maps.DeleteFunc(all, func(line string, _ bool) bool { return !again[line] })
	}
	valued := map[string]bool{}
	for line := range all {
		if path, _, found := strings.Cut(line, " = "); found {
			valued[path] = true
		}
	}
	maps.DeleteFunc(all, func(line string, _ bool) bool {
		at := strings.LastIndex(line, " (")
		return at > 0 && valued[line[:at]]
	})
	text := strings.Join(slices.Sorted(maps.Keys(all)), "\n") + "\n"
	if err := os.WriteFile(file, []byte(text), 0o644); err != nil {
		t.Fatal(err)
	}
}

// build builds the present programs.
func build(t *testing.T) string {
	t.Helper()
	dir := t.TempDir()
	cmd := needs.Command("go", "build", "-buildvcs=false", "-ldflags", "-X main.version=1", "-o", dir+"/", "./cmd/murakumo", "./cmd/mrkmctl", "./cmd/murakumo-ec2")
	cmd.Dir = "../.."
	if out, err := cmd.CombinedOutput(); err != nil {
		t.Fatalf("go build: %v\n%s", err, out)
	}
	return dir
}
