package cloud

import "time"

// Limits of the calls. The shell ends a call after its limit, and reports that as no result.
const (
	WhereLimit = 20 * time.Second
	ReadyLimit = 30 * time.Second
	TakeLimit  = 2 * time.Minute
)

// Rule has what differs between resources.
type Rule struct {
	// ByHook reports that verify reads, and on-activate takes. Standbys do nothing then.
	ByHook bool
	// HandsOver reports that a few repairs give the duty to a standby, if one is ready.
	HandsOver bool
	// Takeover is how long after its last heartbeat a standby may still be moving the resource.
	Takeover time.Duration
	// Spread shortens the time between two tests of a standby, so that hosts and aliases differ.
	Spread time.Duration
}

// Situation is what the duty of the alias looks like from this host.
type Situation struct {
	// Active reports that this host is active. Held reports that it may not move anything just now:
	// on-activate runs, another host claims the duty, or an exclusive alias has no lease.
	Active, Held bool
	// Unheard reports that a candidate is silent, and may be active behind a partition.
	Unheard bool
	// Lost is the latest heartbeat of the silent candidates that were standbys; zero: there is none.
	Lost time.Time
	// Successor reports that a standby would take over at once.
	Successor bool
}

// isSole reports whether this host is certainly the only active one.
func (at Situation) isSole() bool { return at.Active && !at.Held && !at.Unheard }

// Place is the result of a reading.
type Place uint8

// The places.
const (
	Unknown   Place = iota
	Here            // the resource is on this host
	Elsewhere       // another machine has it
	Free            // no machine has it, or a stopped one
	Missing         // verify failed and named no place: a fault of this host, or another host has it
	Down            // verify failed, and nothing suggests that another host has caused that
)

// String returns the word that programs print.
func (p Place) String() string {
	return [...]string{"unknown", "here", "elsewhere", "free", "missing", "down"}[p]
}

// Do is what the shell has to do.
type Do uint8

// The effects. The first four are calls, whose end is an event.
const (
	Where    Do = iota + 1 // read where the resource is, then step with Read
	Take                   // move it here, then step with Taken
	Ready                  // test whether a take would succeed, then step with Tested
	Poll                   // make the standbys test that, then step with Polled
	Cancel                 // end the running call, and drop its result
	Repair                 // run on-activate again
	HandOver               // release the duty
)

// String returns a word for stories.
func (d Do) String() string {
	return [...]string{"", "where", "take", "ready", "poll", "cancel", "repair", "hand over"}[d]
}

// Event is what happened: Claim, Look, or the end of a call. It is nil if only time has passed or
// the situation has changed.
type Event any

type (
	// Claim reports that this host has become active, that another host was active meanwhile, or
	// that an operator wants the resource here.
	Claim struct{}
	// Look asks for the next reading or test now.
	Look struct{}
	// Read is the end of Where. Detail is for people, and Pause is what the cloud has asked for.
	Read struct {
		Place  Place
		Detail string
		Pause  time.Duration
	}
	// Taken is the end of Take. Without Done, the move may have happened all the same.
	Taken struct {
		Done   bool
		Detail string
		Pause  time.Duration
	}
	// Tested is the end of Ready. Without Known, Ready means nothing.
	Tested struct {
		Known, Ready bool
		Detail       string
		Pause        time.Duration
	}
	// Polled is the end of Poll, and reports whether a standby is ready.
	Polled struct{ Ready bool }
)

// State is what one host knows about one resource. The zero value is that of a host that starts.
type State struct {
	tenure
	// Unready is why a take would fail on this standby; "": nothing is known against it.
	Unready string
	// Blind is the series of readings or tests without a result.
	Blind Series
	// Running is the call that runs; 0: none. Next is the one that begins at Due.
	Running, Next Do
	Due           time.Time

	begun    bool
	sole     bool      // as of the last step
	failures int       // tests in a row that were no success
	pause    time.Time // the cloud wants no call before this time
	// tookOver is when this host last became active while a candidate was silent.
	tookOver time.Time
	// troubled is the end of the latest errors that may have delayed a move of a silent host.
	troubled time.Time
}

// tenure is what belongs to the duty. It begins when this host becomes active.
type tenure struct {
	Active bool
	// Owed reports that the resource has not been here since the last Claim.
	Owed bool
	// Inherited reports that this host was active at the first step, and has not seen the resource.
	Inherited bool
	// Place is the last known one, and Gone the series of readings that found another than Here.
	Place Place
	Gone  Series
	// Left reports that this host leaves the resource to a silent one.
	Left bool
	// Failed is the series of takes that failed.
	Failed Series
	// Repairs are those since a candidate fell silent.
	Repairs Repairs

	// unproven reports that only one reading says that an owed move has happened. It can be stale.
	unproven bool
	// lateMoveEnds is until when a free address may be in a move that the cloud's errors have delayed.
	lateMoveEnds time.Time

	freeAgain bool // the last two readings were Free
	better    bool // a standby was ready before the last take began
}

// Series is a result that has come several times in a row. The zero value: it has not come.
type Series struct {
	Count  int
	Since  time.Time
	Detail string // of the latest one
}

func (s *Series) add(now time.Time, detail string) {
	if s.Since.IsZero() {
		s.Since = now
	}
	s.Count, s.Detail = s.Count+1, detail
}

// IsDelivered reports whether this host is active and has the resource, as far as it knows.
func (s State) IsDelivered() bool { return s.Active && !s.Owed && s.Place == Here }

// IsBlind reports whether the cloud cannot be asked. One lost reading of many does not count.
func (s State) IsBlind() bool { return s.Blind.Count > 1 || s.Blind.Count == 1 && !s.Active }
