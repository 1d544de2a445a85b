package sim

import "murakumo/internal/core/problem"

// This file stands in for the parts that a simulated host lacks, and that raise hindrances.

// LoseBackend leaves the listener in front of the service without a backend, or gives it one again.
// The host knows of that, and its health check passes.
func (h *Host) LoseBackend(isLost bool) {
	p := problem.NoBackend.With(problem.Backends{Listener: "front", Detail: "10.0.0.9:80: timed out", Repair: "Repair it."})
	p.Fails = []string{Service}
	h.lacksBackend.Store(isLost)
	h.Report(isLost, p)
}

// LoseHook removes the program of on-activate, or brings it back. The host knows of that.
func (h *Host) LoseHook(isLost bool) {
	h.FailHooks(isLost)
	h.Report(isLost, problem.NoActivate.With(problem.Hook{Alias: Service, Detail: "no such file"}))
}

// Report raises or clears a problem, as any part of the daemon would. It outlasts a restart.
func (h *Host) Report(isThere bool, p problem.Problem) {
	h.raised.Report(isThere, p)
	if running := h.process(); running != nil {
		running.Local.Look.Set()
	}
}

// ServesClients reports whether the clients that reach this host get the service.
func (h *Host) ServesClients() bool { return h.Works() && !h.lacksBackend.Load() }
