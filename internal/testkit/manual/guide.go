package manual

import (
	"errors"
	"regexp"
	"strings"
)

// This file reads the commands of a guide, and compares outputs. test/e2e/guides/doc.go has the rules.

// Command is a command of a guide.
type Command struct {
	Line   int    // in the page
	Prompt string // without # or $
	Text   string
	Output string // what the page shows
}

var (
	headingLine  = regexp.MustCompile(`^(#+) (.*)`)
	promptLine   = regexp.MustCompile(`^( *)([a-z][a-z0-9-]*)[#$] (.*)`)
	hereDocument = regexp.MustCompile(`(?:^|[^<])<<-? ?['"]?(\w+)`)
	goesOn       = regexp.MustCompile(`(\\|\||&&)$`)
	remark       = regexp.MustCompile(`(?m) # (repeat|fails)\b`)
)

// Has reports whether a comment of the command begins with a word.
func (c Command) Has(word string) bool {
	found := remark.FindStringSubmatch(c.Text)
	return found != nil && found[1] == word
}

// Compare returns an error if the page is wrong about what the command has printed, or about how it has ended.
func (c Command) Compare(output string, ended error) error {
	switch {
	case c.Has("fails") && ended == nil:
		return errors.New("it has succeeded")
	case !c.Has("fails") && ended != nil:
		return ended
	case !shows(c.Output, output):
		return errors.New("it prints something else")
	}
	return nil
}

// CommandsOf returns the commands below a heading, up to the next heading of the same or a higher level.
func CommandsOf(page, heading string) (all []Command) {
	var (
		lines    = strings.Split(page, "\n")
		level    int // of the heading, while the line is below it
		fenced   bool
		inOutput bool
		indent   string // of the last prompt
	)
	for i := 0; i < len(lines); i++ {
		line := lines[i]
		title, start := headingLine.FindStringSubmatch(line), promptLine.FindStringSubmatch(line)
		switch {
		case strings.HasPrefix(strings.TrimSpace(line), "```"):
			fenced, inOutput = !fenced, false
		case title != nil && !fenced:
			inOutput = false
			if len(title[1]) <= level {
				return all
			}
			if title[2] == heading {
				level = len(title[1])
			}
		case level == 0:
		case start != nil && (fenced || len(start[1]) >= 4):
			indent, inOutput = start[1], true
			c := Command{Line: i + 1, Prompt: start[2], Text: start[3]}
			for !isComplete(c.Text) && i+1 < len(lines) {
				i++
				c.Text += "\n" + strings.TrimPrefix(lines[i], indent)
			}
			all = append(all, c)
		case inOutput && (line == "" || strings.HasPrefix(line, indent)):
			all[len(all)-1].Output += strings.TrimPrefix(line, indent) + "\n"
		default:
			inOutput = false
		}
	}
	return all
}

// isComplete reports whether a command needs no further line.
func isComplete(text string) bool {
	if end := hereDocument.FindStringSubmatch(text); end != nil {
		return strings.HasSuffix(text, "\n"+end[1])
	}
	return !goesOn.MatchString(text)
}

const (
	amount   = `\d+(?:\.\d+)?`
	duration = amount + ` ?(?:ms|s|seconds?|min|minutes?|h|hours?)\b`
)

// varying matches the parts of an output that have digits. Its first group has those that stay the same.
var varying = regexp.MustCompile(`((?m:^ *\d+ *$)|\d+\.\d+\.\d+\.\d+|[A-Za-z]+[-:]?\d\d?\b)|(` + duration + `)|` + amount)

// shows reports whether a page that shows one output is right about the real one.
func shows(shown, real string) bool {
	var pattern strings.Builder
	literal := func(text string) {
		pattern.WriteString(strings.ReplaceAll(regexp.QuoteMeta(squeeze(text)), "…", ".*"))
	}
	done := 0
	for _, at := range varying.FindAllStringSubmatchIndex(shown, -1) {
		if at[2] >= 0 {
			continue
		}
		literal(shown[done:at[0]])
		done = at[1]
		if at[4] >= 0 {
			pattern.WriteString(`(?:upto)?(?:` + amount + `[a-z]+?)+`) // whether it is a bound depends on who noticed first
		} else {
			pattern.WriteString(amount)
		}
	}
	literal(shown[done:])
	return squeeze(shown) == "" || regexp.MustCompile("^"+pattern.String()+"$").MatchString(squeeze(real))
}

// squeeze removes blanks and line breaks.
func squeeze(text string) string { return strings.Join(strings.Fields(text), "") }
