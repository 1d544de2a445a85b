// Package manual finds the command lines in the documents, so that tests can give them to the parsers, or run them.
package manual

import (
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// Parts are the folders of the manual in docs. The other folders are for contributors.
var Parts = []string{"start", "services", "databases", "operate", "reference"}

var (
	block = regexp.MustCompile("(?ms)^```.*?^```|^    [^\n]*")
	span  = regexp.MustCompile("`([^`]+)`")
	word  = regexp.MustCompile(`'[^']*'|"[^"]*"|[^\s'"]+`)
)

// CheckCommands passes the arguments of each command of a program to parse, and fails the test if that returns an error. root is the top
// of the source. A command within a sentence may lack its last arguments, as in "`mrkmctl move` refuses that".
func CheckCommands(t *testing.T, root, program string, parse func(args []string) error) {
	t.Helper()
	// A command follows a prompt, sudo or another command. Elsewhere in a block, it is a part of some output.
	command := regexp.MustCompile(`(?m)(?:^ *|^\S*[#$] |sudo |&& |\| |exec \S+ )` + program + ` (.*?)(?: +[#|>&…].*|;.*)?$`)
	found := 0
	check := func(page, text string, mayLack int) {
		for _, c := range command.FindAllStringSubmatch(strings.ReplaceAll(text, "&& ", "\n"), -1) {
			found++
			var args []string
			for _, w := range word.FindAllString(c[1], -1) {
				args = append(args, strings.Trim(w, `'"[]`))
			}
			err := parse(args)
			for lacking := 1; err != nil && lacking <= mayLack; lacking++ {
				if parse(slices.Concat(args, slices.Repeat([]string{"1"}, lacking))) == nil {
					err = nil
				}
			}
			if err != nil {
				t.Errorf("%s: %s %s: %v", page, program, c[1], err)
			}
		}
	}
	for _, page := range pages(t, root) {
		data, err := os.ReadFile(filepath.Join(root, page))
		if err != nil {
			t.Fatal(err)
		}
		text := strings.ReplaceAll(string(data), "\\\n", "")
		for _, b := range block.FindAllString(text, -1) {
			check(page, b, 0)
		}
		for _, s := range span.FindAllStringSubmatch(block.ReplaceAllString(text, ""), -1) {
			check(page, strings.Join(strings.Fields(s[1]), " "), 2)
		}
	}
	if found < 10 {
		t.Errorf("the documents have only %d commands of %s", found, program)
	}
}

// pages returns the paths of all documents below root.
func pages(t *testing.T, root string) (all []string) {
	t.Helper()
	for _, pattern := range []string{"*.md", "docs/*.md", "docs/*/*.md", "examples/*.md", "examples/*/*.md"} {
		found, err := fs.Glob(os.DirFS(root), pattern)
		if err != nil || found == nil {
			t.Fatalf("no document is %s: %v", pattern, err)
		}
		all = append(all, found...)
	}
	return all
}
