package sim_test

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"murakumo/internal/report/why"
)

// One fault hits the active host of a sound cluster. The history has the outage and its cause, while the fault lasts and afterwards.
// Rates excuse nothing here.
func TestSingleFault(t *testing.T) {
	for _, setup := range []nightSetup{plainSetup, exclusiveSetup, hooksSetup, unitsSetup, databaseSetup} {
		for _, trouble := range slices.Concat(setup.troubles[:1], []trouble{powerLoss, cableLoss, switchFault, portRefuses}) {
			singleFault(t, setup, trio, trouble, 0, (*night).wantGoodGrades)
		}
	}
	for _, trouble := range []trouble{serviceCrash, powerLoss, cableLoss} {
		singleFault(t, plainSetup, pair, trouble, 0, (*night).wantGoodGrades)
	}
}

// One fault hits a standby. No client notices it, so the history has no outage.
func TestSingleFaultOfStandby(t *testing.T) {
	for _, size := range []layout{pair, trio} {
		for _, trouble := range []trouble{serviceCrash, powerLoss, cableLoss, switchFault} {
			singleFault(t, plainSetup, size, trouble, 1, func(n *night) {
				past := n.judgeHistory()
				mayBeUnknown := size == pair && trouble == switchFault // nothing shows which of the two is cut off
				if u := past.Uptimes[0]; u.Down > 0 || u.Unknown > 0 && !mayBeUnknown {
					n.wrong("the history has an outage:\n%s", past.Text())
				}
			})
		}
	}
}

// singleFault judges a night during the fault of a host, and after it. The first host is active.
func singleFault(t *testing.T, setup nightSetup, size layout, trouble trouble, host int, judge func(*night)) {
	t.Run(fmt.Sprint(setup.name, size.hosts, "/", trouble), func(t *testing.T) {
		bubble(t, func(t *testing.T) {
			n := newNight(t, setup, size, trouble == portRefuses, 1)
			defer n.Stop()
			fault := n.inject(trouble, n.Hosts[host])
			time.Sleep(20 * time.Second)
			judge(n)
			n.repair(fault)
			time.Sleep(15 * time.Second)
			judge(n)
		})
	})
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
