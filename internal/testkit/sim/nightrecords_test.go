package sim_test

import (
	"fmt"
	"math"
	"testing"
)

// This file has the nights of make test. They are too few for rates, so each one is compared with its record.

// nightCounts are the grades of a night. All but the outages are the worse the higher they are.
type nightCounts struct {
	outages, notRight, green, falseDown, blames, unnamed, causes int
	// greenSeconds is for how long failed requests were told as up, rounded up.
	greenSeconds  int
	wrongStatuses int
}

// recordedNights has the worst counts of several runs of the first seeds, one for each set-up. To see the
// present ones: go test -v -run TestRandomNight -count 10. Raise a count only for a reason that you understand.
var recordedNights = map[uint64]nightCounts{
	1: {outages: 3, notRight: 1, causes: 7},
	2: {outages: 2, causes: 2, greenSeconds: 4},
	3: {outages: 1, causes: 2, greenSeconds: 2},
	4: {outages: 2, causes: 4},
	5: {},
	6: {outages: 5, causes: 8, greenSeconds: 2},
}

// nightAttempts is how often a night may miss its record. A seed repeats the faults, but not which
// host wins a race. So a night can be worse by chance, while a defect makes it worse each time.
const nightAttempts = 6

func (c nightCounts) meets(record nightCounts) bool {
	statesMeet := c.notRight <= record.notRight && c.green <= record.green && c.falseDown <= record.falseDown
	causesMeet := c.blames <= record.blames && c.unnamed <= record.unnamed && c.causes <= record.causes
	restMeets := c.greenSeconds <= record.greenSeconds && c.wrongStatuses <= record.wrongStatuses
	return c.outages == record.outages && statesMeet && causesMeet && restMeets
}

// counts returns the sums of the histories that a score takes from the night.
func (n *night) counts() nightCounts {
	s := newScore()
	s.add(n)
	c := nightCounts{wrongStatuses: len(n.wrongs)}
	greenRequests := 0
	for _, t := range []tally{s.allLogs, s.logsMissing} {
		c.outages += t.outages()
		c.notRight += t.outages() - t.grades[right]
		c.green += t.grades[green]
		c.falseDown += t.grades[falseDown]
		c.blames += t.grades[blamesSoundHost]
		c.unnamed += t.grades[triggerMissed]
		c.causes += t.causes
		greenRequests += t.greenRequests
	}
	c.greenSeconds = int(math.Ceil(float64(greenRequests) * requestEvery.Seconds()))
	return c
}

// playRecordedNights fails the test for each night that never meets its record.
func playRecordedNights(t *testing.T) {
	for seed, record := range recordedNights {
		t.Run(fmt.Sprint("seed ", seed), func(t *testing.T) {
			t.Parallel()
			for range nightAttempts {
				counts := playNight(t, seed).counts()
				t.Logf("%d: %+v", seed, counts)
				if counts.meets(record) {
					return
				}
			}
			t.Errorf("the record is %+v\nMURAKUMO_SEED=%d go test -run TestRandomNight -runs 1 -show hedged,green,status prints the cases", record, seed)
		})
	}
}
