package forward

// majority counts the queries since most of them began to fail. Unlike a streak it outlasts single
// answers, as from an upstream that limits its rate.
type majority struct {
	streak
	firstFailure int64
}

func (m *majority) addFailure(t tally, start, now int64) {
	if m.failed == 0 || now-m.until >= int64(clientsQuiet) {
		*m = majority{firstFailure: now}
	}
	m.add(t, start, now)
}

func (m *majority) addAnswers(clients int) {
	if m.forwarded += clients; 2*m.failed <= m.forwarded {
		*m = majority{}
	}
}

// isProblem reports whether failures still come, and are more than a burst of broken names. An old majority does not
// count: after a long fault, a few broken names would keep it for as long again.
func (m *majority) isProblem(now int64) bool {
	isPresent := now-m.until < int64(attemptTime) && now-m.since < int64(outcomeWindow)
	return isPresent && m.until-m.firstFailure >= int64(attemptTime) && m.failsInManyDomains()
}
