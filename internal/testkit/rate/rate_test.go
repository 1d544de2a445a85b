package rate

import "testing"

func TestIsWorseThan(t *testing.T) {
	for _, test := range []struct {
		now, before Count
		want        bool
	}{
		{Count{0, 0}, Count{2, 360}, false},
		{Count{1, 100}, Count{0, 400}, false}, // by chance in one run of five
		{Count{2, 100}, Count{0, 400}, false}, // in one of 25
		{Count{3, 100}, Count{0, 400}, true},  // in one of 128
		{Count{24, 360}, Count{2, 360}, true},
		{Count{2, 360}, Count{24, 360}, false},
		{Count{60, 600}, Count{10, 100}, false},
		{Count{5, 5}, Count{2, 360}, true},
	} {
		if got := test.now.isWorseThan(test.before); got != test.want {
			t.Errorf("%v is worse than %v: %v", test.now, test.before, got)
		}
	}
}

// A single wrong report fails no test, however few its trials are.
func TestOneWrongReportPasses(t *testing.T) {
	if one := (Count{Wrong: 1, Trials: 1}); one.isWorseThan(Count{Wrong: 0, Trials: 1000}) {
		t.Error("one wrong report fails a test")
	}
}

// Each count of 0.11 has enough trials to fail a run of 30 in which every fourth report is wrong.
func TestCountsCanFail(t *testing.T) {
	for _, released := range []Count{Nights, OutageStories, Rounds, DatabaseFaults} {
		if bad := (Count{Wrong: 8, Trials: 30}); !bad.isWorseThan(released) {
			t.Errorf("%v passes beside %v", bad, released)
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
