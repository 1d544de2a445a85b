package postgres

import (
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

// This file reads the SQL in the source of the driver, so that TestCatalog needs no list of it.

// hole stands for a part of a statement that is known only when the driver runs.
const hole = " NULL/**/"

var (
	looksLikeSQL = regexp.MustCompile(`^\s*(SELECT|WITH|SET|RESET|UNION|FROM) |\(SELECT |current_setting\(|wait_event`).MatchString
	formatVerb   = regexp.MustCompile(`%(\[\d\])?[sd]\b`)
)

// driverSQL returns the statements of the driver and of its audit, and their named parts.
func driverSQL(t *testing.T) []string {
	files, _ := filepath.Glob("*.go") // the pattern is valid
	files = slices.DeleteFunc(files, func(file string) bool { return strings.HasSuffix(file, "_test.go") })
	all := slices.Concat(sqlOfPackage(t, files), sqlOfPackage(t, []string{"../audit/postgres.go"}))
	slices.Sort(all)
	return slices.Compact(all)
}

func sqlOfPackage(t *testing.T, paths []string) (all []string) {
	positions := token.NewFileSet()
	var files []*ast.File
	for _, path := range paths {
		file, err := parser.ParseFile(positions, path, nil, parser.SkipObjectResolution)
		if err != nil {
			t.Fatal(err)
		}
		files = append(files, file)
	}
	// Only the values of constants matter, and they need no imported package.
	src := source{&types.Info{Uses: map[*ast.Ident]types.Object{}}}
	_, _ = (&types.Config{Error: func(error) {}}).Check("driver", positions, files, src.Info)
	for _, file := range files {
		ast.Inspect(file, func(node ast.Node) bool {
			text := src.sql(node)
			if text != "" {
				all = append(all, formatVerb.ReplaceAllString(text, hole))
			}
			return text == ""
		})
	}
	return all
}

// source is a package with the values of its constants.
type source struct{ *types.Info }

// sql returns the SQL that a node stands for, or "".
func (src source) sql(node ast.Node) string {
	switch node := node.(type) {
	case *ast.CallExpr:
		method, isMethod := node.Fun.(*ast.SelectorExpr)
		switch {
		case !isMethod || len(node.Args) != 2:
		case method.Sel.Name == "is": // a condition
			return "SELECT " + src.text(node.Args[1])
		case method.Sel.Name == "setting": // postgres -C
			return "current_setting(" + quote(src.text(node.Args[1])) + ")"
		}
	case *ast.BasicLit, *ast.BinaryExpr:
		if text := src.text(node.(ast.Expr)); looksLikeSQL(text) {
			return text
		}
	}
	return ""
}

// text returns the value of a string, with holes.
func (src source) text(e ast.Expr) string {
	var value constant.Value
	switch e := e.(type) {
	case *ast.BinaryExpr:
		if e.Op == token.ADD {
			return src.text(e.X) + src.text(e.Y)
		}
	case *ast.BasicLit:
		value = constant.MakeFromLiteral(e.Value, e.Kind, 0)
	case *ast.Ident:
		if named, ok := src.Uses[e].(*types.Const); ok {
			value = named.Val()
		}
	}
	if value == nil || value.Kind() != constant.String {
		return hole
	}
	return constant.StringVal(value)
}
