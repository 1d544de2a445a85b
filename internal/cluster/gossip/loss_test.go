package gossip

import "testing"

func TestArrivals(t *testing.T) {
	upTo := func(last uint64, serials ...uint64) []uint64 {
		for next := serials[len(serials)-1] + 1; next <= last; next++ {
			serials = append(serials, next)
		}
		return serials
	}
	for name, c := range map[string]struct {
		serials []uint64
		isLossy bool
	}{
		"all":            {upTo(100, 7), false},
		"a short cut":    {upTo(20, 1, 10), false},
		"another order":  {[]uint64{1, 3, 2, 5, 4, 7, 6, 9, 8, 11, 10, 13, 12}, false},
		"too few":        {[]uint64{1, 3, 5, 7, 9, 11}, false},
		"five gaps":      {[]uint64{1, 4, 7, 10, 12, 14}, true},
		"two are left":   {upTo(74, 1, 4, 7, 10, 12, 14), true},
		"one is left":    {upTo(75, 1, 4, 7, 10, 12, 14), false},
		"then a silence": {[]uint64{1, 4, 7, 10, 12, 14, 40}, false},
	} {
		var a arrivals
		for _, serial := range c.serials {
			a.note(serial)
		}
		if a.isLossy != c.isLossy {
			t.Errorf("%s: %+v", name, a)
		}
	}
}
