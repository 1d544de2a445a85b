package duty

import (
	"slices"

	"murakumo/internal/core/catalog"
	"murakumo/internal/core/definition"
	"murakumo/internal/node/publish"
)

// This file lets a host go last whose file differs from that of the active host in a key that must be equal.

// Differences returns the keys that must be equal for an alias, and in which two hosts differ.
func Differences(v *catalog.View, alias string, one, other catalog.Owner) []definition.Name {
	return publish.Definition(v, alias, one).Differences(publish.Definition(v, alias, other))
}

// differsFromActive reports whether this host differs from the active one. During a takeover, that is the last active one.
func (x *Duty) differsFromActive(v *catalog.View) bool {
	hasDuty := func(e catalog.Entry) bool { return e.Duty == catalog.DutyActive }
	if slices.ContainsFunc(v.Rivals(x.name).Of(x.Self), hasDuty) || x.cfg.Load().Follows {
		x.activeDefinition.Store("")
	} else if active, found := v.Rivals(x.name).ActiveNode(); found {
		x.activeDefinition.Store(publish.DefinitionText(v, x.name, active))
	}
	theirs, _ := x.activeDefinition.Load().(string)
	own := publish.DefinitionText(v, x.name, x.Self)
	return theirs != "" && theirs != own && len(definition.Parse(own).Differences(definition.Parse(theirs))) > 0
}

// hasReadyRival reports whether another standby is ready, and does not go last. Only then is a host that differs unready.
// While files change host by host, all standbys differ, and the active host still has to be drained.
func (x *Duty) hasReadyRival(v *catalog.View) bool {
	return slices.ContainsFunc(v.Rivals(x.name).Entries(), func(e catalog.Entry) bool {
		c := e.Candidate()
		member, _ := v.Member(e.Owner)
		isStandby := e.Owner != x.Self && member.Status == catalog.Alive && e.Duty != catalog.DutyActive
		return isStandby && c.Healthy && !c.Failed && !c.Reserved && !e.Drained && c.Demoted == 0
	})
}
