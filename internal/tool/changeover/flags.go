package changeover

import (
	"cmp"
	"context"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"murakumo/internal/config/setup/keepalived"
	"murakumo/internal/lib/textfile"
	"murakumo/internal/tool/ownunit"
)

// This file finds the command line of keepalived.

// DefaultFile is the file that keepalived reads without -f. One that is built from source has it below /usr/local.
const DefaultFile = "/etc/keepalived/keepalived.conf"

// keepalivedStart is how keepalived starts on this host.
type keepalivedStart struct {
	flags  keepalived.Flags
	folder string // in which it starts; "" for /
}

// uses reports whether keepalived reads a file as its configuration.
func (s keepalivedStart) uses(path string) bool {
	files := []string{s.flags.File()}
	if files[0] == "" {
		files = []string{DefaultFile, "/usr/local" + DefaultFile}
	} else if !filepath.IsAbs(files[0]) {
		files[0] = filepath.Join(cmp.Or(s.folder, "/"), files[0])
	}
	return slices.ContainsFunc(files, func(file string) bool { return resolved(file) == resolved(path) })
}

// resolved returns a path without symbolic links, or as it is if it leads nowhere.
func resolved(path string) string {
	target, _ := filepath.EvalSymlinks(path)
	return cmp.Or(target, path)
}

// startOf returns the flags of a running keepalived, or else those with which it would start.
func startOf(ctx context.Context, p processID) keepalivedStart {
	if p != 0 && p.isProven() {
		return p.start()
	}
	var unit []byte
	if ownunit.HasSystemd() { // without an answer, the files of the distributions count
		unit, _ = exec.CommandContext(ctx, "systemctl", "show", "--property=ExecStart,Environment,EnvironmentFiles", "keepalived").Output()
	}
	return keepalivedStart{flags: configuredFlags(string(unit), func(path string) string {
		text, _, _ := textfile.Read(path, maxKeepalived) // most are optional
		return string(text)
	})}
}

var (
	unitCommand     = regexp.MustCompile(`(?m)^ExecStart=.*? argv\[\]=\S+(.*?) ; `)
	unitEnvironment = regexp.MustCompile(`(?m)^Environment=.*$`)
	unitFile        = regexp.MustCompile(`(?m)^EnvironmentFiles?=(.*) \(ignore_errors`)
	// unitVariable matches NAME=value, which is in quotes if it has a blank.
	unitVariable = regexp.MustCompile(`"(\w+)=([^"]*)"|(\w+)=(\S*)`)
	fileVariable = regexp.MustCompile(`(?m)^[ \t]*(?:export[ \t]+)?(\w+)=(?:"([^"]*)"|'([^']*)'|(.*))`)
	// quotedWord matches a word of a command line.
	quotedWord = regexp.MustCompile(`"([^"]*)"|'([^']*)'|(\S+)`)
)

// configuredFlags returns the flags in the unit of keepalived, as systemctl show prints it, and in the files with its variables.
func configuredFlags(unit string, read func(path string) string) keepalived.Flags {
	line, source := "$DAEMON_ARGS $KEEPALIVED_OPTIONS", "the unit of keepalived"
	files := []string{"/etc/default/keepalived", "/etc/sysconfig/keepalived"}
	variables := map[string]string{}
	if m := unitCommand.FindStringSubmatch(unit); m != nil {
		line, files = m[1], nil
		for _, file := range unitFile.FindAllStringSubmatch(unit, -1) {
			files = append(files, file[1])
		}
		_, environment, _ := strings.Cut(unitEnvironment.FindString(unit), "=")
		for _, pair := range unitVariable.FindAllStringSubmatch(environment, -1) {
			variables[pair[1]+pair[3]] = pair[2] + pair[4]
		}
	}
	for _, file := range files {
		for _, pair := range fileVariable.FindAllStringSubmatch(strings.ReplaceAll(read(file), "\\\n", ""), -1) {
			variables[pair[1]], source = pair[2]+pair[3]+pair[4], file
		}
	}
	var args []string
	for _, word := range quotedWord.FindAllStringSubmatch(os.Expand(line, func(name string) string { return variables[name] }), -1) {
		args = append(args, word[1]+word[2]+word[3])
	}
	return keepalived.ParseFlags(source, args)
}
