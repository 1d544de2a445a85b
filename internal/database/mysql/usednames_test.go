package mysql

import (
	"cmp"
	"go/ast"
	"go/constant"
	"go/parser"
	"go/token"
	"go/types"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// This file finds the names on which the driver relies in its source, for TestCatalog.

// nameKind is the part of a server's catalog that has a name.
type nameKind string

const (
	settingName nameKind = "setting"
	optionName  nameKind = "option" // in the output of --help
	statusName  nameKind = "status"
	tableName   nameKind = "table"
	columnName  nameKind = "column" // of SHOW REPLICA STATUS
	stateName   nameKind = "state"
	commandName nameKind = "command"
	queryText   nameKind = "query" // for its columns and functions
)

// usedName is a name in the dialect of MySQL 8. As in LIKE, % stands for any text.
type usedName struct {
	kind nameKind
	text string
}

func (n usedName) String() string {
	return string(n.kind) + " " + strings.Join(strings.Fields(n.text), " ")
}

// namesInSQL has the places of names in SQL. The group of a pattern is a name, or a list of quoted names.
var namesInSQL = map[nameKind][]*regexp.Regexp{
	settingName: {
		regexp.MustCompile(`@@(?:global\.)?(\w+)`),
		regexp.MustCompile(`(?:SET GLOBAL|SET SESSION|= \d+,) ([a-z_]+) =`),
		regexp.MustCompile(`(?:variable_name (?:=|LIKE|IN)|VARIABLES LIKE) \(?('[\w%]+'(?:, '\w+')*)`),
	},
	statusName:  {regexp.MustCompile(`STATUS LIKE ('[\w%]+')`)},
	tableName:   {regexp.MustCompile(`(?:FROM|JOIN) ((?:information_schema|performance_schema|mysql)\.\w+)`)},
	stateName:   {regexp.MustCompile(`\bstate (?:=|IN) \(?('[^']+'(?:, '[^']+')*)`)},
	commandName: {regexp.MustCompile(`\bcommand (?:NOT )?LIKE ('[^']+')`)},
	queryText:   {regexp.MustCompile(`(?s)^((?:SELECT|WITH) .*)`)},
}

// nameFinder collects the names for one product.
type nameFinder struct {
	maria bool
	info  *types.Info
	names []usedName
}

// readUsedNames returns the names in the source of the driver and of its audit, in a fixed order. It
// leaves out what the source marks as being for the other product.
func readUsedNames(t *testing.T, maria bool) []usedName {
	t.Helper()
	finder := nameFinder{maria: maria}
	for _, r := range requiredOf(maria, allEnforcements()...) {
		finder.add(settingName, string(r.name))
	}
	finder.search(t, "*.go")
	finder.search(t, "../audit/mysql.go")
	for _, kind := range []nameKind{settingName, optionName, statusName, tableName, columnName, stateName, commandName, queryText} {
		if !slices.ContainsFunc(finder.names, func(n usedName) bool { return n.kind == kind }) {
			t.Errorf("the search in the source finds no %s any more", kind)
		}
	}
	slices.SortFunc(finder.names, func(a, b usedName) int { return cmp.Compare(a.String(), b.String()) })
	return slices.Compact(finder.names)
}

// search adds the names in files of one package.
func (f *nameFinder) search(t *testing.T, pattern string) {
	t.Helper()
	paths, _ := filepath.Glob(pattern) // the patterns are valid
	positions := token.NewFileSet()
	var files []*ast.File
	for _, path := range paths {
		if strings.HasSuffix(path, "_test.go") {
			continue
		}
		file, err := parser.ParseFile(positions, path, nil, parser.SkipObjectResolution)
		if err != nil {
			t.Fatal(err)
		}
		files = append(files, file)
	}
	// The values of constants need no imports, so the errors about those do not matter.
	f.info = &types.Info{Types: map[ast.Expr]types.TypeAndValue{}}
	_, _ = (&types.Config{Error: func(error) {}}).Check("driver", positions, files, f.info)
	for _, file := range files {
		ast.Inspect(file, f.visit)
	}
}

// visit adds the names of one node, and reports whether its children can have more.
func (f *nameFinder) visit(node ast.Node) bool {
	if expr, ok := node.(ast.Expr); ok && f.textOf(expr) != "" {
		f.addSQL(f.textOf(expr))
		return false
	}
	switch node := node.(type) {
	case *ast.GenDecl:
		return node.Tok != token.CONST // a constant counts where it is used
	case *ast.IndexExpr:
		f.addKey(types.ExprString(node.X), f.textOf(node.Index))
	case *ast.BinaryExpr:
		f.addCompared(node.X, f.textOf(node.Y))
	case *ast.CallExpr:
		return f.visitCall(node)
	}
	return true
}

func (f *nameFinder) visitCall(call *ast.CallExpr) bool {
	switch function := types.ExprString(call.Fun); function {
	case "c.either":
		ast.Inspect(call.Args[choose(f.maria, 0, 1)], f.visit)
		return false
	case "semiSyncStatus":
		f.add(statusName, "Rpl_semi_sync_source_"+f.textOf(call.Args[2]))
	case "strings.HasPrefix":
		f.addCompared(call.Args[0], f.textOf(call.Args[1])+"%")
	case "strings.HasSuffix":
		f.addCompared(call.Args[0], "%"+f.textOf(call.Args[1]))
	case "strings.Contains":
		f.addCompared(call.Args[0], "%"+f.textOf(call.Args[1])+"%")
	case "slices.Contains":
		if list, ok := call.Args[0].(*ast.CompositeLit); ok {
			for _, element := range list.Elts {
				f.addCompared(call.Args[1], f.textOf(element))
			}
		}
	}
	return true
}

// textOf returns the value of a constant string, or "".
func (f *nameFinder) textOf(expr ast.Expr) string {
	value := f.info.Types[expr].Value
	if literal, ok := expr.(*ast.BasicLit); ok { // the checker skips some expressions with imported types
		value = constant.MakeFromLiteral(literal.Value, literal.Kind, 0)
	}
	if value == nil || value.Kind() != constant.String {
		return ""
	}
	return constant.StringVal(value)
}

func (f *nameFinder) addSQL(text string) {
	for kind, patterns := range namesInSQL {
		for _, pattern := range patterns {
			for _, match := range pattern.FindAllStringSubmatch(text, -1) {
				list, isQuoted := strings.CutPrefix(match[1], "'")
				if !isQuoted {
					f.add(kind, list)
					continue
				}
				for name := range strings.SplitSeq(strings.TrimSuffix(list, "'"), "', '") {
					f.add(kind, name)
				}
			}
		}
	}
}

// isColumn matches the names of columns in SHOW REPLICA STATUS. No other key of a map is spelled so.
var isColumn = regexp.MustCompile(`^[A-Z]\w*_\w+$`).MatchString

// addKey adds the key of a map that has the names of a server.
func (f *nameFinder) addKey(table, key string) {
	switch {
	case table == "settings":
		f.add(optionName, key)
	case table == "vars.values":
		f.add(settingName, key)
	case isColumn(key):
		f.add(columnName, key)
	}
}

// addCompared adds a text that is compared with the state or the command of a thread.
func (f *nameFinder) addCompared(subject ast.Expr, text string) {
	switch name := types.ExprString(subject); {
	case name == "ioState", strings.HasSuffix(name, ".state"), strings.HasSuffix(name, `_State"]`):
		f.add(stateName, text)
	case strings.HasSuffix(name, ".command"):
		f.add(commandName, text)
	}
}

func (f *nameFinder) add(kind nameKind, text string) {
	if strings.Trim(text, "%") != "" {
		f.names = append(f.names, usedName{kind: kind, text: text})
	}
}
