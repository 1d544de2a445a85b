package duty

import (
	"net/netip"
	"path/filepath"
	"slices"

	"murakumo/internal/cluster/exclusive"
	"murakumo/internal/config"
	"murakumo/internal/core/catalog"
	"murakumo/internal/database"
	"murakumo/internal/database/product"
	"murakumo/internal/database/worker"
	"murakumo/internal/report/journal"
)

// newServer returns the driver of the product that the configuration names.
func (x *Duty) newServer(cfg *config.Database, keptSynchronous func() bool, onProgress func(done, total uint64)) product.Server {
	o := database.ServerOptions{
		Alias:       x.name,
		DataDir:     cfg.Data,
		ConfigFile:  cfg.Config,
		Self:        x.Self,
		Unit:        cfg.Unit,
		Command:     cfg.Program,
		Synchronous: cfg.Synchronous,
		StateDir:    filepath.Dir(x.State.Path),
		Log:         x.Log,
		Keys:        func() []string { return x.cfg.Load().PasswordKeys(x.Config().AuthKeys) },
		OtherHosts:  func() []netip.Addr { return exclusive.Others(x.Catalog.View(), x.name) },
		VIPs: func() (all []netip.Addr) {
			for _, v := range x.cfg.Load().VIPs {
				all = append(all, v.Prefix.Addr())
			}
			return all
		},
		IsOnlyCandidate: func() bool {
			return !slices.ContainsFunc(exclusive.Candidates(x.Catalog.View(), x.name), func(e catalog.Entry) bool {
				return e.Owner != x.Self && !e.Drained && !e.Candidate().Reserved
			})
		},
		OnCopyStart: func(directory string) {
			why := "copies the data of the primary, and keeps the earlier ones in " + directory
			x.Journal.Add(journal.Entry{Event: journal.Copying, Alias: x.name, Why: why})
		},
		OnOldCopyDeleted: func(what string) {
			x.Journal.Add(journal.Entry{Event: journal.Copying, Alias: x.name, Why: what})
		},
		OnKill: func(why string) {
			x.Journal.Add(journal.Entry{Event: journal.ServerKilled, Alias: x.name, Why: why})
		},
		OnProgress:      onProgress,
		KeptSynchronous: keptSynchronous,
	}
	if x.NewServer != nil {
		return x.NewServer(o)
	}
	o.Workers = worker.Workers{Kind: cfg.Kind, ServerOptions: o, IsRestarting: x.restarts.Load}
	return product.Of(cfg.Kind).New(o)
}
