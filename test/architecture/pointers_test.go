package architecture

import (
	"go/scanner"
	"go/token"
	"io/fs"
	"os"
	"path"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"

	"murakumo/internal/testkit/manual"
)

// A text for users names a page by its path in the package, and a section as "Heading" in that path.
// Comments in the source name docs/PAGE. TestLinks follows the links in Markdown.

// installed is where the package has the folder docs.
const installed = "/usr/share/doc/murakumo/"

var (
	// pointer matches the name of a page. Its groups are the heading and the path.
	pointer = regexp.MustCompile(`(?:"([^"\n]+)" in )?([\w./-]*\w\.md)\b`)
	// pageOfSource matches the name of a page in a comment or a test.
	pageOfSource = regexp.MustCompile(`(?:^|[^\w/]|\.\./)(docs/[\w-]+/[\w-]+\.md)\b`)

	program = regexp.MustCompile(`^(cmd|internal)/.*\.go$`)
	ofTests = regexp.MustCompile(`_test\.go$|/testkit/|/testdata/`)
	// shipped matches the other files that users read: examples, the web page, the sample, alerts, units and the role.
	shipped = regexp.MustCompile(`^(examples/|internal/node/web/page/|packaging/(.*/|murakumo|.*\.(service|conf)$))`)
)

// TestPointersToManual: messages, problems, help, man pages, alerts, the web page, the sample and the examples
// lead to a page that the package has, and to a heading on it.
func TestPointersToManual(t *testing.T) {
	count := 0
	eachFile(t, func(file, content string) {
		for _, text := range textsForUsers(file, content) {
			for _, found := range pointer.FindAllStringSubmatch(link.ReplaceAllString(text, ""), -1) {
				count++
				if fault := followPointer(found[2], found[1]); fault != "" {
					t.Errorf("%s: %s: %s", file, found[0], fault)
				}
			}
		}
	})
	if count < 15 {
		t.Errorf("only %d texts name a page", count)
	}
}

// TestPointersInSource: the pages that comments and tests name exist.
func TestPointersInSource(t *testing.T) {
	eachFile(t, func(file, content string) {
		if !strings.Contains(content, "docs/") {
			return
		}
		for _, found := range pageOfSource.FindAllStringSubmatch(content, -1) {
			if _, err := os.Stat("../../" + found[1]); err != nil {
				t.Errorf("%s names %s, which does not exist", file, found[1])
			}
		}
	})
}

// followPointer returns why a user does not find a page, or a heading on it. The heading may be empty.
func followPointer(name, heading string) (fault string) {
	page, isInstalled := strings.CutPrefix(name, installed)
	if !isInstalled {
		return "a user of the package does not find that: write " + installed + "FOLDER/PAGE"
	}
	if folder := path.Dir(page); folder != "." && !slices.Contains(manual.Parts, folder) {
		return "the package lacks that folder of the manual"
	}
	text, err := os.ReadFile("../../docs/" + page)
	if err != nil {
		return "the manual has no such page"
	}
	if heading != "" && !hasUnder(string(text), heading, "") {
		return "the page has no such heading"
	}
	return ""
}

// textsForUsers returns the strings of a program's source, or all of a file that is shipped.
func textsForUsers(file, content string) (all []string) {
	switch {
	case ofTests.MatchString(file) || !strings.Contains(content, ".md"):
		return nil
	case shipped.MatchString(file):
		return []string{content}
	case !program.MatchString(file):
		return nil
	}
	var source scanner.Scanner
	source.Init(token.NewFileSet().AddFile(file, -1, len(content)), []byte(content), nil, 0)
	for _, kind, literal := source.Scan(); kind != token.EOF; _, kind, literal = source.Scan() {
		if text, err := strconv.Unquote(literal); kind == token.STRING && err == nil {
			all = append(all, text)
		}
	}
	return all
}

// eachFile visits the files of the source that are not Markdown.
func eachFile(t *testing.T, visit func(file, content string)) {
	for _, root := range []string{"cmd", "internal", "examples", "packaging", "test"} {
		err := fs.WalkDir(os.DirFS("../.."), root, func(file string, entry fs.DirEntry, err error) error {
			if err == nil && entry.Type().IsRegular() && path.Ext(file) != ".md" {
				visit(file, readFile(t, file))
			}
			return err
		})
		if err != nil {
			t.Fatal(err)
		}
	}
}
