package rate

import "testing"

// TestLimits has the fewest wrong reports that fail a run of the size of make soak.
func TestLimits(t *testing.T) {
	for _, test := range []struct {
		limit float64
		fails Count
	}{
		{Nights, Count{13, 1200}},
		{OutageStories, Count{3, 30}},
		{Rounds, Count{6, 60}},
		{DatabaseFaults, Count{5, 40}},
		{Nights, Count{2, 2}}, // one wrong report fails no test, however few its trials are
	} {
		passes := Count{test.fails.Wrong - 1, test.fails.Trials}
		if !test.fails.exceeds(test.limit) || passes.exceeds(test.limit) {
			t.Errorf("limit %v: %v should fail, and %v should pass", test.limit, test.fails, passes)
		}
	}
}

func TestSurelyExceeds(t *testing.T) {
	for count, want := range map[Count]bool{
		{0, 0}: false, {0, 10}: false, {3, 10}: false, {6, 10}: true, {60, 1900}: false, {95, 1900}: true,
	} {
		if got := count.SurelyExceeds(0.025); got != want {
			t.Errorf("%v surely exceeds 2.5 %%: %v", count, got)
		}
	}
}
