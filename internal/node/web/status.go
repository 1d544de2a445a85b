package web

import (
	"fmt"
	"net/http"
	"slices"
	"strings"

	"murakumo/internal/core/catalog"
	"murakumo/internal/core/roster"
)

// This file responds to the health probes of other load balancers: /active/NAME and /serves/NAME.
// It reads one view of the table, takes no lock, and asks no other host.

// statusQuestion is the first part of the path of a probe.
type statusQuestion string

const (
	askActive statusQuestion = "active" // mrkmctl list shows this host as Active
	askServes statusQuestion = "serves" // clients of the name belong here, and the service works
)

// statusRequest returns what a path asks, and whether it is the path of a probe.
func statusRequest(path string) (q statusQuestion, name string, ok bool) {
	first, name, ok := strings.Cut(strings.TrimPrefix(path, "/"), "/")
	q = statusQuestion(first)
	return q, catalog.LowerName(name), ok && (q == askActive || q == askServes)
}

// status responds to a probe. Any Host header will do: load balancers send none, or the name of
// the service.
func (s *Server) status(w http.ResponseWriter, r *http.Request, q statusQuestion, name string) {
	// A restart would close an idle connection, perhaps just under the next probe.
	w.Header().Set("Connection", "close")
	if !slices.Contains([]string{http.MethodGet, http.MethodHead, http.MethodOptions}, r.Method) {
		w.Header().Set("Allow", "GET, HEAD, OPTIONS")
		http.Error(w, "use GET, HEAD or OPTIONS", http.StatusMethodNotAllowed)
		return
	}
	// Without the records of its peers, a backup would take itself for the best host.
	<-s.Complete
	code, text := probeStatus(s.Node.Daemon.View(), q, name, s.Failing(name))
	w.Header().Set("Content-Type", "text/plain; charset=utf-8")
	w.WriteHeader(code)
	fmt.Fprintln(w, text)
}

// probeStatus returns the HTTP status of this host for an alias, and a line for people. failing
// reports that the check of the alias fails here.
func probeStatus(v *catalog.View, q statusQuestion, name string, failing bool) (code int, text string) {
	service := roster.ServiceOf(v, name, nil)
	own, published := service.Candidate(v.Self())
	switch {
	case slices.ContainsFunc(service.Ignored, func(h roster.Host) bool { return h.Own }):
		return http.StatusServiceUnavailable, "ignored: the name belongs to other hosts"
	case !published:
		return http.StatusNotFound, "this host has no such alias: mrkmctl list lists them"
	case q == askActive && own.Role == roster.Active:
		return http.StatusOK, own.Role.String()
	case q == askActive:
		return http.StatusServiceUnavailable, own.Role.String()
	case !failing && getsClients(own, v.Name(name)):
		return http.StatusOK, "serves"
	}
	return http.StatusServiceUnavailable, "does not serve"
}

// getsClients reports whether clients of a name belong on a host. It does not look at Healthy: an
// active host withholds that for a moment when it meets its peers, and keeps its clients.
func getsClients(c roster.Candidate, name *catalog.Name) bool {
	if c.Form != roster.Single {
		return isAnswer(c, name)
	}
	// DNS answers a standby only with dns: healthy, and then even a drained one.
	return c.Role == roster.Active || !c.Drained && isAnswer(c, name)
}

// isAnswer reports whether DNS answers the name with the address of a host: its record is active,
// and no active one has a better priority.
func isAnswer(c roster.Candidate, name *catalog.Name) (found bool) {
	for _, e := range name.Answers() {
		if e.Active && e.Priority < c.Priority {
			return false
		}
		found = found || e.Active && e.Owner == c.Address && e.Addr == c.Address
	}
	return found
}
