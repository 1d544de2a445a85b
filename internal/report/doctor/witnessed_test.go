package doctor

import (
	"fmt"
	"testing"
	"time"
)

// The facts of the active host are 12 s old, and it does not answer.
func TestTestersSpeakForActiveHost(t *testing.T) {
	heard := func(tester, state string, from, to int) string {
		const period = `"kind": "service", "name": "shop", "state": %q, "from": "2026-03-01T03:29:%dZ", "to": "2026-03-01T03:29:%dZ"`
		return fmt.Sprintf(`facts %s {"witnessed": [{`+period+`}]}`, tester, state, from, to)
	}
	for name, c := range map[string]struct {
		story []string
		want  string
	}{
		"the latest verdict counts": {[]string{heard("web-2", "degraded", 40, 52), heard("web-3", "down", 53, 59)}, "shop is DOWN"},
		"the facts are milder":      {[]string{"raise web-1 partly-unreached alias=shop peer=web-2", heard("web-3", "down", 53, 59)}, "shop is DOWN"},
		"the facts are newer":       {[]string{heard("web-3", "down", 30, 45)}, "All 3 services work"},
	} {
		s := newStory(t)
		for _, line := range c.story {
			s.read(line)
		}
		s.host("web-1").Unanswered, s.host("web-1").FactsAge = true, 12*time.Second
		s.outcome()
		if got := Assess(s.Cluster).Verdict().Text; got != c.want {
			t.Errorf("%s: %s", name, got)
		}
	}
}
