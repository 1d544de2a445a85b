package database

import (
	"cmp"
	"slices"
)

// Promotion identifies a timeline by its number and by the position at which it began. The number alone does not: a restored
// backup takes the next one that it does not know.
type Promotion struct {
	Timeline uint64   `json:"n"`
	From     Position `json:"from,omitzero"`
}

// Lineage has the promotions that the daemons have made, also those that failed or were given up.
type Lineage struct {
	Promotions []Promotion `json:"promotions,omitempty"` // ascending
	// Unnamed is the newest timeline of an earlier release, which did not note where one began. Forgotten is the newest one that
	// may be missing in Promotions.
	Unnamed   uint64 `json:"unnamed,omitempty"`
	Forgotten uint64 `json:"forgotten,omitempty"`
	// Loss is the newest timeline that may have begun without confirmed transactions: an operator gave them up, or nothing was promised.
	Loss uint64 `json:"loss,omitempty"`
}

// maxPromotions is how many promotions a lineage keeps: the lease has room for that.
const maxPromotions = 8

// promotion returns the one from which data are.
func (h History) promotion() Promotion {
	if len(h.Forks) == 0 {
		return Promotion{Timeline: h.Timeline}
	}
	return Promotion{h.Timeline, h.Forks[len(h.Forks)-1]}
}

func (l Lineage) isZero() bool { return l.Promotions == nil && l.Unnamed == 0 }

// has reports whether data are from one of the promotions.
func (l Lineage) has(h History) bool {
	return h.Timeline <= l.Unnamed || slices.Contains(l.Promotions, h.promotion())
}

// excludes reports whether they are from another one.
func (l Lineage) excludes(h History) bool {
	return !l.isZero() && !l.has(h) && h.Timeline > l.Forgotten
}

// with returns the lineage with one more promotion. The first one says nothing about what was before it.
func (l Lineage) with(p Promotion) Lineage {
	if l.isZero() {
		l.Forgotten = max(p.Timeline, 1) - 1
	}
	return l.and(Lineage{Promotions: []Promotion{p}})
}

// and returns what two lineages have.
func (l Lineage) and(o Lineage) Lineage {
	l.Unnamed, l.Forgotten, l.Loss = max(l.Unnamed, o.Unnamed), max(l.Forgotten, o.Forgotten), max(l.Loss, o.Loss)
	for _, p := range o.Promotions {
		if i, found := slices.BinarySearchFunc(l.Promotions, p, Promotion.compare); !found {
			l.Promotions = slices.Insert(slices.Clone(l.Promotions), i, p)
		}
	}
	return l
}

func (p Promotion) compare(q Promotion) int {
	return cmp.Or(cmp.Compare(p.Timeline, q.Timeline), p.From.Compare(q.From))
}

// trimmed returns it without the oldest promotions, if it has too many. That of some data stays: many can have failed since then.
func (l Lineage) trimmed(data History) Lineage {
	for len(l.Promotions) > maxPromotions {
		oldest := 0
		if l.Promotions[0] == data.promotion() {
			oldest = 1
		}
		l.Forgotten = max(l.Forgotten, l.Promotions[oldest].Timeline)
		l.Promotions = slices.Delete(slices.Clone(l.Promotions), oldest, oldest+1)
	}
	return l
}

// lineage returns that of a note. An earlier release may have made any promotion up to its timeline, also with a loss.
func (n Topology) lineage() Lineage {
	if n.Lineage.isZero() {
		return Lineage{Unnamed: n.Timeline, Loss: n.Timeline}
	}
	return n.Lineage
}
