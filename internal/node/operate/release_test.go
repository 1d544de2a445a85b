package operate

import (
	"bytes"
	"compress/flate"
	"encoding/json"
	"io"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"murakumo/internal/cluster/call"
	"murakumo/internal/report/doctor"
	"murakumo/internal/report/why"
	"murakumo/internal/testkit/compat"
)

// During an upgrade, hosts of both releases ask each other. What the first release sent means the same here, and nothing
// of it is lost.
func TestReleasedRequests(t *testing.T) {
	for name, b := range compat.Direct(t, "") {
		kind, of, _ := strings.Cut(name, "-")
		var content []byte
		var value any
		switch kind {
		case "question": // after the head of the call
			content, value = b[bytes.IndexByte(b, '{'):], new(json.RawMessage)
			if of == "hold" {
				value = &struct {
					Hold holdArgs `json:"hold"`
				}{}
			}
			if !slices.ContainsFunc(call.Declarations(), func(d call.Declaration) bool { return d.Name == of }) {
				t.Errorf("%s is not declared", content)
			}
		case "result": // after kind, number, place and count
			var err error
			if content, err = io.ReadAll(flate.NewReader(bytes.NewReader(b[11:]))); err != nil {
				t.Fatalf("%s: %v", name, err)
			}
			value = map[string]any{"why": new(why.Report), "measure": new(doctor.Report), "clock": new(time.Time), "nonce": new(string), "hold": new(string)}[of]
		default:
			continue // see packages arbiter and exclusive
		}
		if err := json.Unmarshal(content, value); err != nil {
			t.Errorf("%s: %v: %s", name, err, content)
			continue
		}
		now, _ := json.Marshal(value)
		var old, again any
		if json.Unmarshal(content, &old) != nil || json.Unmarshal(now, &again) != nil || !hasAll(again, old) {
			t.Errorf("%s: got %s, in the release %s", name, now, content)
		}
	}
}

// hasAll reports whether the fields of an earlier release are in a JSON value.
func hasAll(now, old any) bool {
	fields, ok := old.(map[string]any)
	if !ok {
		return reflect.DeepEqual(now, old)
	}
	present, ok := now.(map[string]any)
	for key, value := range fields {
		ok = ok && hasAll(present[key], value)
	}
	return ok
}
