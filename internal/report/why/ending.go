package why

import (
	"time"

	"murakumo/internal/database/dbreport"
	"murakumo/internal/report/journal"
)

// endingLag is how long after a failed check a poll can show that the server has ended.
const endingLag = 3 * time.Second

// endingBehind returns the end of a database server because of which a check has failed, and
// whether the journal has one.
func (s *story) endingBehind(unhealthy *Event) (Reason, bool) {
	around := span{unhealthy.began(), unhealthy.Time}.widened(endingLag)
	e := last(during(s.events, around), func(e *Event) bool { return e.Node == unhealthy.Node && e.is(journal.ServerEnded) })
	if e == nil {
		return Reason{}, false
	}
	p := e.Entry.Problem()
	why := Reason{Code: ServerCrashed, Node: e.Node, Product: p.Arguments["product"], Detail: p.Arguments["detail"]}
	if p.Code == dbreport.ServerShutDown.Code {
		why.Code = ServerShutDown
	}
	return why, true
}
