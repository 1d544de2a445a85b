package survey

import (
	"murakumo/internal/config"
	"murakumo/internal/core/definition"
)

// This file has the definitions of services that a host sends.

// The facts of a host have at most toldDefinitions. mrkmctl doctor compares maxDefinitions.
const toldDefinitions, maxDefinitions = 100, 1000

// definitions returns [doctor.Facts.Definitions] for some aliases, first for those with one active host.
func definitions(cfg *config.Config, most int) map[string]definition.Definition {
	hasDuty := map[string]bool{}
	for _, d := range cfg.Duties {
		hasDuty[d.Name] = true
	}
	all := map[string]definition.Definition{"": cfg.ClusterDefinition()}
	for _, wantsDuty := range []bool{true, false} {
		for _, a := range cfg.Aliases {
			if hasDuty[a.Name] == wantsDuty && len(all) <= most {
				all[a.Name] = cfg.Definition(a)
			}
		}
	}
	return all
}
