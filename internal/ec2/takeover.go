package ec2

import (
	"cmp"
	"errors"
	"fmt"
	"time"
)

// A Phase is the state of a holding. Its words are part of the output of check.
type Phase uint8

// The phases, which EC2 calls available, attaching, attached and detaching.
const (
	Free Phase = iota
	Coming
	Held
	Going
)

func (p Phase) String() string { return [...]string{"free", "coming", "held", "going"}[p&3] }

// A Holding is the attachment or association by which an instance has a resource.
type Holding struct {
	// ID is "" when no instance has the resource. A new attachment has a new ID,
	// so a request to end the old one cannot end the new one.
	ID        string
	Owner     string // the instance or interface that has it
	Ours      bool   // the owner is the target of the takeover
	Phase     Phase
	Since     time.Time // zero if unknown
	Immovable string    // why it cannot be taken from its owner, "" if it can
	// ReleaseHarm is what a release would destroy and a take preserves, "" if nothing.
	ReleaseHarm string
	// Progress says how far a holding is that is Coming, "" for an attachment.
	Progress string
}

// String returns the ID with the owner.
func (h Holding) String() string {
	switch {
	case h.ID == "":
		return "none"
	case h.Owner == "" || h.Owner == h.ID:
		return h.ID
	}
	return h.ID + " of " + h.Owner
}

// Rules are the operator's choices for a takeover.
type Rules struct {
	// Expect is the ID of the holding that may be ended. "" requires that the
	// resource is free, and nil allows any holding.
	Expect *string
	// ForceAfter is how long a holding may take to end before it is ended by
	// force; negative means never.
	ForceAfter time.Duration
	// Release ends our own holding, if there is one, instead of taking.
	Release bool
}

// An Event is what happened since the last step.
type Event interface{ event() }

type (
	// ReadResult is what a reading showed.
	ReadResult struct{ Holding }
	// CheckResult has the reason why taking would fail, nil if there is none.
	CheckResult struct{ Err error }
	// ReleaseResult is the effect of a [Release].
	ReleaseResult struct {
		Effect Effect
		Err    error
	}
	// TakeResult is the effect of a [Take]. ID is that of the new holding, where
	// EC2 returns one.
	TakeResult struct {
		Effect Effect
		ID     string
		Err    error
	}
	// Expired ends the takeover: the time is over, or a reading failed.
	Expired struct{ Err error }
)

func (ReadResult) event()    {}
func (CheckResult) event()   {}
func (ReleaseResult) event() {}
func (TakeResult) event()    {}
func (Expired) event()       {}

// An Action is the next task of the caller.
type Action interface{ action() }

type (
	// Read reads the holding after a pause.
	Read struct{ After time.Duration }
	// Check finds out whether taking would work. It comes before any release, so
	// that a resource stays where it is when it cannot be taken here.
	Check struct{}
	// Release ends this holding and no other.
	Release struct {
		Holding string
		Force   bool
	}
	// Take takes the resource. From is the holding that was read last.
	Take struct{ From string }
	// End means that the takeover is over.
	End struct {
		Outcome Outcome
		Err     error // why it was Lost or Failed
	}
)

func (Read) action()    {}
func (Check) action()   {}
func (Release) action() {}
func (Take) action()    {}
func (End) action()     {}

// An Outcome is the result of a takeover, as --json prints it.
type Outcome string

// The outcomes.
const (
	Taken       Outcome = "taken"
	AlreadyOurs Outcome = "already ours"
	Lost        Outcome = "lost"
	Released    Outcome = "let go" // scripts may compare it
	NotOurs     Outcome = "not ours"
	Failed      Outcome = "failed"
	NothingToDo Outcome = "nothing to do" // for a hook with a status that takes nothing, or whose release would do harm
)

const (
	minReadPause = 300 * time.Millisecond // grows while nothing changes
	maxReadPause = 2 * time.Second
	minBusyPause = 500 * time.Millisecond // after a throttled change, doubles
	maxBusyPause = 8 * time.Second
	// Unknown errors end the takeover after maxUnknown in a row that lasted
	// unknownFor. A reading can be seconds old, and a request that is based on
	// it may fail in any way.
	maxUnknown = 3
	unknownFor = 10 * time.Second
	// maxRefused is the number of refusals of a free resource after which the
	// target is checked.
	maxRefused = 3
	// maxReadingAge is the age of the oldest reading that is expected.
	maxReadingAge = 10 * time.Second
)

// A Takeover is the state of taking a resource, or of releasing it. With its Rules
// set it is ready for the first [ReadResult].
type Takeover struct {
	Rules
	// Unlocked is for resources without a lock. They are taken directly from
	// their owner. They are read again after Confirm, since another host may
	// have done the same.
	Unlocked bool
	Confirm  time.Duration

	First   Holding // of the first reading: the only one that may be ended
	Last    Holding // of the last reading
	hasRead bool

	checked     bool      // a Check found no obstacle
	endingSince time.Time // First is ending since then; zero if it is not
	forceSent   bool      // the latest call of Release was by force
	Forced      bool      // EC2 accepted a Release by force

	takeSent   bool
	takeUnsure bool   // a Take got no response
	taken      bool   // EC2 accepted a Take
	takenID    string // the new holding, from EC2's response

	oursSince    time.Time // first reading that showed an unlocked resource as ours
	foreignReads int       // readings in a row that show neither First nor ours
	reads        int       // readings since the last change
	throttled    int       // throttled changes in a row
	refused      int       // refused changes in total
	unknown      int       // changes in a row with an unknown error
	unknownSince time.Time
	lastErr      error // of the last change
}

// Step decides what to do next. It depends on its arguments only; now is when the
// event happened.
func (t Takeover) Step(ev Event, now time.Time) (Takeover, Action) {
	switch ev := ev.(type) {
	case ReadResult:
		t.Last = ev.Holding
		if !t.hasRead {
			t.hasRead, t.First = true, ev.Holding
			if end, ok := t.precondition(); !ok {
				return t, end
			}
		}
		if t.Release {
			return t.release(now)
		}
		return t.take(now)
	case CheckResult:
		switch {
		case ev.Err != nil && t.Last.Phase == Free:
			return t, End{Failed, t.withProgress(ev.Err)}
		case ev.Err != nil:
			return t, End{Failed, fmt.Errorf("left with %s, because it cannot be taken: %w", t.Last, ev.Err)}
		}
		t.checked = true
		return t.take(now)
	case ReleaseResult:
		if ev.Effect == Done {
			t = t.ending(now)
			t.Forced = t.Forced || t.forceSent
		}
		t.forceSent = false
		return t.afterChange(ev.Effect, ev.Err, now)
	case TakeResult:
		if ev.Effect == Done {
			t.taken, t.takenID = true, ev.ID
		}
		t.takeUnsure = t.takeUnsure || ev.Effect == Unsure
		return t.afterChange(ev.Effect, ev.Err, now)
	case Expired:
		return t, End{Failed, t.expired(ev.Err)}
	}
	return t, End{Failed, fmt.Errorf("unknown event %T", ev)}
}

// precondition reports whether the first holding is the expected one and can be ended. If not, it
// returns the end of the takeover.
func (t Takeover) precondition() (End, bool) {
	h := t.First
	here := h.Ours && (h.Phase == Held || h.Phase == Coming)
	switch {
	case t.Release && !h.Ours:
		return End{Outcome: NotOurs}, false
	case here && !t.Release:
		return End{}, true
	case t.Expect != nil && *t.Expect != h.ID:
		return End{Lost, fmt.Errorf("expected %s, found %s", Holding{ID: *t.Expect}, h)}, false
	case h.Immovable != "":
		return End{Failed, errors.New(h.Immovable)}, false
	case t.Release && h.ReleaseHarm != "":
		return End{Outcome: NothingToDo}, false
	}
	return End{}, true
}

// take decides after a reading or a check while the resource is being taken.
func (t Takeover) take(now time.Time) (Takeover, Action) {
	h := t.Last
	// Long after the resource was ours, its first owner is a rival like any other.
	isTakenBack := !t.oursSince.IsZero() && now.Sub(t.oursSince) > maxReadingAge
	isFirst := h.Phase != Free && h.ID == t.First.ID && !isTakenBack
	if h.Phase == Free || isFirst || h.Ours {
		t.foreignReads = 0
	}
	if t.Unlocked && h.Ours && t.oursSince.IsZero() {
		t.oursSince = now
	}
	switch {
	case h.Ours && h.Phase == Held:
		return t.confirm(now)
	case h.Ours && h.Phase == Coming:
		return t.wait()
	case t.taken && (h.Phase == Free || isFirst):
		return t.wait() // an old reading, or our holding was ended and its successor comes next
	case h.Phase == Free && t.refused >= maxRefused && !t.checked:
		return t, Check{} // it is free, and EC2 refuses: the target may be the reason
	case h.Phase == Free, isFirst && t.Unlocked:
		t.takeSent = true
		return t, Take{From: h.ID}
	case isFirst && !t.checked:
		return t, Check{}
	case isFirst:
		return t.end(now)
	case h.Ours:
		return t, End{Lost, fmt.Errorf("it was ours as %s, and is being taken away again", h.ID)}
	}
	// Another host has it, or this reading is old. Two readings in a row have to
	// show the same. A holding that began before the first one must have ended
	// already, unless EC2's clocks differ. So it takes six readings.
	// It also takes six without a lock, where our request may have come after the other host's.
	enough := 2
	beganEarlier := !h.Since.IsZero() && h.Since.Before(t.First.Since)
	mayBeLast := t.Unlocked && (t.taken || t.takeUnsure)
	if beganEarlier || mayBeLast {
		enough = 6
	}
	if t.foreignReads++; t.foreignReads < enough {
		return t.wait()
	}
	return t, End{Lost, fmt.Errorf("%s has it now, and keeps it", h)}
}

// release decides after a reading while our own holding is being ended.
func (t Takeover) release(now time.Time) (Takeover, Action) {
	if t.Last.Phase == Free || t.Last.ID != t.First.ID {
		return t, End{Outcome: Released}
	}
	return t.end(now)
}

// confirm ends the takeover of a resource that is ours. One without a lock is read
// once more, since another host may be taking it as well.
func (t Takeover) confirm(now time.Time) (Takeover, Action) {
	switch {
	case !t.takeSent:
		return t, End{Outcome: AlreadyOurs}
	case !t.Unlocked:
	case now.Sub(t.oursSince) < t.Confirm:
		return t, Read{max(t.Confirm-now.Sub(t.oursSince), minReadPause)}
	}
	return t, End{Outcome: Taken}
}

// end ends the first holding, which the last reading has shown again. Force comes
// second: it can leave the instance with a device index that is unusable, and with
// wrong metadata, until it is stopped and started.
func (t Takeover) end(now time.Time) (Takeover, Action) {
	if t.Last.Phase == Going {
		t = t.ending(now) // another host may have released it
	}
	switch {
	case t.endingSince.IsZero():
		return t, Release{Holding: t.First.ID}
	case t.ForceAfter >= 0 && now.Sub(t.endingSince) >= t.ForceAfter && !t.Forced:
		t.forceSent = true
		return t, Release{Holding: t.First.ID, Force: true}
	}
	return t.wait()
}

// ending records since when the first holding is ending.
func (t Takeover) ending(now time.Time) Takeover {
	if t.endingSince.IsZero() {
		t.endingSince = now
	}
	return t
}

// wait reads again after a pause, which grows while nothing changes.
func (t Takeover) wait() (Takeover, Action) {
	d := minReadPause
	for range t.reads {
		d += d / 2
	}
	t.reads = min(t.reads+1, 10)
	return t, Read{min(d, maxReadPause)}
}

// afterChange decides after a request that changes something. Nearly always the next
// action is a reading: the resource may be ours although the response was lost, and an
// earlier request without a response may be the reason for a refusal.
func (t Takeover) afterChange(effect Effect, err error, now time.Time) (Takeover, Action) {
	if effect == Denied && t.takeUnsure {
		effect = Unknown
	}
	if effect != Busy {
		t.throttled = 0
	}
	if effect != Unknown {
		t.unknown = 0
	}
	t.lastErr = err
	switch effect {
	case Done, Unsure:
		t.reads = 0
		return t.wait()
	case Busy:
		d := min(minBusyPause<<t.throttled, maxBusyPause)
		t.throttled = min(t.throttled+1, 10)
		return t, Read{d}
	case Refused:
		t.refused++
		return t.wait()
	case Unknown:
		if t.unknown++; t.unknown == 1 {
			t.unknownSince = now
		}
		if t.unknown < maxUnknown || now.Sub(t.unknownSince) < unknownFor {
			return t.wait()
		}
	}
	return t, End{Failed, t.withProgress(err)}
}

// expired returns the error of a takeover that ran out of time.
func (t Takeover) expired(err error) error {
	if t.lastErr != nil && !errors.Is(err, t.lastErr) {
		err = fmt.Errorf("%w; the last response: %w", err, t.lastErr)
	}
	err = t.withProgress(err)
	if (t.Last.Phase == Free || !t.endingSince.IsZero()) && t.hasRead && !t.taken && !t.takeUnsure && !t.Release {
		err = fmt.Errorf("%w; run this again", err)
	}
	return err
}

// withProgress adds the place of the resource to an error. It shows how urgent the
// failure is: a resource without a host is worse than one on the wrong host.
func (t Takeover) withProgress(err error) error {
	h := t.Last
	var progress string
	switch {
	case !t.hasRead:
		return err
	case h.Ours && h.Phase == Coming:
		progress = cmp.Or(h.Progress, "it is still being attached as "+h.ID)
	case t.taken:
		progress = "it was taken" + as(t.takenID) + ", but EC2 does not show that yet"
	case t.takeUnsure:
		progress = "it is unknown whether it was taken (see `murakumo-ec2 check`)"
	case h.Phase == Free:
		progress = "no host has it"
	case t.Forced && h.ID == t.First.ID:
		progress = h.String() + " was ended by force, and EC2 still shows it"
	case h.Phase == Going || !t.endingSince.IsZero() && h.ID == t.First.ID:
		progress = h.String() + " has not ended yet"
	default:
		progress = "still with " + h.String()
	}
	return fmt.Errorf("%s: %w", progress, err)
}

func as(id string) string {
	if id == "" {
		return ""
	}
	return " as " + id
}
