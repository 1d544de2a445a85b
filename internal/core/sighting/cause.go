package sighting

import (
	"net/netip"
	"slices"
	"strings"
	"time"

	"murakumo/internal/core/availability"
)

// Cause is something that can keep clients from a subject. It has all that its sentence needs, because it is stored with an outage.
type Cause struct {
	// Problem is the code of a row of package problem, if the cause is one.
	Code    Code   `json:"code"`
	Problem string `json:"problem,omitempty"`
	// Subject is the only one that it concerns; zero: it concerns all that its host has.
	Subject availability.Subject `json:"subject,omitzero"`
	// Host is the one that it happened to, and Other the second host of its sentence, such as the one that missed it.
	// Peers are those of a problem, or the voters that were missing.
	Host  netip.Addr   `json:"host,omitzero"`
	Other netip.Addr   `json:"other,omitzero"`
	Peers []netip.Addr `json:"peers,omitempty"`
	// Shared are the services that a missed host has in common with the one that misses it. Only logs have them.
	Shared []string `json:"shared,omitempty"`
	// User gave the command. From is the host on which that happened, unless it is Host.
	User string     `json:"user,omitempty"`
	From netip.Addr `json:"from,omitzero"`
	// Keys are those of the configuration that a reload has changed, and Product is the database server that has ended.
	Keys    []string `json:"keys,omitempty"`
	Product string   `json:"product,omitempty"`
	// Detail is an error or a note.
	Detail string `json:"detail,omitempty"`
	// RanOn reports that the daemon of an [Unheard] host, or the machine of a [Crashed] daemon, is known to have run on.
	RanOn bool `json:"ran_on,omitempty"`
	// Lasts reports that it was not over when its log was read. Only then it has the Remedy of its problem.
	Lasts  bool   `json:"lasts,omitempty"`
	Remedy string `json:"remedy,omitempty"`
}

// Code is the kind of a cause, and a reason of docs/reference/api.md. What a takeover waited for has its code of package cause.
type Code string

// What ends the work of a host.
const (
	HostRemoved    Code = "host-removed"
	AliasRemoved   Code = "alias-removed"
	Moved          Code = "moved"
	Drained        Code = "drained"
	Stopped        Code = "stopped"
	PowerLost      Code = "power-lost"
	Crashed        Code = "crashed"
	Stalled        Code = "stalled"
	LinkDown       Code = "link-down"
	Silent         Code = "silent"
	Unheard        Code = "unheard"
	ServerCrashed  Code = "server-crashed"
	ServerShutDown Code = "server-shut-down"
	CheckChanged   Code = "check-changed"
	CheckFailed    Code = "check-failed"
	NotChosen      Code = "not-chosen"
	Diverted       Code = "diverted"
	Excluded       Code = "excluded"
	LeaseLost      Code = "lease-lost"
	Preempted      Code = "preempted"
	LowerRank      Code = "lower-rank"
	Yielded        Code = "yielded"
	Dying          Code = "service-died"
	HookFailed     Code = "hook-failed"
	Unreached      Code = "unreached"
	TakeoverFailed Code = "takeover-failed"
	CloudDeclined  Code = "cloud-declined"
)

// Problems. Detail has them in words.
const (
	Unserved     Code = "unserved"
	PartlyServed Code = "partly-served"
	Withheld     Code = "withheld" // an address of a static name
	Meanwhile    Code = "problem"  // it has changed no state by itself
)

// What keeps the next host from serving.
const (
	StandbyStopped Code = "standby-stopped"
	StandbyKilled  Code = "standby-killed"
	StandbySilent  Code = "standby-silent"
	HeldBack       Code = "held-back"
	SlowHook       Code = "slow-hook"
	SlowTakeover   Code = "slow-takeover"
	GivenUp        Code = "takeover-given-up"
	WaitHook       Code = "wait-hook"
	WaitCloud      Code = "wait-cloud"
	WaitRelease    Code = "wait-release"
	WaitOrder      Code = "wait-order"
	WaitHealth     Code = "wait-health"
	WaitLease      Code = "wait-lease"
	WaitData       Code = "wait-data"
)

// The rest.
const (
	Changed    Code = "changed"
	BothActive Code = "both-active"
	Free       Code = "free"
	Unknown    Code = "unknown"
)

// IsOrder reports whether an operator has asked for it.
func (c Cause) IsOrder() bool {
	return slices.Contains([]Code{HostRemoved, AliasRemoved, Moved, Drained, Stopped}, c.Code)
}

// IsWait reports whether its length is what matters: a takeover has waited for so long.
func (c Cause) IsWait() bool {
	return strings.HasPrefix(string(c.Code), "wait-") || slices.Contains([]Code{HeldBack, SlowHook, SlowTakeover, GivenUp}, c.Code)
}

// plannedWork is the longest outage that an operator expects of an order.
const plannedWork = 10 * time.Second

// IsPlanned reports whether an outage was short, and had no other cause than orders and the waits of their takeovers.
func (o Outage) IsPlanned() bool {
	isFault := func(c Sighting[Cause]) bool { return !c.Saw.IsOrder() && !c.Saw.IsWait() }
	isOrdered := len(o.Causes) > 0 && o.Causes[0].Saw.IsOrder() && !slices.ContainsFunc(o.Causes, isFault)
	return isOrdered && !o.Lasts && o.To.Sub(o.From) <= plannedWork
}
