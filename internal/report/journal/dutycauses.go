package journal

import (
	"cmp"
	"maps"
	"slices"
	"strings"
	"time"

	"murakumo/internal/core/availability"
	"murakumo/internal/core/cause"
	"murakumo/internal/core/sighting"
)

// This file reads the causes that come from duties and from operators.

// releases has the cause of an outage by the reason for which a host has released its duty. A failed check has an entry of its own.
var releases = byCode(map[sighting.Code][]cause.Cause{
	sighting.Drained:        {cause.Drained},
	sighting.AliasRemoved:   {cause.Removed},
	sighting.HostRemoved:    {cause.Expelled},
	sighting.Stopped:        {cause.Stopping},
	sighting.CheckFailed:    {cause.Unhealthy, cause.Ailing},
	sighting.NotChosen:      {cause.Chosen, cause.AskedFor},
	sighting.LinkDown:       {cause.Unreachable, cause.Superseded, cause.Unlinked},
	sighting.LeaseLost:      {cause.LeaseLost},
	sighting.Excluded:       {cause.Excluded, cause.Occupied},
	sighting.Unreached:      {cause.Unreached, cause.ShutOut},
	sighting.Dying:          {cause.Dying},
	sighting.TakeoverFailed: {cause.Failing, cause.Late, cause.Undelivered},
	sighting.Preempted:      {cause.Preempted, cause.Outranked},
	sighting.LowerRank:      {cause.LowerRank},
	sighting.Yielded:        {cause.OlderForm, cause.HasLease, cause.Cut, cause.Stalled, cause.Deaf, cause.Second, cause.NoBetter},
})

func byCode(table map[sighting.Code][]cause.Cause) map[string]sighting.Code {
	codes := map[string]sighting.Code{}
	for code, reasons := range table {
		for _, why := range reasons {
			codes[why.Code] = code
		}
	}
	return codes
}

// readDuty notes how takeovers went, and why duties ended.
func (c *causes) readDuty(e Entry) {
	switch takeover := e.slot(ofTakeover); e.Event {
	case Taking:
		c.set(takeover, c.of(e, sighting.SlowTakeover, ""), e.Time)
	case Active:
		c.end(takeover, e.Time)
		if e.Undelivered && e.Reason != "reassert" {
			c.set(e.slot(ofCloud), c.of(e, sighting.WaitCloud, ""), e.Time)
		}
		if e.Cause.Is(cause.Free) {
			c.add(c.of(e, sighting.Free, ""), e, 0)
		}
	case Inactive:
		if unfinished := c.in(takeover); unfinished != nil {
			unfinished.Saw.Code = sighting.GivenUp
		}
		for _, name := range []string{ofTakeover, ofCloud, ofCircle} {
			c.end(e.slot(name), e.Time)
		}
		c.readRelease(e)
	case Healthy:
		c.end(e.slot(ofCircle), e.Time)
	case HookEnded:
		c.readHook(e)
	case Waiting:
		c.set(e.slot(e.Cause.Code), c.wait(e), e.Time.Add(-duration(e.Seconds)))
	case Waited:
		if c.in(e.slot(e.Cause.Code)) == nil {
			c.add(c.wait(e), e, e.Seconds)
		}
		c.end(e.slot(e.Cause.Code), e.Time)
		c.end(takeover, e.Time.Add(-duration(e.Seconds))) // the wait says more
	case Declined:
		c.add(c.of(e, sighting.CloudDeclined, e.Error), e, 0)
	case Attention:
		c.readAttention(e)
	}
}

func (c *causes) wait(e Entry) sighting.Cause {
	what := c.of(e, sighting.Code(e.Cause.Code), e.Cause.Detail)
	if what.Other = e.Cause.Node; e.Cause.Is(cause.WaitData) {
		what.Detail = ""
	}
	return what
}

func (c *causes) readHook(e Entry) {
	switch {
	case e.Outcome == "superseded":
	case e.Status == string(Inactive):
		what := c.of(e, sighting.WaitHook, e.Error)
		what.Other = c.host
		c.add(what, e, e.Seconds)
	case e.Status == string(Active):
		c.add(c.of(e, sighting.SlowHook, ""), e, e.Seconds)
		c.end(e.slot(ofTakeover), e.Time.Add(-duration(e.Seconds))) // the hook says more
		if e.Outcome != "ok" {
			c.add(c.of(e, sighting.HookFailed, e.Error), e, 0)
		}
	}
}

func (c *causes) readAttention(e Entry) {
	switch {
	case e.Cause.Is(cause.VIPFailed), e.Cause.Is(cause.TakeoverFailed):
		c.add(c.of(e, sighting.TakeoverFailed, e.Cause.Detail), e, 0)
		c.end(e.slot(ofTakeover), e.Time)
	case e.Cause.Is(cause.Circling):
		c.set(e.slot(ofCircle), c.of(e, sighting.HeldBack, ""), e.Time)
		if longest, err := time.ParseDuration(e.Cause.Detail); err == nil {
			c.limit(e.slot(ofCircle), e.Time.Add(longest))
		}
	}
}

// readRelease notes why the host has given up a duty, with the command for that.
func (c *causes) readRelease(e Entry) {
	what := c.of(e, releases[e.Cause.Code], "")
	kind := e.Order
	if kind == "" && e.Cause.Is(cause.Drained) { // stored data of 0.9 lack it
		kind = cause.DrainOrder
		if c.order(e, cause.MoveOrder).Time.After(c.order(e, kind).Time) {
			kind = cause.MoveOrder
		}
	}
	switch {
	case kind == cause.MoveOrder:
		what = c.ordered(e, sighting.Moved, c.order(e, kind))
	case kind != "":
		what = c.ordered(e, sighting.Drained, c.order(e, kind))
	case what.Code == sighting.AliasRemoved:
		c.noteRemoval(e, Entry{})
		return
	case what.Code == sighting.Preempted, what.Code == sighting.LowerRank, what.Code == sighting.Yielded:
		what.Other = e.Cause.Node
	case what.Code == "", (what.Code == sighting.CheckFailed || what.Code == sighting.NotChosen) && c.in(e.slot(ofCheck)) != nil:
		return
	default:
		what.Detail = e.Cause.Detail
	}
	c.add(what, e, e.Unnoticed)
}

// noteRemoval makes one cause of the command, the release and the state with which a host gives up an alias.
func (c *causes) noteRemoval(e, command Entry) {
	s := e.slot(ofRemoval)
	if known := c.in(s); known == nil || e.Time.Sub(known.From) > justChanged {
		c.set(s, c.of(e, sighting.AliasRemoved, ""), e.Time)
		c.limit(s, e.Time)
	}
	if command.User != "" {
		c.in(s).Saw = c.ordered(e, sighting.AliasRemoved, command)
	}
}

// order returns the latest command of a kind for the alias of an entry, or for the whole host.
func (c *causes) order(e Entry, kind cause.Order) Entry {
	ofAlias, ofHost := c.orders[e.slot(string(kind))], c.orders[slot{name: string(kind)}]
	if ofHost.Time.After(ofAlias.Time) {
		return ofHost
	}
	return ofAlias
}

// ordered returns a cause for the alias of an entry, with the command that has led to it.
func (c *causes) ordered(e Entry, code sighting.Code, command Entry) sighting.Cause {
	what := c.of(e, code, command.Note)
	what.User, what.From, what.Other = command.User, command.From, command.Target
	return what
}

// holds has the orders that keep a host from taking over, and what it is meanwhile.
var holds = map[cause.Order]string{cause.DrainOrder: "drained", cause.FreezeOrder: "frozen", cause.PauseOrder: "paused"}

func (c *causes) readCommand(e Entry) {
	kind := e.CommandKind()
	ended, isEnd := strings.CutPrefix(string(kind), cause.Order("").End())
	switch {
	case e.Error != "":
	case kind == Delete:
		c.noteRemoval(e, e)
	case kind == Remove:
		c.add(sighting.Cause{Code: sighting.HostRemoved, Host: e.Target, User: e.User, From: c.host}, e, 0)
	case isEnd:
		for s := range c.open {
			isOfKind := s.name == ended || s.name == ofDrain && ended == string(cause.DrainOrder)
			if isOfKind && (e.Alias == "" || s.subject.Name == e.Alias) {
				c.end(s, e.Time)
			}
		}
	default:
		c.orders[e.slot(string(kind))] = e
		if holds[kind] != "" {
			c.readHold(e, kind)
		}
	}
}

// readHold notes that the host takes no duty, and that it has left the names which have none.
func (c *causes) readHold(e Entry, kind cause.Order) {
	begin := func(s slot, what sighting.Cause) {
		if c.set(s, what, e.Time); e.Seconds > 0 {
			c.limit(s, e.Time.Add(duration(e.Seconds)))
		}
	}
	hold := c.ordered(e, sighting.WaitOrder, e)
	hold.User = cmp.Or(e.User, "an operator")
	hold.Detail = holds[kind] + " by " + hold.User
	begin(e.slot(string(kind)), hold)
	for _, name := range e.Names {
		left := Entry{Alias: name}
		begin(left.slot(ofDrain), c.ordered(left, sighting.Drained, e))
	}
}

const (
	// justChanged is for how long a reload is worth a mention if its subject fails.
	justChanged = 15 * time.Second
	// keysOfCause is how many keys it has at most.
	keysOfCause = 5
)

// The settings on which the result of a health check depends, and those of the resolver.
var (
	checkSettings    = []string{"check", "follow", "script", "command", "ttl", "interval", "timeout", "healthy", "unhealthy", "postgres", "mysql", "redis", "program"}
	resolverSettings = []string{"domain", "resolver", "allow-query", "allow-recursion", "rate-limit", "rate-limit-slip"}
)

// readReload notes for each subject which of its settings have changed. Those of its check go before the others.
func (c *causes) readReload(e Entry) {
	changed, ofChecks := map[availability.Subject][]string{}, map[availability.Subject][]string{}
	for _, key := range e.Keys {
		section, rest, _ := strings.Cut(key, ".")
		switch {
		case section == "alias", section == "health-check":
			name, setting := splitAtSetting(rest)
			subject := availability.OfService(name)
			if changed[subject] = append(changed[subject], key); slices.Contains(checkSettings, setting) {
				ofChecks[subject] = append(ofChecks[subject], key)
			}
		case section == "proxy":
			name, _, _ := strings.Cut(rest, ".")
			subject := availability.OfListener(name, c.host)
			changed[subject] = append(changed[subject], key)
		case slices.Contains(resolverSettings, section):
			subject := availability.OfResolver(c.host)
			changed[subject] = append(changed[subject], key)
		}
	}
	for _, subject := range slices.SortedFunc(maps.Keys(changed), availability.Subject.Compare) {
		what := sighting.Cause{Code: sighting.Changed, Subject: subject, Host: c.host, Keys: changed[subject]}
		if keys := ofChecks[subject]; keys != nil {
			what.Code, what.Keys = sighting.CheckChanged, keys
		}
		what.Keys = what.Keys[:min(len(what.Keys), keysOfCause)]
		c.all = append(c.all, span{Saw: what, From: e.Time, To: e.Time.Add(justChanged)})
	}
}

// splitAtSetting returns the name of the alias in a key such as web.check.http, and its setting.
func splitAtSetting(key string) (name, setting string) {
	name, rest, _ := strings.Cut(key, ".")
	setting, _, _ = strings.Cut(rest, ".")
	return name, setting
}
