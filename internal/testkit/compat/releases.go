package compat

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"murakumo/internal/testkit/needs"
)

// A Release is one that users can have. Name is its heading in CHANGELOG.md, and its folder in testdata.
type Release struct{ Name, Commit string }

// Releases are all of them, the oldest first. The script download reads the commits here.
var Releases = []Release{
	{"0.7", "eae21e58fe9e1c93aa7d9d135b488011e3087827"},
	{"0.8", "e652b9af8b64e12491537ac820bda26d3bc90d45"},
	{"0.9", "99d0c34fe3db27fdf3acdbeaedac764cc98587eb"},
	{"0.10", "e880935e392def1fa3ef9cdbdb44e860f4a23a9f"},
	{"0.11", "37f6e20b47cdd27dd9d2217d362be87e9db35dd7"},
	{"0.12", "0c48a5d63a4eecd9066e70f8e708b179e42cd6c7"},
}

// Last returns the newest release. Its hosts work together with those of the present code.
func Last() Release { return Releases[len(Releases)-1] }

// Each runs a subtest for each release. What any of them has stored still opens.
func Each(t *testing.T, test func(*testing.T, Release)) {
	for _, r := range Releases {
		t.Run(r.Name, func(t *testing.T) { test(t, r) })
	}
}

// Source exports the release from git, and returns the folder. Without that history, the test is left out.
func (r Release) Source(t testing.TB) string {
	t.Helper()
	top, err := needs.Command("git", "rev-parse", "--show-toplevel").Output()
	if err != nil || needs.Command("git", "cat-file", "-e", r.Commit).Run() != nil {
		t.Skip(needs.LeftOut + "upgrades from earlier releases (need a clone with its history: git fetch --unshallow)")
	}
	dir := t.TempDir()
	export := needs.Command("sh", "-ec", `git archive -o "$1" "$0"; tar -xf "$1" -C "$2"`, r.Commit, filepath.Join(t.TempDir(), "source.tar"), dir)
	export.Dir = strings.TrimSpace(string(top))
	if out, err := export.CombinedOutput(); err != nil {
		t.Fatalf("export %s: %v\n%s", r.Name, err, out)
	}
	return dir
}

// Build builds programs of a source as for the packages, with a version, and returns their folder.
func Build(t testing.TB, source, version string, programs ...string) string {
	t.Helper()
	bin := t.TempDir()
	cmd := needs.Command("go", "build", "-trimpath", "-buildvcs=false", "-ldflags", "-s -w -X main.version="+version, "-o", bin+"/")
	for _, program := range programs {
		cmd.Args = append(cmd.Args, "./cmd/"+program)
	}
	cmd.Dir, cmd.Env = source, append(os.Environ(), "CGO_ENABLED=0")
	if out, err := cmd.CombinedOutput(); err != nil {
		t.Fatalf("go build: %v\n%sIf modules of a release are missing, run internal/testkit/compat/download outside of the sandbox.", err, out)
	}
	return bin
}
