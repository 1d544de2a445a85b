// Command gotest runs go test with its arguments. It prints a line for each package and for each test that took long, the
// output of tests that failed, or with -v of all tests, and at the end how to run each of those alone.
//
// It is stricter than go test. A test also fails if one of its commands reached its time limit, or if it is skipped in the
// sandbox for a reason that the last line would not name.
//
// make test runs it several times. Each run appends its result to the file that TEST_RESULTS names, and "gotest summary"
// prints the last lines from that file.
package main

import (
	"fmt"
	"os"
	"os/exec"

	"murakumo/internal/testkit/needs"
)

func main() {
	run := runTests
	if len(os.Args) == 2 && os.Args[1] == "summary" {
		run = summary
	}
	r, err := run(os.Getenv("TEST_RESULTS"))
	if err != nil {
		fmt.Fprintln(os.Stderr, "gotest:", err)
		os.Exit(2)
	}
	if len(r.Failed) > 0 {
		os.Exit(1)
	}
}

func runTests(results string) (result, error) {
	cmd := exec.Command("go", append([]string{"test", "-json"}, os.Args[1:]...)...)
	cmd.Stderr = os.Stderr
	out, err := cmd.StdoutPipe()
	if err == nil {
		err = cmd.Start()
	}
	if err != nil {
		return result{}, err
	}
	r := newReport(os.Stdout, os.Args[1:], needs.InSandbox())
	r.soak = needs.Soak()
	r.read(out)
	err = cmd.Wait()
	end := r.end()
	if len(end.Failed) == 0 && err != nil {
		end.Failed = []string{fmt.Sprintf("%s: %v", cmd, err)} // its reason is above
	}
	if len(end.Failed)+end.Passed+len(end.LeftOut)+end.ForSoak+end.ForSandbox == 0 {
		end.Failed = []string{fmt.Sprintf("%s: no test has run", cmd)}
	}
	if results != "" {
		return end, end.appendTo(results)
	}
	fmt.Print(end)
	return end, nil
}

func summary(results string) (result, error) {
	r, err := readResults(results)
	if err == nil {
		fmt.Print(r.Messages, r, r.lastLine(needs.InSandbox()))
	}
	return r, err
}
