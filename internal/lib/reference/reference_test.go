package reference

import (
	"errors"
	"fmt"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/alecthomas/kong"

	"murakumo/internal/testkit/needs"
)

// flags is a command line with every kind of flag.
type flags struct {
	Quiet  bool     `short:"q" help:"print nothing"`
	Level  string   `short:"l" placeholder:"LEVEL" words:"debug info" help:"what to log, such as [info]"`
	Config string   `short:"c" placeholder:"PATH" help:"the file's path: it has a name that is long enough for a second line"`
	Secret string   `hidden:"" help:"nobody sees this"`
	Copy   struct{} `cmd:"" help:"copy a thing"`
	Move   move     `cmd:"" help:"move a thing"`
}

type move struct {
	Force bool   `help:"move it anyway"`
	To    string `placeholder:"PLACE" help:"where to"`
	Thing string `arg:"" help:"the thing"`
}

func (move) Help() string { return "An example:\n\n    $ tool move --to '.\\x' y" }

func tool() *Program {
	parser := kong.Must(new(flags), kong.Name("tool"), kong.NoDefaultHelp())
	p := Describe(parser.Model, Program{
		Section: 8, Summary: "does things", Usage: []string{"tool [flags]", "tool COMMAND"},
		Text: "It reads `tool.yml`.", Exit: "0 success", Files: []Term{{Name: "/etc/tool.yml", Text: "The file."}}, SeeAlso: []string{"other(1)"},
		Values: func(command, placeholder string, flags map[string]string) []string {
			return []string{command + "-" + placeholder + flags["level"], "fd00::1"}
		},
	})
	p.Commands[0].AsFlag = &Flag{Name: "copy", Letter: 'C'}
	p.Commands[0].Arguments, p.Commands[0].Example = "fast|slow THING...", "copy fast x"
	return p
}

func TestHelp(t *testing.T) {
	const want = "usage: tool [flags]\n" +
		"       tool COMMAND\n" +
		"\n" +
		"commands:\n" +
		"  -C, --copy fast|slow THING...\n" +
		"                                copy a thing\n" +
		"  move THING                    move a thing\n" +
		"\n" +
		"It reads `tool.yml`.\n" +
		"\n" +
		"options:\n" +
		"  -q, --quiet                   print nothing\n" +
		"  -l, --level LEVEL             what to log, such as [info]\n" +
		"  -c, --config PATH             the file's path: it has a name that is long\n" +
		"                                enough for a second line\n" +
		"\n" +
		"exit status: 0 success\n"
	if got := tool().Help(); got != want {
		t.Errorf("got:\n%s\nwant:\n%s", got, want)
	}
}

func TestCommandHelp(t *testing.T) {
	for word, want := range map[string]string{
		"move": "usage: tool move THING [OPTIONS]\n\nMove a thing. An example: $ tool move --to '.\\x' y\n\noptions:\n" +
			"      --force                   move it anyway\n" +
			"      --to PLACE                where to\n",
		"copy": "usage: tool copy fast|slow THING...\n\nCopy a thing.\n\nexample:\n  tool copy fast x\n\nshort form: -C\n",
		"none": "",
	} {
		if got, _ := tool().CommandHelp(word); got != want {
			t.Errorf("got:\n%s\nwant:\n%s", got, want)
		}
	}
}

func TestMan(t *testing.T) {
	got, err := tool().Generate("man")
	if err != nil {
		t.Fatal(err)
	}
	for _, want := range []string{
		".TH TOOL 8 \"\" Murakumo\n",
		".SH NAME\ntool \\- does things\n",
		"It reads \\fBtool.yml\\fR.\n",
		".TP\n\\fB\\-l, \\-\\-level\\fR LEVEL\nWhat to log, such as [info].\n",
		".SS \"move THING\"\nMove a thing.\n.sp\nAn example:\n.sp\n.RS 4\n.nf\n$ tool move \\-\\-to '.\\ex' y\n.fi\n.RE\n.TP\n\\fB\\-\\-force\\fR\nMove it anyway.\n",
		".SH \"EXIT STATUS\"\n0 success.\n",
	} {
		if !strings.Contains(got, want) {
			t.Errorf("no %q in:\n%s", want, got)
		}
	}
	if strings.Contains(got, "nobody") {
		t.Error("it shows a hidden flag")
	}
}

func TestFormats(t *testing.T) {
	if _, err := tool().Generate("tcsh"); err == nil || err.Error() != `--generate: expected man, bash, zsh or fish, found "tcsh"` {
		t.Error(err)
	}
}

func TestComplete(t *testing.T) {
	for line, want := range map[string]string{
		"":                     "copy move",
		"m":                    "move",
		"--co":                 "--config --copy",
		"-l ":                  "debug info",
		"--level=i":            "--level=info",
		"-c ":                  files,
		"-c move ":             "copy move",
		"move --":              "--force --to",
		"move --to m":          "move-PLACE",
		"-l info move m":       "move-THINGinfo",
		"move --force x ":      "",
		"-C ":                  "fast slow",
		"copy fast a b c copy": "copy-THING",
	} {
		text, _ := tool().Generate(append([]string{"complete"}, strings.Split(line, " ")...)...)
		if got := candidates(text); got != want {
			t.Errorf("%q: got %q, want %q", line, got, want)
		}
	}
}

// candidates returns the lines of a text as words, without their descriptions.
func candidates(text string) string {
	return strings.Join(strings.Fields(regexp.MustCompile("\t.*").ReplaceAllString(text, "")), " ")
}

// TestMain makes the test a program that the shells can ask.
func TestMain(m *testing.M) {
	if len(os.Args) > 1 && os.Args[1] == "--generate" {
		text, _ := tool().Generate(os.Args[2:]...)
		fmt.Print(text)
		return
	}
	m.Run()
}

// Each shell passes the words on, and offers what the program prints. The scripts stand in for the
// Tab key; they get the file of completions and the line.
func TestShells(t *testing.T) {
	for shell, args := range map[string][]string{
		"bash": {"-uc", `source "$0"; COMP_LINE=$1 COMP_POINT=${#1}; _tool tool "${1##*[ =:]}"; for w in "${COMPREPLY[@]}"; do last=${1##* }; echo "${last%"${1##*[ =:]}"}$w"; done`},
		"fish": {"--no-config", "-c", `source $argv[1]; complete -C $argv[2]`},
		"zsh":  {"-fc", `words=("${(@s: :)1}"); CURRENT=$#words; _describe() { print -rl -- ${${${${(P)2}//\\:/%}%%:*}//\%/:} }; source "$0"`},
	} {
		t.Run(shell, func(t *testing.T) {
			needs.Program(t, shell, shell)
			dir := t.TempDir()
			self, _ := os.Executable()
			text, _ := tool().Generate(shell)
			if err := errors.Join(os.Symlink(self, dir+"/tool"), os.WriteFile(dir+"/_tool", []byte(text), 0o600)); err != nil {
				t.Fatal(err)
			}
			for line, want := range map[string]string{"tool ": "copy move", "tool --level=i": "--level=info", "tool move fd00:": "fd00::1", "tool move x ": ""} {
				cmd := needs.Command(shell, append(slices.Clone(args), dir+"/_tool", line)...)
				cmd.Env = append(os.Environ(), "PATH="+dir+":"+os.Getenv("PATH"))
				if out, err := cmd.CombinedOutput(); err != nil || candidates(string(out)) != want {
					t.Errorf("%s: got %q, %v; want %q", line, out, err, want)
				}
			}
		})
	}
}
