package ec2

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"strconv"
	"strings"
	"time"
)

// A Resource can be moved from one instance to another. Its methods send only requests that read.
// Requests that change something are returned: [Client.Move] sends them, and [Client.Permissions]
// tests them.
type Resource interface {
	Kind() Kind
	// Name is the ID or address that operators use.
	Name() string
	// Target is the instance or the interface that it is wanted at.
	Target() string
	// Read returns the current holding. It comes first: the other methods use its result.
	Read(ctx context.Context, c *Client) (Holding, error)
	// Check returns a reason why taking it would fail, nil if none is known.
	Check(ctx context.Context, c *Client) error
	// Take returns the request that takes it. From is the holding that was read
	// last, "" if there was none.
	Take(from string) Call
	// Release returns the request that ends this holding and no other.
	Release(holding string, force bool) Call
	// Tagged returns the IDs of what gets the tag with the transition's number.
	Tagged() []string
}

// A Kind is what all resources of one type have in common.
type Kind struct {
	Taken, Released, Preposition string // for sentences: attached, detached, to
	Vacant                       string // for sentences, if not "it was free"
	ReadAction                   string // the action that Read uses
	// Forcible resources can be taken from their owner by force.
	Forcible bool
	// Unlocked resources have no lock: when two hosts take one at once, both
	// succeed, and the last one keeps it.
	Unlocked bool
}

// A Report is the result of moving a resource.
type Report struct {
	Resource string
	Target   string
	Outcome  Outcome
	Holding  string  // the ID of the last holding that was read
	Previous Holding // the holding before
	Forced   bool    // Previous was ended by force
	Duration time.Duration
	Err      error // why it was Lost or Failed

	line string
}

// String returns a line for the operator, without Err.
func (r Report) String() string { return r.line }

// confirmAfter is longer than another host needs to take an unlocked resource that it has read.
const confirmAfter = time.Second

// Move takes the resource, or releases it if the rules say so, within the deadline of
// ctx. It may run twice, and on two hosts at once.
func (c *Client) Move(ctx context.Context, r Resource, rules Rules) Report {
	return c.move(ctx, r, rules, nil)
}

// move begins with the holding that the caller has read, unless that is nil.
func (c *Client) move(ctx context.Context, r Resource, rules Rules, first *Holding) Report {
	began := time.Now()
	kind := r.Kind()
	if !kind.Forcible {
		rules.ForceAfter = -1
	}
	t := Takeover{Rules: rules, Unlocked: kind.Unlocked, Confirm: confirmAfter}
	var next Action = Read{}
	if first != nil {
		t, next = t.Step(ReadResult{*first}, began)
	}
	for {
		c.trace("move: %s: %s", r.Name(), describeAction(next))
		end, ok := next.(End)
		if !ok {
			t, next = t.Step(c.carryOut(ctx, r, next), time.Now())
			continue
		}
		report := Report{
			Resource: r.Name(), Target: r.Target(), Outcome: end.Outcome, Err: end.Err,
			Holding: t.Last.ID, Previous: t.First, Forced: t.Forced, Duration: time.Since(began),
		}
		report.line = report.sentence(kind)
		return report
	}
}

// carryOut does what the takeover decided and returns the result.
func (c *Client) carryOut(ctx context.Context, r Resource, next Action) Event {
	switch a := next.(type) {
	case Read:
		if a.After > 0 {
			// A random part keeps hosts that wait for the same resource apart.
			if err := sleep(ctx, a.After*3/4+rand.N(a.After/2+1)); err != nil {
				return Expired{endOf(ctx, err)}
			}
		}
		h, err := r.Read(ctx, c)
		if err != nil {
			return Expired{endOf(ctx, err)}
		}
		return ReadResult{h}
	case Check:
		if err := r.Check(ctx, c); err != nil {
			return CheckResult{err}
		}
		err := c.dryRun(ctx, r.Take(""))
		// Other errors may be due to the state that is about to change: the
		// EC2's documentation leaves open whether a dry run depends on it.
		if e := effectOf(err); e == Refused || e == Unknown || errors.Is(err, errNoDryRun) {
			err = nil
		}
		return CheckResult{err}
	case Release:
		_, err := c.Do(ctx, r.Release(a.Holding, a.Force))
		return ReleaseResult{effectOf(err), err}
	case Take:
		result, err := c.Do(ctx, r.Take(a.From))
		if err != nil {
			return TakeResult{effectOf(err), "", err}
		}
		return TakeResult{Done, cmp.Or(result.Root.Str("attachmentId"), result.Root.Str("associationId")), nil}
	}
	return Expired{fmt.Errorf("unknown action %T", next)}
}

// endOf returns the reason why ctx ended if that caused the error, else the error.
func endOf(ctx context.Context, err error) error {
	if ctx.Err() == nil || !errors.Is(err, ctx.Err()) && !errors.Is(err, context.Cause(ctx)) {
		return err
	}
	return context.Cause(ctx)
}

// describeAction returns the text for --verbose.
func describeAction(next Action) string {
	switch a := next.(type) {
	case Read:
		return fmt.Sprintf("read after %s", a.After.Round(time.Millisecond))
	case Check:
		return "check whether it can be taken"
	case Release:
		if a.Force {
			return "release " + a.Holding + " by force"
		}
		return "release " + a.Holding
	case Take:
		return strings.TrimSuffix("take it from "+a.From, " from ")
	case End:
		return "end: " + string(a.Outcome)
	}
	return fmt.Sprint(next)
}

func (r Report) sentence(k Kind) string {
	place := fmt.Sprintf("%s %s %s", k.Taken, k.Preposition, r.Target)
	holding := as(r.Holding)
	if r.Holding == r.Target {
		holding = ""
	}
	duration := r.Duration.Round(time.Second / 10)
	force := ""
	if r.Forced {
		force = " by force"
	}
	text := "not " + place
	switch r.Outcome {
	case AlreadyOurs:
		text = "already " + place + holding
	case Taken:
		from := fmt.Sprintf("%s%s from %s", k.Released, force, r.Previous)
		if r.Previous.ID == "" {
			from = cmp.Or(k.Vacant, "it was free")
		}
		text = fmt.Sprintf("%s%s, %s, in %s", place, holding, from, duration)
	case Released:
		text = fmt.Sprintf("%s%s from %s, in %s", k.Released, force, r.Target, duration)
	case NotOurs:
		text += ", nothing to release"
	case NothingToDo:
		text = "still " + place + ": " + r.Previous.ReleaseHarm
	case Lost:
		text = "lost to another host"
	}
	return r.Resource + ": " + text
}

// A Permission is the result of a dry run.
type Permission struct {
	Name     string // ec2:AttachNetworkInterface
	Err      error  // nil if the permission is there
	Untested string // why it could not be tested, "" if it was
}

// Permissions tests, without changing anything, each permission that moving the
// resource may need. With a token that includes [Client.WriteToken].
func (c *Client) Permissions(ctx context.Context, r Resource, token string) []Permission {
	h, err := r.Read(ctx, c)
	all := []Permission{{Name: "ec2:" + r.Kind().ReadAction, Err: err}}
	// A route is replaced or created, depending on what is there.
	calls := []Call{r.Take("any"), r.Take(""), r.Release(h.ID, false)}
	if token != "" {
		calls = append(calls, tokenCall(r, token))
	}
	tested := map[string]bool{"": true} // a route has no release
	for _, call := range calls {
		if tested[call.Action] {
			continue
		}
		tested[call.Action] = true
		p := Permission{Name: "ec2:" + call.Action}
		// A request with an empty parameter refers to something that was not found.
		complete := true
		for _, v := range call.Params {
			complete = complete && v != ""
		}
		switch {
		case complete:
			if p.Err = c.dryRun(ctx, call); errors.Is(p.Err, errNoDryRun) {
				p.Err, p.Untested = nil, p.Err.Error()
			}
		case err != nil:
			p.Untested = "the owner of " + r.Name() + " could not be read"
		default:
			p.Untested = "no host has it"
		}
		all = append(all, p)
	}
	return all
}

// tokenKey is the tag with the number of the transition that last moved a resource.
const tokenKey = "murakumo:token"

func tokenCall(r Resource, token string) Call {
	p := Params{"Tag.1.Key": tokenKey, "Tag.1.Value": token}
	for i, id := range r.Tagged() {
		p["ResourceId."+strconv.Itoa(i+1)] = id
	}
	return Call{Action: "CreateTags", Params: p, Retry: Always}
}

// WriteToken writes the number of a transition as a tag, for people to read. No program uses it.
func (c *Client) WriteToken(ctx context.Context, r Resource, token string) error {
	if _, err := c.Do(ctx, tokenCall(r, token)); err != nil {
		return fmt.Errorf("the resource was moved, but its tag %s was not written: %w", tokenKey, err)
	}
	return nil
}
