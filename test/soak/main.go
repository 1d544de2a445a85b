// Command soak runs the long tests, in parts that take at most 20 minutes on two cores. parts.go has the table of them.
//
//	soak           runs all parts, also after a failure
//	soak NAME…     runs these parts
//	soak -list     lists the parts
//
// It starts outside of the sandbox, at the top of the source, and downloads what a part needs. Then it starts itself in
// a new sandbox, where it runs the steps of that part.
package main

import (
	"bytes"
	"encoding/json"
	"flag"
	"fmt"
	"io"
	"os"
	"os/exec"
	"slices"
	"strings"
	"text/tabwriter"
	"time"

	"murakumo/internal/testkit/needs"
)

func main() {
	list := flag.Bool("list", false, "list the parts")
	flag.Parse()
	chosen, err := choose(flag.Args())
	switch {
	case err != nil:
	case *list:
		printParts(os.Stdout, chosen)
	case needs.InSandbox():
		err = runSteps(chosen)
	default:
		err = runParts(chosen)
	}
	if err != nil {
		fmt.Fprintln(os.Stderr, "soak:", err)
		os.Exit(1)
	}
}

// choose returns the parts with these names, or all parts if there is no name.
func choose(names []string) ([]part, error) {
	if len(names) == 0 {
		return parts, nil
	}
	var chosen []part
	for _, name := range names {
		i := slices.IndexFunc(parts, func(p part) bool { return p.name == name })
		if i < 0 {
			return nil, fmt.Errorf("there is no part %q: make soak-parts lists them", name)
		}
		chosen = append(chosen, parts[i])
	}
	return chosen, nil
}

func printParts(out io.Writer, chosen []part) {
	table := tabwriter.NewWriter(out, 0, 0, 2, ' ', 0)
	for _, p := range chosen {
		fmt.Fprintf(table, "%s\t%s\n", p.name, p.summary)
	}
	table.Flush()
}

// runParts runs each part in a sandbox of its own. At the end it prints their results and times, without the downloads.
func runParts(chosen []part) error {
	var failed []string
	table := tabwriter.NewWriter(os.Stdout, 0, 0, 2, ' ', 0)
	fmt.Fprintln(table, "\npart\tresult\tminutes")
	for _, p := range chosen {
		fmt.Printf("\n== %s: %s\n", p.name, p.summary)
		err := download(p)
		start := time.Now()
		var result string
		if err == nil {
			result, err = runInSandbox(p)
		}
		if err != nil {
			result = "FAILED"
			failed = append(failed, p.name)
		}
		fmt.Fprintf(table, "%s\t%s\t%.1f\n", p.name, result, time.Since(start).Minutes())
	}
	table.Flush()
	if len(failed) > 0 {
		return fmt.Errorf("to repeat what has failed: make soak PARTS='%s'", strings.Join(failed, " "))
	}
	return nil
}

// runInSandbox runs the steps of a part. It returns their last line, which is the result.
func runInSandbox(p part) (result string, err error) {
	var output strings.Builder
	command := p.inSandbox("go", "run", "./test/soak", p.name)
	cmd := exec.Command(command[0], command[1:]...)
	cmd.Stdout = io.MultiWriter(os.Stdout, &output)
	cmd.Stderr = os.Stderr
	err = cmd.Run()
	text := strings.TrimSpace(output.String())
	return text[strings.LastIndex(text, "\n")+1:], err
}

// download fills the caches with what a part needs, because the sandbox reaches no other machine.
func download(p part) error {
	servers := append([]string{"test/sandbox/conda"}, p.servers...)
	for _, command := range append(slices.Clone(p.downloads), servers, p.inSandbox("true")) {
		if err := execute(command...); err != nil {
			fmt.Fprintf(os.Stderr, "soak: could not download what %s needs: %s: %v\n", p.name, strings.Join(command, " "), err)
			return err
		}
	}
	return nil
}

// runSteps runs the steps of the parts, also after a failure. The last lines name the failed tests and what was left out.
// Without a failure, the very last one is the result.
func runSteps(chosen []part) error {
	results, err := os.OpenFile("/tmp/soak-results", os.O_CREATE|os.O_TRUNC|os.O_WRONLY|os.O_APPEND, 0o644) // the sandbox has its own /tmp
	if err != nil {
		return err
	}
	defer results.Close()
	// RAPID_SEED=0 is a new seed each time. With GOGC, tests use more memory and a sixth less CPU time.
	env := []string{"env", "MURAKUMO_SOAK=true", "RAPID_SEED=0", "GOGC=400", "TEST_RESULTS=" + results.Name()}
	failures := 0
	var leavesOut []string
	for _, p := range chosen {
		leavesOut = append(leavesOut, p.leavesOut...)
		for _, s := range p.steps {
			if s.server != "" && !isFetched(s.server) {
				fmt.Fprintf(results, "{\"LeftOut\": [%q]}\n", s.server+" (needs micromamba)")
				continue
			}
			fmt.Println(forShell(p.inSandbox("env", "MURAKUMO_SOAK=true", "RAPID_SEED=0")), forShell(s.command()))
			if execute(slices.Concat(env, s.command())...) != nil {
				failures++
			}
		}
	}
	fmt.Println()
	if execute(append(env, "go", "run", "./test/gotest", "summary")...) != nil || failures > 0 {
		return fmt.Errorf("%d steps have failed", failures)
	}
	recorded, err := os.ReadFile(results.Name())
	if err != nil {
		return err
	}
	result, err := resultOf(recorded, leavesOut)
	fmt.Println(result)
	return err
}

// resultOf returns the result of steps without a failure, from what gotest has recorded of them. They are
// incomplete if a test was left out for any reason but the expected ones.
func resultOf(recorded []byte, expected []string) (string, error) {
	var missing []string
	for line := range bytes.Lines(recorded) {
		var run struct{ LeftOut []string }
		if err := json.Unmarshal(line, &run); err != nil {
			return "", fmt.Errorf("read the results of the tests: %w", err)
		}
		missing = append(missing, run.LeftOut...)
	}
	missing = slices.DeleteFunc(missing, func(what string) bool { return slices.Contains(expected, what) })
	if len(missing) == 0 {
		return "passed", nil
	}
	slices.Sort(missing)
	return "incomplete, without " + strings.Join(slices.Compact(missing), "; "), nil
}

// forShell returns a command as people can paste it. No argument of a step has a single quote.
func forShell(command []string) string {
	quoted := slices.Clone(command)
	for i, word := range command {
		if strings.ContainsAny(word, " ^$|()") {
			quoted[i] = "'" + word + "'"
		}
	}
	return strings.Join(quoted, " ")
}

func execute(command ...string) error {
	cmd := exec.Command(command[0], command[1:]...)
	cmd.Stdout = os.Stdout
	cmd.Stderr = os.Stderr
	return cmd.Run()
}
