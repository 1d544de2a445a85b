package control

import (
	"cmp"
	"context"
	"net/http"
	"net/netip"
	"net/url"
	"time"

	"murakumo/internal/report/doctor"
	"murakumo/internal/report/why"
)

// parseSubject accepts a name, an address with or without a port, and "" for the whole cluster.
func parseSubject(text string) (string, error) {
	if _, err := netip.ParseAddr(text); err == nil || text == "" {
		return text, nil
	}
	if _, err := netip.ParseAddrPort(text); err == nil {
		return text, nil
	}
	if _, err := parseName(text); err != nil {
		return "", &Error{Invalid, err}
	}
	return text, nil
}

func (h *handler) why(_ http.ResponseWriter, r *http.Request) (any, error) {
	name, err := parseSubject(r.PathValue("name"))
	if err != nil {
		return nil, err
	}
	return h.node.Past.Why(r.Context(), name)
}

// Why explains an alias, a host, an address or a listener, or the whole cluster ("").
func (c *Client) Why(ctx context.Context, name string) (a why.Answer, err error) {
	if name, err = parseSubject(name); err != nil {
		return a, err
	}
	err = c.call(ctx, readTimeout, http.MethodGet, "/v1/why/"+url.PathEscape(cmp.Or(name, "all")), nil, &a)
	return a, err
}

func (h *handler) incidents(_ http.ResponseWriter, r *http.Request) (any, error) {
	name, err := parseSubject(r.FormValue("alias"))
	if err != nil {
		return nil, err
	}
	var since time.Time
	if text := r.FormValue("since"); text != "" {
		if since, err = time.Parse(time.RFC3339, text); err != nil {
			return nil, Errorf(Invalid, "since: expected a time such as 2026-03-01T03:00:00Z, found %q", text)
		}
	}
	var story why.Story
	switch text := r.FormValue("story"); text {
	case "", "all":
	case "none":
		story.None = true
	default:
		if story.At, err = time.Parse(time.RFC3339, text); err != nil {
			return nil, Errorf(Invalid, "story: expected all, none, or a time such as 2026-03-01T03:00:07Z, found %q", text)
		}
	}
	return h.node.Past.Recount(r.Context(), name, since, story)
}

// Incidents returns what happened since a time to what [Client.Why] takes.
func (c *Client) Incidents(ctx context.Context, alias string, since time.Time, story why.Story) (h why.History, err error) {
	if alias, err = parseSubject(alias); err != nil {
		return h, err
	}
	query := url.Values{"alias": {alias}, "since": {since.UTC().Format(time.RFC3339)}}
	if story.None {
		query.Set("story", "none")
	} else if !story.At.IsZero() {
		query.Set("story", story.At.UTC().Format(time.RFC3339))
	}
	err = c.call(ctx, readTimeout, http.MethodGet, "/v1/incidents?"+query.Encode(), nil, &h)
	return h, err
}

type problemsResponse struct {
	Problems []doctor.Finding `json:"problems"`
	Unknown  []doctor.Finding `json:"unknown,omitempty"`
}

func (h *handler) problems(_ http.ResponseWriter, r *http.Request) (any, error) {
	response := problemsResponse{Problems: []doctor.Finding{}}
	for _, f := range h.node.Survey.Problems(r.Context()) {
		if f.Unknown {
			response.Unknown = append(response.Unknown, f)
		} else {
			response.Problems = append(response.Problems, f)
		}
	}
	return response, nil
}

// Problems returns what is wrong with the cluster, the worst first.
func (c *Client) Problems(ctx context.Context) ([]doctor.Finding, error) {
	var response problemsResponse
	err := c.call(ctx, readTimeout, http.MethodGet, "/v1/problems", nil, &response)
	return append(response.Problems, response.Unknown...), err
}

func (h *handler) doctor(_ http.ResponseWriter, r *http.Request) (any, error) {
	return h.node.Survey.Doctor(r.Context())
}

// Doctor looks for what is wrong with the cluster.
func (c *Client) Doctor(ctx context.Context) (d doctor.Diagnosis, err error) {
	err = c.call(ctx, changeTimeout, http.MethodGet, "/v1/doctor", nil, &d)
	return d, err
}
