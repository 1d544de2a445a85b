package control

import (
	"context"
	"net/http"
	"net/url"
	"time"

	"murakumo/internal/core/problem"
)

// Check is a health check of this node.
type Check struct {
	Name   string `json:"name"`
	Health Health `json:"health"`
	// Interval and Timeout are seconds. For a check that takes reports (Push), Timeout
	// is its ttl.
	Interval float64 `json:"interval"`
	Timeout  float64 `json:"timeout"`
	Push     bool    `json:"push"`
	// Last is the last result of the scheduled check, nil before the first one.
	Last *CheckResult `json:"last,omitempty"`
}

// CheckResult is the result of one run of a health check.
type CheckResult struct {
	Name    string    `json:"name"`
	Result  string    `json:"verdict"`         // good, bad, or unknown: the check cannot tell whether the service works
	Time    time.Time `json:"time,omitzero"`   // of its start, by this node's clock
	Seconds float64   `json:"duration"`        // how long it took
	Error   string    `json:"error,omitempty"` // why it failed
	// Faults are the precise causes that the driver of a database has found.
	Faults problem.Faults `json:"faults,omitempty"`
	// Primary reports that it failed because the database is a primary, and the check expects a replica.
	Primary bool `json:"primary,omitempty"`
	// Replica reports the reverse. It stays on its host.
	Replica bool `json:"-"`
}

// Succeeded reports whether the check found the service working.
func (r CheckResult) Succeeded() bool { return r.Result == Good }

type checksResponse struct {
	Checks []Check `json:"checks"`
}

// reportBody is the body of POST /v1/checks/NAME/report.
type reportBody struct {
	Result string `json:"verdict"`
}

const (
	// maxRuns limits the checks that run on demand at once. Each can take five minutes,
	// and other commands need connections too.
	maxRuns = 8
	// maxCheckTimeout is the longest timeout that a check can have.
	maxCheckTimeout = 300 * time.Second
)

func (h *handler) listChecks(http.ResponseWriter, *http.Request) (any, error) {
	return checksResponse{h.node.Daemon.Checks()}, nil
}

func (h *handler) runCheck(w http.ResponseWriter, r *http.Request) (any, error) {
	name, err := parseName(r.PathValue("name"))
	if err != nil {
		return nil, &Error{Invalid, err}
	}
	if err := refuseBody(r); err != nil {
		return nil, err
	}
	select {
	case h.runs <- struct{}{}:
		defer func() { <-h.runs }()
	default:
		return nil, Errorf(Unavailable, "%d checks are running on demand already; wait until one of them ends", maxRuns)
	}
	// The server's write deadline is too short for a check. (A test's recorder has no
	// deadline; the error does not matter.)
	_ = http.NewResponseController(w).SetWriteDeadline(time.Now().Add(maxCheckTimeout + requestTimeout))
	ctx, cancel := h.untilShutdown(r.Context())
	defer cancel()
	return h.node.Services.RunCheck(ctx, name)
}

// untilShutdown returns a context that also ends when the server stops. A check that
// takes minutes must not delay the end of the daemon.
func (h *handler) untilShutdown(ctx context.Context) (context.Context, context.CancelFunc) {
	ctx, cancel := context.WithCancelCause(ctx)
	done := make(chan struct{})
	go func() {
		select {
		case <-h.stopping:
			cancel(Errorf(Unavailable, "murakumo is stopping"))
		case <-done:
		}
	}()
	return ctx, func() { close(done); cancel(nil) }
}

// report passes on the result that an application reports. Applications do that every
// few seconds, so a success is not logged. The check logs what a report changes.
func (h *handler) report(_ http.ResponseWriter, r *http.Request) (any, error) {
	name, err := parseName(r.PathValue("name"))
	if err != nil {
		return nil, &Error{Invalid, err}
	}
	var body reportBody
	if err := readJSON(r, &body); err != nil {
		return nil, err
	}
	if body.Result != Good && body.Result != Bad {
		return nil, Errorf(Invalid, "verdict: expected good or bad, found %q", body.Result)
	}
	return unlogged{}, h.node.Services.Report(r.Context(), name, body.Result == Good)
}

func (h *handler) runHook(_ http.ResponseWriter, r *http.Request) (any, error) {
	name, err := parseName(r.PathValue("name"))
	if err != nil {
		return nil, &Error{Invalid, err}
	}
	if err := refuseBody(r); err != nil {
		return nil, err
	}
	return struct{}{}, h.node.Services.RunHook(r.Context(), name)
}

// RunHook forgets that hooks of an alias failed, see [Node].RunHook.
func (c *Client) RunHook(ctx context.Context, name string) error {
	name, err := parseName(name)
	if err != nil {
		return &Error{Invalid, err}
	}
	return c.call(ctx, changeTimeout, http.MethodPost, "/v1/hooks/"+url.PathEscape(name)+"/run", nil, nil)
}

// Checks returns the health checks of the node.
func (c *Client) Checks(ctx context.Context) ([]Check, error) {
	var response checksResponse
	err := c.call(ctx, readTimeout, http.MethodGet, "/v1/checks", nil, &response)
	return response.Checks, err
}

// RunCheck runs a health check now and returns its result. It waits for as long as the
// check itself may take.
func (c *Client) RunCheck(ctx context.Context, name string) (CheckResult, error) {
	name, err := parseName(name)
	if err != nil {
		return CheckResult{}, &Error{Invalid, err}
	}
	checks, err := c.Checks(ctx)
	if err != nil {
		return CheckResult{}, err
	}
	timeout := maxCheckTimeout
	for _, known := range checks {
		if known.Name == name {
			timeout = time.Duration(known.Timeout * float64(time.Second))
		}
	}
	var result CheckResult
	err = c.call(ctx, timeout+changeTimeout, http.MethodPost, "/v1/checks/"+url.PathEscape(name)+"/run", nil, &result)
	return result, err
}

// Report reports whether the service behind an alias works. The health check of the
// alias must be one that takes reports.
func (c *Client) Report(ctx context.Context, name string, success bool) error {
	name, err := parseName(name)
	if err != nil {
		return &Error{Invalid, err}
	}
	body := reportBody{"bad"}
	if success {
		body.Result = "good"
	}
	return c.call(ctx, changeTimeout, http.MethodPost, "/v1/checks/"+url.PathEscape(name)+"/report", body, nil)
}
