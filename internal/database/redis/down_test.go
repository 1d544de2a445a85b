package redis

import (
	"slices"
	"testing"

	"murakumo/internal/core/problem"
)

// The examination follows a poll, so the next poll can find the server in another state.
func TestPollOutdatesExamination(t *testing.T) {
	stopped, loading := notRunning.With(serverLog{}), readsData.With(serverLog{})
	for _, c := range []struct {
		examined, want problem.Faults
		polled         error
	}{
		{examined: stopped, polled: errNotListening, want: stopped},
		{examined: stopped, polled: errLoading},
		{examined: loading, polled: errLoading, want: loading},
		{examined: loading, polled: errNotListening},
	} {
		server := controller{down: new(downServer), unit: new(serverUnit)}
		server.down.faults.Store(&c.examined)
		a, _ := server.explainFailure(t.Context(), settings{}, 0, c.polled)
		if !slices.Equal(a.Unready.Codes(), c.want.Codes()) {
			t.Errorf("%q, then %q: the poll reports %q", c.examined, c.polled, a.Unready)
		}
	}
}
