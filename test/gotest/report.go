package main

import (
	"bufio"
	"bytes"
	"encoding/json"
	"fmt"
	"io"
	"regexp"
	"slices"
	"strings"
	"time"

	"murakumo/internal/testkit/needs"
)

// slow is the time from which a test that passes has a line of its own.
const slow = 10 * time.Second

// seedSetting matches what [needs.Seed] logs.
var seedSetting = regexp.MustCompile(`MURAKUMO_SEED=\d+`)

// event is a line of go test -json, see go doc test2json.
type event struct {
	Action     string
	Package    string
	ImportPath string // instead of Package, for the output of the compiler
	Test       string
	Output     string
	Elapsed    float64
}

// report collects what the tests print.
type report struct {
	out     io.Writer
	flags   []string // those of go test that also matter for one test alone
	sandbox bool
	soak    bool // the tests run under make soak
	verbose bool // -v: the output of tests that pass is printed, too
	output  map[string]*bytes.Buffer
	running map[string][]string // the tests of each package that have not ended
	reasons map[test]string     // the last line of each running test: of one that skips, the reason
	seeds   map[string]string   // the first seedSetting of each test and its subtests, with the keys of output
	failed  []test
	// choosesSubtests reports that -run has a pattern for subtests. go test passes if it matches none.
	choosesSubtests, sawSubtest bool
	result                      result
}

type test struct{ pkg, name string }

func newReport(out io.Writer, args []string, sandbox bool) *report {
	return &report{
		out: out, flags: flagsForOne(args), sandbox: sandbox, verbose: slices.Contains(args, "-v"),
		output: map[string]*bytes.Buffer{}, running: map[string][]string{}, reasons: map[test]string{},
		seeds: map[string]string{}, choosesSubtests: choosesSubtests(args),
	}
}

func choosesSubtests(args []string) bool {
	i := slices.Index(args, "-run")
	return i >= 0 && i+1 < len(args) && strings.Contains(args[i+1], "/")
}

// flagsForOne returns the flags without packages, and without those that only matter for many tests.
func flagsForOne(args []string) (flags []string) {
	for i := 0; i < len(args); i++ {
		if !strings.HasPrefix(args[i], "-") {
			continue // a package
		}
		flag := args[i : i+1]
		name, _, hasValue := strings.Cut(strings.TrimLeft(args[i], "-"), "=")
		if !hasValue && i+1 < len(args) && isValue(args[i+1]) {
			i++
			flag = args[i-1 : i+1]
		}
		if !slices.Contains([]string{"p", "parallel", "timeout", "run", "skip", "count", "v", "vet"}, name) {
			flags = append(flags, flag...)
		}
	}
	return flags
}

// isValue reports whether an argument belongs to the flag before it: it is no flag, and none of our packages.
func isValue(arg string) bool {
	return !strings.HasPrefix(arg, "-") && !strings.HasPrefix(arg, "./") && !strings.HasPrefix(arg, "murakumo/")
}

func (r *report) read(in io.Reader) {
	lines := bufio.NewReader(in)
	for {
		line, err := lines.ReadBytes('\n')
		var e event
		if json.Unmarshal(line, &e) == nil {
			r.handle(e)
		} else {
			_, _ = r.out.Write(line)
		}
		if err != nil {
			return
		}
	}
}

func (r *report) handle(e event) {
	top, _, isSub := strings.Cut(e.Test, "/")
	key := e.Package + " " + top
	elapsed := time.Duration(e.Elapsed * float64(time.Second)).Round(100 * time.Millisecond)
	name := short(e.Package)
	switch e.Action {
	case "build-output":
		fmt.Fprint(r.out, e.Output)
	case "output":
		if strings.HasPrefix(e.Output, "=== ") {
			return // the start and the pauses of a test
		}
		if r.output[key] == nil {
			r.output[key] = &bytes.Buffer{}
		}
		r.output[key].WriteString(e.Output)
		if seed := seedSetting.FindString(e.Output); seed != "" && r.seeds[key] == "" {
			r.seeds[key] = seed
		}
		line := strings.TrimSpace(e.Output)
		if !strings.HasPrefix(line, "--- ") && !isReasonToSkip(r.reasons[test{e.Package, e.Test}]) { // a cleanup may log after it
			r.reasons[test{e.Package, e.Test}] = line
		}
		if strings.HasPrefix(line, needs.LimitReached) {
			fmt.Fprintf(r.out, "FAIL  %s %s  %s\n", name, e.Test, line)
			r.fail(e.Package, e.Test)
		}
	case "run":
		r.sawSubtest = r.sawSubtest || isSub
		r.running[e.Package] = append(r.running[e.Package], e.Test)
	case "pass", "skip", "fail":
		if e.Test == "" {
			r.endPackage(e, name, elapsed)
			return
		}
		r.running[e.Package] = slices.DeleteFunc(r.running[e.Package], func(name string) bool { return name == e.Test })
		switch e.Action {
		case "pass":
			r.result.Passed++
		case "skip":
			r.skip(test{e.Package, e.Test})
		case "fail":
			r.fail(e.Package, e.Test)
		}
		delete(r.reasons, test{e.Package, e.Test})
		if isSub {
			return
		}
		if e.Action == "fail" {
			output := r.text(key)
			fmt.Fprintf(r.out, "FAIL  %s %s  %v\n%s", name, e.Test, elapsed, output)
			r.result.Messages += lastMessages(e.Test, output)
		} else if r.verbose {
			fmt.Fprint(r.out, r.text(key))
		} else if elapsed >= slow {
			fmt.Fprintf(r.out, "      %s %s  %v\n", name, e.Test, elapsed)
		}
		if _, stacks, found := strings.Cut("\n"+r.text(key), "\npanic: "); found { // go test gives those of a timeout to the test that passed last
			fmt.Fprint(r.out, "panic: ", stacks)
		}
	}
}

// text returns the output of a test or package and forgets it.
func (r *report) text(key string) string {
	b := r.output[key]
	delete(r.output, key)
	if b == nil {
		return ""
	}
	return b.String()
}

// fail notes a failed test. Of a test and its subtests, those at the end of the path are noted.
func (r *report) fail(pkg, name string) {
	if !slices.ContainsFunc(r.failed, func(f test) bool { return f.pkg == pkg && strings.HasPrefix(f.name+"/", name+"/") }) {
		r.failed = append(r.failed, test{pkg, name})
	}
}

// isReasonToSkip reports whether a line is one of those that package needs has for it.
func isReasonToSkip(line string) bool {
	return strings.Contains(line, needs.LeftOut) || strings.HasSuffix(line, needs.ForSoak)
}

// skip notes why a test did not run.
func (r *report) skip(t test) {
	reason := r.reasons[t]
	_, what, leftOut := strings.Cut(reason, needs.LeftOut)
	switch {
	case slices.Contains(r.flags, "-short"): // another run has the rest
	case strings.HasSuffix(reason, needs.ForSoak):
		r.result.ForSoak++
	case !r.sandbox:
		r.result.ForSandbox++
	case leftOut:
		r.result.LeftOut = append(r.result.LeftOut, what)
	default:
		fmt.Fprintf(r.out, "FAIL  %s %s  skipped without needs.LeftOut or needs.OnlySoak: %s\n", short(t.pkg), t.name, reason)
		r.fail(t.pkg, t.name)
	}
}

func (r *report) endPackage(e event, name string, elapsed time.Duration) {
	switch {
	case e.Action == "fail":
		// A panic or the timeout ends all tests that run. Their output has the reason.
		for _, running := range r.running[e.Package] {
			r.fail(e.Package, running)
			if !strings.Contains(running, "/") {
				fmt.Fprintf(r.out, "FAIL  %s %s  did not end\n%s", name, running, r.text(e.Package+" "+running))
			}
		}
		if !slices.ContainsFunc(r.failed, func(f test) bool { return f.pkg == e.Package }) {
			r.failed = append(r.failed, test{e.Package, ""})
		}
		fmt.Fprintf(r.out, "FAIL  %s  %v\n%s", name, elapsed, r.text(e.Package+" "))
	case e.Action == "pass":
		fmt.Fprintf(r.out, "ok    %s  %v\n", name, elapsed)
	}
	delete(r.output, e.Package+" ")
}

// end returns the result, with the command that runs each failed test alone.
func (r *report) end() result {
	end := r.result
	if r.choosesSubtests && !r.sawSubtest && end.Passed > 0 {
		end.Failed = append(end.Failed, "no subtest matches the pattern of -run")
	}
	for _, f := range r.failed {
		var args []string
		if r.sandbox {
			args = append(args, "test/sandbox/run")
		}
		if env := r.environment(f); env != nil {
			args = slices.Concat(args, []string{"env"}, env)
		}
		args = slices.Concat(args, []string{"go", "test", "-count=1", "-v", "./" + short(f.pkg)})
		for _, flag := range r.flags {
			if strings.Contains(flag, " ") {
				flag = "'" + flag + "'"
			}
			args = append(args, flag)
		}
		if f.name != "" {
			args = append(args, "-run", "'^"+strings.ReplaceAll(f.name, "/", "$/^")+"$'")
		}
		end.Failed = append(end.Failed, strings.Join(args, " "))
	}
	return end
}

// environment returns the variables that repeat a test.
func (r *report) environment(t test) (env []string) {
	if r.soak {
		env = append(env, "MURAKUMO_SOAK=true")
	}
	top, _, _ := strings.Cut(t.name, "/")
	if seed := r.seeds[t.pkg+" "+top]; seed != "" {
		env = append(env, seed)
	}
	if slices.Contains(r.flags, "-race") {
		env = append(env, "CGO_ENABLED=1")
	}
	return env
}

// short returns the folder of one of our packages.
func short(pkg string) string { return strings.TrimPrefix(pkg, "murakumo/") }
