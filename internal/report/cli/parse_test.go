package cli

import (
	"bytes"
	"fmt"
	"regexp"
	"strings"
	"testing"
)

// run runs a command line without a daemon, and returns the exit status and all output.
func run(t *testing.T, line string) (int, string) {
	var out bytes.Buffer
	p := Program{Name: "mrkmctl", Version: "1.2.3", Config: t.TempDir(), Socket: "/nowhere", Stdout: &out, Stderr: &out}
	return p.Run(t.Context(), words(line)), out.String()
}

// words splits a line as a shell does, up to an operator.
func words(line string) (all []string) {
	for _, w := range regexp.MustCompile(`'[^']*'|\S+`).FindAllString(line, -1) {
		if w == "&&" || w == "|" {
			break
		}
		all = append(all, strings.Trim(w, "'"))
	}
	return all
}

func TestParse(t *testing.T) {
	for want, lines := range map[string][]string{
		"move [web h2] map[dry-run:true]":    {"move web h2 --dry-run", "--dry-run move web h2", "move web --dry-run h2", "--move web h2 --dry-run", "--dry-run --move=web h2"},
		"list [a] map[socket:s]":             {"list a -S s", "-La -Ss", "--li=a --so s", "-S s -L a"},
		"yaml [] map[socket:s]":              {"-yS s", "-ySs", "yaml --socket=s", "-y --json=false -S s", "-y --json=no -S s"},
		"delete [a -b] map[]":                {"-D a --delete=-b", "delete a -- -b"},
		"why [status] map[]":                 {"why status", "--why status"},
		"drain [] map[reason:status]":        {"--reason status drain", "--drain --reason status"},
		"status [] map[watch:true]":          {"status --watch", "--watch status", "--status --watch"},
		"watch [] map[json:true watch:true]": {"--watch --json", "--json --wa"},
		"help [move] map[]":                  {"help move", "move -h", "--move -h", "-h move", "--move --bogus --help"},
	} {
		for _, text := range lines {
			if l, err := parse(words(text)); err != nil {
				t.Errorf("%s: %v", text, err)
			} else if got := fmt.Sprint(l.word, " ", l.args, " ", l.options); got != want {
				t.Errorf("%s: got %s, want %s", text, got, want)
			}
		}
	}
}

func TestMistakes(t *testing.T) {
	for line, want := range map[string]string{
		"members":                      `unknown command "members", did you mean "mrkmctl status"? (mrkmctl help shows the usage)`,
		"failover web":                 `did you mean "mrkmctl move web"?`,
		"stauts":                       `did you mean "mrkmctl status"?`,
		"help failover":                `did you mean "mrkmctl move"?`,
		"init":                         `did you mean "murakumo init"?`,
		"reload":                       "use systemctl reload murakumo",
		"xyzzy":                        `unknown command "xyzzy" (`,
		"move":                         "move: NAME is missing (mrkmctl help move shows the usage)",
		"freeze ''":                    "freeze: NAME is missing",
		"report web":                   "report: good or bad is missing",
		"--watch now":                  "unexpected argument now",
		"move web a b":                 "unexpected argument b",
		"--drain --reason kernel news": "unexpected argument news",
		"why web -D web":               "only one command at a time is possible, found why and --delete",
		"move web --watch":             "--watch: cannot be used with move, only with status",
		"why --story":                  "--story: needs --since",
		"why --at noon":                "--at: expected a time",
		"why --at 03:00 --short":       "--short: cannot be combined",
		"why --short":                  "--short: needs --since",
		"doctor --fail-on quiet":       "--fail-on: expected info, warning or critical",
	} {
		if status, got := run(t, line); status != 2 || !strings.Contains(got, want) {
			t.Errorf("%s: %d %s, want %s", line, status, got, want)
		}
	}
}

// The program of the daemon passes on what is a command of operators, and nothing that ran the daemon.
func TestClaims(t *testing.T) {
	for want, lines := range map[bool][]string{
		true:  {"status", "-S s why web", "--json status", "members", "help"},
		false: {"", "-d status", "-S status", "-S s -d restart", "-L debug", "-A check", "-c status", "-w . status", "--help", "-v", "init --check x", "-S s init", "--socket= -p 53", "--init 10.0.0.1 -K key", "--init report"},
	} {
		for _, line := range lines {
			if got := Claims(words(line), []string{"init"}); got != want {
				t.Errorf("%q: got %v", line, got)
			}
		}
	}
}

// Each row is complete, its examples parse, and each help fits a screen of 80 by 24.
func TestTable(t *testing.T) {
	helps := []string{"help"}
	for _, c := range commands {
		helps = append(helps, "help "+c.word)
		if c.run == nil || c.summary == "" || c.example == "" {
			t.Errorf("%s lacks its function, its summary or its example", c.word)
		}
		for example := range strings.Lines(c.example) {
			if l, err := parse(words(example)); err != nil || l.command != c {
				t.Errorf("%s: %v", example, err)
			}
		}
		for option := range strings.FieldsSeq(c.takes) {
			if optionOf(option) == nil {
				t.Errorf("%s takes --%s, which is no option", c.word, option)
			}
		}
		for like := range strings.FieldsSeq(c.like) {
			if commandOf(like) != nil || meant(like, nil) != c.word {
				t.Errorf("%s: %s means something else", c.word, like)
			}
		}
	}
	for _, line := range helps {
		if status, text := run(t, line); status != 0 || strings.Count(text, "\n") > 23 || regexp.MustCompile(`.{81}`).MatchString(text) {
			t.Errorf("%s: status %d, or it does not fit:\n%s", line, status, text)
		}
	}
}

func TestCompletionWithoutDaemon(t *testing.T) {
	if status, text := run(t, "--generate complete why ''"); status != 0 || text != "" {
		t.Errorf("%d %s", status, text)
	}
}
