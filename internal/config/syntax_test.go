package config

import (
	"fmt"
	"strings"
	"testing"

	"murakumo/internal/testkit/needs"
)

// huge returns texts that could take all memory, the whole stack or hours.
func huge() map[string]string {
	const size = MaxSize / 8 // the race detector is slow
	fill := func(s string) string { return strings.Repeat(s, size/len(s)) }
	var laughs, steps strings.Builder
	laughs.WriteString("a0: &a0 [x, x, x, x, x, x, x, x, x, x]\n")
	for i := 1; i < 30; i++ {
		fmt.Fprintf(&laughs, "a%d: &a%d [%s*a%d]\n", i, i, strings.Repeat(fmt.Sprintf("*a%d, ", i-1), 9), i-1)
	}
	steps.WriteString("a: &a {a: 1, b: 2, c: 3, d: 4, e: 5}\n")
	for i := range 2000 {
		fmt.Fprintf(&steps, "b%d: {<<: *a}\n", i)
	}
	var deep strings.Builder
	for i := 0; deep.Len()+i+3 < size; i++ {
		deep.WriteString(strings.Repeat(" ", i) + "a:\n")
	}
	return map[string]string{
		"nothing":        "",
		"laughs":         laughs.String(),
		"merges":         steps.String(),
		"deep":           deep.String(),
		"brackets":       fill("["),
		"braces":         fill("{a: "),
		"closed":         strings.Repeat("[", size/2) + strings.Repeat("]", size/2),
		"dashes":         fill("- "),
		"questions":      fill("? "),
		"anchors":        fill("&a "),
		"tags":           fill("!a "),
		"aliases":        fill("*a "),
		"colons":         fill("a: "),
		"documents":      fill("a: 1\n---\n"),
		"same key":       fill("a: 1\n"),
		"blanks":         fill(" "),
		"lines":          fill("\n"),
		"quote":          "a: '" + fill("x")[8:],
		"escapes":        `a: "` + fill(`\n`)[8:] + `"`,
		"block":          "a: |\n" + fill("  x\n")[8:],
		"comments":       fill("#\n"),
		"names":          "alias: [" + fill("web, ")[16:] + "]",
		"bad names":      "alias: [" + fill("w b, ")[16:] + "]",
		"resolvers":      "resolver: " + fill("10.0.0.2,")[16:],
		"expressions":    "name-includes: " + fill("a,")[32:],
		"words":          "on-start: " + fill("a ")[32:],
		"commas":         "host: " + fill(",")[16:],
		"checks":         "health-check: {" + fill("a: {}, ")[32:] + "}",
		"script":         "alias: a\nhealth-check: {a: {script: '" + strings.Repeat("(", size/2) + "'}}",
		"long key":       strings.Repeat("k", 10_000) + ":\n" + strings.Repeat(" - a\n", 2000),
		"long path":      "a:\n " + strings.Repeat("k", 600) + ":\n  - {" + strings.Repeat("k", 600) + ": [a]}\n",
		"empty entries":  "alias:\n" + strings.Repeat("-\n", 5002),
		"empty keys":     "alias:\n" + strings.Repeat("- a:\n", 5002),
		"only keys":      "alias: {" + strings.Repeat("a, ", 5002) + "}",
		"tokens":         "alias: [" + strings.Repeat("a,", 125_000) + "]",
		"one too many":   strings.Repeat("#", MaxSize+1),
		"unknown, long":  fill("x")[8:] + ": 1",
		"many long keys": strings.Repeat(strings.Repeat("gossip-por", 100)+": 1\n", size/1010),
	}
}

func TestHugeFiles(t *testing.T) {
	needs.Long(t)
	wants := map[string]string{
		"laughs":         "aliases (*) add more than 20000 values",
		"merges":         "aliases (*) add more than 20000 values",
		"brackets":       "nested more than 32 levels deep",
		"dashes":         "nested more than 32 levels deep",
		"deep":           "indented by more than 256 characters",
		"expressions":    "name-includes: more than 1000 entries",
		"documents":      "f:2:1: a second document begins here",
		"same key":       "f:5001:2: more than 5000 keys in one mapping",
		"bad names":      "too many mistakes: only the first 1000 are shown",
		"long key":       "f:1:1: this key is longer than 1024 bytes",
		"long path":      "f:3:6: this key is longer than 1024 bytes",
		"empty entries":  "f:5002:1: more than 5000 keys and entries without a value",
		"empty keys":     "without a value",
		"only keys":      "without a value",
		"tokens":         "more than 250000 keys, values and signs",
		"many long keys": "unknown key",
		"one too many":   "f:1:1: larger than 1048576 bytes",
	}
	for name, text := range huge() {
		t.Run(name, func(t *testing.T) {
			_, err := Parse("f", []byte(text), testOptions())
			list, ok := err.(Errors)
			if !ok {
				t.Fatalf("got %v, want mistakes", err)
			}
			if len(list) > 1001 {
				t.Errorf("%d mistakes are shown", len(list))
			}
			for _, p := range list {
				if len(p.String()) > 1000 {
					t.Errorf("a message of %d bytes: %.200s…", len(p.String()), p)
				}
			}
			if want := wants[name]; !strings.Contains(err.Error(), want) {
				t.Errorf("got %.300v, want %s", err, want)
			}
		})
	}
}

func TestAliasesWithinBounds(t *testing.T) {
	var w strings.Builder
	w.WriteString(minimal + "alias: [")
	for i := range 2000 {
		fmt.Fprintf(&w, "a%d, ", i)
	}
	w.WriteString("]\nhealth-check:\n  a0: &a {script: tcp_check 80, interval: 1}\n")
	for i := 1; i < 2000; i++ {
		fmt.Fprintf(&w, "  a%d: *a\n", i)
	}
	c, err := Parse("f", []byte(w.String()), testOptions())
	if err != nil || len(c.HealthChecks) != 2000 {
		t.Errorf("got %.300v", err)
	}
}

func TestNotAText(t *testing.T) {
	for text, want := range map[string]string{
		"port: 53\nhost: \xff": "f:2:7: not UTF-8 (byte 0xff)",
		"port: 53\nhöst: \x01": "f:2:7: control character U+0001 is not allowed",
		"a: 1\rb: 2\n":         "f:1:5: control character U+000D is not allowed",
		"a: \x1b[2J":           "f:1:4: control character U+001B is not allowed",
		"a: \u2028":            "f:1:4: control character U+2028 is not allowed",
		"\ufeffprot: 1\n":      `prot: unknown key, did you mean "port"?`,
		"a\ufeff: 1\n":         "f:1:2: control character U+FEFF is not allowed",
		"p\x00o\x00r\x00t\x00": "f:1:2: has a zero byte, as in UTF-16 without a byte order mark: save the file as UTF-8",
	} {
		if _, err := Parse("f", []byte(text), testOptions()); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%q: got %v, want %s", text, err, want)
		}
	}
}

// Messages never show a secret, whatever is wrong with its line.
func TestSecretsStayHidden(t *testing.T) {
	const secret = "xyzzy"
	for _, text := range []string{
		"auth-key: 'xyzzy", "auth-key: \"xyzzy\\q\"", "auth-key: [xyzzy", "auth-key: {xyzzy", "auth-key: xyzzy: 1",
		"auth-key:\n  - xyzzy\n - xyzzy", "auth-key: {a: xyzzy}", "auth-key: [[xyzzy]]", "auth-key: @xyzzy", "auth-key: %xyzzy",
		"auth-key: xyzzy\nauth-key: xyzzy", "auth-key: xyzzy\n  port: 1", "auth-key: |\nxyzzy", "auth-key: - xyzzy",
		"notification: {password: [xyzzy]}", "notification: {password: \"xyzzy\\n\"}", "notification: {password: xyzzy}",
		"notification:\n  password: xyzzy: a", "notification:\n  password: 'xyzzy", "aut-key: xyzzy", "pasword: xyzzy",
		"health-check: {a: {script: \"mysql_check 'root', 'xyzzy' 1\"}}", "health-check: {a: {script: 'xyzzy'' }}",
		"init-script: |\n  @options['auth-key'] = 'xyzzy'", "init-script: |\n  @options['password'] = xyzzy\n",
		"auth-key: !!xyz xyzzy", "auth-key: xyzzy", "auth-key: [xyzzy, onion]",
	} {
		if _, err := Parse("f", []byte(text), testOptions()); err == nil || strings.Contains(err.Error(), secret) {
			t.Errorf("%q: %v", text, err)
		}
	}
	c, err := Parse("f", []byte("host: 10.0.0.1\nauth-key: "+secret), testOptions())
	if err != nil || len(c.Warnings) == 0 || strings.Contains(Errors(c.Warnings).Error(), secret) {
		t.Errorf("%v %v", c, err)
	}
}
