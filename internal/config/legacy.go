package config

import (
	"bytes"
	"path"
	"regexp"
	"slices"
	"strings"

	"murakumo/internal/config/tree"
)

// This file has the warnings about files of Murakumo 0.6.1: settings that work but should change.
// docs/reference/original.md has the reasons.

// shellSigns are words that have a meaning only for a shell.
var shellSigns = []string{"|", "||", "&", "&&", ";", ">", ">>", "<", "2>", "2>>", "&>", "2>&1"}

// shellWord matches text that a shell would expand.
var shellWord = regexp.MustCompile("`|\\$(?:\\b|[_{(])|^[12&]?>|;$")

// noShell warns of a command that was written for a shell, as in Murakumo 0.6.1. Here all words are
// arguments.
func (l *loader) noShell(v tree.Value, argv Command) {
	if v.Kind != tree.Scalar || isShell(argv[0]) {
		return // a sequence is not written for a shell
	}
	for _, word := range argv[1:] {
		sign := shellWord.FindString(word) // not the whole word, which may be a password
		if slices.Contains(shellSigns, word) {
			sign = word
		}
		if sign != "" {
			l.Warning(v.Place, v.Key, "no shell runs this, so the program gets %s as it is: if you need a shell, write [/bin/sh, -c, '…']", tree.Quote(sign))
			return
		}
	}
}

func isShell(program string) bool {
	return slices.Contains([]string{"sh", "ash", "bash", "dash", "ksh", "zsh", "env", "su", "sudo", "ssh"}, path.Base(program))
}

// cloudKeys warns of cloud credentials in the arguments of a command. The EC2 programs of Murakumo
// 0.6.1 needed them there.
func (l *loader) cloudKeys(v tree.Value, argv Command) {
	if !strings.HasPrefix(path.Base(argv[0]), "murakumo-") {
		return
	}
	for _, word := range argv[1:] {
		if word == "-s" || strings.HasPrefix(word, "--secret") {
			l.Warning(v.Place, v.Key, "every user of this host can see the arguments of a program: remove the keys and use the role of the instance")
			return
		}
	}
}

// sharedHook warns of an on-activate program that also handles the other status, although
// on-inactivate runs for that. Murakumo 0.6.1 ran on-activate for both.
func (l *loader) sharedHook(given map[string]tree.Value, on, off Command, status string) {
	v, ok := given["on-inactivate"]
	if !ok || len(on) == 0 || len(off) == 0 || slices.Equal(on, off) {
		return
	}
	file := on[0]
	if isShell(file) && len(on) > 1 {
		file = on[1]
	}
	data, _, err := l.readFile(file, MaxSize)
	if err != nil || !bytes.HasPrefix(data, []byte("#!")) {
		return
	}
	if regexp.MustCompile(`\b` + status + `\b`).Match(data) {
		l.Warning(v.Place, v.Key, "%s handles %q, but this command runs for that now: Murakumo 0.6.1 ran on-activate for both; if the program is to do both, write it under both keys", file, status)
	}
}

// oldPlaces warns of settings that were usual in Murakumo 0.6.1.
func (l *loader) oldPlaces(c *Config) {
	if v, ok := l.given["socket"]; ok && slices.Contains([]string{"/tmp", "/var/tmp", "/dev/shm"}, path.Dir(c.Socket)) {
		l.Warning(v.Place, v.Key, "is in a folder that every user can write to: remove the key, then murakumo and mrkmctl use a safe default")
	}
	if v, ok := l.given["daemon"]; ok && v.Source.Order == orderFile {
		l.Warning(v.Place, v.Key, "applies to every start with this file: remove it and use the flag -d %s instead", c.Daemon)
	}
}
