package redis

import (
	"go/ast"
	"go/parser"
	"go/token"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"

	"murakumo/internal/database/dbreport"
	"murakumo/internal/testkit/needs"
)

// TestCatalog finds what a new version has renamed or changed, without a story for each name.
func TestCatalog(t *testing.T) {
	used := usedNames(t)
	both(t, func(t *testing.T) {
		all := newRedis(t, 2)
		primary, replica := all[0], all[1]
		primary.choose()
		replica.follow(primary)
		defaults := defaultsOfServer(t)
		isSetting := func(name string) bool {
			_, found := defaults[name]
			return found
		}

		for _, c := range used.commands {
			if name := catalogName(c); !strings.HasPrefix(primary.do("COMMAND", "INFO", name), name+"\n") {
				t.Errorf("the server has no command %s", name)
			}
			if len(c) > 1 && c[0] == "INFO" && primary.do(c...) == "" {
				t.Errorf("INFO has no section %s", c[1])
			}
			if len(c) > 2 && c[0] == "CONFIG" && !isSetting(c[2]) {
				t.Errorf("the server has no setting %s", c[2])
			}
		}
		for _, synonyms := range used.linesOfFile {
			if !slices.ContainsFunc(synonyms, isSetting) && synonyms[0] != "include" { // only files have that one
				t.Errorf("the server has none of the settings %v", synonyms)
			}
		}
		info := primary.do("INFO", "everything") + replica.do("INFO", "everything")
		for _, field := range used.fields {
			if !strings.Contains(info, "\n"+field+":") {
				t.Errorf("INFO has no field %s", field)
			}
		}
		for _, r := range requirements {
			if !r.managed && defaults[r.name] != r.value {
				t.Errorf("the manual says that %s is %s by default, and it is %q", r.name, r.value, defaults[r.name])
			}
		}
		expectRecordedDefaults(t, defaults)
		primary.expectTestedVersion()
	})
}

// names are what the driver relies on.
type names struct {
	commands    []command  // up to the first word that is no literal
	fields      []string   // of INFO
	linesOfFile [][]string // the settings that the driver reads from the configuration, each with its synonyms
}

// usedNames takes the names from the tables and from the source of the driver, so a new name needs no
// entry here.
func usedNames(t *testing.T) (used names) {
	t.Helper()
	files, err := filepath.Glob("*.go")
	ok(t, err)
	for _, name := range files {
		if strings.HasSuffix(name, "_test.go") {
			continue
		}
		file, err := parser.ParseFile(token.NewFileSet(), name, nil, parser.SkipObjectResolution)
		ok(t, err)
		for node := range ast.Preorder(file) {
			used.add(node)
		}
	}
	if used.commands == nil || used.fields == nil || used.linesOfFile == nil {
		t.Fatalf("the source has another form than this test reads: %+v", used)
	}
	used.commands = slices.Concat(used.commands, pollCommands, setManaged(requirements), describeCommands())
	slices.SortFunc(used.commands, slices.Compare)
	used.commands = slices.CompactFunc(used.commands, slices.Equal)
	return used
}

// add records the names in a piece of the source.
func (used *names) add(node ast.Node) {
	switch n := node.(type) {
	case *ast.CompositeLit:
		words := literals(n.Elts)
		if isNamed(n.Type, "command") && words != nil && words[0] != "a connection" { // see whyClosed
			used.commands = append(used.commands, words)
		}
	case *ast.CallExpr:
		if isNamed(n.Fun, "configSet") {
			used.commands = append(used.commands, append(command{"CONFIG", "SET"}, literals(n.Args[:1])...))
		}
		if isNamed(n.Fun, "firstField") || isNamed(n.Fun, "lastField") {
			used.fields = append(used.fields, literals(n.Args[1:])...)
		}
	case *ast.FuncDecl:
		if n.Name.Name != "apply" {
			return
		}
		for inner := range ast.Preorder(n) {
			if clause, isCase := inner.(*ast.CaseClause); isCase {
				used.linesOfFile = append(used.linesOfFile, literals(clause.List))
			}
		}
	}
}

func isNamed(x ast.Expr, name string) bool {
	id, isName := x.(*ast.Ident)
	return isName && id.Name == name
}

// literals returns the string literals at the beginning of a list.
func literals(list []ast.Expr) (all []string) {
	for _, x := range list {
		literal, isLiteral := x.(*ast.BasicLit)
		if !isLiteral {
			break
		}
		text, _ := strconv.Unquote(literal.Value)
		all = append(all, text)
	}
	return all
}

// catalogName returns the name under which COMMAND INFO has a command.
func catalogName(c command) string {
	if slices.Contains([]string{"CONFIG", "CLIENT", "PUBSUB", "ACL"}, c[0]) {
		return strings.ToLower(c[0] + "|" + c[1])
	}
	return strings.ToLower(c[0])
}

// defaultsOfServer returns all settings of a server whose file only says where it listens.
func defaultsOfServer(t *testing.T) map[string]string {
	t.Helper()
	r := prepare(t, 1)[0]
	ok(t, os.WriteFile(r.config, nil, 0o600))
	r.append("port "+r.port, "bind "+r.host, "dir "+r.dir, "requirepass "+r.password)
	r.start()
	all := map[string]string{}
	lines := strings.Split(r.do("CONFIG", "GET", "*")+"\n", "\n") // the last value can be empty
	for pair := range slices.Chunk(lines, 2) {
		if len(pair) == 2 {
			all[pair[0]] = pair[1]
		}
	}
	return all
}

var (
	// ofReplication matches the settings that decide what a replica gets, or what a start finds.
	ofReplication = regexp.MustCompile(`repl(-|ica)|master|primary|failover|append|^aof-|^save$|^stop-writes|^shutdown-|^client-output`)
	// ofOtherModes matches the settings of features that Murakumo does not use.
	ofOtherModes = regexp.MustCompile(`^(cluster|tls)-`)
)

// expectRecordedDefaults fails for each setting of replication that is new, or has a new default.
func expectRecordedDefaults(t *testing.T, defaults map[string]string) {
	t.Helper()
	const file = "testdata/defaults.txt"
	text, err := os.ReadFile(file)
	ok(t, err)
	recorded := strings.Split(string(text), "\n")
	for name, value := range defaults {
		line := strings.TrimSpace(name + " " + value)
		if ofReplication.MatchString(name) && !ofOtherModes.MatchString(name) && !slices.Contains(recorded, line) {
			t.Errorf("find out what this default means for a takeover, and then add it to %s: %s", file, line)
		}
	}
}

// expectTestedVersion expects that the driver knows which server it has, and that operators read nothing about its version.
func (r *redis) expectTestedVersion() {
	r.t.Helper()
	x, err := r.Examine(r.t.Context())
	ok(r.t, err)
	program := r.server().Path
	printed, err := needs.Command(program, "--version").Output()
	ok(r.t, err)
	if !strings.HasPrefix(string(printed), x.Server+" server v="+x.Version+" ") {
		r.t.Errorf("the driver finds %s %s, and the server prints %s", x.Server, x.Version, printed)
	}
	if found := x.ProblemsBeside(dbreport.Summary{}); len(found) > 0 {
		r.t.Errorf("%s %s: %v", x.Server, x.Version, found)
	}
}
