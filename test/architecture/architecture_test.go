// Package architecture compares the documents with the tree.
package architecture

import (
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"murakumo/internal/testkit/needs"
)

// goList returns the output of go list, with one line for each package.
func goList(t *testing.T, args ...string) []string {
	t.Helper()
	cmd := needs.Command("go", append([]string{"list"}, args...)...)
	cmd.Dir = "../.."
	out, err := cmd.Output()
	if err != nil {
		t.Fatalf("go list %v: %v", args, err)
	}
	return strings.Split(strings.TrimSpace(string(out)), "\n")
}

// TestWings checks that each folder of internal is in the picture of ARCHITECTURE.md, and imports only
// those below it. Packages that support tests may use the testkit, which is at the top.
func TestWings(t *testing.T) {
	text, err := os.ReadFile("../../ARCHITECTURE.md")
	if err != nil {
		t.Fatal(err)
	}
	var wings []string // the highest first
	for _, row := range regexp.MustCompile(`(?m)^│ ([a-z0-9]+) +│`).FindAllStringSubmatch(string(text), -1) {
		wings = append(wings, row[1])
	}
	floor := func(pkg string) int {
		wing, _, _ := strings.Cut(pkg, "/")
		return slices.Index(wings, wing)
	}
	empty := slices.Clone(wings)
	for _, line := range goList(t, "-f", `{{.ImportPath}} {{join .Imports " "}}`, "./internal/...") {
		imports := strings.Fields(line)
		pkg := strings.TrimPrefix(imports[0], "murakumo/internal/")
		if floor(pkg) < 0 {
			t.Errorf("%s is in no wing of the picture", pkg)
			continue
		}
		empty = slices.DeleteFunc(empty, func(wing string) bool { return wing == wings[floor(pkg)] })
		for _, path := range imports[1:] {
			used, ours := strings.CutPrefix(path, "murakumo/internal/")
			supportsTests := strings.HasSuffix(pkg, "test") && floor(used) == 0
			if ours && floor(used) < floor(pkg) && !supportsTests {
				t.Errorf("%s imports %s, which is above it", pkg, used)
			}
		}
	}
	if len(empty) > 0 {
		t.Errorf("the picture has wings without packages: %v", empty)
	}
}

// TestUnsafe checks that only netio imports unsafe.
func TestUnsafe(t *testing.T) {
	out, _ := needs.Command("git", "grep", "-l", `^[[:space:]]*"unsafe"$`, "--", "../../*.go").Output()
	for file := range strings.FieldsSeq(string(out)) {
		if !strings.HasPrefix(file, "../../internal/lib/netio/") {
			t.Errorf("%s imports unsafe; only internal/lib/netio may", file)
		}
	}
	if len(out) == 0 {
		t.Error("no file imports unsafe, and netio should")
	}
}

// TestPackagesHaveDocs finds packages without a package comment.
func TestPackagesHaveDocs(t *testing.T) {
	for _, line := range goList(t, "-f", "{{.ImportPath}}|{{.Doc}}", "./internal/...", "./cmd/...", "./test/e2e", "./test/mutants") {
		if pkg, doc, _ := strings.Cut(line, "|"); len(doc) < 20 {
			t.Errorf("%s has no package comment", pkg)
		}
	}
}

// TestNotLinked lists what must not be linked into a program, with the reasons.
func TestNotLinked(t *testing.T) {
	linked := map[string][]string{}
	for _, c := range []struct{ program, dep, reason string }{
		{"./cmd/mrkmctl", "github.com/hashicorp/memberlist", "a control command takes no part in gossip"},
		{"./cmd/mrkmctl", "github.com/miekg/dns", "it answers no queries"},
		{"./cmd/mrkmctl", "github.com/go-sql-driver/mysql", "it runs no checks itself"},
		{"./cmd/mrkmctl", "github.com/wneessen/go-mail", "it sends no mail"},
		{"./cmd/mrkmctl", "github.com/aws/", "clouds are reached through executables"},
		{"./cmd/murakumo", "github.com/aws/", "clouds are reached through executables"},
		{"./cmd/mrkmctl", "murakumo/internal/ec2", "only murakumo-cloud reads the token of a cloud"},
		{"./cmd/murakumo", "murakumo/internal/ec2", "only murakumo-cloud reads the token of a cloud"},
		{"./cmd/murakumo-ec2", "murakumo/internal/ec2/cloudtest", "a fake has no place in the program"},
		{"./cmd/murakumo-ec2", "github.com/aws/aws-sdk-go-v2/service/ec2", "its types cost two minutes of compilation"},
		{"./cmd/murakumo-ec2", "murakumo/internal/ec2/ec2test", "a fake has no place in the program"},
		{"./cmd/murakumo-ec2", "github.com/hashicorp/memberlist", "it takes no part in gossip"},
		{"./cmd/murakumo", "google.golang.org/grpc", "two fields are asked for; the library is for the tests"},
	} {
		if linked[c.program] == nil {
			linked[c.program] = goList(t, "-deps", c.program)
		}
		for _, dep := range linked[c.program] {
			if strings.HasPrefix(dep, c.dep) {
				t.Errorf("%s links %s, but %s", c.program, dep, c.reason)
			}
		}
	}
}

// readFile returns a file of the repository.
func readFile(t *testing.T, path string) string {
	t.Helper()
	text, err := os.ReadFile("../../" + path)
	if err != nil {
		t.Fatal(err)
	}
	return string(text)
}

// TestTakeoverPageHasAllRules: each numbered rule of databases has a test on that page.
func TestTakeoverPageHasAllRules(t *testing.T) {
	page := readFile(t, "docs/contributing/takeover.md")
	rules := regexp.MustCompile(`(?m)^//  (\d+\. [^.]+)\.`).FindAllStringSubmatch(readFile(t, "internal/database/rules/doc.go"), -1)
	if len(rules) < 24 {
		t.Errorf("only %d rules were found", len(rules))
	}
	for _, rule := range rules {
		if !strings.Contains(page, "| "+rule[1]+" | `Test") {
			t.Errorf("docs/contributing/takeover.md has no test for the rule %q", rule[1])
		}
	}
}

// TestNamesExist looks for the functions and types in the journeys of ARCHITECTURE.md, and on the page about a takeover.
func TestNamesExist(t *testing.T) {
	declared := map[string]bool{} // Name, or Type.Method
	declaration := regexp.MustCompile(`^(?:func|type) (?:\([a-z]+ \*?([A-Za-z]+)[^)]*\) )?([A-Za-z]+)`)
	var files []string
	for _, pattern := range []string{"*/*.go", "*/*/*.go", "*/*/*/*.go"} {
		found, _ := filepath.Glob("../../internal/" + pattern) // the pattern is valid
		files = append(files, found...)
	}
	for _, file := range files {
		source, err := os.ReadFile(file)
		if err != nil {
			t.Fatal(err)
		}
		for line := range strings.Lines(string(source)) {
			if d := declaration.FindStringSubmatch(line); d != nil {
				declared[strings.TrimPrefix(d[1]+"."+d[2], ".")] = true
			}
		}
	}
	_, journeys, ok := strings.Cut(readFile(t, "ARCHITECTURE.md"), "\n## The way of a query\n")
	if !ok {
		t.Fatal("ARCHITECTURE.md has no section about the way of a query")
	}
	journeys += readFile(t, "docs/contributing/takeover.md")
	names := regexp.MustCompile("`(?:([A-Za-z]+)\\.)?([A-Za-z]+)`").FindAllStringSubmatch(journeys, -1)
	for _, n := range names {
		if !declared[strings.TrimPrefix(n[1]+"."+n[2], ".")] && n[2] != "gossip" && n[2] != "time" {
			t.Errorf("ARCHITECTURE.md or docs/contributing/takeover.md names %s, which does not exist", n[0])
		}
	}
	if len(names) < 15 {
		t.Errorf("only %d names were found in the journeys", len(names))
	}
}

// TestDefectsHaveTests looks for the tests that docs/contributing/defects.md names.
func TestDefectsHaveTests(t *testing.T) {
	page, err := os.ReadFile("../../docs/contributing/defects.md")
	if err != nil {
		t.Fatal(err)
	}
	out, err := needs.Command("git", "grep", "-hoE", `^func Test[A-Za-z0-9]+`, "--", "../../*_test.go").Output()
	if err != nil {
		t.Fatal(err)
	}
	tests := strings.Fields(string(out))
	names := regexp.MustCompile("`(Test[A-Za-z0-9]+)`").FindAllStringSubmatch(string(page), -1)
	if len(names) < 22 {
		t.Errorf("%d tests for 22 defects", len(names))
	}
	for _, n := range names {
		if !slices.Contains(tests, n[1]) {
			t.Errorf("%s does not exist", n[1])
		}
	}
}

// TestPromisesHaveTests: each sentence in the list of SECURITY.md has a row in docs/contributing/defects.md, and each row a sentence.
func TestPromisesHaveTests(t *testing.T) {
	security, err := os.ReadFile("../../SECURITY.md")
	page, err2 := os.ReadFile("../../docs/contributing/defects.md")
	if err != nil || err2 != nil {
		t.Fatal(err, err2)
	}
	_, list, _ := strings.Cut(string(security), "\n- ")
	list = link.ReplaceAllStringFunc(list, func(l string) string { return l[1:strings.Index(l, "]")] })
	sentences := strings.Split(strings.Join(strings.Fields(strings.ReplaceAll(list, "\n- ", " ")), " "), ". ")
	for _, row := range regexp.MustCompile("(?m)^\\| (.+) … \\| `Test").FindAllStringSubmatch(string(page), -1) {
		i := slices.IndexFunc(sentences, func(s string) bool { return strings.HasPrefix(s, row[1]) })
		if i < 0 {
			t.Errorf("no sentence of SECURITY.md begins with %q", row[1])
			continue
		}
		sentences = slices.Delete(sentences, i, i+1)
	}
	for _, s := range sentences {
		t.Errorf("docs/contributing/defects.md has no test for %q", s)
	}
}
