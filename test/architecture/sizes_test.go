package architecture

import (
	"go/ast"
	"go/parser"
	"go/token"
	"maps"
	"path"
	"slices"
	"strings"
	"testing"
)

// The limits for internal/node. A package or a type that outgrows them has more than one subject.
const (
	// maxPackageLines counts comments and empty lines, and no tests.
	maxPackageLines = 4000
	// maxMethods counts the methods that a type gets by embedding, too.
	maxMethods = 90
)

// TestSizesInNode keeps the packages and types of the shell small.
func TestSizesInNode(t *testing.T) {
	sources := sourcesOf(t)
	checked := 0
	for _, pkg := range slices.Sorted(maps.Keys(sources)) {
		if !strings.HasPrefix(pkg+"/", "murakumo/internal/node/") {
			continue
		}
		checked++
		parsed := sources.parse(t, pkg)
		if parsed.lines > maxPackageLines {
			t.Errorf("%s has %d lines, and the limit is %d: give one of its subjects a package", pkg, parsed.lines, maxPackageLines)
		}
		for _, name := range slices.Sorted(maps.Keys(parsed.types)) {
			methods := sources.methodsOf(t, typeName{pkg, name}, map[typeName]bool{})
			if len(methods) > maxMethods {
				t.Errorf("%s.%s has %d methods, and the limit is %d: give one of its jobs a type", pkg, name, len(methods), maxMethods)
			}
		}
	}
	if checked < 10 {
		t.Errorf("only %d packages were found", checked)
	}
}

// sources has the packages of internal, by import path.
type sources map[string]*source

// source is a package without its tests.
type source struct {
	files []string
	lines int
	types map[string]*declaredType // nil until the package is parsed
}

type declaredType struct {
	methods  []string
	embedded []typeName
}

type typeName struct{ pkg, name string }

func sourcesOf(t *testing.T) sources {
	all := sources{}
	for _, line := range goList(t, "-f", `{{.ImportPath}} {{join .GoFiles " "}}`, "./internal/...") {
		fields := strings.Fields(line)
		all[fields[0]] = &source{files: fields[1:]}
	}
	return all
}

// methodsOf returns the names of the methods of a type. Types from other modules count as having none.
func (all sources) methodsOf(t *testing.T, of typeName, visited map[typeName]bool) map[string]bool {
	methods := map[string]bool{}
	if all[of.pkg] == nil || visited[of] {
		return methods
	}
	visited[of] = true
	declared := all.parse(t, of.pkg).typeNamed(of.name)
	for _, name := range declared.methods {
		methods[name] = true
	}
	for _, inner := range declared.embedded {
		for name := range all.methodsOf(t, inner, visited) {
			if inner.pkg == of.pkg || token.IsExported(name) {
				methods[name] = true
			}
		}
	}
	return methods
}

// parse reads a package, unless it has been read.
func (all sources) parse(t *testing.T, pkg string) *source {
	s := all[pkg]
	if s.types != nil {
		return s
	}
	s.types = map[string]*declaredType{}
	for _, name := range s.files {
		text := readFile(t, path.Join(strings.TrimPrefix(pkg, "murakumo/"), name))
		s.lines += strings.Count(text, "\n")
		file, err := parser.ParseFile(token.NewFileSet(), name, text, parser.SkipObjectResolution)
		if err != nil {
			t.Fatal(err)
		}
		s.addTypes(pkg, file)
	}
	return s
}

// addTypes notes the methods and the embedded types that a file declares.
func (s *source) addTypes(pkg string, file *ast.File) {
	for node := range ast.Preorder(file) {
		switch node := node.(type) {
		case *ast.FuncDecl:
			if node.Recv != nil {
				receiver := s.typeNamed(nameOfType(pkg, file, node.Recv.List[0].Type).name)
				receiver.methods = append(receiver.methods, node.Name.Name)
			}
		case *ast.TypeSpec:
			declared := s.typeNamed(node.Name.Name)
			_, isInterface := node.Type.(*ast.InterfaceType)
			for _, member := range membersOf(node.Type) {
				if member.Names == nil {
					declared.embedded = append(declared.embedded, nameOfType(pkg, file, member.Type))
				} else if isInterface {
					declared.methods = append(declared.methods, member.Names[0].Name)
				}
			}
		}
	}
}

func (s *source) typeNamed(name string) *declaredType {
	if s.types[name] == nil {
		s.types[name] = &declaredType{}
	}
	return s.types[name]
}

// membersOf returns the fields of a struct, or the methods of an interface.
func membersOf(expr ast.Expr) []*ast.Field {
	switch expr := expr.(type) {
	case *ast.StructType:
		return expr.Fields.List
	case *ast.InterfaceType:
		return expr.Methods.List
	}
	return nil
}

// nameOfType returns the type that a receiver or an embedded field in a file of pkg names.
func nameOfType(pkg string, file *ast.File, expr ast.Expr) typeName {
	switch expr := expr.(type) {
	case *ast.Ident:
		return typeName{pkg, expr.Name}
	case *ast.StarExpr:
		return nameOfType(pkg, file, expr.X)
	case *ast.IndexExpr:
		return nameOfType(pkg, file, expr.X)
	case *ast.IndexListExpr:
		return nameOfType(pkg, file, expr.X)
	case *ast.SelectorExpr:
		return typeName{importedAs(file, expr.X.(*ast.Ident).Name), expr.Sel.Name}
	}
	return typeName{}
}

// importedAs returns the path of the package that a file knows by a name, or "".
func importedAs(file *ast.File, name string) string {
	for _, spec := range file.Imports {
		imported := strings.Trim(spec.Path.Value, `"`)
		knownAs := path.Base(imported)
		if spec.Name != nil {
			knownAs = spec.Name.Name
		}
		if knownAs == name {
			return imported
		}
	}
	return ""
}
