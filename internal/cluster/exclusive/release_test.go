package exclusive

import (
	"encoding/json"
	"reflect"
	"testing"

	"murakumo/internal/core/lease"
	"murakumo/internal/testkit/compat"
)

// During an upgrade, hosts of both releases ask each other for promises.
func TestReleasedPromises(t *testing.T) {
	for name, b := range compat.Direct(t, "lease-") {
		m, err := unpack(b)
		if err != nil || b[0] != forLease {
			t.Errorf("%s: %q, %v", name, b, err)
			continue
		}
		now, _ := json.Marshal(m)
		var old, again map[string]any
		if json.Unmarshal(b[1:], &old) != nil || json.Unmarshal(now, &again) != nil || !reflect.DeepEqual(old, again) {
			t.Errorf("%s: got %s, in the release %s", name, now, b[1:])
		}
	}
}

// A renamed field must not change what hosts send about leases.
func TestExplicitJSON(t *testing.T) {
	for _, field := range compat.ImplicitJSON(reflect.TypeFor[lease.Message]()) {
		t.Errorf("%s needs a concrete type, and a name in a json tag", field)
	}
}
