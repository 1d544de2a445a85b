package sim_test

import (
	"fmt"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"murakumo/internal/report/why"
	"murakumo/internal/testkit/needs"
)

// One fault hits the active host of a sound cluster. The history has the outage and its cause, while the fault lasts and afterwards.
// Rates excuse nothing here.
func TestSingleFault(t *testing.T) {
	needs.Long(t)
	for _, setup := range []nightSetup{plainSetup, exclusiveSetup, hooksSetup, unitsSetup, databaseSetup} {
		troubles := slices.Concat(setup.troubles[:1], []trouble{powerLoss, cableLoss, switchFault, portRefuses})
		for _, trouble := range troubles {
			t.Run(fmt.Sprint(setup.name, "/", trouble), func(t *testing.T) {
				t.Parallel()
				synctest.Test(t, func(t *testing.T) {
					n := newNight(t, setup, trio, trouble == portRefuses, 1)
					defer n.Stop()
					fault := n.inject(trouble, n.holder())
					time.Sleep(20 * time.Second)
					n.wantGoodGrades()
					n.repair(fault)
					time.Sleep(15 * time.Second)
					n.wantGoodGrades()
				})
			})
		}
	}
}

func (n *night) wantGoodGrades() {
	past := n.judgeHistory()
	g := n.gradings[len(n.gradings)-1]
	if !slices.ContainsFunc(past.Incidents, func(in why.Incident) bool { return in.Out > 0 }) {
		n.wrong("the history has no outage")
	}
	for _, c := range g.cases {
		if c.grade == hedged || c.grade == triggerMissed {
			n.wrong("%s", g.describe(c))
		}
	}
}
