package sim_test

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"testing"
	"time"

	"murakumo/internal/config"
	"murakumo/internal/testkit/sim"
)

// TestDatabaseStories tells the stories in testdata/database. Each has three hosts, 1 to 3, which
// are data hosts and voters. Their priorities fall in that order, and commits wait for one replica.
//
// A line is a comment, one of [databaseVerbs], or one of [databaseConditions] with a time:
//
//	within 5s CONDITION         it becomes true in that time
//	after 2s to 5s CONDITION    it becomes true in that time, and no earlier
//	for 5s CONDITION            it is true all that time
//
// Most stories begin with "the database runs", see [databaseStory.setUp].
//
// A comment such as "# sites: fra ams fra" places the hosts in sites, 30 ms apart. It can name four, of which three vote; "-" is no site.
//
// In every story, a client writes at the alias once a second. The story fails if a primary ever
// lacks a commit that was confirmed to the client, unless it says "confirmed commits are lost".
func TestDatabaseStories(t *testing.T) {
	files, _ := filepath.Glob("testdata/database/*.txt") // the pattern is valid
	if len(files) == 0 {
		t.Fatal("there are no stories")
	}
	for _, file := range files {
		t.Run(strings.TrimSuffix(filepath.Base(file), ".txt"), func(t *testing.T) {
			text, err := os.ReadFile(file)
			if err != nil {
				t.Fatal(err)
			}
			bubble(t, func(t *testing.T) {
				s := newDatabaseStory(t, clusterOf(t, string(text)))
				defer s.end()
				for i, line := range strings.Split(string(text), "\n") {
					s.place = fmt.Sprintf("%s:%d: %s", file, i+1, line)
					s.tell(line)
				}
			})
		})
	}
}

// clusterOf returns the hosts of a story.
func clusterOf(t *testing.T, story string) *sim.Cluster {
	line := regexp.MustCompile(`(?m)^# sites: (.*)$`).FindStringSubmatch(story)
	if line == nil {
		return sim.NewCluster(t, 3)
	}
	sites := strings.Fields(line[1])
	for i := range sites {
		sites[i] = strings.TrimPrefix(sites[i], "-") // a host without a site
	}
	return sim.NewCluster(t, len(sites)).WithSites(30*time.Millisecond, sites...)
}

// databaseStory is a story under way.
type databaseStory struct {
	*sim.Cluster
	t     *testing.T
	place string    // the present line, for messages
	began time.Time // of the present line
	acted time.Time // when the last verb began
	heal  []func()  // each ends a cut of the network

	plan    string // of the last preview of a replacement
	restore func() // sets a host back to the last snapshot

	reply     string // to the last order
	replyTook time.Duration
	ordered   time.Time // when the last order for the alias was given
}

func newDatabaseStory(t *testing.T, c *sim.Cluster) *databaseStory {
	c.OneActive()
	c.Exclusive()
	c.WithDatabase(config.Database{Kind: "postgres", Synchronous: 1, TakesOver: true, Confirms: true, Keys: []config.DatabaseKey{{Secret: authKey}}})
	return &databaseStory{Cluster: c, t: t}
}

func (s *databaseStory) end() {
	s.Stop()
	if s.t.Failed() {
		for _, h := range s.Hosts {
			s.t.Logf("%s:\n%s", h.Addr, h.Log(time.Time{}))
		}
	}
}

// phrase is a pattern and its meaning. In the pattern, HOST is the number of a host, TIME a
// duration, and TEXT any text in quotes.
type phrase[F any] struct {
	pattern string
	meaning F
}

// arguments are what a line has in the places of a pattern.
type arguments struct {
	hosts []*sim.Host
	time  time.Duration
	text  string
}

var placeholders = strings.NewReplacer("HOST", `(?P<host>[1-5])`, "TIME", `(?P<time>\S+s)`, "TEXT", `"(?P<text>.*)"`)

// find returns the meaning of a line, and its arguments.
func find[F any](s *databaseStory, phrases []phrase[F], line string) (meaning F, a arguments) {
	for _, p := range phrases {
		pattern := regexp.MustCompile("^" + placeholders.Replace(p.pattern) + "$")
		words := pattern.FindStringSubmatch(line)
		if words == nil {
			continue
		}
		for i, name := range pattern.SubexpNames() {
			switch name {
			case "host":
				number, _ := strconv.Atoi(words[i]) // it is a digit
				a.hosts = append(a.hosts, s.Hosts[number-1])
			case "time":
				a.time = s.duration(words[i])
			case "text":
				a.text = words[i]
			}
		}
		return p.meaning, a
	}
	s.t.Fatalf("%s: unknown words %q", s.place, line)
	return meaning, a
}

func (s *databaseStory) duration(text string) time.Duration {
	d, err := time.ParseDuration(text)
	if err != nil {
		s.t.Fatalf("%s: %v", s.place, err)
	}
	return d
}

// tell carries out one line.
func (s *databaseStory) tell(line string) {
	s.began = time.Now()
	words := strings.Fields(line)
	switch {
	case len(words) == 0 || words[0] == "#":
	case line == "the database runs":
		s.setUp()
	case words[0] == "within":
		s.await(0, s.duration(words[1]), words[2:])
	case words[0] == "after":
		s.await(s.duration(words[1]), s.duration(words[3]), words[4:])
	case words[0] == "for":
		s.Holds(s.duration(words[1]), s.place, s.condition(words[2:]))
	default:
		s.acted = s.began
		verb, a := find(s, databaseVerbs, line)
		verb(s, a)
	}
}

// await fails unless a condition becomes true between two times from now.
func (s *databaseStory) await(least, most time.Duration, condition []string) {
	took := s.Within(most, s.place, s.condition(condition))
	s.t.Logf("%s: %v", s.place, took)
	if took < least {
		s.t.Fatalf("%s: already after %v", s.place, took)
	}
}

// condition returns a function that returns what is wrong, or "".
func (s *databaseStory) condition(words []string) func() string {
	wrong, a := find(s, databaseConditions, strings.Join(words, " "))
	return func() string { return wrong(s, a) }
}
