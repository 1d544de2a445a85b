package keepalived

import (
	"cmp"
	"regexp"
	"slices"
	"strings"

	"murakumo/internal/check/expr"
)

// check is a part of the check of an alias, with the times of keepalived.
type check struct {
	text              string
	interval, timeout float64 // in seconds
	rise, fall        int
	weight            int        // 0: a failure is a fault
	at                *Statement // where it is tracked
	every, initFail   *Statement // those of a script, nil if it has none
}

// maxWeight is the greatest weight that only changes a priority.
const maxWeight = 253

// track adds what track_script and others watch in an instance or a group. own is the interface of the instance. weighs reports
// that weights count. They do not for the priority 255, and in an instance of a group, unless that asks for it.
func (t *translator) track(a *alias, in *Statement, own string, weighs bool) {
	seen := map[string]bool{}
	for _, list := range in.all("track_script", "track_interface", "track_process", "track_file") {
		list.use()
		kind := strings.TrimPrefix(list.Words[0], "track_")
		for _, s := range list.Block {
			name := s.arg(0)
			of := t.definition(kind, name)
			if seen[kind+" "+name] {
				t.leave(s, "is there twice, so the second one is left out, as in keepalived")
				continue
			}
			seen[kind+" "+name] = true
			if kind == "interface" {
				name = t.lasting(s, name)
			}
			if kind == "interface" && (name == own || slices.Contains(a.trackedLinks(), name)) {
				if s.option("weight") > 0 {
					t.leave(s, "has no effect, as in keepalived: the instance is on this interface, or needs its link anyway")
				}
				continue
			}
			c, reverse := check{interval: 1, rise: 1, fall: 1, at: s}, false
			c.weight, reverse = t.weight(s, of, kind)
			if !weighs && c.weight != 0 {
				// keepalived makes a fault of an interface in a group, and of a file with the default weight. So it
				// does of all that a group with the priority 255 tracks.
				isGroup := in.Words[0] == "vrrp_sync_group"
				if isGroup || kind == "interface" && a.members[0].priority != ownerPriority || kind == "file" && c.weight == 1 {
					c.weight = 0
				} else {
					t.leave(s, "has a weight in an instance of a group or with the priority 255, so it is left out, as in keepalived")
					if of != nil && !t.tracked[of] {
						of.explained = true
					}
					continue
				}
			}
			if of != nil {
				t.tracked[of], of.explained = true, false
			}
			source := watched{kind, name, c.weight, reverse}
			switch {
			case source.isLink():
				a.links = append(a.links, name)
			case kind == "interface":
				c.text = t.program("grep", "-qx", "1", "/sys/class/net/"+name+"/carrier")
			case of == nil:
				t.leave(s, "no %s has this name, so it is left out, as in keepalived", kind)
			case kind == "script":
				t.script(of, &c)
			case kind == "process":
				t.process(of, &c)
			default:
				if reverse && c.weight != 0 {
					c.weight, reverse = -c.weight, false
				}
				t.trackFile(of, &c)
			}
			if c.text == "" {
				continue
			}
			if reverse {
				c.text, c.weight, c.rise, c.fall = negated(c.text), -c.weight, c.fall, c.rise
			}
			a.addCheck(c)
			a.watched, t.sources[c.text] = append(a.watched, source), append(t.sources[c.text], source)
		}
	}
}

// negated returns the opposite of a check.
func negated(text string) string {
	if plain, is := strings.CutPrefix(text, "not "); is {
		return plain
	}
	return "not " + text
}

// addCheck adds a check to an alias, unless it is there.
func (a *alias) addCheck(c check) {
	list := &a.checks
	if c.weight != 0 {
		list = &a.ranking
	}
	if !slices.ContainsFunc(*list, func(other check) bool { return other.text == c.text && other.weight == c.weight }) {
		*list = append(*list, c)
	}
}

// weight returns the weight of something that is tracked, and whether its effect is reversed.
func (t *translator) weight(s, of *Statement, kind string) (w int, reverse bool) {
	general := of.find("weight")
	if kind == "file" {
		w = 1
	}
	if text := cmp.Or(s.value("weight"), general.arg(1)); text != "" {
		w = int(t.parseNumber(s, text, float64(w), bounds{-maxWeight - 1, maxWeight + 1}))
	}
	own, inherits := s.flag("reverse"), general.flag("reverse")
	return w, !s.flag("noreverse") && (own || inherits)
}

// program returns a program as a check.
func (t *translator) program(name string, args ...string) string {
	return wordsOf(append([]string{t.path(name)}, args...))
}

// wordsOf returns a program with its arguments in the form of a check.
func wordsOf(argv []string) string { return expr.Program(argv).String() }

// openPort matches a script that only connects.
var openPort = regexp.MustCompile(`^\s*(?:exec\s+\d*<>|<|:\s*<|echo\s*>|cat\s*<)?\s*/dev/tcp/([\w.:-]+)/(\d+)\s*$`)

// script reads a vrrp_script.
func (t *translator) script(s *Statement, c *check) {
	line := s.find("script")
	text := line.arg(1)
	if strings.TrimSpace(text) == "" {
		t.leave(s, "has no script, so it is left out")
		return
	}
	c.every, c.initFail = s.find("interval"), s.find("init_fail")
	c.interval, c.timeout = t.number(c.every, 1, checkTimes), t.number(s.find("timeout"), 0, bounds{0, checkTimes.most})
	c.rise, c.fall = int(t.number(s.find("rise"), 1, counts)), int(t.number(s.find("fall"), 1, counts))
	t.note(s, "script "+s.peek(1), "times", describeTimes(*c))
	if m := openPort.FindStringSubmatch(text); m != nil {
		c.text = "tcp_check " + m[2]
		if m[1] != "127.0.0.1" && m[1] != "localhost" {
			c.text += ", '" + m[1] + "'"
		}
		return
	}
	t.noteCommand(line, "script "+s.peek(1), "command")
	cmd := t.command(line, s.find("user"), 1)
	t.examine(line, cmd, "let it end with exit 1 there, and give it no weight, so that its failure moves the address")
	c.text = t.scriptCheck(cmd)
}

// trackFile reads a vrrp_track_file. keepalived multiplies its number by the weight, and a rank check only succeeds or fails.
func (t *translator) trackFile(s *Statement, c *check) {
	file := s.find("file").arg(1)
	if file == "" {
		t.leave(s, "has no file, so it is left out")
		return
	}
	has := func(number string) string { return t.program("grep", "-qs", "-e", number, file) }
	const positive, negative = "^ *[1-9]", "^ *-"
	switch {
	case c.weight == 0:
		c.text = "not " + has("[1-9]")
	case c.weight < -maxWeight:
		c.text, c.weight = "not "+has(positive), 0
	case c.weight == 1, c.weight == -1: // the file has the weight itself
		c.text, c.weight = "not "+has(map[int]string{1: negative, -1: positive}[c.weight]), 0
		t.advise(c.at, "its number is not added to the rank: one that would lower it is a fault, and others change nothing. For steps, write rank-checks")
	default:
		if c.text = has(positive); c.weight < 0 {
			c.text = negated(c.text)
		}
		t.advise(c.at, "each number above 0 in the file counts as 1, and each other one as 0: see whether it can have other numbers")
	}
}
