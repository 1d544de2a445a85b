package keepalived

import (
	"cmp"
	"regexp"
	"slices"
	"strings"

	"murakumo/internal/config/tree"
	"murakumo/internal/lib/program"
)

// command is a script of keepalived.
type command struct {
	argv        []string
	user, group string
	umask       string // "": the default of keepalived
}

// changesUser reports whether a command runs as another user or group than the daemon.
func (c command) changesUser() bool {
	return c.group != "" && (c.user != "root" || c.group != "root")
}

// command reads the script of a statement. keepalived runs it as the user that another statement has from the
// word at on, or else as script_user.
func (t *translator) command(s, user *Statement, at int) command {
	if user.peek(at) == "" {
		user, at = t.global.find("script_user"), 1
	}
	c := command{user: user.arg(at), group: strings.TrimPrefix(user.arg(at+1), ":")}
	if user == nil && t.host.Group("keepalived_script") != "" {
		c.user = "keepalived_script"
	}
	if c.user != "" && c.user != "root" {
		if c.group = cmp.Or(c.group, t.host.Group(c.user)); c.group == "" {
			t.block(user, "this host has no user %s, and the script would run as root: create the user, or name another one", c.user)
		}
	}
	s.arg(1)
	c.argv, c.umask = t.words(s.scriptText()), t.umask()
	if c.argv == nil {
		t.block(s, "has a quote or a backslash without an end, or no program, so keepalived runs nothing: correct it, or remove it")
		c.argv = []string{t.path("false")}
	}
	return c
}

// words returns the program and the arguments for the text of a script, nil if it has none. A script without #! stays refused:
// some builds of keepalived pass it to a shell, and others, such as Debian's, run nothing and count that as a success.
func (t *translator) words(text string) []string {
	argv := split(text)
	switch {
	case len(argv) == 0 || argv[0] == "":
		return nil
	case strings.HasPrefix(argv[0], "</"): // keepalived lets a shell open the file; only bash knows /dev/tcp
		return []string{t.path("bash"), "-c", "<" + quoted(argv[0][1:])}
	}
	argv[0] = t.path(argv[0])
	return argv
}

// path returns the full path of a program.
func (t *translator) path(program string) string {
	if strings.HasPrefix(program, "/") {
		return program
	}
	if found := t.host.Find(program); found != "" {
		return found
	}
	return "/usr/bin/" + strings.TrimPrefix(program, "./") // the check of the configuration reports that it is missing
}

// argv returns the command with its user and its umask.
func (t *translator) argv(c command) []string {
	if c.umask != "" {
		c.argv = append([]string{"/bin/sh", "-c", "umask " + c.umask + `; exec "$@"`, "sh"}, c.argv...)
	}
	if !c.changesUser() {
		return c.argv
	}
	return append([]string{t.path("setpriv"), "--reuid=" + c.user, "--regid=" + c.group, "--clear-groups"}, c.argv...)
}

// mentions returns where the scripts of a command deal with keepalived. It remarks on those that it cannot read.
func (t *translator) mentions(s *Statement, c command) []program.Mention {
	scripts := t.host.Scripts(c.argv)
	for _, script := range scripts {
		if script.Err != nil {
			t.advise(s, "it is not known whether %s stops keepalived, because it was not read (%v): look there", script.Path, script.Err)
		}
	}
	return program.Mentions("keepalived", scripts)
}

// examine blocks a command that Murakumo would run if it is unsafe, or deals with keepalived, which is gone then.
// instead is what has to replace a stop of keepalived.
func (t *translator) examine(s *Statement, c command, instead string) {
	t.examineSafety(s, c)
	all := t.mentions(s, c)
	if m, ok := program.First(all, program.Stops); ok {
		t.block(s, "%s stops keepalived, which moves no address of Murakumo: %s", m.Place(), instead)
	} else if len(all) > 0 {
		t.block(s, "%s names keepalived, which no longer runs afterwards: remove that. mrkmctl list shows which host is active", all[0].Place())
	}
}

// byCheck is what replaces a script that stops keepalived and is no check.
const byCheck = "remove that, and let a vrrp_script fail in its place"

// stopsKeepalived reports whether the script of a statement such as notify_down stops keepalived.
func (t *translator) stopsKeepalived(s *Statement) bool {
	if s.peek(1) == "" {
		return false
	}
	argv := t.words(s.scriptText())
	if argv == nil {
		return false
	}
	_, stops := program.First(t.mentions(s, command{argv: argv}), program.Stops)
	return stops
}

// states are those of keepalived, each with its script and the hook that replaces it.
var states = []struct{ name, script, hook string }{
	{"MASTER", "notify_master", "on-activate"}, {"BACKUP", "notify_backup", "on-inactivate"},
	{"FAULT", "notify_fault", "on-fault"}, {"STOP", "notify_stop", "on-shutdown"},
}

// presentRank is the word of a command that a shell has to replace by the rank of the host.
const presentRank = `"$MURAKUMO_RANK"`

// forShell returns words as a line for a shell.
func forShell(words []string) string {
	var line []string
	for _, word := range words {
		if word != presentRank {
			word = quoted(word)
		}
		line = append(line, word)
	}
	return strings.Join(line, " ")
}

// shellSign matches the beginning of a word that was meant for a shell, such as a pipe or a redirection.
var shellSign = regexp.MustCompile(`^(?:[|&;]+$|[\d&]?>+)`)

// hooks adds the notify scripts of an instance or a group.
func (t *translator) hooks(a *alias, s *Statement, kind, priority string) {
	first := func(key string) *Statement { // keepalived ignores further ones
		if all := s.all(key); len(all) > 0 && all[0].peek(1) != "" {
			return all[0]
		}
		return nil
	}
	script := func(b *Statement) command {
		c := t.command(b, b, 2)
		t.examine(b, c, byCheck)
		if i := slices.IndexFunc(c.argv, shellSign.MatchString); i > 0 { // for a check, the configuration warns
			t.advise(b, "gets %s as an argument, as in keepalived 2, which has no shell. For one, write /bin/sh -c '…'", shellSign.FindString(c.argv[i]))
		}
		return c
	}
	if alert := s.find("smtp_alert"); alert.isOn() {
		t.mails = alert
	}
	for _, state := range states {
		if b := first(state.script); b != nil {
			a.scripts[state.hook] = append(a.scripts[state.hook], script(b))
		}
	}
	if b := first("notify"); b != nil {
		general := script(b)
		for _, state := range states {
			c := general
			c.argv = slices.Concat(c.argv, []string{kind, s.peek(1), state.name, priority})
			a.scripts[state.hook] = append(a.scripts[state.hook], c)
		}
	}
}

// hook returns the commands as one hook, nil if there are none.
func (t *translator) hook(commands []command) *tree.Node {
	if len(commands) == 0 {
		return nil
	}
	argv := t.argv(commands[0])
	if len(commands) > 1 || slices.Contains(argv, presentRank) {
		argv = t.argv(t.inOneShell(commands))
	}
	if slices.ContainsFunc(argv, func(word string) bool { return quoted(word) != word }) {
		return tree.List(argv, tree.PlainText)
	}
	return tree.PlainText(strings.Join(argv, " "))
}

// quoted returns a word for a shell, in quotes if it needs them.
func quoted(word string) string {
	if word != "" && strings.Trim(word, "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789_-./:=,@%+") == "" {
		return word
	}
	return "'" + strings.ReplaceAll(word, "'", `'\''`) + "'"
}
