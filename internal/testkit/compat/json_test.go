package compat

import (
	"net/netip"
	"reflect"
	"slices"
	"testing"
)

func TestImplicitJSON(t *testing.T) {
	type inlined struct{ Deep int }
	type element struct {
		OnlyOption int `json:",omitempty"`
	}
	type message struct {
		inlined
		Named    netip.Addr `json:"named"`
		Unnamed  string
		Skipped  string                `json:"-"`
		Elements map[string][]*element `json:"elements"`
		Untyped  any                   `json:"untyped"`
	}
	got := ImplicitJSON(reflect.TypeFor[message]())
	want := []string{"compat.inlined.Deep", "compat.message.Unnamed", "compat.element.OnlyOption", "compat.message.Untyped"}
	if !slices.Equal(got, want) {
		t.Errorf("%q, want %q", got, want)
	}
}
