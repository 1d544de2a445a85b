package architecture

import (
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"io/fs"
	"net/netip"
	"os"
	"path/filepath"
	"reflect"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"

	"murakumo/internal/core/problem"
	_ "murakumo/internal/database/product" // for the rows of all drivers
	"murakumo/internal/lib/shell"
	"murakumo/internal/lib/terminal"
)

// People paste our commands as root. These tests find each command that has an argument: see package shell.

// commandStart matches where a command begins that package terminal does not know by itself.
var commandStart = regexp.MustCompile(`\b[Rr]un ()\{|\b[Rr]un ()[a-z][\w-]{2,} (?:-|\{)|(?:^|[^\w/.-])()(?:` +
	`ch(?:mod|own|grp)|rm|rmdir|mv|cp|ln|mkdir|touch|echo|sed|truncate|setfacl|restorecon|sudo|runuser|ssh|mount|umount|sysctl|aws|nft|iptables|psql|` +
	`pg_[a-z]+ -\w+|(?:mariadb-|mysql)binlog|install -\w+|kill|tail -\S+|murakumo -\w+) (?:[-{'>+/]|\S+ [-{/])`)

// commandsIn returns the commands of a text in which {name} stands for an argument.
func commandsIn(text string) []string {
	all := terminal.Commands(text)
	for _, found := range commandStart.FindAllStringSubmatchIndex(text, -1) {
		all = append(all, terminal.Commands("run: " + text[max(found[2], found[4], found[6]):])[0])
	}
	if _, rest, found := strings.Cut(text, "run on {"); found { // on a host that an argument names
		if _, rest, found = strings.Cut(rest, "}: "); found {
			all = append(all, terminal.Commands("run: " + rest)[0])
		}
	}
	slices.Sort(all)
	return slices.Compact(all)
}

var argument = regexp.MustCompile(`\{(\w+)\}`)

func TestCommandsIn(t *testing.T) {
	for text, want := range map[string]string{
		"Run {command}": "{command}", "If so, run install -d -o {user} {path}": "install -d -o {user} {path}",
		"it is open: chmod 600 {file}": "chmod 600 {file}", "Then run on {host}: {command}": "{command}",
		"Run there: SELECT pg_drop_replication_slot('{slot}')": "SELECT pg_drop_replication_slot('{slot}')",
		"Mount it, or run chown {user} there.":                 "chown {user}", "Restore {file}, and reload.": "",
	} {
		if got := strings.Join(commandsIn(text), "|"); got != want {
			t.Errorf("%q has the commands %q, want %q", text, got, want)
		}
	}
}

// TestCommandsOfRows: an argument of a command in a problem or a fault has a type that no other user fills.
// The names of hosts and aliases are checked names of the cluster, and get quotes where they need them.
func TestCommandsOfRows(t *testing.T) {
	texts := map[problem.Code][]string{}
	for _, r := range problem.Table() {
		texts[r.Code] = []string{r.Title, r.Reason, r.Remedy, r.Besides}
	}
	for _, r := range problem.FaultTable() {
		texts[r.Code] = []string{r.Reason, r.Remedy}
	}
	if texts["postgres-slot-idle"] == nil || texts["mysql-lock-holder"] == nil || texts["redis-hangs"] == nil {
		t.Fatal("the rows of a driver are missing")
	}
	trusted := []reflect.Type{reflect.TypeFor[shell.Trusted](), reflect.TypeFor[netip.Addr](), reflect.TypeFor[int](), reflect.TypeFor[uint64]()}
	for code, texts := range texts {
		for _, command := range commandsIn(strings.Join(texts, "\n")) {
			for _, found := range argument.FindAllStringSubmatch(command, -1) {
				name := found[1]
				isName := (name == "host" || name == "alias") && strings.HasPrefix(command, "mrkmctl ")
				if kind := problem.ArgumentType(code, name); !isName && !slices.Contains(trusted, kind) {
					t.Errorf("%s: {%s} in the command %q is a %v. If another user can choose it, name it outside of a command. Otherwise make it a shell.Trusted", code, name, command, kind)
				}
			}
		}
	}
}

// TestCommandsOfTexts: in all other texts, an argument of a command is a number or a shell.Word, or the list says
// who chooses it. The arguments of mrkmctl are names and addresses of the cluster. Texts about
// any service quote those, too, because of names such as *.apps. Databases and exclusive services have no such names.
func TestCommandsOfTexts(t *testing.T) {
	const listPath = "testdata/commands.txt"
	list, err := os.ReadFile(listPath)
	if err != nil {
		t.Fatal(err)
	}
	unused := map[string]bool{}
	for line := range strings.Lines(string(list)) {
		if fields := strings.Split(line, " | "); len(fields) == 3 && line[0] != '#' {
			unused[fields[0]+" | "+fields[1]] = true
		}
	}
	// The programs for clouds read only their own flags and environment, the routes of the kernel, and the cloud.
	exempt := regexp.MustCompile(`_test\.go$|/testkit/|/[a-z0-9]+test/|/internal/ec2/|/murakumo-ec2/`)
	ofAnyService := regexp.MustCompile(`/internal/report/|/orders/(orders|holds|drain|freeze|confirm|move|prepare)\.go$`)
	check := func(path string, _ fs.DirEntry, err error) error {
		if err != nil || !strings.HasSuffix(path, ".go") || exempt.MatchString(path) {
			return err
		}
		file, err := parser.ParseFile(token.NewFileSet(), path, nil, parser.SkipObjectResolution)
		for _, text := range builtTexts(file) {
			for _, command := range commandsIn(text) {
				if !strings.Contains(command, unchecked) || strings.HasPrefix(command, "mrkmctl ") && !ofAnyService.MatchString(path) {
					continue
				}
				key := strings.TrimPrefix(filepath.Dir(path), "../../") + " | " + command
				if _, listed := unused[key]; !listed {
					t.Errorf("%s prints a command with an argument. If another user can choose that, name it outside of a command. Otherwise use shell.Word, or add to %s:\n%s | WHO CHOOSES IT", path, listPath, key)
				}
				unused[key] = false
			}
		}
		return err
	}
	for _, dir := range []string{"../../cmd", "../../internal"} {
		if err := filepath.WalkDir(dir, check); err != nil {
			t.Fatal(err)
		}
	}
	for key, isUnused := range unused {
		if isUnused {
			t.Errorf("delete from %s: %s", listPath, key)
		}
	}
}

// What stands for an argument in a text that the code builds.
const checked, unchecked = "{ok}", "{_}"

var verb = regexp.MustCompile(`%[-+# 0-9.]*(?:\[(\d+)\])?([a-zA-Z%])`)

// builtTexts returns the texts that a file joins with + or makes from a format.
func builtTexts(file *ast.File) (all []string) {
	joined := map[ast.Node]bool{} // parts of a longer text
	var textOf func(ast.Expr) string
	textOf = func(e ast.Expr) string {
		switch e := e.(type) {
		case *ast.BasicLit:
			text, _ := strconv.Unquote(e.Value)
			return text
		case *ast.BinaryExpr:
			if e.Op == token.ADD {
				joined[e] = true
				return textOf(e.X) + textOf(e.Y)
			}
		case *ast.CallExpr:
			if f, ok := e.Fun.(*ast.SelectorExpr); ok && fmt.Sprint(f.X, ".", f.Sel) == "shell.Word" {
				return checked
			} else if fmt.Sprint(e.Fun) == "string" {
				return textOf(e.Args[0])
			}
		}
		return unchecked
	}
	ast.Inspect(file, func(n ast.Node) bool {
		switch n := n.(type) {
		case *ast.BinaryExpr:
			if !joined[n] {
				all = append(all, textOf(n))
			}
		case *ast.CallExpr:
			for i, format := range n.Args {
				if text := textOf(format); verb.MatchString(text) {
					args, next := n.Args[i+1:], 0
					all = append(all, verb.ReplaceAllStringFunc(text, func(found string) string {
						parts := verb.FindStringSubmatch(found)
						if parts[2] == "%" {
							return "%"
						}
						if index, err := strconv.Atoi(parts[1]); err == nil {
							next = index - 1
						}
						if next++; parts[2] == "d" || parts[2] == "o" || next <= len(args) && textOf(args[next-1]) == checked {
							return checked
						}
						return unchecked
					}))
				}
			}
		}
		return true
	})
	return all
}
