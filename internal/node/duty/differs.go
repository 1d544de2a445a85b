package duty

import (
	"slices"

	"murakumo/internal/core/catalog"
	"murakumo/internal/core/definition"
	"murakumo/internal/core/problem"
	"murakumo/internal/node/publish"
)

// This file lets a host go last whose file differs from that of the active host in a key that must be equal.

// Differences returns the keys that must be equal for an alias, and in which two hosts differ.
func Differences(v *catalog.View, alias string, one, other catalog.Owner) []definition.Name {
	return publish.Definition(v, alias, one).Differences(publish.Definition(v, alias, other))
}

// differences returns the hindrances that a comparison with the file of the active host shows. Package doctor
// reports them, because it knows the values of all hosts.
func (x *Duty) differences() (all []problem.Problem) {
	view := x.Catalog.View()
	ownText, activeText := publish.DefinitionText(view, x.name, x.Self), x.definitionOfActive(view)
	if activeText == "" || activeText == ownText {
		return nil
	}
	own, active := definition.Parse(ownText), definition.Parse(activeText)
	if len(own.Differences(active)) > 0 {
		all = append(all, problem.DutyDiffers.With(problem.Difference{Alias: x.name}))
	}
	if x.cfg.Load().LacksTestedListener(own, active) {
		lack := problem.ListenerLacking.With(problem.LackedListener{Alias: x.name})
		lack.Fails = []string{x.name}
		all = append(all, lack)
	}
	return all
}

// definitionOfActive returns the definition of the other host that is active, or "". During a takeover, that is the last active one.
func (x *Duty) definitionOfActive(v *catalog.View) string {
	hasDuty := func(e catalog.Entry) bool { return e.Duty == catalog.DutyActive }
	if slices.ContainsFunc(v.Rivals(x.name).Of(x.Self), hasDuty) || x.cfg.Load().Follows {
		x.activeDefinition.Store("")
	} else if active, found := v.Rivals(x.name).ActiveNode(); found {
		x.activeDefinition.Store(publish.DefinitionText(v, x.name, active))
	}
	text, _ := x.activeDefinition.Load().(string)
	return text
}
