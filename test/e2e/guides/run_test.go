package guides

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"time"

	"murakumo/internal/testkit/manual"
)

// This file runs the commands of a page.

// step is a command that has run on one host. A command that was repeated is one step.
type step struct {
	host         *host
	text, output string
}

// as gives a prompt to some hosts. Without hosts, its commands are left out.
func (s *site) as(prompt string, hosts ...*host) { s.roles[prompt] = hosts }

// replace makes run replace a text in the commands and outputs of pages. A later call for the same text wins.
func (s *site) replace(text, with string) {
	s.replacements = append([]string{text, with}, s.replacements...)
}

// before makes run call a function once, before the next command that contains a text.
func (s *site) before(text string, act func()) {
	s.hooks[text] = act
	s.t.Cleanup(func() {
		if s.hooks[text] != nil && !s.t.Failed() {
			s.t.Errorf("no command contained %q", text)
		}
	})
}

// run runs the commands below a heading of a page, such as docs/start/install.md, and returns them.
func (s *site) run(page, heading string) (steps []step) {
	s.t.Helper()
	text, err := os.ReadFile(filepath.Join(top, page))
	s.must(err)
	commands := manual.CommandsOf(string(text), heading)
	if commands == nil {
		s.t.Fatalf("%s has no commands below the heading %q", page, heading)
	}
	var primary *host
	findPrimary := func() *host {
		if primary == nil {
			primary = s.primary()
		}
		return primary
	}
	for _, c := range commands {
		for text, act := range s.hooks {
			if strings.Contains(c.Text, text) {
				delete(s.hooks, text)
				act()
			}
		}
		replacer := strings.NewReplacer(s.replacements...)
		c.Text, c.Output = replacer.Replace(c.Text), replacer.Replace(c.Output)
		c.Output = s.ownPostgres.Replace(c.Output)
		for _, h := range s.hostsOf(c.Prompt, findPrimary) {
			steps = append(steps, h.follow(page, c))
		}
	}
	return steps
}

// runAll runs several sections of a page.
func (s *site) runAll(page string, headings ...string) {
	s.t.Helper()
	for _, heading := range headings {
		s.run(page, heading)
	}
}

// hostsOf returns the hosts of a prompt.
func (s *site) hostsOf(prompt string, primary func() *host) []*host {
	s.t.Helper()
	if hosts, ok := s.roles[prompt]; ok {
		return hosts
	}
	switch prompt {
	case "each":
		return s.running()
	case "others":
		return s.running(s.host("server-01"))
	case "primary":
		return []*host{primary()}
	case "replicas":
		return s.running(primary())
	case "replica":
		return s.running(primary())[:1]
	}
	return []*host{s.host(prompt)}
}

// session begins each command of a page. It keeps the variables and the directory, as one shell would.
const session = `test ! -e /run/session || . /run/session
trap '{ export -p; printf "cd %q\n" "$PWD"; } >/run/session' EXIT
set -a
`

// follow runs a command of a page, and fails the test if the page is wrong about its result.
func (h *host) follow(page string, c manual.Command) step {
	s := h.site
	s.t.Helper()
	var out string
	attempt := func() (err error) {
		out, err = h.try(session + c.Text)
		if err := c.Compare(out, err); err != nil {
			return fmt.Errorf("%s:%d: %s# %s: %w\n%s\nThe page shows:\n%s", page, c.Line, h.Name, c.Text, err, out, c.Output)
		}
		return nil
	}
	if c.Has("repeat") {
		s.poll(attempt)
	} else {
		s.must(attempt())
	}
	s.t.Logf("%5.1f s  %s# %s\n%s", time.Since(s.begin).Seconds(), h.Name, c.Text, out)
	return step{h, c.Text, out}
}
