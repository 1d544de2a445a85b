package control

import (
	"context"
	"encoding/json"
	"net/http"
	"net/http/httptest"
	"net/url"
	"strings"
	"testing"

	"murakumo/internal/testkit/badnames"
)

// No request with an invalid name reaches the node or succeeds, however the name is
// encoded.
func TestInvalidNames(t *testing.T) {
	node := newFakeNode(t)
	arrived := ""
	node.before = func(_ context.Context, what string, args []string) error {
		arrived = what + " " + strings.Join(args, " ")
		return nil
	}
	h := newHandler(partsOf(node), noLog)
	request := func(method, path, body string) {
		t.Helper()
		// http.NewRequest would refuse some of these names, but a client need not use
		// it.
		r := &http.Request{Method: method, URL: &url.URL{Path: path}, Header: http.Header{}, Proto: "HTTP/1.1", ProtoMajor: 1, ProtoMinor: 1}
		r.Body = http.NoBody
		if body != "" {
			r.Body = readCloser{strings.NewReader(body)}
		}
		w := httptest.NewRecorder()
		h.ServeHTTP(w, r)
		if w.Code < 300 || arrived != "" || len(node.reports)+len(node.hosts) > 0 {
			t.Errorf("%s %q %q: status %d, the node got %q %q %q", method, path, body, w.Code, arrived, node.reports, node.hosts)
			arrived, node.reports, node.hosts = "", nil, nil
		}
	}
	// These are not valid names, but valid hosts: an address, and a name with a port.
	hosts := map[string]bool{"a:53": true, "fe80::1%eth0": true}
	for _, name := range append(badnames.All(t), "") {
		coded, err := json.Marshal(name) // replaces invalid UTF-8 by U+FFFD
		if err != nil {
			t.Fatal(err)
		}
		raw := `"` + strings.NewReplacer(`\`, `\\`, `"`, `\"`).Replace(name) + `"`
		for _, n := range []string{string(coded), raw} {
			request("POST", "/v1/records", `{"records":[{"name":`+n+`,"ttl":60,"priority":"master","weight":1}]}`)
			if !hosts[name] {
				request("POST", "/v1/nodes", `{"hosts":[`+n+`]}`)
			}
		}
		if name == "" {
			continue
		}
		request("DELETE", "/v1/records/"+name, "")
		request("DELETE", "/v1/records/web,"+name, "")
		request("POST", "/v1/checks/"+name+"/report", `{"verdict":"good"}`)
		if !hosts[name] {
			request("DELETE", "/v1/nodes/"+name, "")
		}
	}
	// The same requests reach the node with a valid name.
	for _, path := range []string{"/v1/records/web", "/v1/nodes/web"} {
		h.ServeHTTP(httptest.NewRecorder(), httptest.NewRequest("DELETE", path, nil))
		if arrived == "" {
			t.Errorf("DELETE %s did not arrive", path)
		}
		arrived = ""
	}
	for path, body := range map[string]string{
		"/v1/records":          `{"records":[{"name":"web","ttl":60,"priority":"master","weight":1}]}`,
		"/v1/nodes":            `{"hosts":["web"]}`,
		"/v1/checks/db/report": `{"verdict":"good"}`,
	} {
		h.ServeHTTP(httptest.NewRecorder(), httptest.NewRequest("POST", path, strings.NewReader(body)))
		if arrived == "" && len(node.reports) == 0 {
			t.Errorf("POST %s did not arrive", path)
		}
		arrived, node.reports = "", nil
	}
}

type readCloser struct{ *strings.Reader }

func (readCloser) Close() error { return nil }

// The client refuses these names without a request.
func TestClientRefusesInvalidNames(t *testing.T) {
	c := NewClient("/nowhere/socket")
	for _, name := range badnames.All(t) {
		for what, err := range map[string]error{
			"DeleteRecords": c.DeleteRecords(t.Context(), name),
			"Report":        c.Report(t.Context(), name, true),
		} {
			if err == nil || strings.Contains(err.Error(), "/nowhere/socket") {
				t.Errorf("%s %q: %v", what, name, err)
			}
		}
	}
}

// TestPhraseOfWildcard: mrkmctl list takes the name of a wildcard as -A does.
func TestPhraseOfWildcard(t *testing.T) {
	p, err := ParsePhrase("*.apps")
	if err != nil || !p.Match(Record{Name: "*.apps"}) || p.Match(Record{Name: "db.apps"}) {
		t.Errorf("the phrase is %v, %v", p.re, err)
	}
}
