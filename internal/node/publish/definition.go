package publish

import (
	"murakumo/internal/core/catalog"
	"murakumo/internal/core/definition"
)

// Definition returns what a host publishes of its file for an alias.
func Definition(v *catalog.View, alias string, host catalog.Owner) definition.Definition {
	return definition.Parse(DefinitionText(v, alias, host))
}

// DefinitionText returns the [Definition] as it travels, or "" if the host lacks the alias.
func DefinitionText(v *catalog.View, alias string, host catalog.Owner) string {
	if entries := v.Name(alias).Of(host); len(entries) > 0 {
		return entries[0].Candidate().Definition
	}
	return ""
}
