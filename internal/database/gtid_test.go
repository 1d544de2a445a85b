package database

import (
	"testing"
)

func TestGTIDSets(t *testing.T) {
	for _, c := range []struct {
		set, other, own string
		want            bool
	}{
		{"a-a:1-10", "a-a:1-10", "", true},
		{"a-a:1-10,b-b:1-5", "a-a:1-13", "", false},
		{"a-a:1-13", "a-a:1-10,b-b:1-5", "b-b", true},
		{"a-a:1-13", "a-a:1-10,b-b:1-5", "", false},
		{"a-a:1-7:9-13", "a-a:1-10", "", false},
		{"a-a:1-7,a-a:8", "a-a:1-8", "", true},
		{"a-a:1-7:tag:1-2", "a-a:1-3:tag:1-3", "", false},
		{"0-1-13", "0-1-10,7-2-5", "2", true},
		{"0-1-10,7-2-5", "0-1-13", "3", false},
		{"0-1-10,0-2-20", "0-1-11", "", false},
		{"0-2-20", "0-1-10,0-2-20", "", true},
	} {
		if got := gtidSetContains(c.set, c.other, c.own); got != c.want {
			t.Errorf("%q contains %q apart from %q: %v", c.set, c.other, c.own, got)
		}
	}
}
