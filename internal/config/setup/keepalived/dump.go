package keepalived

import (
	"cmp"
	"regexp"
	"strconv"
	"strings"

	"murakumo/internal/check/expr"
)

// Dump is what keepalived writes about VRRP when it gets SIGUSR1: what it has understood of its file, and its last results.
type Dump struct {
	instances, groups, scripts, processes []*section
}

// section is an instance or another thing with a name.
type section struct {
	name   string
	values map[string]string   // of lines such as "Priority = 100"; "" for a line without =
	lists  map[string][]string // the deeper lines below one such as "Tracked scripts :"
}

// dumpEnd begins the part of a dump that follows all that is read of it.
const dumpEnd = "\n------< Interfaces >------\n"

// dumpLine matches the key and the value of a line. Versions differ in how they end the head of a list.
var dumpLine = regexp.MustCompile(`^(.*?)(?: = (.*)| :| \(\d+\):)?$`)

// ParseDump returns a dump, or nil if the text is not about VRRP or not complete yet.
func ParseDump(text string) *Dump {
	text, _, isComplete := strings.Cut(text, dumpEnd)
	if !isComplete {
		return nil
	}
	d := new(Dump)
	kinds := map[string]*[]*section{"VRRP Instance": &d.instances, "VRRP Sync Group": &d.groups, "VRRP Script": &d.scripts, "VRRP Track process": &d.processes}
	var in *section
	var list string
	for line := range strings.SplitSeq(text, "\n") {
		plain := strings.TrimLeft(line, " ")
		m := dumpLine.FindStringSubmatch(plain)
		switch depth := len(line) - len(plain); {
		case depth <= 1:
			in = nil
			if all := kinds[m[1]]; all != nil {
				name, _, _ := strings.Cut(m[2], ", ")
				// keepalived takes a brace without a blank before it for a part of the name.
				in = &section{name: strings.TrimSuffix(name, "{"), values: map[string]string{}, lists: map[string][]string{}}
				*all = append(*all, in)
			}
		case in == nil:
		case depth <= 3:
			list, in.values[m[1]] = m[1], m[2]
		default:
			in.lists[list] = append(in.lists[list], plain)
		}
	}
	if d.instances == nil {
		return nil
	}
	return d
}

// named returns the section with a name, or an empty one.
func named(all []*section, name string) *section {
	for _, s := range all {
		if s.name == name {
			return s
		}
	}
	return &section{}
}

func (s *section) has(key string) bool {
	_, ok := s.values[key]
	return ok
}

// number returns the number with which a value begins, 0 if it has none.
func (s *section) number(key string) float64 {
	word, _, _ := strings.Cut(s.values[key], " ")
	n, _ := strconv.ParseFloat(word, 64)
	return n
}

// Result is how a check has last ended under keepalived.
type Result int

const (
	Unknown Result = iota // keepalived does not run it, or has no result yet
	Passed
	Failed
	Either // it only reads a link or a file, so each result is right
)

func resultOf(passed bool) Result {
	if passed {
		return Passed
	}
	return Failed
}

// result returns the last result of something that is tracked.
func (d *Dump) result(w watched) Result {
	var passed bool
	switch script, process := named(d.scripts, w.name), named(d.processes, w.name); {
	case w.kind == "interface", w.kind == "file":
		return Either
	case w.kind == "process" && process.has("Have quorum"):
		passed = process.values["Have quorum"] == "true"
	case w.kind == "script" && script.has("Result") && !strings.HasPrefix(script.values["Init state"], "INIT"):
		// The counter climbs from 0 to rise, jumps to its top there, and falls back to rise, from where it drops to 0.
		count, rise := script.number("Result"), script.number("Rise")
		passed = count == rise+script.number("Fall")-1 || 0 < count && count < rise
	case w.kind == "script" && !script.has("Result") && (script.values["Status"] == "GOOD" || script.values["Status"] == "BAD"):
		passed = script.values["Status"] == "GOOD" // up to 2.2.4, a dump has no counter
	default:
		return Unknown
	}
	return resultOf(passed != w.reverse)
}

// Results returns keepalived's last result for each line of the translated checks, by its canonical text. The dump can be nil.
func (tr Translation) Results(d *Dump) map[string]Result {
	all := map[string]Result{}
	for text, sources := range tr.sources {
		if script, err := expr.Parse(text); err == nil { // otherwise no configuration has it
			text = script.String()
		}
		for _, w := range sources {
			result := cmp.Or(d, new(Dump)).result(w)
			if before := all[text]; before != Unknown && before != result { // two scripts with the same command
				result = Either
			}
			all[text] = result
		}
	}
	return all
}
