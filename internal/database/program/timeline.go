package program

import (
	"crypto/rand"
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"murakumo/internal/database"
)

// Timeline is the word that a program stores among the data: NUMBER:SYSTEM:FORKS. It says which promotion the data are from,
// which data they are, and how the earlier promotions ended, each as NUMBER@PLACE. Replicas get it with the data, so it is
// right even on a host that was told to follow and received nothing.
type Timeline struct {
	number uint64
	system string
	forks  []database.Position
}

// Words that a program prints in place of a timeline.
const (
	NoTimeline = "none"  // the data were never chosen
	NoData     = "empty" // there are none
)

// maxForks bounds the word. A host that missed more promotions gets a new copy.
const maxForks = 16

// newTimeline returns the first timeline of data that an operator has chosen.
func newTimeline() Timeline { return Timeline{number: 1, system: strings.ToLower(rand.Text()[:12])} }

// next returns the timeline of a promotion at a place of this one.
func (t Timeline) next(number, place uint64) Timeline {
	forks := append(slices.Clone(t.forks), database.Position{Timeline: t.number, Offset: place})
	return Timeline{number, t.system, forks[max(0, len(forks)-maxForks):]}
}

func (t Timeline) String() string {
	var forks []string
	for _, f := range t.forks {
		forks = append(forks, fmt.Sprintf("%d@%d", f.Timeline, f.Offset))
	}
	return fmt.Sprintf("%d:%s:%s", t.number, t.system, strings.Join(forks, ","))
}

// systemWord matches what newTimeline chooses. Clients of a server can write its data, and the word goes to other hosts and into files.
var systemWord = regexp.MustCompile(`^[a-z0-9]{1,12}$`)

// ParseTimeline reads what [Timeline.String] has written. Its error quotes the word.
func ParseTimeline(word string) (t Timeline, err error) {
	wrong := fmt.Errorf("%q is not a TIMELINE that promote was called with", word)
	parts := strings.Split(word, ":")
	if len(parts) != 3 || !systemWord.MatchString(parts[1]) || strings.Count(parts[2], ",") >= maxForks {
		return t, wrong
	}
	t.system = parts[1]
	if t.number, err = strconv.ParseUint(parts[0], 10, 64); err != nil || t.number == 0 {
		return t, wrong
	}
	for fork := range strings.FieldsFuncSeq(parts[2], func(c rune) bool { return c == ',' }) {
		number, place, _ := strings.Cut(fork, "@")
		n, err := strconv.ParseUint(number, 10, 64)
		p, err2 := strconv.ParseUint(place, 10, 64)
		if err != nil || err2 != nil {
			return t, wrong
		}
		t.forks = append(t.forks, database.Position{Timeline: n, Offset: p})
	}
	return t, nil
}
