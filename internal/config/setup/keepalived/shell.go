package keepalived

import (
	"fmt"
	"slices"
	"strings"

	"murakumo/internal/lib/program"
)

// This file keeps a shell from hiding a script from the check of who can change it. When the configuration is read, that check sees
// the words of a command, and not the text after -c.

// examineSafety blocks a command if the daemon would refuse it, or one in its text for a shell, as a command of its own.
func (t *translator) examineSafety(s *Statement, c command) {
	all := [][]string{c.argv}
	if len(c.argv) > 2 && c.argv[1] == "-c" && strings.HasSuffix(c.argv[0], "sh") {
		for _, argv := range program.CommandsIn(c.argv[2], nil) {
			if strings.HasPrefix(argv[0], "/") && !strings.ContainsAny(argv[0], "$*?") {
				all = append(all, argv)
			}
		}
	}
	for _, argv := range all {
		c.argv, c.umask = argv, ""
		if err := t.host.Examine(t.argv(c)); err != nil {
			t.block(s, "%v", err)
			return
		}
	}
}

// inOneShell returns a command that runs others at the same time. Their files stay words of it, and reach the shell as parameters.
// A command can have only one user for that check. So among those of several users, only the files that root runs do.
func (t *translator) inOneShell(all []command) command {
	shell := all[0]
	if slices.ContainsFunc(all, func(c command) bool { return c.user != shell.user || c.group != shell.group }) {
		shell = command{umask: shell.umask}
	}
	var lines, files []string
	for _, c := range all {
		if c.changesUser() && !shell.changesUser() {
			lines = append(lines, forShell(t.argv(c)))
			continue
		}
		var line []string
		for i, word := range c.argv {
			if strings.HasPrefix(word, "/") && (i == 0 || c.argv[i-1] != "-c") {
				files = append(files, word)
				line = append(line, fmt.Sprintf(`"${%d}"`, len(files)))
			} else {
				line = append(line, forShell([]string{word}))
			}
		}
		lines = append(lines, strings.Join(line, " "))
	}
	shell.argv = append([]string{"/bin/sh", "-c", together(lines), "sh"}, files...)
	return shell
}

// together returns a text for a shell that starts commands at once, as keepalived does, and waits for all. It is a pipeline whose
// pipes nothing uses: after &, a command and the services that it starts would ignore SIGINT.
func together(commands []string) string {
	if len(commands) == 1 {
		return "exec " + commands[0]
	}
	const ownStreams = " </dev/null >&3 3>&-"
	return "exec 3>&1; " + strings.Join(commands, ownStreams+" | ") + ownStreams
}
