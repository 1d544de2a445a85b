package compat

import (
	"encoding/json"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"murakumo/internal/testkit/manual"
	"murakumo/internal/testkit/needs"
)

// surface returns what the programs and the source offer without a running daemon: flags, commands, keys, make targets,
// the files of packages, what a mistake in a flag leads to, and which of some log messages the code has.
func surface(t *testing.T, source, bin string, named []string) lines {
	all := lines{}
	for _, program := range programs {
		help(t, all, bin, program)
	}
	for _, command := range regexp.MustCompile(`(?m)^ {2,4}([a-z][a-z0-9-]+) {2,}`).FindAllStringSubmatch(run(t, bin, "murakumo-ec2", "--help"), -1) {
		help(t, all, bin, "murakumo-ec2", command[1])
	}
	var schema any
	if err := json.Unmarshal([]byte(run(t, bin, "murakumo", "--schema")), &schema); err != nil {
		t.Fatal(err)
	}
	keys(all, "key", schema)

	makefile := read(t, source, "Makefile")
	for _, included := range regexp.MustCompile(`(?m)^include (.*)$`).FindAllStringSubmatch(makefile, -1) {
		makefile += read(t, source, included[1])
	}
	for _, target := range regexp.MustCompile(`(?m)^\.PHONY: (.*)$`).FindAllStringSubmatch(makefile, -1) {
		for _, name := range strings.Fields(target[1]) {
			all.add("make %s", name)
		}
	}
	for _, variable := range regexp.MustCompile(`(?m)^(ARCHES|FORMATS|PREFIX) *\?= *(.*)$`).FindAllStringSubmatch(makefile, -1) {
		all.add("make %s = %s", variable[1], variable[2])
	}
	for _, words := range []string{"-H 127.0.0.1,a -K 0123456789abcdef --port=x", "-K 0123456789abcdef -A a,x", "--port", "-c /nothing"} {
		cmd := needs.Command(filepath.Join(bin, "murakumo"), strings.Fields(words)...)
		out, _ := cmd.CombinedOutput()
		all.add("murakumo %s: exit %d", words, cmd.ProcessState.ExitCode())
		for _, named := range regexp.MustCompile(`--port|--alias|/nothing`).FindAllString(string(out), -1) {
			all.add("murakumo %s: names %s", words, named)
		}
	}
	for _, file := range regexp.MustCompile(`dst: ([^,}\s]+)`).FindAllStringSubmatch(read(t, source, "packaging/nfpm.yaml"), -1) {
		all.add("file %s", file[1])
	}
	messages(t, all, source, named)
	return all
}

// help adds the flags and commands in a help text.
func help(t *testing.T, all lines, bin string, words ...string) {
	text, name := run(t, bin, append(words, "--help")...), strings.Join(words, " ")
	if strings.Contains(text, name+" help flags") { // the first screen has no flags
		text = run(t, bin, name, "help", "flags")
	}
	for _, f := range regexp.MustCompile(`(?m)^ {2,}(?:(-\w), )?(--[a-z0-9-]+)`).FindAllStringSubmatch(text, -1) {
		all.add("%s %s", name, f[2])
		if f[1] != "" {
			all.add("%s %s = %s", name, f[1], f[2])
		}
	}
	if len(words) == 1 {
		for _, c := range regexp.MustCompile(`(?m)^ {2,4}([a-z][a-z0-9-]+) {2,}`).FindAllStringSubmatch(text, -1) {
			all.add("%s %s", name, c[1])
		}
	}
}

// keys adds the configuration keys of a JSON Schema, and the words that they accept.
func keys(all lines, path string, schema any) {
	switch s := schema.(type) {
	case []any:
		for _, part := range s {
			keys(all, path, part)
		}
	case map[string]any:
		for word, part := range s {
			switch word {
			case "properties":
				for key, of := range part.(map[string]any) {
					all.add("%s.%s", path, key)
					keys(all, path+"."+key, of)
				}
			case "enum":
				for _, value := range part.([]any) {
					all.add("%s = %v", path, value)
				}
			case "$defs", "definitions":
				for name, of := range part.(map[string]any) {
					keys(all, "key <"+name+">", of)
				}
			case "items", "additionalProperties", "anyOf", "oneOf", "allOf":
				keys(all, path, part)
			}
		}
	}
}

// documented returns what may be log messages in the manual of a source.
func documented(t *testing.T, source string) (named []string) {
	files, _ := filepath.Glob(filepath.Join(source, "docs/*.md"))
	for _, part := range manual.Parts {
		pages, _ := filepath.Glob(filepath.Join(source, "docs", part, "*.md"))
		files = append(files, pages...)
	}
	for _, file := range files {
		for _, span := range regexp.MustCompile("`([^`\n]+)`").FindAllStringSubmatch(read(t, file), -1) {
			// What follows a colon or an ellipsis may differ: `sent notice: STATUS`, `cannot open the log file; …`.
			whole, _, _ := strings.Cut(span[1], " …")
			start, _, _ := strings.Cut(whole, ": ")
			for _, message := range []string{whole, start} {
				if len(strings.Fields(message)) > 1 {
					named = append(named, message)
				}
			}
		}
	}
	return named
}

// messages adds each of the named log messages that the source has.
func messages(t *testing.T, all lines, source string, named []string) {
	var code strings.Builder
	for _, pattern := range []string{"internal/*/*.go", "internal/*/*/*.go", "internal/*/*/*/*.go", "cmd/*/*.go"} {
		files, _ := filepath.Glob(filepath.Join(source, pattern))
		for _, file := range files {
			if !strings.HasSuffix(file, "_test.go") {
				code.WriteString(read(t, file))
			}
		}
	}
	logged := regexp.MustCompile(`(?:Debug|Info|Warn|Error|Limited|Log)\([^"\n]*(?:"[^"\n]*", )?"[^"\n]*`)
	calls := strings.Join(logged.FindAllString(code.String(), -1), "\n")
	for _, message := range named {
		if strings.Contains(calls, `"`+message) {
			all.add("message %s", message)
		}
	}
}

func read(t *testing.T, path ...string) string {
	t.Helper()
	text, err := os.ReadFile(filepath.Join(path...))
	if err != nil {
		t.Fatal(err)
	}
	return string(text)
}

// run returns the output of a program that must succeed.
func run(t *testing.T, bin string, words ...string) string {
	t.Helper()
	out, err := needs.Command(filepath.Join(bin, words[0]), words[1:]...).Output()
	if err != nil {
		t.Fatalf("%s: %v", strings.Join(words, " "), err)
	}
	return string(out)
}
