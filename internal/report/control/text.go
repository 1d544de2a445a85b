package control

import (
	"fmt"
	"strconv"
	"strings"
)

// TableText formats records as the table of mrkmctl list and murakumo dev. It keeps the
// order. Records of this node have a star.
//
// Column widths are those of the original program, because scripts cut its output at
// fixed positions. A column grows only if a value does not fit, such as an IPv6
// address. The name of an alias is followed by what DNS answers for it, if that is a CNAME or
// a virtual IP, by what the host has of a replicated database, and by what is unusual, such as a drain. For aliases with one active node, the
// column Activity has the state of each node.
func TableText(records []Record) string {
	if len(records) == 0 {
		return "No match\n"
	}
	addr, ttl := 15, 6
	for _, r := range records {
		addr = max(addr, len(r.node().String()))
		ttl = max(ttl, len(strconv.FormatUint(uint64(r.TTL), 10)))
	}
	var b strings.Builder
	line := func(mark, address, seconds, priority, weight, activity, name string) {
		fmt.Fprintf(&b, "%-2s%-*s  %s  %-9s  %s  %-8s  %s\n", mark, addr, address, seconds, priority, weight, activity, name)
	}
	left := func(width int, s string) string { return fmt.Sprintf("%-*s", width, s) }
	right := func(width int, s string) string { return fmt.Sprintf("%*s", width, s) }
	dashes := func(n int) string { return strings.Repeat("-", n) }

	line("", "IP address", left(ttl, "TTL"), "Priority", left(6, "Weight"), "Activity", "Hostname")
	line("", dashes(addr), dashes(ttl), dashes(9), dashes(6), dashes(8), dashes(10))
	for i := 0; i < len(records); i++ {
		r := &records[i]
		mark, weight := "", "-"
		if r.Own {
			mark = "*"
		}
		if r.Weight != 0 {
			weight = strconv.Itoa(int(r.Weight))
		}
		name, activity := r.Name, r.Activity
		if r.CNAME != "" {
			name += " -> " + r.CNAME
		}
		if r.State != "" {
			// A line shows the state of one node, so it has all addresses of the alias.
			answers := r.Address.String()
			for i+1 < len(records) && records[i+1].Owner == r.Owner && records[i+1].Name == r.Name {
				i++
				answers += ", " + records[i].Address.String()
			}
			if answers != r.Owner.String() && r.CNAME == "" {
				name += " -> " + answers
			}
			activity = string(r.shownState())
			if faults := r.faults(); faults != nil {
				name += " (" + strings.Join(faults, ", ") + ")"
			}
		}
		if r.Database != nil {
			name += " (" + r.Database.String() + ")"
		}
		if r.Drained {
			name += " (drained)"
		}
		if r.NeverTakesOver && r.State == Inactive {
			name += " (never takes over)"
		}
		if r.Frozen {
			name += " (frozen)"
		}
		if r.Paused {
			name += " (paused)"
		}
		if r.Ignored {
			name, activity = name+" (ignored)", "inactive"
		}
		line(mark, r.node().String(), right(ttl, strconv.FormatUint(uint64(r.TTL), 10)),
			capitalize(r.Priority), right(6, weight), capitalize(activity), name)
	}
	return b.String()
}

// capitalize returns a word of the API as the table shows it.
func capitalize(word string) string {
	if word == "" {
		return ""
	}
	return strings.ToUpper(word[:1]) + word[1:]
}
