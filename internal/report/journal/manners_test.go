package journal

import (
	"testing"

	"murakumo/internal/core/problem"
)

func TestTimeoutsHaveOneManner(t *testing.T) {
	manner := func(text string) string {
		return withErrorManners([]problem.Problem{unreached("web", text, 1)})[0].Manner
	}
	for text, isSame := range map[string]bool{"timed out: GET /: i/o timeout": true, "GET /: timed out": true, "GET /: connection refused": false} {
		if got := manner(text) == manner("GET /: i/o timeout"); got != isSame {
			t.Errorf("%s: the same is %v", text, got)
		}
	}
}
