package exclusive

import (
	"reflect"
	"testing"

	"murakumo/internal/core/lease"
	"murakumo/internal/testkit/compat"
)

// A renamed field must not change what hosts send about leases.
func TestExplicitJSON(t *testing.T) {
	for _, field := range compat.ImplicitJSON(reflect.TypeFor[lease.Message]()) {
		t.Errorf("%s needs a concrete type, and a name in a json tag", field)
	}
}
