package dbreport

import (
	"maps"
	"slices"

	"murakumo/internal/core/problem"
)

// This file answers one question for all products: what does the primary have or use that this host
// lacks, so that clients would fail here? Only proof counts: both hosts must have reported a thing.
// Differences that fail no client are in environment.go.

// HostLacks has the result of [Examination.Lacks] as its faults.
var HostLacks = Define[problem.AliasDetail](problem.Row{
	Code: "host-lacks", Severity: problem.Warning,
	Title: "{host} cannot serve all clients of {alias}", Reason: "{detail}",
	Remedy: "Give {host} what the other hosts have. " + lacksOnPurpose, Besides: lacksOnPurpose,
})

const lacksOnPurpose = "Until then, any host that is ready goes first. If no client needs it, list its name under may-differ."

// The kinds of lacks.
var (
	notInstalled = problem.DefineFault[lacking](problem.FaultRow{
		Code: "lacks-file", Title: "a library, a locale or a plugin that the data use is not installed",
		Reason: "it lacks {names}",
		Remedy: "Install that there, and restart the server after a new locale.",
	})
	notLoaded = problem.DefineFault[lacking](problem.FaultRow{
		Code: "lacks-module", Title: "the server has not loaded a library or a module that clients of the primary use",
		Reason: "it has not loaded {names}",
		Remedy: "Load the same as on the primary, with shared_preload_libraries or loadmodule, and restart the server.",
	})
	lacksSlot = problem.DefineFault[lacking](problem.FaultRow{
		Code: "lacks-slot", Title: "a logical replication slot has no copy, so its consumer would stop",
		Reason: "it lacks {names}",
		Remedy: "A planned move or restart copies it to a replica. " +
			"That needs room in max_replication_slots there and, before PostgreSQL 19, wal_level = logical.",
	})
	lacksUser = problem.DefineFault[lacking](problem.FaultRow{
		Code: "lacks-user", Title: "the server refuses a user or a password that the primary accepts",
		Reason: "it lacks {names}",
		Remedy: "Give all hosts the same users and passwords, in the running server and in its files.",
	})
	lacksRoom = problem.DefineFault[lowLimit](problem.FaultRow{
		Code: "lacks-room", Title: "a limit of memory or of connections is lower than what the primary uses",
		Reason: "its {name} of {allowed} is less than the primary uses",
		Remedy: "Raise {name} there, in the running server and in its file.",
	})
)

// The arguments of these rows.
type (
	lacking  struct{ Names []string }
	lowLimit struct {
		Name    string
		Allowed uint64
	}
)

// Supplies are what a running server has for its clients, and replication does not carry. A field
// that is nil is not known. Any other one is complete, so a driver that finds more than
// [MaxSupplies] entries leaves it nil.
type Supplies struct {
	// Slots are the names of the logical replication slots from which a consumer could go on.
	Slots []string `json:"slots,omitzero"`
	// Loaded has what the server has loaded at its start, such as "the module search". The value
	// reports whether clients depend on it.
	Loaded map[string]bool `json:"loaded,omitzero"`
	// Users has the passwords of each user that may log in: [AnyPassword], or results of [Hash]
	// with the key of [Examination.Settings].
	Users map[string][]string `json:"users,omitzero"`
	// Limits are the settings that bound what clients can use, by name.
	Limits map[string]Limit `json:"limits,omitzero"`
}

const (
	// MaxSupplies bounds the messages between hosts.
	MaxSupplies = 200
	// AnyPassword stands for all passwords, of a user that needs none.
	AnyPassword = "*"
)

// Limit is a setting such as maxmemory, with the present use in the same unit.
type Limit struct {
	Allowed uint64 `json:"allowed"` // 0: there is no limit
	Used    uint64 `json:"used"`
}

// isTooLowFor reports whether the clients of another server would exceed the limit. A server can be
// above its own limit for a moment, so an equal limit is never too low.
func (l Limit) isTooLowFor(other Limit) bool {
	isLower := l.Allowed != 0 && (other.Allowed == 0 || l.Allowed < other.Allowed)
	return isLower && l.Allowed < other.Used
}

// Lacks returns what clients of a primary would miss on this host, except what may-differ names.
// others show what is installed elsewhere.
func (x Examination) Lacks(primary Examination, others []Examination) (all problem.Faults) {
	add := func(kind problem.TypedFault[lacking], names []string) {
		names = slices.DeleteFunc(names, func(name string) bool { return x.MayDifferFrom(primary, name) })
		if len(names) > 0 {
			all = append(all, kind.With(lacking{Names: names})...)
		}
	}
	if files := x.missingFiles(append(slices.Clip(others), primary)); files != nil {
		all = notInstalled.With(lacking{Names: files})
	}
	add(notLoaded, x.Supplies.missingModules(primary.Supplies))
	add(lacksSlot, x.Supplies.missingSlots(primary.Supplies))
	if x.Settings.Key == primary.Settings.Key {
		add(lacksUser, x.Supplies.missingUsers(primary.Supplies))
	}
	for _, name := range slices.Sorted(maps.Keys(x.Supplies.Limits)) {
		if x.hasTooLow(name, primary) && !x.MayDifferFrom(primary, name) {
			all = append(all, lacksRoom.With(lowLimit{Name: name, Allowed: x.Supplies.Limits[name].Allowed})...)
		}
	}
	return all
}

// hasTooLow reports whether a setting is a limit that the clients of the primary would exceed here.
func (x Examination) hasTooLow(name string, primary Examination) bool {
	return x.Supplies.Limits[name].isTooLowFor(primary.Supplies.Limits[name])
}

// missingFiles returns the dependencies of the data that this host lacks and another host has.
// What all hosts lack is mostly an unused leftover. What the primary lacks too is reported only for
// the primary, because it is no reason against a move.
func (x Examination) missingFiles(others []Examination) (all []string) {
	for _, need := range slices.Sorted(maps.Keys(x.Has)) {
		primaryDoesWithout := !x.Primary && slices.ContainsFunc(others, func(o Examination) bool {
			has, reported := o.Has[need]
			return o.Primary && (reported && !has || x.MayDifferFrom(o, need))
		})
		existsElsewhere := slices.ContainsFunc(others, func(o Examination) bool { return o.Has[need] && !x.MayDifferFrom(o, need) })
		if !x.Has[need] && !primaryDoesWithout && existsElsewhere {
			all = append(all, need)
		}
	}
	return all
}

func (s Supplies) missingModules(primary Supplies) (all []string) {
	for _, name := range slices.Sorted(maps.Keys(primary.Loaded)) {
		_, isLoaded := s.Loaded[name]
		if s.Loaded != nil && primary.Loaded[name] && !isLoaded {
			all = append(all, name)
		}
	}
	return all
}

func (s Supplies) missingSlots(primary Supplies) (all []string) {
	for _, name := range primary.Slots {
		if s.Slots != nil && !slices.Contains(s.Slots, name) {
			all = append(all, "the logical replication slot "+name)
		}
	}
	return all
}

func (s Supplies) missingUsers(primary Supplies) (all []string) {
	if s.Users == nil {
		return nil
	}
	for _, name := range slices.Sorted(maps.Keys(primary.Users)) {
		accepted, exists := s.Users[name]
		isRefused := func(password string) bool {
			return !slices.Contains(accepted, password) && !slices.Contains(accepted, AnyPassword)
		}
		switch {
		case !slices.ContainsFunc(primary.Users[name], isRefused):
		case exists:
			all = append(all, "a password of the user "+name)
		default:
			all = append(all, "the user "+name)
		}
	}
	return all
}

// withoutUse returns the supplies without the numbers that change all the time.
func (s Supplies) withoutUse() Supplies {
	s.Limits = maps.Clone(s.Limits)
	for name, l := range s.Limits {
		s.Limits[name] = Limit{Allowed: l.Allowed}
	}
	return s
}
