package why

import (
	"cmp"
	"net/netip"
	"slices"
	"strings"
	"time"

	"murakumo/internal/core/cause"
	"murakumo/internal/core/problem"
	"murakumo/internal/core/roster"
	"murakumo/internal/database/dbreport"
	"murakumo/internal/lib/shell"
	"murakumo/internal/report/journal"
)

// Reason is a cause of an incident for programs. Each comes from a record of a host.
type Reason struct {
	Code Code      `json:"code"`
	Time time.Time `json:"time,omitzero"` // when it took effect
	// Node is the host that it happened to, Other the second host of its sentence, and Hosts are several.
	Node  netip.Addr   `json:"node,omitzero"`
	Other netip.Addr   `json:"other,omitzero"`
	Hosts []netip.Addr `json:"hosts,omitempty"`
	Keys  []string     `json:"keys,omitempty"` // of the configuration
	// User gave the command. From is the host on which that happened, unless it is Node.
	User string     `json:"user,omitempty"`
	From netip.Addr `json:"from,omitzero"`
	// Product is the database server that has ended, such as PostgreSQL.
	Product string `json:"product,omitempty"`
	// Seconds is how long a wait lasted, and Detail is an error or a note.
	Seconds float64 `json:"seconds,omitempty"`
	Detail  string  `json:"detail,omitempty"`

	problem string // the code of the row that Detail has in words
	// errors are those of a failed check. They are told in place of Detail.
	errors checkErrors
	manner string // of that problem
	again  string // whether it can happen again
	// until is the end of the lapse in which it kept a host from serving. It is zero for what only began an outage.
	until time.Time
	// returnedFor is for how long the same error of a client check has returned later in the outage.
	returnedFor time.Duration
	// isRecovery reports, of a wait for health, that it is no further failure: the host has caused
	// the outage, or its check had no result yet.
	isRecovery bool
	// lacksPauses reports that Seconds has only the attempts of a host, and not the time between them.
	lacksPauses bool
	// attempts is the time from the first attempt of a host until it has stopped trying.
	attempts span
	// hasAlternative reports, of a wait for data, that those of another host than Other would have ended it, too.
	hasAlternative bool
	// isNeverServed reports, of an unknown cause, that no journal has a service that could have ended.
	isNeverServed bool
	// couldNotServe reports, of an unknown cause, that Node has published that. A failed check and a stop look the same to other hosts.
	couldNotServe bool
	// mayPrecede and mayFollow report, of a problem, that it may lie outside of the outage: its ends are noticed up to 5 s late.
	mayPrecede, mayFollow bool
	// isSampled reports that checks date it: it began after the last one that succeeded, and ended before the next.
	isSampled bool
	// isLate reports that the fault may be older than its record.
	isLate bool
	// endsLate reports that gossip dates the end of a silence. It looks for lost hosts only every few seconds.
	endsLate bool
	// outlastsWatch reports that it ends only because no host has watched any longer.
	outlastsWatch bool
	// isUnwitnessed reports that only hosts which were cut off have noticed a silence.
	isUnwitnessed bool
}

// Code is the kind of a reason. What a takeover waited for has the code of package cause, such as wait-lease.
type Code string

// What begins an outage or a takeover.
const (
	Unknown        Code = "unknown"
	Free           Code = "free"
	CheckFailed    Code = "check-failed"
	CheckChanged   Code = "check-changed"
	NotChosen      Code = "not-chosen"
	Changed        Code = "changed"
	LinkDown       Code = "link-down"
	Diverted       Code = "diverted"
	Silence        Code = "silent"
	Unheard        Code = "unheard"
	Stalled        Code = "stalled"
	Crashed        Code = "crashed"
	PowerLost      Code = "power-lost"
	Stopped        Code = "stopped"
	HostRemoved    Code = "host-removed"
	AliasRemoved   Code = "alias-removed"
	Drained        Code = "drained"
	Moved          Code = "moved"
	Preempted      Code = "preempted"
	LowerRank      Code = "lower-rank"
	Yielded        Code = "yielded"
	LeaseLost      Code = "lease-lost"
	Excluded       Code = "excluded"
	Dying          Code = "service-died"
	HookFailed     Code = "hook-failed"
	TakeoverFailed Code = "takeover-failed"
	ServerCrashed  Code = "server-crashed"
	ServerShutDown Code = "server-shut-down"
	// Detail has the problem of these three in words.
	Unserved     Code = "unserved"
	PartlyServed Code = "partly-served"
	Withheld     Code = "withheld" // an address of a static name
)

// What makes it worse.
const (
	WaitHook       Code = "wait-hook"
	SlowHook       Code = "slow-hook"
	SlowTakeover   Code = "slow-takeover"
	GivenUp        Code = "takeover-given-up"
	Delivery       Code = "wait-cloud"
	BothActive     Code = "both-active"
	HeldBack       Code = "held-back"
	StandbyStopped Code = "standby-stopped"
	StandbyKilled  Code = "standby-killed"
	StandbySilent  Code = "standby-silent"
	CloudDeclined  Code = "cloud-declined"
	Meanwhile      Code = "problem" // a row of package problem, which Detail has in words
)

const (
	killed     = "was killed, or the host lost power"
	ended      = "hung or " + killed // a daemon that is killed while it hangs cannot record that
	lookAtEnd  = "Its last messages are there: journalctl -u murakumo, and after a reboot journalctl -b -1 -e"
	ordered    = "It recurs only if somebody does that again"
	testPaths  = "To test the network: mrkmctl doctor"
	repairHook = "Not resolved: taking over has not succeeded on {node} since then. Repair it, then run there: mrkmctl run-hook {alias}"
)

// words has the sentence of each code, and whether it can happen again. A fault is not planned.
var words = map[Code]struct {
	text, again string
	fault       bool
}{
	Unknown:        {"the cause is not known", "", false},
	Free:           {"no other host was active", "", false},
	CheckFailed:    {"the health check on {node} failed", "Not resolved: the health check on {node} still fails. To test it there: mrkmctl check {alias}", true},
	CheckChanged:   {"{keys} was changed on {node}, and then the health check there failed", "Not resolved: the health check on {node} still fails. Correct {keys} there, or the service. To test it there: mrkmctl check {alias}", true},
	NotChosen:      {"follow no longer passed on {node}", "The log of the other tool says whether it has switched over, and why", false},
	Changed:        {"{keys} had just been changed on {node}", "", false},
	LinkDown:       {"a virtual IP was cut off on {node}", "It can recur until you know why. Look at the interface of {node}, its cable, and its port on the switch", true},
	Diverted:       {"the cloud no longer delivered the address to {node}", "It can recur until you know who moved it. The audit log of the cloud may say it", true},
	Silence:        {"{node} was silent", "No journal says whether the host, its daemon or its network was down", true},
	Unheard:        {"the daemon on {node} ran on, but {other} did not hear it", "It can recur until you know why {other} did not hear {node}. " + testPaths, true},
	Stalled:        {"the daemon on {node} stood still", "It can recur until you know what held it up, such as swapping or a paused machine. If only the daemon stood still, its service may have gone on at first", true},
	Crashed:        {"the daemon on {node} " + ended, "It can recur until you know what ended {node}. " + lookAtEnd, true},
	PowerLost:      {"{hosts} lost their power, or their daemons hung or were killed", "It can recur until you know what ended them. The last messages of each: journalctl -b -1 -e", true},
	Stopped:        {"the daemon on {node} was stopped", "", false},
	HostRemoved:    {"{user} removed {node} from the cluster", ordered, false},
	AliasRemoved:   {"{user} removed the service from {node}", ordered, false},
	Drained:        {"{user} drained {node}", ordered, false},
	Moved:          {"{user} moved it from {node} to {other}", ordered, false},
	Preempted:      {"{other} was healthy, and has a better priority", "", false},
	LowerRank:      {"{other} had a higher rank than {node}", "", false},
	Yielded:        {"{node} left the service to {other}, which had taken it, too", "", false},
	LeaseLost:      {"{node} could not renew its lease", "It can recur when the active host has no quorum. To see the voters: mrkmctl arbiter", true},
	Excluded:       {"{node} was not allowed to serve", "", false},
	Dying:          {"restarting the service on {node} did not help", "It can recur until you know why. The log of the service on {node} may say it", true},
	HookFailed:     {"on-activate failed on {node}", repairHook, true},
	TakeoverFailed: {"taking over failed on {node}", repairHook, true},
	ServerCrashed:  {"{product} crashed on {node}", "Not resolved: {product} still does not work on {node}. Its log has more", true},
	ServerShutDown: {"{product} was shut down on {node}", "Before you work on a server, run: mrkmctl pause {alias}", true},
	waitOrder:      {"no failover to {node} for {seconds}: it was {detail}", "", false},
	waitHealth:     {"no failover to {node} for {seconds}: its health check failed, too", "", false},
	waitData:       {"{node} waited {seconds} for the data of {other}", "", false},
	HeldBack:       {"no failover for {seconds}: {node} held the service back, because it had moved back and forth", "", false},
	StandbyStopped: {"no failover to {node}: its daemon was stopped", "", false},
	StandbyKilled:  {"no failover to {node}: its daemon " + ended, "", false},
	StandbySilent:  {"no failover to {node}: it did not respond", "", false},
	CloudDeclined:  {"the cloud did not move the address to {node}", "", false},
	Unserved:       {text: "it counted as down on {node}", fault: true},
	PartlyServed:   {text: "{node} may not have served all clients", fault: true},
	Withheld:       {text: "{detail}", fault: true},
	WaitHook:       {"{node} waited {seconds} for on-inactivate on {other}", "It recurs as long as on-inactivate takes that long on {other}. hook-timeout limits the wait", false},
	SlowHook:       {"on-activate took {seconds} on {node}", "", false},
	SlowTakeover:   {"taking over took {seconds} on {node}", "The next takeover there can be as slow. The log of the daemon there has its steps, such as the start of each unit", false},
	GivenUp:        {"{node} was taking over for {seconds}, and did not finish", "The log of the daemon on {node} has the steps of that takeover, such as the start of each unit", false},
	Delivery:       {"{node} was active, and the cloud took {seconds} more to deliver the address there", "", false},
	BothActive:     {"{node} and {other} were both active for {seconds}, and clients may have written on both", "It can recur until you know why {other} did not hear {node}. " + testPaths, false},
	Meanwhile:      {"meanwhile", "", false},
}

// fill returns a text of the table with the data of a reason.
func (t *timeline) fill(text string, r Reason, alias string) string {
	hosts := brief(t.names(r.Hosts))
	if len(r.Hosts) == len(t.nodes) && r.Code != waitLease {
		hosts = "all hosts"
	}
	length := exactly(seconds(r.Seconds))
	if r.lacksPauses {
		length = "at least " + length
	}
	return strings.NewReplacer(
		"{node}", t.name(r.Node), "{other}", t.name(r.Other), "{hosts}", hosts, "{alias}", alias,
		"{product}", r.Product, "{detail}", r.Detail,
		"{user}", t.operator(r.User, r.From), "{keys}", strings.Join(r.Keys, ", "), "{seconds}", length,
	).Replace(shell.QuoteIn(text, "{alias}", alias))
}

// short returns a reason in words, without its detail.
func (t *timeline) short(r Reason) string {
	w, known := words[r.Code]
	switch {
	case r.Code == waitLease && len(r.Hosts) > 0:
		return t.fill("no failover for {seconds}: {node} had no quorum, and no vote from {hosts}", r, "")
	case r.Code == waitData:
		return t.fill(w.text+r.moreAboutData(), r, "")
	case r.Node == r.Other && (r.Code == WaitHook || r.Code == Code(cause.WaitRelease.Code)):
		return t.fill("releasing the service took {seconds} on {node}", r, "")
	case r.isRecovery:
		return t.fill("{node} waited {seconds} for its health check to pass", r, "")
	case r.mayPrecede:
		return w.text + " or just before"
	case r.mayFollow:
		return w.text + " or just afterwards"
	case r.isNeverServed:
		return "as far as the journals go, no host has served it yet"
	case !known:
		what := cause.Cause{Code: string(r.Code), Detail: r.Detail}.Text(t.name(r.Other))
		return t.fill("{node} waited {seconds} for ", r, "") + cmp.Or(what, string(r.Code))
	case r.Code == Unknown && r.couldNotServe:
		return t.fill("{node} reported that it could not serve; why is not known without its journal", r, "")
	case r.Code == Unknown && r.Node.IsValid() && !t.hasJournal(r.Node, t.now):
		return w.text + " without the journal of " + t.name(r.Node)
	case r.Code == Silence && r.blamesPath():
		return t.fill("{other} did not hear {node}", r, "")
	case r.Code == Moved && !r.Other.IsValid():
		return t.fill("{user} moved it away from {node}", r, "")
	}
	return t.fill(w.text, r, "")
}

// moreAboutData returns the end of the sentence of a wait for data.
func (r Reason) moreAboutData() (text string) {
	if r.hasAlternative {
		text = " or another host"
	}
	if r.Detail != "" {
		text += "; the health check on {other} failed"
	}
	return text
}

// long returns a reason in words. Of an [Unserved] it returns only the problem: no host knows what all clients got.
func (t *timeline) long(r Reason) string {
	if harm := r.harm(); harm != "" {
		return harm
	}
	if w, known := words[r.Code]; !known || strings.Contains(w.text, "{detail}") {
		return t.short(r)
	}
	return with(t.short(r), cmp.Or(r.errors.text(), r.Detail))
}

// followsRelease reports whether the host of an event had released the service a moment before.
func (s *story) followsRelease(e *Event) bool {
	isRelease := func(before *Event) bool { return before.Node == e.Node && before.is(journal.Inactive) }
	return slices.ContainsFunc(during(s.events, span{e.Time.Add(-moment), e.Time}), isRelease)
}

// again returns whether a reason can happen again, by what its host has recorded since; "": nothing is to say.
func (s *story) again(r Reason, incidentEnd time.Time) string {
	since := func(kinds ...journal.Event) *Event {
		return last(during(s.events, span{r.Time, forever}), func(e *Event) bool {
			return e.Node == r.Node && (e.is(kinds...) || e.isFailure() && kinds[0] == journal.Active)
		})
	}
	switch r.Code {
	case CheckFailed, CheckChanged, ServerCrashed:
		if e := since(journal.Healthy, journal.Unhealthy, journal.StillUnhealthy); e != nil && e.dropsCheck() {
			return "The check on " + e.Name + " was removed at " + s.clock(e.Time) + ", while it still failed"
		}
		if e := since(journal.Healthy, journal.Unhealthy); e != nil && e.isRecovery() {
			isRecovery := func(e *Event) bool { return e.Node == r.Node && e.isRecovery() }
			resolved := "Resolved at " + s.clock(e.Time)
			if incidentEnd.Sub(e.Time) > moment || s.followsRelease(e) { // clients have failed for longer, or a standby has less to do
				resolved = "The check on " + e.Name + " has passed since " + s.clock(e.Time)
			}
			if e.run.from.After(r.Time) { // the first result of a daemon has no entry if it passes
				resolved += " at the latest"
			}
			if first := selected(during(s.events, span{r.Time, forever}), isRecovery)[0]; first != e {
				resolved = s.passedText(r, first) + ", and failed later. " + resolved
			}
			return resolved + ". The log of the service on " + e.Name + " may say why it failed"
		}
		if !s.stillFails(r.Node, since(journal.Unhealthy, journal.StillUnhealthy)) {
			return "The log of the service on " + s.name(r.Node) + " may say why it failed"
		}
		if e := s.firstAfter(r, (*Event).isRecovery); e != nil {
			return s.passedText(r, e) + ", and fails again now"
		}
	case Silence:
		if n := s.nodes[r.Node]; n != nil && (n.Missing == Silent || n.Missing == NoResponse) {
			return words[Silence].again + ". Ask again when " + s.name(r.Node) + " is back"
		}
	case Unheard, BothActive:
		if s.wasOnlyDeafHost(r) {
			return "No packet arrived at " + s.name(r.Node) + " then. It can recur until you know why: look at its cable, and at its port on the switch"
		}
	case ServerShutDown:
		if pause, _ := s.commandOn(r.Node, r.Time, cause.PauseOrder); pause != nil {
			return ""
		}
	case HookFailed, TakeoverFailed:
		if e := since(journal.Active); e != nil && !e.isFailure() {
			return "Resolved: taking over has succeeded on " + e.Name + " since then"
		}
		if e := s.firstAfter(r, func(e *Event) bool { return e.is(journal.Active) && !e.isFailure() }); e != nil {
			return e.Name + " became active at " + s.clock(e.Time) + ", and taking over has failed there again since then"
		}
		c, isCandidate := s.service.Candidate(r.Node)
		if !isCandidate {
			return ""
		}
		if r.Code == TakeoverFailed && c.Serves() && s.lastingRecord((*record).isHarm) == nil { // it was repaired in place
			return "Resolved: " + s.name(r.Node) + " serves it now"
		}
		if c.Form != roster.Rounds && c.IsAlive() && c.Role == roster.Standby {
			return s.name(r.Node) + " is a standby again, and has not taken over since then"
		}
		if c.Form == roster.Rounds { // it has no --run-hook
			return "Not resolved: on-activate has not succeeded on " + s.name(r.Node) + " since then. " + problem.RoundActivateFailed.Remedy
		}
	}
	return cmp.Or(r.again, s.fill(words[r.Code].again, r, s.alias))
}

// stillFails reports whether the check of a host is known to fail now. failure is its latest entry about that, or nil. The table
// also calls a host unhealthy that is drained or frozen, and a daemon records no first check that passes.
func (s *story) stillFails(host netip.Addr, failure *Event) bool {
	c, _ := s.service.Candidate(host)
	if !c.IsAlive() || c.Healthy || s.nodes[host].Works {
		return false
	}
	if failure == nil || s.nodes[host].CheckError != "" {
		return true
	}
	isLater := func(away *lapse) bool { return away.from.After(failure.Time) }
	return failure.run.lasts() && !slices.ContainsFunc(s.withdrawals(host), isLater)
}

// firstAfter returns the first event of a reason's host after it, of which something is true; nil: there is none.
func (s *story) firstAfter(r Reason, is func(*Event) bool) *Event {
	return s.lastOn(r.Node, s.nextOn(r.Node, r.Time, is), func(e *Event) bool { return e.Time.After(r.Time) && is(e) })
}

// isLike reports whether two reasons differ only in their times and details.
func (r Reason) isLike(o Reason) bool {
	if r.problem != o.problem || r.manner != o.manner && r.Detail != o.Detail { // the same text is one reason, also from a release without manners
		return false
	}
	if r.Code == waitOrder && r.order() != o.order() {
		return false
	}
	detailCounts := r.Code == Meanwhile || r.Code == ServerCrashed
	return r.Code == o.Code && r.Node == o.Node && r.Other == o.Other && r.User == o.User && r.From == o.From && (!detailCounts || r.Detail == o.Detail)
}

// order returns which kind of order a host has waited for, such as "drained".
func (r Reason) order() string {
	kind, _, _ := strings.Cut(r.Detail, " ")
	return kind
}

// checkSettings are the settings of an alias on which the result of its health check depends.
var checkSettings = []string{"check", "follow", "script", "command", "ttl", "interval", "timeout", "healthy", "unhealthy", "postgres", "mysql", "redis", "program"}

// checkKeys returns those keys of the configuration that change the health check of an alias.
func checkKeys(keys []string, alias string) []string {
	return selected(keys, func(key string) bool {
		return slices.ContainsFunc(checkSettings, func(setting string) bool {
			return isBelow(key, "alias."+alias+"."+setting) || isBelow(key, "health-check."+alias+"."+setting)
		})
	})
}

// keysOf returns the keys without those of other aliases; "" stands for all. The key of a new alias
// stands for those below it.
func keysOf(keys []string, alias string) (all []string) {
	for _, key := range keys {
		ofOther := alias != "" && isBelow(key, "alias") && !isBelow(key, "alias."+alias)
		if !ofOther && (all == nil || !isBelow(key, all[len(all)-1])) {
			all = append(all, key)
		}
	}
	return all
}

func isBelow(key, parent string) bool { return key == parent || strings.HasPrefix(key, parent+".") }

// row returns that of the problem behind the reason. It is empty if there is none.
func (r Reason) row() problem.Row {
	row, _ := problem.Lookup(problem.Code(r.problem))
	return row
}

// isDelay reports whether a reason has a length: something was waited for.
func (r Reason) isDelay() bool { return r.Seconds > 0 }

// extent returns the time for which a reason is known to have kept clients out. It can be empty.
func (r Reason) extent() span {
	if r.isDelay() && r.Code != BothActive {
		return span{r.Time, r.Time.Add(seconds(r.Seconds))}
	}
	return span{r.Time, latest(r.Time, r.until)}
}

// lapsed returns for how long a reason has kept a host from serving.
func (r Reason) lapsed() time.Duration { return max(0, r.until.Sub(r.Time)) + r.returnedFor }

// awaitsReplicas reports whether commits have waited, so that the faults of replicas are reasons, too.
func (r Reason) awaitsReplicas() bool { return r.problem == string(dbreport.BlockedCode) }

// isOrder reports whether a reason is the command of an operator.
func (r Reason) isOrder() bool { return words[r.Code].again == ordered }

// harm returns the problem of an [Unserved] in words, or "". The sentence of that code names no cause.
func (r Reason) harm() string {
	if r.Code != Unserved {
		return ""
	}
	return withoutStop(r.Detail)
}
