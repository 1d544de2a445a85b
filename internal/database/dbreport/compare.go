package dbreport

import (
	"fmt"
	"maps"
	"net/netip"
	"slices"
	"strings"
	"time"

	"murakumo/internal/core/problem"
)

// This file has the problems that only a comparison of hosts shows. A problem without a host explains
// problems on all hosts of its alias.

// Problems that keep all hosts from taking over.
var (
	unchosen = Define[choice](problem.Row{
		Code: "unchosen", Severity: problem.Info, Effect: problem.Blocks, Journaled: true,
		Explains: []problem.Code{NotAdopted.Code, Empty.Code, problem.CheckFails.Code},
		Title:    "nobody has chosen the data of {alias} yet",
		Remedy:   "Run on {where}: mrkmctl adopt {alias}",
	})
	// DataLost applies only to a database whose data were adopted once.
	DataLost = Define[problem.OfAlias](problem.Row{
		Code: "data-lost", Severity: problem.Warning, Effect: problem.Blocks, Explains: []problem.Code{Empty.Code, CopyFails.Code}, Journaled: true,
		Title:  "no host that responds has the data of {alias} any more",
		Remedy: "Start a host that has them. If there is none, restore a backup on one host.",
	})
	awaitsData = Define[wait](problem.Row{
		Code: "awaits-data", Severity: problem.Warning, Effect: problem.Blocks, Journaled: true,
		Explains: []problem.Code{problem.TakeoverFailed.Code, problem.Unfollowing.Code, problem.Behind.Code},
		Title:    "the takeover of {alias} waits for {missing}, which may have transactions that no other host has",
		Remedy: "Bring {missing} back: start or repair that host, its daemon and its database server. The takeover then goes on with its data. " +
			"If {missing} cannot be repaired, run on {best}: mrkmctl accept-loss {alias}. {loss}",
	})
	awaitsAllData = awaitsData.If("the server with the newest data has restarted, as Redis", problem.Row{
		Remedy: "Bring {missing} back: start or repair the host, its daemon and its database server. When all data hosts respond, the one with the newest data takes over. " +
			"To go on before that, run on {best}: mrkmctl accept-loss {alias}. {loss}",
	})
	doubtsOwnData = awaitsData.If("only the data of the host that takes over are in doubt", problem.Row{
		Title:  "the data of {alias} on {best} may lack transactions, and no other host is known to have them",
		Remedy: "If a data host or its server is away, bring it back first. To go on with what is there, run on {best}: mrkmctl accept-loss {alias}. {loss}",
	})
	awaitsApply = Define[problem.AliasDetail](problem.Row{
		Code: "awaits-apply", Severity: problem.Warning, Effect: problem.Blocks,
		Explains: []problem.Code{problem.Unready.Code, problem.Unfollowing.Code, problem.Behind.Code},
		Title:    "the takeover of {alias} waits for the server on {host} to apply its log", Reason: "{detail}",
		Remedy: "Look into the log of the database server there.",
	})
	awaitsPromotion = Define[choice](problem.Row{
		Code: "awaits-promotion", Severity: problem.Warning, Effect: problem.Blocks, Journaled: true,
		Explains: []problem.Code{Empty.Code, problem.Unfollowing.Code, problem.Behind.Code},
		Title:    "only hosts that do not take over by themselves have the data of {alias}",
		Remedy:   "Unless the data of another host can come back, run on {where}: mrkmctl promote {alias}",
	})
	awaitsCopy = Define[problem.OfReplicas](problem.Row{
		Code: "awaits-copy", Severity: problem.Info, Effect: problem.Blocks, Journaled: true,
		Explains: []problem.Code{Copying.Code, problem.OnlyCopy.Code, problem.CatchingUp.Code},
		Title:    "no host can take over {alias} before the copy to {peers} is complete",
		Remedy:   Copying.Remedy,
	})
)

const writesMayWait = "Otherwise writes may wait after a takeover by {host}."

// Differences between hosts.
var (
	otherData = Define[rivalry](problem.Row{
		Code: "other-data", Severity: problem.Warning, Effect: problem.Stops, Explains: []problem.Code{Out.Code},
		Title: "{host} has other data of {alias} than the primary {primary}, which no host follows yet",
		Remedy: "If the data of {primary} are right, run on {host}: mrkmctl rebuild {alias}. {fate} " +
			"If the data of {host} are right, run there: mrkmctl adopt {alias} --replace",
	})
	closed = Define[closure](problem.Row{
		Code: "cannot-follow", Severity: problem.Warning,
		Title: "{peers} could not follow {alias} on {host}", Reason: "{detail}",
		Remedy:  "Check that the port of that server is open in the firewalls, or correct the setting that refuses replicas. " + writesMayWait,
		Besides: writesMayWait,
	})
	versionsDiffer = Define[problem.AliasDetail](problem.Row{
		Code: "versions-differ", Severity: problem.Info,
		Title: "the servers of {alias} have different versions", Reason: "{detail}",
		Remedy: "Upgrade the replicas that have the older version. If the primary has it, too, then run mrkmctl move {alias}, and upgrade that host.",
	})
)

// The arguments of these rows.
type (
	choice  struct{ Alias, Where string }
	wait    struct{ Alias, Missing, Best, Loss string }
	rivalry struct{ Alias, Primary, Fate string }
	closure struct {
		Alias, Detail string
		Peers         []netip.Addr
	}
)

// Hosts are all data hosts of a database, including the silent ones.
type Hosts []Host

func (hosts Hosts) filter(is func(Host) bool) Hosts {
	return slices.DeleteFunc(slices.Clone(hosts), func(h Host) bool { return !is(h) })
}

func (hosts Hosts) withRole(roles ...Role) Hosts {
	return hosts.filter(func(h Host) bool { return h.Summary.Role.Is(roles...) })
}

func (hosts Hosts) addresses() (all []netip.Addr) {
	for _, h := range hosts {
		all = append(all, h.Address)
	}
	return all
}

func (hosts Hosts) names(between string) string {
	var all []string
	for _, h := range hosts {
		all = append(all, h.Name)
	}
	return strings.Join(all, between)
}

// Examined returns the examination of the primary, the zero value if there is none, and the
// replicas whose examinations can be compared with it.
func (hosts Hosts) Examined() (primary Examination, replicas Hosts) {
	for _, h := range hosts {
		switch x := h.Examined; {
		case x.Version == "":
		case x.Primary:
			primary = x
		default:
			replicas = append(replicas, h)
		}
	}
	return primary, replicas.filter(func(h Host) bool { return h.Examined.isComparable(primary) })
}

// HaveLostData reports whether no running host has data, although an operator has adopted some.
func (hosts Hosts) HaveLostData() bool {
	mayHave := func(h Host) bool {
		return !h.Gone && (h.Summary.Role != RoleEmpty || h.Summary.Unready != "")
	}
	knowsOfAdoption := func(h Host) bool { return h.Summary.Adopted }
	return !slices.ContainsFunc(hosts, mayHave) && slices.ContainsFunc(hosts, knowsOfAdoption)
}

// mayBeAdopted reports whether the host knows of adopted data, or has not ruled them out.
func (h Host) mayBeAdopted() bool {
	isUnused := h.Summary.Role.Is(RoleNotAdopted, RoleEmpty, RoleUnusable, RoleUnknown)
	return h.Summary.Adopted || h.Summary.Unread || !isUnused
}

// Compare returns the problems that the hosts of a database show together.
func Compare(alias string, hosts Hosts) []problem.Problem {
	var all List
	primaries, copiers := hosts.withRole(RolePrimary), hosts.withRole(RoleCopying, RoleRepairing)
	switch {
	case !slices.ContainsFunc(hosts, Host.mayBeAdopted):
		where := "the host that has them"
		if some := hosts.withRole(RoleNotAdopted); len(some) == 1 {
			where = some[0].Name + ", which has data"
		} else if len(some) > 1 {
			where = "the host with the right data (" + some.names(" or ") + ")"
		}
		all = append(all, unchosen.With(choice{Alias: alias, Where: where}))
	case hosts.HaveLostData():
		all = append(all, DataLost.With(problem.OfAlias{Alias: alias}))
	case len(primaries) == 0:
		all = hosts.waitingTakeover(alias)
		if len(all) == 0 {
			all = hosts.neededPromotion(alias)
		}
	case len(copiers) > 0:
		copiers = copiers.filter(func(h Host) bool { return h.Summary.CopyError == "" })
		if len(copiers) > 0 && primaries[0].Summary.IsAlone() {
			all = append(all, awaitsCopy.With(problem.OfReplicas{Alias: alias, Peers: copiers.addresses()}))
		}
	case len(hosts.withRole(RoleReplica, RoleHalted)) == 0: // perhaps somebody has adopted the wrong data
		for _, h := range hosts {
			args := rivalry{Alias: alias, Primary: primaries[0].Name, Fate: CopyConsequence(h.Overwrites)}
			all.Add(h.Summary.Foreign, otherData.With(args).At(h.Address))
		}
	}
	return slices.Concat(all, hosts.unreachableServers(alias), hosts.versionProblems(alias), hosts.environmentProblems(alias))
}

// neededPromotion returns the problem of a database whose data are left only on hosts that never
// take over by themselves. A silent host may still have data, so it prevents that conclusion.
func (hosts Hosts) neededPromotion(alias string) List {
	mayTakeOver := func(h Host) bool { return !h.Reserved && !h.Remote && h.Summary.Role != RoleEmpty }
	withData := hosts.withRole(RoleHalted, RoleReplica)
	if len(withData) == 0 || slices.ContainsFunc(hosts, mayTakeOver) || len(hosts.withRole(RoleTakingOver)) > 0 {
		return nil
	}
	return List{awaitsPromotion.With(choice{Alias: alias, Where: withData[0].Name})}
}

// waitingTakeover returns the problem of a takeover that waits for the data of other hosts. The
// remedy names the waiting host with the newest data.
func (hosts Hosts) waitingTakeover(alias string) (all List) {
	candidates := hosts.withRole(RoleTakingOver, RoleHalted, RoleReplica)
	waiting := candidates.filter(func(h Host) bool { return len(h.Summary.Missing) > 0 })
	if len(waiting) == 0 {
		return nil
	}
	best := slices.MaxFunc(waiting, func(a, b Host) int { return a.Summary.Newest.Compare(b.Summary.Newest) })
	awaited, between := best.Summary.Awaited(best.Address)
	row := awaitsData
	if len(awaited) == 0 {
		row = doubtsOwnData
	} else if len(best.Summary.Unheard) > 0 {
		row = awaitsAllData
	}
	for _, h := range hosts.at(awaited) {
		all.Add(h.Summary.Faults.Withheld.Any(), h.Summary.ApplyProblem(alias).At(h.Address))
	}
	return append(all, row.With(wait{
		Alias:   alias,
		Missing: hosts.at(awaited).names(between),
		Best:    best.Name,
		Loss:    describeLoss(best.Summary.Newest, best.Summary.NewestIsBound, hosts.at(best.Summary.Missing)),
	}))
}

// at returns the hosts with these addresses. One that was removed has its address as its name.
func (hosts Hosts) at(addresses []netip.Addr) (all Hosts) {
	for _, a := range addresses {
		known := hosts.filter(func(h Host) bool { return h.Address == a })
		all = append(all, append(known, Host{Name: a.String()})[0])
	}
	return all
}

// describeLoss explains what is lost if a host takes over without the missing hosts. newest is the
// time of its newest transaction, or with isBound some time after it.
func describeLoss(newest time.Time, isBound bool, missing Hosts) string {
	if newest.IsZero() {
		return "The transactions that no other host has are lost then. Nobody knows how old the data there are."
	}
	if isBound {
		return fmt.Sprintf("The newest transaction there is from before %s, when its replication was found broken. Later ones are lost then.",
			newest.Local().Format(time.DateTime))
	}
	last := slices.MaxFunc(missing, func(a, b Host) int { return a.Died.Compare(b.Died) })
	when := ""
	if gap := last.Died.Sub(newest); gap > 0 { // a host counts as dead some seconds after its end
		when = fmt.Sprintf(", up to %v before %s was found missing", max(gap.Round(time.Second), time.Second), last.Name)
	}
	return fmt.Sprintf("The newest transaction there is from %s%s. Later ones are lost then.", newest.Local().Format(time.DateTime), when)
}

// unreachableServers returns a problem for each host that other hosts could not follow. If no host
// could follow it, it goes last in a takeover.
func (hosts Hosts) unreachableServers(alias string) (all List) {
	running := hosts.filter(func(h Host) bool { return !h.Gone })
	for _, h := range running {
		isRefusal := func(c Closed) bool { return c.Host == h.Address && !c.Primary }
		refused := hosts.filter(func(other Host) bool { return slices.ContainsFunc(other.Examined.Closed, isRefusal) })
		if len(refused) == 0 {
			continue
		}
		refusals := refused[0].Examined.Closed
		first := refusals[slices.IndexFunc(refusals, isRefusal)]
		p := closed.With(closure{Alias: alias, Detail: first.Error, Peers: refused.addresses()}).Because(first.Faults)
		if len(refused) == len(running)-1 {
			p.Effect = problem.Doubts
		}
		all = append(all, p.At(h.Address))
	}
	return all
}

func (hosts Hosts) versionProblems(alias string) (all List) {
	byVersion := map[string]Hosts{}
	for _, h := range hosts {
		byVersion[h.Examined.Version] = append(byVersion[h.Examined.Version], h)
	}
	delete(byVersion, "")
	var each []string
	for _, version := range slices.Sorted(maps.Keys(byVersion)) {
		each = append(each, version+" on "+byVersion[version].names(", "))
	}
	all.Add(len(each) > 1, versionsDiffer.With(problem.AliasDetail{Alias: alias, Detail: strings.Join(each, "; ")}))
	return all
}
