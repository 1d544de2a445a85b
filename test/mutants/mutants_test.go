package mutants

import (
	"encoding/json"
	"flag"
	"fmt"
	"maps"
	"os"
	"os/exec"
	"path"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"

	"murakumo/internal/testkit/needs"
)

const root = "../.."

var only = flag.String("only", "", "run only the mutants whose claims contain this `text`")

// rules are the packages whose mutants make test runs: those that decide. Their tests need no server and no real time.
var rules = []string{
	"./internal/database", "./internal/database/rules", "./internal/database/runner", "./internal/database/dbreport",
	"./internal/core/failover", "./internal/core/cloud", "./internal/core/lease", "./internal/core/roster", "./internal/core/alarm",
}

// load returns all mutants, named after their file and claim.
func load(t *testing.T) map[string]Mutant {
	t.Helper()
	files, err := filepath.Glob("*.txt")
	if err != nil || len(files) == 0 {
		t.Fatalf("no mutants here: %v", err)
	}
	found := map[string]Mutant{}
	for _, file := range files {
		text, err := os.ReadFile(file)
		if err != nil {
			t.Fatal(err)
		}
		ms, err := Parse(string(text))
		if err != nil {
			t.Fatalf("%s: %v", file, err)
		}
		for _, m := range ms {
			name := strings.TrimSuffix(file, ".txt") + "/" + m.Claim
			if _, twice := found[name]; twice {
				t.Errorf("%s: two mutants have the claim %q", file, m.Claim)
			}
			found[name] = m
		}
	}
	return found
}

// breakAll returns the broken files of all packages, and the number that selects each mutant. A mutant whose place is no
// longer in the code is stale.
func breakAll(t *testing.T, mutants map[string]Mutant) (broken map[string]string, ids map[string]int) {
	t.Helper()
	dirs, broken, ids := map[string]*dir{}, map[string]string{}, map[string]int{}
	for i, name := range slices.Sorted(maps.Keys(mutants)) {
		m := mutants[name]
		if dirs[m.Dir] == nil {
			path, err := filepath.Abs(filepath.Join(root, m.Dir))
			if err != nil {
				t.Fatal(err)
			}
			if dirs[m.Dir], err = readDir(path); err != nil {
				t.Fatalf("stale: %s: %v", name, err)
			}
		}
		ids[name] = i + 1
		if err := dirs[m.Dir].add(m, i+1); err != nil {
			t.Errorf("stale: %s: at %s: %v", name, m.Dir, err)
		}
	}
	for _, d := range dirs {
		maps.Copy(broken, d.broken())
	}
	return broken, ids
}

// TestStale finds mutants whose place is no longer in the code, or whose test is gone.
func TestStale(t *testing.T) {
	mutants := load(t)
	breakAll(t, mutants)
	tests := map[string][]string{}
	for name, m := range mutants {
		if tests[m.Test] == nil {
			tests[m.Test] = testsIn(t, m.Test)
		}
		top, _, _ := strings.Cut(m.Run, "/")
		if pattern, err := regexp.Compile(top); err != nil || !slices.ContainsFunc(tests[m.Test], pattern.MatchString) {
			t.Errorf("stale: %s: %s has no test %s", name, m.Test, m.Run)
		}
	}
}

// testsIn returns the names of the tests in a folder.
func testsIn(t *testing.T, dir string) (names []string) {
	files, _ := filepath.Glob(filepath.Join(root, dir, "*_test.go")) // the pattern is valid
	for _, file := range files {
		text, err := os.ReadFile(file)
		if err != nil {
			t.Fatal(err)
		}
		for _, found := range regexp.MustCompile(`(?m)^func ((?:Test|Fuzz)\w+)`).FindAllSubmatch(text, -1) {
			names = append(names, string(found[1]))
		}
	}
	return names
}

func TestMutants(t *testing.T) {
	if testing.Short() {
		t.Skip("compiles the broken code")
	}
	mutants := load(t)
	names := slices.DeleteFunc(slices.Sorted(maps.Keys(mutants)), func(name string) bool { return !strings.Contains(mutants[name].Claim, *only) })
	if len(names) == 0 {
		t.Fatalf("no mutant has %q in its claim", *only)
	}
	if *only == "" && !needs.Soak() { // a mutant in a library would have all that imports it compiled again
		maps.DeleteFunc(mutants, func(_ string, m Mutant) bool { return !slices.Contains(rules, m.Test) })
	}
	broken, ids := breakAll(t, mutants)
	b := &builder{dir: t.TempDir()}
	b.overlay = filepath.Join(b.dir, "overlay.json")
	writeOverlay(t, b.dir, b.overlay, broken)
	b.build(t, mutants, ids)
	for _, name := range names {
		t.Run(name, func(t *testing.T) {
			if _, compiled := mutants[name]; !compiled {
				needs.OnlySoak(t)
			}
			t.Parallel()
			check(t, b, mutants[name], ids[name])
		})
	}
}

// check fails unless the mutant's test passes without the mutant and fails with it. The first run has -short, which
// takes less time and is mostly enough. A test with real time may meet the broken place by chance only, so the mutant
// survives when three whole runs pass as well. A test that reaches its time limit has failed: mostly it waits for what
// the mutant prevents.
func check(t *testing.T, b *builder, m Mutant, id int) {
	binary, err := b.test(m.Test)
	if err != nil {
		t.Fatal(err)
	}
	var out string
	size := short
	for range 4 {
		if out, err = b.run(binary, m, id, size); err != nil {
			if out, err := b.once(fmt.Sprint(m.Test, m.Run, size), func() (string, error) { return b.run(binary, m, 0, size) }); err != nil {
				t.Fatalf("%s %s also fails without the mutant:\n%s", m.Test, m.Run, out)
			}
			t.Logf("caught:\n%s", out)
			return
		}
		if strings.Contains(out, "no tests to run") {
			t.Fatalf("stale: %s has no test %s", m.Test, m.Run)
		}
		skipped := strings.Contains(out, "\n--- SKIP")
		if _, what, leftOut := strings.Cut(out, needs.LeftOut); skipped && leftOut && size != short {
			what, _, _ = strings.Cut(what, "\n")
			t.Skip(needs.LeftOut + what)
		}
		size = max(size, usual)
		if skipped && strings.Contains(out, needs.ForSoak) {
			size = soak
		}
	}
	t.Errorf("survived: %s %s passes or is skipped:\n%s", m.Test, m.Run, out)
}

// testSize is how much of a test runs. Only a test that make test leaves out has the size soak. So other mutants are
// caught by what make test runs.
type testSize int

const (
	short testSize = iota
	usual
	soak
)

// run runs the test of a mutant while the one with this id is selected. No mutant has 0.
func (b *builder) run(binary string, m Mutant, id int, size testSize) (string, error) {
	args := []string{"-test.v", "-test.failfast", "-test.timeout=3m", "-test.run", m.Run}
	if size == short {
		args = append(args, "-test.short", "-test.timeout=1m")
	}
	if id == 0 { // nothing hangs without a mutant, and beside the servers of make test, a model gets a few percent of a CPU
		args = append(args, "-test.timeout=10m")
	}
	cmd := needs.Command(binary, args...)
	cmd.Dir = filepath.Join(root, m.Test)
	// With GOFLAGS, because a test may build programs itself. Nobody reads the smallest failing case.
	cmd.Env = append(os.Environ(), fmt.Sprintf("MURAKUMO_MUTANT=%d", id), "GOFLAGS="+b.flags(), fmt.Sprintf("MURAKUMO_SOAK=%t", size == soak),
		"RAPID_SEED=1", "RAPID_NOFAILFILE=true", "RAPID_SHRINKTIME=1ns")
	out, err := cmd.CombinedOutput()
	return string(out), err
}

// builder builds the tests of each package once, with all mutants in the code.
type builder struct {
	dir     string
	overlay string
	results sync.Map // of once
}

// once returns the result of f, which it calls only once for each key.
func (b *builder) once(key string, f func() (string, error)) (string, error) {
	first, _ := b.results.LoadOrStore(key, sync.OnceValues(f))
	return first.(func() (string, error))()
}

// build compiles all broken packages. If one does not compile, it names the mutants in the lines with errors.
func (b *builder) build(t *testing.T, mutants map[string]Mutant, ids map[string]int) {
	t.Helper()
	args := []string{"build"}
	for _, m := range mutants {
		args = append(args, "./"+m.Dir)
	}
	cmd := compiler(args...)
	cmd.Dir = root
	cmd.Env = append(os.Environ(), "GOFLAGS="+b.flags())
	out, err := cmd.CombinedOutput()
	if err == nil {
		return
	}
	for _, place := range position.FindAllStringSubmatch(string(out), -1) {
		text, _ := os.ReadFile(place[1])
		number, _ := strconv.Atoi(place[2])
		lines := strings.Split(string(text), "\n")
		for name, id := range ids {
			if 0 < number && number <= len(lines) && strings.Contains(lines[number-1], fmt.Sprintf("mutant(\"%d\")", id)) {
				t.Errorf("%s: the broken code does not compile: %s", name, place[3])
			}
		}
	}
	t.Fatalf("%v\n%s", err, out)
}

// compiler returns a go command that only the time limit of go test ends. Beside the servers of make test, it gets a few
// percent of a CPU.
func compiler(args ...string) *exec.Cmd { return needs.Unlimited(needs.Command("go", args...)) }

// position matches an error of the compiler.
var position = regexp.MustCompile(`(?m)^(\S+\.go):(\d+):\d+: (.*)$`)

// test returns the program with the tests of a package.
func (b *builder) test(pkg string) (string, error) {
	return b.once(pkg, func() (string, error) {
		// In a folder of its own, with the name that go test uses: messages contain it.
		binary := filepath.Join(b.dir, strings.ReplaceAll(path.Clean(pkg), "/", "-"), path.Base(pkg)+".test")
		cmd := compiler("test", "-c", "-vet=off", "-o", binary, pkg)
		cmd.Dir = root
		cmd.Env = append(os.Environ(), "GOFLAGS="+b.flags())
		if out, err := cmd.CombinedOutput(); err != nil {
			return "", fmt.Errorf("the broken code does not compile: %w\n%s", err, out)
		}
		return binary, nil
	})
}

// flags returns the flags of all go commands, also those that `go env -w` has set. With other flags, everything would
// be compiled again.
func (b *builder) flags() string { return goflags() + " -overlay=" + b.overlay }

var goflags = sync.OnceValue(func() string {
	out, _ := needs.Command("go", "env", "GOFLAGS").Output() // without it, the mutants only take longer
	return strings.TrimSpace(string(out))
})

// writeOverlay writes what the go command needs to compile these texts in place of the files.
func writeOverlay(t *testing.T, dir, overlay string, files map[string]string) {
	t.Helper()
	replace := map[string]string{}
	write := func(name string, text []byte) {
		if err := os.WriteFile(name, text, 0o600); err != nil {
			t.Fatal(err)
		}
	}
	for file, text := range files {
		replace[file] = filepath.Join(dir, fmt.Sprintf("%d.go", len(replace)))
		write(replace[file], []byte(text))
	}
	text, err := json.Marshal(map[string]any{"Replace": replace})
	if err != nil {
		t.Fatal(err)
	}
	write(overlay, text)
}
