package why

import (
	"cmp"
	"fmt"
	"math"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"murakumo/internal/core/sighting"
	"murakumo/internal/testkit/golden"
)

func chartOf(t *testing.T, path string) (Inquiry, Chronicle) {
	text, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	story, _, _ := strings.Cut(string(text), "\n\n")
	p := parse(t, story).past()
	p.Alias, p.Past = "", Witnessed(new(sighting.Archive), p.Nodes, time.Time{}, p.Now)
	return p, Chart(p)
}

// TestPictures shows the lanes of the stories that the first line of a file names.
func TestPictures(t *testing.T) {
	golden.Files(t, "testdata/pictures/*.txt", func(t *testing.T, text string) string {
		story, _, _ := strings.Cut(text, "\n")
		_, c := chartOf(t, "testdata/past/"+story+".txt")
		got := story + "\n"
		for _, listed := range c.Incidents {
			in := c.Story(listed.Begin, listed.Title)
			if in.Picture == nil || in.Out == 0 && !in.Unsure {
				continue
			}
			got += "\n" + in.Title + "\n"
			for _, l := range append([]HostLane{{"clients", in.Picture.Clients}}, in.Picture.Hosts...) {
				got += fmt.Sprintf("  %-10s", l.Host)
				for _, s := range l.Lane {
					got += fmt.Sprintf(" | %+.1f %s", s.From.Sub(in.Begin).Seconds(), strings.TrimSpace(fmt.Sprint(cmp.Or(s.State, "not known"), " ", s.Host, s.Code)))
				}
				got = strings.TrimRight(got, " ") + "\n"
			}
		}
		return got
	})
}

// In every story, the lane of the clients is out for as long as the incidents say.
func TestLanesAgreeWithIncidents(t *testing.T) {
	stories, _ := filepath.Glob("testdata/past/*.txt")
	compared := 0
	for _, path := range stories {
		p, c := chartOf(t, path)
		said := map[string]float64{}
		for _, in := range c.Incidents {
			for _, alias := range in.Aliases {
				if said[alias] += in.Out; len(in.Aliases) > 1 {
					said[alias] = math.NaN() // it has only the longest time
				}
			}
		}
		for alias, lane := range c.Lanes {
			drawn := 0.0
			for i, s := range lane {
				if s.State == Out {
					drawn += append(lane, Stretch{From: p.Now})[i+1].From.Sub(s.From).Seconds()
				}
			}
			if math.Abs(drawn-said[alias]) > 0.001 {
				t.Errorf("%s: %s is drawn as out for %.3f s, and said to be for %.3f s", path, alias, drawn, said[alias])
			} else if drawn > 0 {
				compared++
			}
		}
	}
	if compared < len(stories)/2 {
		t.Errorf("only %d outages in %d stories", compared, len(stories))
	}
}
