package config

import (
	"murakumo/internal/config/tree"
	"murakumo/internal/core/catalog"
)

// siteName is the name of a site, in any case.
var siteName = textBy("a name", func(l *loader, v tree.Value, into *string) {
	text, ok := l.Text(v, "the name of a site")
	if !ok {
		return
	}
	site := catalog.LowerName(text)
	if err := catalog.ValidSite(site); err != nil {
		l.Problem(v.Place, v.Key, "%s", err)
		return
	}
	*into = site
})
