package clientcheck

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net/netip"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"murakumo/internal/check"
	"murakumo/internal/cluster/call"
	"murakumo/internal/config"
	"murakumo/internal/core/catalog"
	"murakumo/internal/report/journal"
)

// resultsInSilence returns what a tester records after its last poll, with the seconds since then.
// tests has a word for each test. The active host is replaced after the last one.
func resultsInSilence(t *testing.T, isProven bool, tests []string) string {
	host, polled := newActiveHost(t, isProven, verdict{}), time.Now()
	turn := func() int { return int((time.Since(polled) - pollsMissed) / testInterval) }
	probe := func(ctx context.Context, _ config.Duty) error {
		switch tests[turn()] {
		case "fails":
			return errors.New("refused")
		case "unknown":
			return check.ErrUnknown
		case "slow":
			time.Sleep(600 * time.Millisecond)
		case "hangs":
			<-ctx.Done()
			return ctx.Err()
		case "overtaken":
			time.Sleep(1500 * time.Millisecond)
		}
		return nil
	}
	isSilent := func(string, netip.Addr, time.Time) bool { return turn() < len(tests) }
	notes := journal.New(journal.Options{Log: slog.New(slog.DiscardHandler)})
	tester := NewTester(probe, func() *catalog.View { return nil }, isSilent, host.State, notes, call.NewPeers(nil, nil))
	tester.checks = host.checks
	tester.handlePoll(t.Context(), netip.MustParseAddr("192.0.2.2"), poll{Aliases: map[string]question{"web": {}}})
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	if err := tester.Run(ctx); err != nil {
		t.Fatal(err)
	}
	var results []string
	for _, e := range notes.Entries("") {
		results = append(results, fmt.Sprintf("%s %.1f", e.Status, max(0, e.Time.Sub(polled).Seconds()-e.Unnoticed)))
	}
	return strings.Join(results, ", ")
}

func TestResultsInSilence(t *testing.T) {
	for tests, want := range map[string]string{
		"fails":                             "",
		"fails fails":                       "down 1.5, unknown 2.5",
		"passes passes":                     "up 1.5, unknown 2.5",
		"slow passes":                       "up 2.1, unknown 2.5",
		"passes fails passes":               "up 1.5, unknown 3.5",
		"passes fails fails passes":         "up 1.5, down 2.5, up 4.5, unknown 4.5",
		"fails fails overtaken fails fails": "down 1.5, unknown 5.5",
		"passes hangs hangs passes":         "up 1.5, unknown 1.5, down 2.5, up 4.5, unknown 4.5",
		"fails unknown fails":               "",
		"fails fails unknown unknown":       "down 1.5, unknown 2.5",
	} {
		synctest.Test(t, func(t *testing.T) {
			if got := resultsInSilence(t, true, strings.Fields(tests)); got != want {
				t.Errorf("%s: got %q, want %q", tests, got, want)
			}
		})
	}
}

func TestUnprovenCheckHasNoResultInSilence(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		if got := resultsInSilence(t, false, []string{"fails", "fails"}); got != "" {
			t.Errorf("got %q", got)
		}
	})
}

// On a lossy network, the entries end after a few changes. An outage still gets one.
func TestErraticTestsAreNotRecorded(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		tests := strings.Repeat("passes fails fails ", 12) + strings.Repeat("fails ", beyondLoss)
		got := resultsInSilence(t, true, strings.Fields(tests))
		if strings.Count(got, "down") > erratic+1 || !strings.Contains(got, "down 35.5") {
			t.Error(got)
		}
	})
}
