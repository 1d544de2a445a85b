package main

import "testing"

// TestResult: a part has passed only if its tests have run, whatever the machine lacked for them.
func TestResult(t *testing.T) {
	const complete = `{"Passed":3,"LeftOut":null}` + "\n"
	for _, c := range []struct{ recorded, want string }{
		{complete, "passed"},
		{complete + `{"LeftOut":["what other parts have"]}`, "passed"},
		{complete + `{"LeftOut":["earlier releases","IPv6","earlier releases"]}`, "incomplete, without IPv6; earlier releases"},
	} {
		if got, err := resultOf([]byte(c.recorded), []string{"what other parts have"}); err != nil || got != c.want {
			t.Errorf("%s: got %q, %v, want %q", c.recorded, got, err, c.want)
		}
	}
}
