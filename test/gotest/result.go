package main

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
)

// result is the outcome of one run of go test, or of several.
type result struct {
	Passed     int
	Failed     []string // the commands that repeat them
	Messages   string   // the last messages of the failed tests
	LeftOut    []string // what this machine lacks, once for each test
	ForSoak    int      // tests that only make soak runs
	ForSandbox int      // tests that need root or a server
}

// String returns a line for each failure, and the numbers.
func (r result) String() string {
	var text strings.Builder
	for _, command := range r.Failed {
		fmt.Fprintf(&text, "failed: %s\n", command)
	}
	fmt.Fprintf(&text, "%d passed, %d failed\n", r.Passed, len(r.Failed))
	return text.String()
}

// lastLine says which tests did not run, and how to run them.
func (r result) lastLine(sandbox bool) string {
	var parts []string
	if !sandbox {
		parts = append(parts, fmt.Sprintf("the end-to-end tests, and %d tests with real servers or root (run make test as root on Debian, not in an unprivileged container)", r.ForSandbox))
	}
	parts = append(parts, slices.Compact(slices.Sorted(slices.Values(r.LeftOut)))...)
	if r.ForSoak > 0 {
		parts = append(parts, fmt.Sprintf("%d long tests and mutants (make soak)", r.ForSoak))
	}
	if len(parts) == 0 {
		return "Nothing was left out.\n"
	}
	return "Left out: " + strings.Join(parts, "; ") + ".\n"
}

func (r result) appendTo(file string) error {
	f, err := os.OpenFile(file, os.O_APPEND|os.O_CREATE|os.O_WRONLY, 0o644)
	if err != nil {
		return err
	}
	return errors.Join(json.NewEncoder(f).Encode(r), f.Close())
}

// readResults returns the sum of the results in a file.
func readResults(file string) (sum result, err error) {
	text, err := os.ReadFile(file)
	if err != nil {
		return sum, fmt.Errorf("no test has run: %w", err)
	}
	for line := range bytes.Lines(text) {
		var r result
		if err := json.Unmarshal(line, &r); err != nil {
			return sum, fmt.Errorf("%s: %w", file, err)
		}
		sum = result{
			sum.Passed + r.Passed, append(sum.Failed, r.Failed...), sum.Messages + r.Messages, append(sum.LeftOut, r.LeftOut...),
			sum.ForSoak + r.ForSoak, sum.ForSandbox + r.ForSandbox,
		}
	}
	return sum, nil
}
