package config

import (
	"slices"

	"murakumo/internal/config/tree"
)

// scriptManner is the key scripts: whether programs run as under keepalived.
var scriptManner = choice([]string{"murakumo", "keepalived"}, false, true)

// readScripts passes the key scripts of an alias on to its checks. It refuses the key where a takeover depends on the end
// of a hook.
func (l *loader) readScripts(given map[string]tree.Value, e *aliasEntry) {
	d := &e.duty
	if !d.KeepalivedScripts {
		return
	}
	hasHooks := len(slices.Concat(d.OnActivate, d.OnInactivate, d.OnFault, d.OnShutdown)) > 0
	if v := given["scripts"]; hasHooks && d.HookStyle != StyleVRRP {
		l.Problem(v.Place, v.Key, "needs hook-style: vrrp; with other styles, hosts depend on the end of a hook")
	}
	if v, ok := given["hook-timeout"]; ok && len(d.Verify) == 0 {
		l.Warning(v.KeyAt, v.Key, "has no effect with scripts: keepalived, whose hooks have no time limit: remove one of the keys")
	}
	if e.check.Script != nil {
		e.check.Script.Keepalived = true
	}
	for _, c := range d.RankChecks {
		if c.Script != nil {
			c.Script.Keepalived = true
		}
	}
}
