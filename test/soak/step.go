package main

import (
	"os"
	"path/filepath"
	"slices"
	"strings"

	"murakumo/internal/testkit/needs"
)

// part is a number of long tests that belong together.
type part struct {
	name      string
	summary   string
	suite     string     // of Debian, if it is not the one of make test
	downloads [][]string // commands that run before the sandbox is entered
	servers   []string   // from conda-forge, such as postgresql=13
	steps     []step
	leavesOut []string // what its tests leave out on each machine, because other parts have it
}

// inSandbox returns the command that runs a command in the sandbox of the part.
func (p part) inSandbox(command ...string) []string {
	command = append([]string{"test/sandbox/run"}, command...)
	if p.suite == "" {
		return command
	}
	return append([]string{"env", "DEBIAN_SUITE=" + p.suite}, command...)
}

// step is one run of go test, or one other program.
type step struct {
	packages []string
	only     []string // names of tests; without them, all tests run
	except   []string
	subtests string // a regular expression for the first level of subtests
	flags    []string
	race     bool
	server   string // one of the part's servers, without which the step is left out

	usualSizes bool // the tests run as in make test, without the long ones

	program []string // instead of go test
}

// command returns the program and the arguments of the step.
func (s step) command() []string {
	if s.program != nil {
		return s.program
	}
	// The timeout is for tests that hang. It is far above what a part takes, so that a slow machine passes.
	command := []string{"go", "run", "./test/gotest", "-vet=off", "-count=1", "-timeout", "1h"}
	if s.race {
		command = slices.Concat([]string{"env", "CGO_ENABLED=1"}, command, []string{"-race"})
	}
	if s.usualSizes {
		command = append([]string{"env", "MURAKUMO_SOAK="}, command...)
	}
	command = append(command, s.packages...)
	switch {
	case s.subtests != "":
		command = append(command, "-run", anyOf(s.only)+"/"+s.subtests)
	case s.only != nil:
		command = append(command, "-run", anyOf(s.only))
	case s.except != nil:
		command = append(command, "-skip", anyOf(s.except))
	}
	return append(command, s.flags...)
}

// anyOf returns a pattern for go test that matches exactly these names, or all names if there are none.
func anyOf(tests []string) string {
	if tests == nil {
		return "."
	}
	return "^(" + strings.Join(tests, "|") + ")$"
}

// serverFolder returns where test/sandbox/conda puts a server.
func serverFolder(server string) string {
	return filepath.Join(needs.Cache, strings.Replace(server, "=", "-", 1))
}

func isFetched(server string) bool {
	_, err := os.Stat(serverFolder(server) + ".complete")
	return err == nil
}
