package config

import (
	"io/fs"
	"os"
	"path/filepath"
	"reflect"
	"regexp"
	"strings"
	"testing"

	"murakumo/internal/config/tree"
)

// A key of an alias has an effect, or a message says what it needs. Each one is tried alone, with its value of the sample.
func TestNoKeyOfAnAliasIsIgnored(t *testing.T) {
	sample := inForce(t)
	settings := func(c *Config, i int) *tree.Node { return printKeys(aliasKeys, c.entry(c.Aliases[i])) }
	for i := range sample.Aliases {
		for _, f := range settings(sample, i).Fields {
			key := f.Key.Text
			alias := &tree.Node{Kind: tree.Mapping, Fields: []tree.Field{{Key: tree.Text("name"), Value: tree.Text("alone")}, f}}
			if key == "name" {
				alias.Fields = alias.Fields[1:]
			}
			file := minimal + "arbiter: {voters: [10.0.0.1, 10.0.0.2, 10.0.0.3]}\nalias:\n  - " +
				strings.ReplaceAll(strings.TrimSpace(tree.Encode(alias, false)), "\n", "\n    ")
			c, err := Parse("f", []byte(file), testOptions())
			if err != nil {
				if !strings.Contains(err.Error(), "alias."+key) {
					t.Errorf("alias.%s alone: %v", key, err)
				}
				continue
			}
			if got := settings(c, 0).Get(key); got == nil || oneLine(got) != oneLine(f.Value) {
				t.Errorf("alias.%s is ignored in an alias that has nothing else: say in its row what it needs, as other rows do", key)
			}
		}
	}
}

// The settings of a duty are for other packages. A key that none of them reads has no effect.
func TestEveryKeyOfADutyIsUsed(t *testing.T) {
	var code strings.Builder
	err := filepath.WalkDir("..", func(path string, f fs.DirEntry, err error) error {
		switch {
		case err != nil:
			return err
		case path == "../config":
			return fs.SkipDir
		case !strings.HasSuffix(path, ".go") || strings.HasSuffix(path, "_test.go"):
			return nil
		}
		text, err := os.ReadFile(path)
		code.Write(text)
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	sample := inForce(t)
	for _, k := range aliasKeys {
		for _, a := range sample.Aliases {
			if k.form.keep == nil {
				continue
			}
			var only aliasEntry
			k.form.keep(&only, sample.entry(a))
			for field, v := range reflect.ValueOf(only.duty).Fields() {
				if !v.IsZero() && !regexp.MustCompile(`\.`+field.Name+`\b`).MatchString(code.String()) {
					t.Errorf("alias.%s has no effect: no other package reads Duty.%s", k.name, field.Name)
				}
			}
		}
	}
}

// mrkmctl yaml prints a default only beside the key that it needs: otherwise its file would not load.
func TestDefaultThatNeedsAKey(t *testing.T) {
	type entry struct{ vip, repeat int }
	keys := []key[entry]{
		{name: "vip", form: of(func(e *entry) *int { return &e.vip }, integer(1, 9)).unless(func(e *entry) bool { return e.vip == 0 })},
		{name: "repeat", form: of(func(e *entry) *int { return &e.repeat }, integer(1, 9)).with(aVIP), def: "3"},
	}
	e := withDefaults(keys)
	if printKeys(keys, &e).Get("repeat") != nil {
		t.Error("repeat is printed without vip")
	}
	e.vip = 1
	if printKeys(keys, &e).Get("repeat") == nil {
		t.Error("repeat is missing beside vip")
	}
}

func TestLabels(t *testing.T) {
	const text = "10.0.0.100/24 eth0:0123456789"
	if v, err := parseVIP(text); err != nil || v.Interface != "eth0" || v.Label != "eth0:0123456789" || v.String() != text {
		t.Errorf("got %#v, %v", v, err)
	}
	for text, want := range map[string]string{
		text + "a":                         "has 16 bytes, and Linux allows 15",
		"fd00::100/64 exact noprefixroute": "noprefixroute is only for IPv4",
		"10.0.0.100/24 eth0 exact brd":     "expected a broadcast address after brd",
		"10.0.0.100/24 brd fd00::1":        "expected a broadcast address after brd",
		"10.0.0.100/24 exact eth0":         "expected exact, brd or noprefixroute",
		"fd00::100/64 eth0:1":              "only for IPv4 addresses: write eth0",
		"10.0.0.100/24 eth0:":              "such as eth0:1",
		"10.0.0.100/24 :1":                 "such as eth0:1",
	} {
		if _, err := parseVIP(text); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: got %v, want %s", text, err, want)
		}
	}
}
