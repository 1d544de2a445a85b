package cli

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"murakumo/internal/config"
	"murakumo/internal/config/part"
	"murakumo/internal/lib/shell"
	"murakumo/internal/lib/terminal"
	"murakumo/internal/lib/textfile"
	"murakumo/internal/report/apply"
	"murakumo/internal/report/apply/agent"
	"murakumo/internal/report/apply/plan"
	"murakumo/internal/report/control"
)

// This file has the commands that change the files of all hosts.

// applyOptions are those of apply and edit.
const applyOptions = "json dry-run yes hosts leave-out ssh-user timeout force"

// applyFiles is mrkmctl apply.
func applyFiles(c *call) error {
	var files []part.File
	for _, path := range c.args {
		f, err := readPart(path)
		if err != nil {
			return err
		}
		files = append(files, f)
	}
	s, err := c.openSession()
	if err != nil {
		return err
	}
	defer s.Close()
	for i, f := range files {
		// A file that was edited in its place has the own keys of this host, as in mrkmctl edit.
		path, _ := filepath.Abs(c.args[i]) // it could be read
		contents := part.ContentsOf(f.Text)
		if names := slices.Concat(contents.Services, contents.Listeners); names != nil && filepath.Dir(path) == config.Folder(c.program.Config) {
			own, err := s.Definition(c.ctx, names[0])
			if err != nil {
				return err
			}
			files[i].Base = own.Base
		}
	}
	return c.applyTo(s, files)
}

func readPart(path string) (part.File, error) {
	data, _, err := textfile.Read(path, config.MaxSize)
	if err != nil {
		return part.File{}, err
	}
	return part.New(path, data)
}

// editService is mrkmctl edit. The operator's text is never lost: it stays in its folder unless all hosts have it.
func editService(c *call) error {
	s, err := c.openSession()
	if err != nil {
		return err
	}
	defer s.Close()
	name := strings.ToLower(c.arg(0))
	opened, err := s.Definition(c.ctx, name)
	if err != nil {
		return err
	}
	if !config.IsPart(opened.Name) {
		return fmt.Errorf("%q is no name of a file in murakumo.d", opened.Name)
	}
	folder, err := os.MkdirTemp("", "murakumo-edit-")
	if err != nil {
		return err
	}
	path := filepath.Join(folder, opened.Name)
	if err = os.WriteFile(path, opened.Text, 0o600); err == nil {
		err = c.editAndApply(s, name, opened, path)
	}
	if saved, _, _ := textfile.Read(path, config.MaxSize); (err != nil || c.has("dry-run")) && !bytes.Equal(saved, opened.Text) {
		c.note("your text is in " + shell.Shown(path))
		return err
	}
	return errors.Join(err, os.RemoveAll(folder))
}

func (c *call) editAndApply(s *apply.Session, name string, opened part.File, path string) error {
	// The variable can have arguments, as for git.
	editor := exec.Command("/bin/sh", "-c", cmp.Or(os.Getenv("VISUAL"), os.Getenv("EDITOR"), "vi")+` "$1"`, "editor", path)
	editor.Stdin, editor.Stdout, editor.Stderr = os.Stdin, c.stderr, c.stderr
	if err := editor.Run(); err != nil {
		return fmt.Errorf("nothing was changed, because the editor has failed: %w", err)
	}
	f, err := readPart(path)
	if err != nil {
		return err
	}
	now, err := s.Definition(c.ctx, name)
	if err != nil {
		return err
	}
	if !bytes.Equal(now.Text, opened.Text) {
		return fmt.Errorf("nothing was changed: somebody else has changed %s meanwhile. Edit it again", opened.Name)
	}
	f.Base = opened.Base
	return c.applyTo(s, []part.File{f})
}

// hostTimeout is how long a host may take to become ready, without --timeout.
const hostTimeout = time.Minute

func (c *call) openSession() (*apply.Session, error) {
	self, err := os.Executable()
	if err != nil {
		return nil, fmt.Errorf("find the program itself: %w", err)
	}
	ssh := &apply.SSH{Local: append([]string{self}, c.agentArgs()...), User: c.options["ssh-user"]}
	if c.program.Keyboard != nil {
		ssh.Password = func(question string) (string, error) {
			c.note(question)
			return terminal.ReadLine(c.program.Keyboard, true)
		}
	}
	s := &apply.Session{Dial: ssh.Dial, Say: func(line string) { c.note(line) }, Timeout: hostTimeout}
	s.User = cmp.Or(os.Getenv("SUDO_USER"), control.UserName(uint32(os.Getuid())))
	if text := c.options["timeout"]; text != "" {
		if s.Timeout, err = time.ParseDuration(text); err != nil || s.Timeout < time.Second {
			return nil, control.Errorf(control.Invalid, "--timeout: expected a time such as 30s or 5m, found %q", text)
		}
	}
	return s, s.Open(c.ctx)
}

// applied is the JSON of apply and edit.
type applied struct {
	Outcome apply.Outcome `json:"outcome"`
	Error   string        `json:"error,omitempty"`
	plan.Plan
}

// applyTo shows the plan for some files, asks, and carries it out.
func (c *call) applyTo(s *apply.Session, files []part.File) error {
	list := func(option string) []string {
		names := strings.FieldsFunc(c.options[option], func(c rune) bool { return c == ',' || c == ' ' })
		return append([]string(nil), names...)
	}
	p, err := s.Plan(c.ctx, plan.Wish{Files: files, Hosts: list("hosts"), LeftOut: list("leave-out"), Force: c.has("force")})
	result := applied{Outcome: apply.Refused, Plan: p}
	if err == nil {
		result.Outcome, err = c.carryOut(s, p)
	}
	if err != nil {
		result.Error = err.Error()
	}
	if c.has("json") {
		result.Steps = append([]plan.Step{}, result.Steps...)
		err = errors.Join(err, c.printJSON(result))
	}
	return err
}

func (c *call) carryOut(s *apply.Session, p plan.Plan) (apply.Outcome, error) {
	switch {
	case p.Refusals != nil:
		return s.Apply(c.ctx, p) // returns them
	case p.IsEmpty():
		return apply.Unchanged, c.note("nothing to change: the hosts run with this already")
	case c.has("dry-run") && c.has("json"):
		return apply.Planned, nil
	case c.has("dry-run"):
		return apply.Planned, c.print("this would happen; nothing was changed:\n" + p.Text())
	}
	c.note(strings.TrimSuffix(p.Text(), "\n"))
	if err := c.confirm("Apply this?"); err != nil {
		return apply.Refused, err
	}
	return s.Apply(c.ctx, p)
}

// agentArgs returns the arguments that start the agent on this host.
func (c *call) agentArgs() []string {
	if c.has("socket") {
		return []string{agent.Command, "--socket=" + c.options["socket"]}
	}
	return []string{agent.Command}
}

// serveApply is the side of apply on each host.
func serveApply(c *call) error {
	if terminal.Is(os.Stdin) {
		return control.Errorf(control.Invalid, "%s is for programs: use mrkmctl apply", agent.Command)
	}
	if os.Geteuid() != 0 {
		err := agent.Sudo(c.ctx, c.agentArgs(), os.Stdin, c.stdout, c.stderr)
		if _, ran := errors.AsType[*exec.ExitError](err); ran {
			return errPrinted
		}
		return err
	}
	a := &agent.Agent{Daemon: c.client, Config: c.program.Config, LockPath: "/run/murakumo-apply.lock"}
	if cfg, err := config.Load(a.Config, config.Options{Starting: true}); err == nil && !c.has("socket") {
		a.Daemon = control.NewClient(cfg.Socket)
	}
	return a.Serve(c.ctx, os.Stdin, c.stdout)
}
