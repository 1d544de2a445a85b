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

// Timeline is the word that a program stores among the data: NUMBER:SYSTEM:FORKS. NUMBER counts the
// promotions, SYSTEM identifies the database, and FORKS are the ends of earlier timelines, each as
// NUMBER@OFFSET. Replicas receive the word with the data, so it is right even on a host that was
// told to follow and has received nothing.
type Timeline struct {
	number   uint64
	systemID string
	forks    []database.Position
}

// Words that a program prints in place of a timeline.
const (
	NoTimeline = "none"  // the data were never adopted
	NoData     = "empty" // the server has no data
)

// maxForks limits the length of the word. A host that has missed more promotions gets a new copy.
const maxForks = 16

// newTimeline returns the first timeline of data that an operator has adopted.
func newTimeline() Timeline {
	return Timeline{number: 1, systemID: strings.ToLower(rand.Text()[:12])}
}

// next returns the timeline that a promotion at an offset of t begins.
func (t Timeline) next(number, offset uint64) Timeline {
	forks := append(slices.Clone(t.forks), database.Position{Timeline: t.number, Offset: offset})
	newest := forks[max(0, len(forks)-maxForks):]
	return Timeline{number: number, systemID: t.systemID, forks: newest}
}

func (t Timeline) String() string {
	var forks []string
	for _, f := range t.forks {
		forks = append(forks, fmt.Sprintf("%d@%d", f.Timeline, f.Offset))
	}
	return fmt.Sprintf("%d:%s:%s", t.number, t.systemID, strings.Join(forks, ","))
}

// systemIDPattern matches what newTimeline generates. The word is untrusted input: clients can
// write the data, and the word goes to other hosts and into files.
var systemIDPattern = regexp.MustCompile(`^[a-z0-9]{1,12}$`)

// ParseTimeline reads what [Timeline.String] has written. Its error quotes the word.
func ParseTimeline(word string) (t Timeline, err error) {
	invalid := fmt.Errorf("%q is not a TIMELINE that promote was called with", word)
	parts := strings.Split(word, ":")
	if len(parts) != 3 || !systemIDPattern.MatchString(parts[1]) || strings.Count(parts[2], ",") >= maxForks {
		return t, invalid
	}
	t.systemID = parts[1]
	t.number, err = strconv.ParseUint(parts[0], 10, 64)
	if err != nil || t.number == 0 {
		return t, invalid
	}
	for fork := range strings.FieldsFuncSeq(parts[2], func(c rune) bool { return c == ',' }) {
		number, offset, _ := strings.Cut(fork, "@")
		n, err := strconv.ParseUint(number, 10, 64)
		p, offsetErr := strconv.ParseUint(offset, 10, 64)
		if err != nil || offsetErr != nil {
			return t, invalid
		}
		t.forks = append(t.forks, database.Position{Timeline: n, Offset: p})
	}
	return t, nil
}
