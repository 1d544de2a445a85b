package database

import (
	"cmp"
	"slices"
	"strconv"
	"strings"
)

// This file compares the sets of servers that name each transaction. Such data are not ordered by their number.

// span is a row of transactions with one origin.
type span struct {
	server, stream string // who wrote them, and in which domain or with which tag
	first, last    uint64
}

// parseSet reads a set of MySQL, "SERVER:1-7:9:TAG:1", or of MariaDB, which has the last transaction of each server and domain:
// "DOMAIN-SERVER-7". Commas separate servers. The spans are ascending, and isChain reports that each is the end of all before it.
func parseSet(text string) (all []span, isChain bool) {
	number := func(s string) uint64 {
		n, _ := strconv.ParseUint(s, 10, 64)
		return n
	}
	for word := range strings.SplitSeq(text, ",") {
		parts := strings.Split(strings.TrimSpace(word), ":")
		if id := strings.Split(parts[0], "-"); len(parts) == 1 && len(id) == 3 {
			all, isChain = append(all, span{id[1], id[0], 1, number(id[2])}), true
		}
		tag := ""
		for _, part := range parts[1:] {
			if first, last, _ := strings.Cut(part, "-"); number(first) == 0 {
				tag = part
			} else {
				all = append(all, span{parts[0], tag, number(first), number(cmp.Or(last, first))})
			}
		}
	}
	slices.SortFunc(all, func(a, b span) int { return cmp.Or(cmp.Compare(a.first, b.first), cmp.Compare(a.last, b.last)) })
	return all, isChain
}

// setContains reports whether a set has all transactions of another one, apart from those that one server has written.
func setContains(set, other, apart string) bool {
	have, _ := parseSet(set)
	want, isChain := parseSet(other)
	want = slices.DeleteFunc(want, func(s span) bool { return s.server == apart })
	for i, w := range want {
		if isChain && slices.ContainsFunc(want[i+1:], func(later span) bool { return later.stream == w.stream }) {
			continue // a log that was begun later does not name the earlier servers
		}
		for _, h := range have {
			if h.server == w.server && h.stream == w.stream && h.first <= w.first && w.first <= h.last {
				w.first = h.last + 1
			}
		}
		if w.first <= w.last {
			return false
		}
	}
	return true
}
