package architecture

import (
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
)

var (
	code    = regexp.MustCompile("(?s)```.*?```")
	heading = regexp.MustCompile(`(?m)^#+ (.*)$`)
	link    = regexp.MustCompile(`\[[^\]]*\]\(([^)\s]+)\)`)
	dropped = regexp.MustCompile(`[^\p{L}\p{N} _-]`)

	forContributors = regexp.MustCompile(`/docs/(contributing|decisions)/`)
)

// anchors returns the anchors of a document, as GitHub makes them from its headings.
func anchors(text string) map[string]bool {
	all := map[string]bool{"": true}
	for _, h := range heading.FindAllStringSubmatch(code.ReplaceAllString(text, ""), -1) {
		title := link.ReplaceAllStringFunc(h[1], func(l string) string { return l[1:strings.Index(l, "]")] })
		all[strings.ReplaceAll(dropped.ReplaceAllString(strings.ToLower(title), ""), " ", "-")] = true
	}
	return all
}

// TestLinks: links between documents lead to files and headings that exist, and the index has every page.
func TestLinks(t *testing.T) {
	const root = "../.."
	documents := map[string]string{}
	err := filepath.WalkDir(root, func(path string, d fs.DirEntry, err error) error {
		if err == nil && path == filepath.Join(root, "bin") { // make package copies a part of the manual there
			return fs.SkipDir
		}
		if err != nil || !strings.HasSuffix(path, ".md") {
			return err
		}
		text, err := os.ReadFile(path)
		documents[path] = string(text)
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	linked := map[string]bool{}
	for path, text := range documents {
		for _, l := range link.FindAllStringSubmatch(code.ReplaceAllString(text, ""), -1) {
			target, anchor, _ := strings.Cut(l[1], "#")
			if strings.Contains(target, ":") {
				continue // of another site
			}
			to := path
			if target != "" {
				to = filepath.Join(filepath.Dir(path), target)
			}
			if path == filepath.Join(root, "docs/README.md") {
				linked[to] = true
			}
			if _, err := os.Stat(to); err != nil {
				t.Errorf("%s: %s does not exist", path, l[1])
			} else if text, ok := documents[to]; ok && !anchors(text)[anchor] {
				t.Errorf("%s: %s has no such heading", path, l[1])
			}
		}
	}
	pages, err := filepath.Glob(root + "/docs/*/*.md")
	if err != nil || len(pages) == 0 {
		t.Fatal("no pages", err)
	}
	for _, page := range pages {
		if !linked[page] && !forContributors.MatchString(page) {
			t.Errorf("docs/README.md does not link to %s", page)
		}
	}
}
