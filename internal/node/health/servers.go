package health

import (
	"context"
	"net/netip"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"murakumo/internal/config"
	"murakumo/internal/host/systemd"
	"murakumo/internal/host/vip"
	"murakumo/internal/lib/ports"
)

// This file runs a check at once when the process behind its port ends. That only adds a check: the
// regular ones go on, whatever is not found here or takes long.

// serverWatch is the wait for the end of one process.
type serverWatch struct {
	pid     int // 0: this daemon may not see it
	servers []ports.Server
	cancel  context.CancelFunc
	isOver  atomic.Bool
}

// WatchServers watches the servers of the services that only move virtual IPs, until ctx is done.
// Other services keep the pace of their checks, because a needless move costs them more.
func (c *Checks) WatchServers(ctx context.Context, cfg func() *config.Config) error {
	var running sync.WaitGroup
	defer running.Wait()
	var watches []*serverWatch
	for {
		select {
		case <-ctx.Done():
			return nil
		case <-c.NewServer:
		}
		var unwatched []ports.Server
		watches, unwatched = keepWatches(watches, c.testedServers(cfg()))
		for pid, servers := range ports.Masters(ctx, unwatched) {
			watchCtx, cancel := context.WithCancel(ctx)
			w := &serverWatch{pid: pid, servers: servers, cancel: cancel}
			watches = append(watches, w)
			if pid != 0 {
				running.Go(func() { c.watch(watchCtx, w, cfg) })
			}
		}
		select {
		case <-ctx.Done():
		case <-time.After(settleTime):
		}
	}
}

// keepWatches ends the watches that have no tested server, and returns the others, and the servers without one.
func keepWatches(all []*serverWatch, tested []ports.Server) (kept []*serverWatch, unwatched []ports.Server) {
	isWatched := map[ports.Server]bool{}
	for _, w := range all {
		if w.isOver.Load() || !slices.ContainsFunc(w.servers, func(s ports.Server) bool { return slices.Contains(tested, s) }) {
			w.cancel()
			continue
		}
		kept = append(kept, w)
		for _, s := range w.servers {
			isWatched[s] = true
		}
	}
	return kept, slices.DeleteFunc(tested, func(s ports.Server) bool { return isWatched[s] })
}

// watch waits for the end of a process, and then runs the checks of its servers.
func (c *Checks) watch(ctx context.Context, w *serverWatch, cfg func() *config.Config) {
	unit, ran := systemd.UnitOf(w.pid), systemd.Now()
	c.Log.Debug("watching the process of a checked port", "address", w.servers[0].At, "pid", w.pid, "unit", unit)
	if ports.AwaitEnd(ctx, w.pid, w.servers) != nil {
		return
	}
	staysDown := c.staysDown(ctx, unit, ran)
	w.isOver.Store(true)
	if staysDown {
		c.Log.Info("the process of a checked port has ended; checking at once", "address", w.servers[0].At, "pid", w.pid)
	}
	for _, q := range c.quickChecks(cfg()) {
		if slices.ContainsFunc(w.servers, q.tests) {
			q.isServerKnown.Store(false)
			if staysDown {
				q.CheckNow()
			}
		}
	}
}

// staysDown reports whether the end of a process is known to be no restart of its unit. A check at
// once would see each restart, and so move the service for all that outlast confirm-after.
func (c *Checks) staysDown(ctx context.Context, unit string, ran systemd.Moment) bool {
	if unit == "" || !systemd.Runs() {
		return true
	}
	ctx, cancel := context.WithTimeout(ctx, showTimeout)
	defer cancel()
	c.askingSystemd.Lock()
	defer c.askingSystemd.Unlock()
	isRestarted, err := systemd.IsRestarted(ctx, unit, ran)
	return err == nil && !isRestarted
}

// quickCheck is the check of a service that only moves virtual IPs.
type quickCheck struct {
	*healthCheck
	vips []config.VIP
}

func (c *Checks) quickChecks(cfg *config.Config) (all []quickCheck) {
	for _, d := range cfg.Duties {
		if h := c.Get(d.Name); h != nil && d.OnlyMovesVIPs() {
			all = append(all, quickCheck{h, d.VIPs})
		}
	}
	return all
}

// testedServers returns the sockets to which quick checks connect.
func (c *Checks) testedServers(cfg *config.Config) []ports.Server {
	checks := c.quickChecks(cfg)
	if len(checks) == 0 {
		return nil
	}
	return slices.DeleteFunc(ports.Servers(), func(s ports.Server) bool {
		return !slices.ContainsFunc(checks, func(q quickCheck) bool { return q.tests(s) })
	})
}

// tests reports whether the check may connect to a server of this host.
func (q quickCheck) tests(s ports.Server) bool {
	script := q.cfg.Load().Script
	return script != nil && slices.ContainsFunc(script.HostsAt(int(s.At.Port())), func(host string) bool {
		to, err := netip.ParseAddr(host)
		if err != nil { // a name can lead here
			return true
		}
		accepts := s.Accepts(netip.AddrPortFrom(to, s.At.Port()))
		if slices.ContainsFunc(q.vips, func(v config.VIP) bool { return v.Prefix.Addr() == to }) {
			return accepts || s.At.Addr().IsLoopback() // see onThisHost
		}
		return accepts && (to.IsLoopback() || vip.IsLocal(to))
	})
}
