package doctor

import (
	"strings"
	"testing"
	"time"

	"murakumo/internal/core/availability"
	"murakumo/internal/core/sighting"
)

// trackOf returns a track that ends now, with a letter for each second: S serves, h hearsay, d degraded, D down.
// Tests pass (p) or fail (F).
func trackOf(letters string, now time.Time) (track sighting.Track[sighting.Claim]) {
	claims := map[rune]sighting.Claim{
		'S': {State: availability.Up, Weight: sighting.FirstHand}, 'h': {State: availability.Up, Weight: sighting.Hearsay},
		'd': {State: availability.Degraded, Weight: sighting.FirstHand}, 'D': {State: availability.Down, Weight: sighting.FirstHand},
		'p': {State: availability.Up, Weight: sighting.Tested}, 'F': {State: availability.Down, Weight: sighting.Tested},
	}
	for i, letter := range letters {
		from := now.Add(time.Duration(i-len(letters)) * time.Second)
		track.Note(claims[letter], from, from.Add(time.Second))
	}
	return track
}

// sees sets a host's views of shop, and after a slash its tests. Its clock is ahead by some time.
func (s *story) sees(host, letters string, ahead time.Duration) {
	h := s.host(host)
	now := s.Now.Add(ahead - h.FactsAge)
	views, tests, _ := strings.Cut(letters, "/")
	shop := sighting.Sights{Subject: availability.OfService("shop"), Views: trackOf(views, now), Tests: trackOf(tests, now)}
	h.Facts.Lately = sighting.Log{Host: h.Address, Subjects: []sighting.Sights{shop}}
	h.Facts.Lately.Watch.Note(sighting.InTouch, now.Add(-time.Hour), now)
}

func TestLengthOfOutageComesFromLane(t *testing.T) {
	for name, c := range map[string]struct{ web1, web2, want string }{
		"on one host":             {"SSSSSSSSSSDDDDD", "", "5 s"},
		"across a move":           {"hhhhhhhhhhhhhhDDDD", "SSSSSSSDDDDDDhhhhh", "11 s"},
		"the other host helped":   {"SSDDhhhhhhhDDDD", "hhhhSSSSSSShhhh", "4 s"},
		"across a restart":        {"SSSSSSSDDD....DDDD", "", "up to 11 s"},
		"its beginning is unseen": {"...........DDDD", "", "at least 4 s"},
		"a relapse":               {"SSSSSSSDDDSSSDDDD", "", "at least 4 s"},
		"after a degraded time":   {"SSSSdddddddDDDD", "", "at least 4 s"},
	} {
		for _, ahead := range []time.Duration{0, time.Hour} {
			s := newStory(t)
			s.read("raise web-1 unreached alias=shop since=03:29:58")
			s.sees("web-1", c.web1, 0)
			s.sees("web-2", c.web2, ahead)
			s.outcome()
			if got := Assess(s.Cluster).Verdict().Headline(s.Now); got != "shop is DOWN for "+c.want {
				t.Errorf("%s, with a clock %v ahead: %s", name, ahead, got)
			}
		}
	}
}

// The active host does not answer, and its facts are from before the outage.
func TestTestersSpeakForActiveHost(t *testing.T) {
	for tests, want := range map[string]string{"ppppFFFF": "shop is DOWN", "FFFFpppp": "All 3 services work"} {
		s := newStory(t)
		s.host("web-1").Unanswered, s.host("web-1").FactsAge = true, 12*time.Second
		s.sees("web-2", "hhhhhhhh/"+tests, 0)
		s.outcome()
		if got := Assess(s.Cluster).Verdict().Text; got != want {
			t.Errorf("%s: %s", tests, got)
		}
	}
}
