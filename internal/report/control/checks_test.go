package control

import (
	"bytes"
	"context"
	"encoding/json"
	"log/slog"
	"net/http"
	"os"
	"reflect"
	"regexp"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
)

func TestControlRequests(t *testing.T) {
	n := newFakeNode(t)
	h := newHandler(partsOf(n), noLog)
	for _, c := range []struct {
		method, target, body string
		status               int
		want                 string // the response, or its beginning if this ends in …
	}{
		{"GET", "/v1/attributes", "", 200, `{"attributes":[{"name":"node_lifetime","value":"10"},{"name":"log_level","value":"info"}]}`},
		{"GET", "/v1/attributes/log_level", "", 200, `{"name":"log_level","value":"info"}`},
		{"GET", "/v1/attributes/port", "", 404, `{"error":"no attribute \"port\""}`},
		{"PUT", "/v1/attributes/log_level", `{"value":"debug"}`, 200, `{"name":"log_level","value":"debug"}`},
		{"PUT", "/v1/attributes/log_level", `{"value":""}`, 400, `{"error":"log_level: expected a value"}`},
		{"PUT", "/v1/attributes/log_level", `{}`, 400, `{"error":"value: missing"}`},
		{"PUT", "/v1/attributes/log_level", `{"value":5}`, 400, `{"error":"value: unexpected JSON number"}`},
		{"PUT", "/v1/attributes/log_level", `{"value":"info","for":"15m"}`, 400, `{"error":"malformed body: unknown field \"for\""}`},
		{"PUT", "/v1/attributes/port", `{"value":"53"}`, 404, `{"error":"no attribute \"port\""}`},
		{"POST", "/v1/attributes/log_level", `{"value":"info"}`, 404, `{"error":"no request POST /v1/attributes/log_level"}`},

		{"DELETE", "/v1/dead", "", 200, `{"deleted":2}`},
		{"DELETE", "/v1/dead", `{"only":["10.0.0.9"]}`, 400, `{"error":"DELETE /v1/dead takes no body"}`},
		{"POST", "/v1/checks/web/run", `{"timeout":1}`, 400, `{"error":"POST /v1/checks/web/run takes no body"}`},
		{"GET", "/v1/records", `{"phrase":"web"}`, 400, `{"error":"GET /v1/records takes no body"}`},
		{"DELETE", "/v1/dead?all=1", "", 400, `{"error":"unknown parameter \"all\""}`},

		{"GET", "/v1/checks", "", 200, `{"checks":[{"name":"web","health":"healthy","interval":5,"timeout":2.5,"push":false}]}`},
		{"POST", "/v1/checks/WEB/run", "", 200, `{"name":"web","verdict":"bad","duration":0.5,"error":"refused"}`},
		{"POST", "/v1/checks/db/run", "", 404, `{"error":"no health check of db on this node"}`},
		{"POST", "/v1/checks/a%20b/run", "", 400, `{"error":"name \"a b\" has a character that is not allowed…`},
	} {
		status, response := request(h, c.method, c.target, c.body)
		start, open := strings.CutSuffix(c.want, "…")
		if status != c.status || response != c.want && !(open && strings.HasPrefix(response, start)) {
			t.Errorf("%s %s %s: got %d %s, want %d %s", c.method, c.target, c.body, status, response, c.status, c.want)
		}
	}
}

// No request can define or change a program. Every request with a body refuses a field
// that names one.
func TestNoRequestTakesACommand(t *testing.T) {
	n := newFakeNode(t)
	called := false
	n.before = func(context.Context, string, []string) error { called = true; return nil }
	h := newHandler(partsOf(n), noLog)

	before := n.View()
	for _, r := range []struct{ method, target, body string }{
		{"POST", "/v1/records", `{"records":[{"name":"a","ttl":1,"priority":"master","weight":1,%s}]}`},
		{"POST", "/v1/records", `{"records":[{"name":"a","ttl":1,"priority":"master","weight":1}],%s}`},
		{"POST", "/v1/nodes", `{"hosts":["a"],%s}`},
		{"PUT", "/v1/attributes/log_level", `{"value":"info",%s}`},
		{"POST", "/v1/checks/web/report", `{"verdict":"good",%s}`},
	} {
		for _, key := range []string{"command", "script", "on-activate", "on_activate", "OnActivate", "on-inactivate", "on-start", "init-script", "health-check", "hook-timeout", "notification", "path", "url"} {
			body := strings.Replace(r.body, "%s", `"`+key+`":["/bin/sh","-c","id"]`, 1)
			status, response := request(h, r.method, r.target, body)
			if status != http.StatusBadRequest || !strings.Contains(response, `unknown field \"`+key) {
				t.Errorf("%s %s %s: %d %s", r.method, r.target, body, status, response)
			}
		}
	}
	// There is no request for checks, hooks or the configuration itself.
	for _, key := range []string{"command", "script"} {
		for _, target := range []string{"/v1/checks", "/v1/checks/web", "/v1/hooks", "/v1/configuration"} {
			for _, method := range []string{"PUT", "POST", "PATCH"} {
				if status, response := request(h, method, target, `{"`+key+`":"id"}`); status != http.StatusNotFound {
					t.Errorf("%s %s: %d %s", method, target, status, response)
				}
			}
		}
	}
	if called || n.View() != before {
		t.Error("a refused request reached the node")
	}
}

// docs/reference/api.md documents every request and no other. A test of mrkmctl runs its examples
// against a real daemon.
func TestEveryRequestIsDocumented(t *testing.T) {
	text, err := os.ReadFile("../../../docs/reference/api.md")
	if err != nil {
		t.Fatal(err)
	}
	h := newHandler(partsOf(newFakeNode(t)), noLog)

	var documented []string
	for _, m := range regexp.MustCompile(`(?m)^### ([A-Z]+ /.*)$`).FindAllStringSubmatch(string(text), -1) {
		documented = append(documented, m[1])
	}
	for _, request := range h.patterns {
		if !slices.Contains(documented, request) {
			t.Errorf("docs/reference/api.md lacks the section ### %s", request)
		}
	}
	for _, request := range documented {
		if !slices.Contains(h.patterns, request) {
			t.Errorf("docs/reference/api.md has %s, which newHandler does not serve", request)
		}
	}
}

// The kinds come from the source, so a new one cannot be forgotten here.
func TestEveryEventIsDocumented(t *testing.T) {
	text, err := os.ReadFile("../../../docs/reference/api.md")
	if err != nil {
		t.Fatal(err)
	}
	source, err := os.ReadFile("event.go")
	if err != nil {
		t.Fatal(err)
	}
	kinds := regexp.MustCompile(`EventKind = "(.+?)"`).FindAllStringSubmatch(string(source), -1)
	if len(kinds) == 0 {
		t.Fatal("event.go declares no EventKind")
	}
	for _, kind := range kinds {
		if !strings.Contains(string(text), "`"+kind[1]+"`") {
			t.Errorf("the table of events in docs/reference/api.md lacks `%s`", kind[1])
		}
	}
}

func TestControlClient(t *testing.T) {
	n := newFakeNode(t)
	c, _ := serve(t, n)
	ctx := t.Context()
	if a, err := c.Attribute(ctx, "node_lifetime"); err != nil || a.Value != "10" {
		t.Errorf("attribute: %v, %v", a, err)
	}
	if _, err := c.Attribute(ctx, "a/b"); KindOf(err) != NotFound {
		t.Errorf("unknown attribute: %v", err)
	}
	if a, err := c.SetAttribute(ctx, "log_level", "warn"); err != nil || a != (Attribute{"log_level", "warn"}) {
		t.Errorf("set: %v, %v", a, err)
	}
	if n, err := c.ClearDead(ctx); n != 2 || err != nil {
		t.Errorf("clear: %d, %v", n, err)
	}
	if file, err := c.Configuration(ctx); err != nil || string(file) != "auth-key: secret\n" {
		t.Errorf("configuration: %q, %v", file, err)
	}
	if v, err := c.RunCheck(ctx, "Web"); err != nil || !reflect.DeepEqual(v, CheckResult{Name: "web", Result: "bad", Seconds: 0.5, Error: "refused"}) || v.Succeeded() {
		t.Errorf("check: %+v, %v", v, err)
	}
	if _, err := c.RunCheck(ctx, "db"); KindOf(err) != NotFound {
		t.Errorf("unknown check: %v", err)
	}
	if _, err := c.RunCheck(ctx, "a b"); KindOf(err) != Invalid {
		t.Errorf("invalid name: %v", err)
	}
}

// Secrets are in the response to one request and never in the log.
func TestSecretsAreNotLogged(t *testing.T) {
	var log bytes.Buffer
	n := newFakeNode(t)
	h := newHandler(partsOf(n), slog.New(slog.NewTextHandler(&log, &slog.HandlerOptions{Level: slog.LevelDebug})))

	if status, response := request(h, "GET", "/v1/configuration", ""); status != 200 || response != "auth-key: secret" {
		t.Errorf("%d %s", status, response)
	}
	request(h, "GET", "/v1/configuration?x=1", "")
	if strings.Contains(log.String(), "secret") {
		t.Errorf("the log has it: %s", &log)
	}
}

// A check may take longer than any other request, but it does not delay the end of the
// daemon.
func TestCheckOutlivesDeadlines(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := newFakeNode(t)
		var duration atomic.Int64
		duration.Store(int64(2400 * time.Millisecond))
		n.before = func(ctx context.Context, _ string, _ []string) error {
			select {
			case <-time.After(time.Duration(duration.Load())):
				return nil
			case <-ctx.Done():
				return context.Cause(ctx)
			}
		}
		c, stop := servePipe(t, n)
		if _, err := c.RunCheck(t.Context(), "web"); err != nil {
			t.Error(err)
		}
		const late = maxCheckTimeout + time.Second // the daemon is busy
		duration.Store(int64(late))
		h := newHandler(partsOf(n), noLog)
		start := time.Now()
		if status, response := request(h, "POST", "/v1/checks/web/run", ""); status != 200 || time.Since(start) != late {
			t.Errorf("%d %s after %v", status, response, time.Since(start))
		}
		// The client knows that the timeout of this check is 2.5 s, and gives up accordingly.
		start = time.Now()
		if _, err := c.RunCheck(t.Context(), "web"); err == nil || time.Since(start) != 2500*time.Millisecond+changeTimeout {
			t.Errorf("%v after %v", err, time.Since(start))
		}

		duration.Store(int64(time.Minute))
		ended := make(chan error, 1)
		go func() {
			_, err := c.RunCheck(context.Background(), "web")
			ended <- err
		}()
		synctest.Wait()
		start = time.Now()
		stop()
		if took := time.Since(start); took > time.Second {
			t.Errorf("stopping took %v", took)
		}
		if err := <-ended; err == nil || KindOf(err) != Unavailable || !strings.Contains(err.Error(), "murakumo is stopping") {
			t.Errorf("the client got %v", err)
		}
	})
}

func TestRunLimit(t *testing.T) {
	n := newFakeNode(t)
	started, finish := make(chan struct{}, maxRuns), make(chan struct{})
	n.before = func(context.Context, string, []string) error {
		started <- struct{}{}
		<-finish
		return nil
	}
	c, _ := serve(t, n)
	ended := make(chan error, maxRuns)
	for range maxRuns {
		go func() {
			_, err := c.RunCheck(context.Background(), "web")
			ended <- err
		}()
	}
	for range maxRuns {
		<-started
	}
	if _, err := c.RunCheck(t.Context(), "web"); KindOf(err) != Unavailable || !strings.Contains(err.Error(), "8 checks are running on demand already") {
		t.Errorf("one more: %v", err)
	}
	close(finish)
	for range maxRuns {
		if err := <-ended; err != nil {
			t.Error(err)
		}
	}
}

func TestEventJSON(t *testing.T) {
	e := Event{Kind: EventHook, Time: time.Unix(0, 0).UTC(), Transition: &Transition{
		Name: "web", Address: self, Kind: "activity", Status: "active", Previous: "inactive", Reason: "failover", Number: 3, Outcome: "timed out", Seconds: 60, Error: "too long",
	}}
	got, err := json.Marshal(e)
	want := `{"time":"1970-01-01T00:00:00Z","transition":{"name":"web","address":"10.0.0.133","kind":"activity","status":"active","previous":"inactive","reason":"failover","number":3,"outcome":"timed out","duration":60,"error":"too long"}}`
	if string(got) != want || err != nil {
		t.Errorf("got %s, %v\nwant %s", got, err, want)
	}
	if got, want := e.String(), "10.0.0.133 web: hook for active: timed out after 60 s (transition 3): too long"; got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}
