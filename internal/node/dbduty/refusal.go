package dbduty

import (
	"cmp"

	"murakumo/internal/database"
	"murakumo/internal/database/product"
	"murakumo/internal/database/rules"
	"murakumo/internal/report/control"
)

// explain puts the refusal of an order into words. It returns nil for NoRefusal.
func (o Orders) explain(refusal rules.Refusal, s rules.State) error {
	alias := o.name
	refuse := func(format string, args ...any) error { return control.Errorf(control.Conflict, format, args...) }
	switch refusal {
	case rules.NoRefusal:
		return nil
	case rules.RefusedNoStatus:
		return refuse("the database of %s cannot be used: %s", alias, cmp.Or(s.Wait.Why, "it does not respond"))
	case rules.RefusedAdopted:
		return refuse("the data of %[1]s were chosen already; mrkmctl why %[1]s shows where they are", alias)
	case rules.RefusedNoData:
		p := product.Of(o.cfg.Kind)
		return refuse("%s has no data of %s: run this on the host that has them, or %s", o.cfg.Data, p.Name, p.Create)
	case rules.RefusedNoResponse:
		return refuse("the data of %s cannot be chosen yet, because the server has not responded to this daemon: "+
			"run this command again in a moment", alias)
	case rules.RefusedUnusable:
		return refuse("the data of %s cannot be chosen yet, because the server runs and this daemon cannot use it: %s",
			alias, s.Wait.Why)
	case rules.RefusedStopped:
		reason := ""
		if s.Wait.Why != "" {
			reason = " (" + s.Wait.Why + ")"
		}
		if s.Server.Presence != database.Absent {
			return refuse("the server with the data of %s is not available%s: see whether it runs and accepts connections, "+
				"and run this command again", alias, reason)
		}
		return refuse("the server with the data of %s does not run%s: start it, and run this command again", alias, reason)
	case rules.RefusedNotAdopted:
		return refuse("%s", explainNotAdopted(alias, s))
	case rules.RefusedPrimary:
		return refuse("this host is the primary of %[1]s: move it first with mrkmctl move %[1]s", alias)
	case rules.RefusedIncomplete:
		return refuse("this host has no complete copy of the data of %[1]s: mrkmctl why %[1]s shows which host has one", alias)
	case rules.RefusedFollows:
		return refuse("the server of this host follows the primary of %[1]s, so it has no other data. "+
			"If you have restored a backup here, it has caught up again: restore it without the settings of replication. "+
			"To make this host the primary, run mrkmctl move %[1]s", alias)
	case rules.RefusedFirstAdoption:
		return refuse("%[1]s has no data to replace yet: run mrkmctl adopt %[1]s", alias)
	case rules.RefusedNothingToLose:
		return refuse("this host does not wait for data of %[1]s that only others have: "+
			"mrkmctl why %[1]s shows which host does", alias)
	}
	return refuse("the database of %s refuses this order", alias)
}
