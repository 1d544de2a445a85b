package keepalived

import (
	"cmp"
	"fmt"
	"math"
	"slices"
	"strings"

	"murakumo/internal/check/expr"
)

const (
	maxProcessName = 15 // bytes that the kernel keeps
	maxQuorum      = 65535
	noQuorumMax    = -1
)

// process reads a vrrp_track_process.
func (t *translator) process(s *Statement, c *check) {
	var line *Statement
	if all := s.all("process"); len(all) > 0 {
		line = all[0] // keepalived ignores further ones
	}
	words := line.from(1)
	if len(words) == 0 || words[0] == "" {
		t.leave(s, "has no process, so it is left out")
		return
	}
	match := processMatch(s, len(words) > 1)
	if match == "" && (len(words[0]) > maxProcessName || strings.HasPrefix(words[0], "/")) {
		t.advise(line, "never matches, as in keepalived: the name of a process has no directory, and %d characters at most. For a path, add full_command", maxProcessName)
	}
	least, most := t.quorum(s)
	c.text = expr.ProcessCheck(words, match, least, most).String()

	// A change counts when it has lasted for its delay.
	results := func(key string) int {
		return 1 + int(math.Ceil(t.number(s.find(key, "delay"), 0, bounds{0, counts.most - 1})))
	}
	c.rise, c.fall = results("fork_delay"), results("terminate_delay")
	if most != noQuorumMax { // a fork can also end the quorum, and an exit restore it
		c.rise = max(c.rise, c.fall)
		c.fall = c.rise
	}
	t.note(s, "process "+s.peek(1), "process", describeProcess(strings.Join(words, " "), match, least, most))
}

// processMatch returns how a command line is compared, "" if only the name of the process is.
func processMatch(s *Statement, hasParameters bool) string {
	isFull, param := s.find("full_command").use(), s.find("param_match")
	switch kind := param.peek(1); {
	case slices.Contains([]string{"partial", "initial"}, kind):
		return param.arg(1)
	case kind == "" && param.use(), hasParameters:
		return "exact"
	case isFull:
		return "partial"
	}
	return ""
}

// quorum returns how many processes have to match.
func (t *translator) quorum(s *Statement) (least, most int) {
	least = int(t.number(s.find("quorum"), 1, bounds{1, maxQuorum}))
	limit := s.find("quorum_max")
	switch most = int(t.number(limit, noQuorumMax, bounds{0, maxQuorum})); {
	case most == 0 && least == 1:
		return 0, 0
	case most != noQuorumMax && most < least:
		t.block(limit, "is less than quorum, so keepalived ignores the later of the two: remove that one")
		return least, noQuorumMax
	}
	return least, most
}

func describeProcess(command, match string, least, most int) string {
	text := fmt.Sprintf("%s (match: %s, quorum %d", command, cmp.Or(match, "name"), least)
	if most != noQuorumMax {
		text += fmt.Sprintf(" to %d", most)
	}
	return text + ")"
}
