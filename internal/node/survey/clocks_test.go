package survey

import (
	"slices"
	"testing"
	"time"
)

// The host on which somebody asks can be the one whose clock is wrong.
func TestCompareClocks(t *testing.T) {
	for _, c := range []struct{ ahead, want []time.Duration }{
		{nil, nil},
		{[]time.Duration{0, 7}, []time.Duration{0, 7}},
		{[]time.Duration{-7, 0}, []time.Duration{-7, 0}},
		{[]time.Duration{0, 7, 7}, []time.Duration{-7, 0, 0}},
		{[]time.Duration{0, 0, 7}, []time.Duration{0, 0, 7}},
		{[]time.Duration{0, 7, 7, 8}, []time.Duration{-7, 0, 0, 1}},
	} {
		got := slices.Clone(c.ahead)
		var all []*time.Duration
		for i := range got {
			all = append(all, &got[i])
		}
		if compareClocks(all); !slices.Equal(got, c.want) {
			t.Errorf("%v becomes %v, want %v", c.ahead, got, c.want)
		}
	}
}
