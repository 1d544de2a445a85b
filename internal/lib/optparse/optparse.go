// Package optparse adds to kong what the original program accepted. Its parser was
// Ruby's OptionParser.
//
//	args, err = optparse.Expand(args, names)   // --gossip-p 7000 is --gossip-port 7000
//	...
//	func (s *setting) Decode(ctx *kong.DecodeContext) error {
//		text, err := optparse.Value(ctx)        // -p7000, -p 7000, --port=7000, --port 7000
package optparse

import (
	"errors"
	"fmt"
	"regexp"
	"strings"

	"github.com/alecthomas/kong"

	"murakumo/internal/lib/suggest"
)

// Expand completes shortened long names, by the rule of OptionParser. A shortened name
// must be the beginning of exactly one name, or of several names that all begin with
// the shortest one. So --del is --delete, although there is also --delete-node.
//
// Each list has the names that a release added, the oldest first. The first release that
// can complete a name counts, so a later list makes no abbreviation ambiguous.
//
// Unknown names stay as they are, so that the parser can report them. Arguments after
// -- are not changed. Expand returns a copy.
func Expand(args []string, releases ...[]string) ([]string, error) {
	out := make([]string, len(args))
	copy(out, args)
	for i, arg := range out {
		if arg == "--" {
			break
		}
		short, ok := strings.CutPrefix(arg, "--")
		if !ok {
			continue
		}
		short, rest, hasValue := strings.Cut(short, "=")
		name, err := completeByFirst(short, releases)
		if err != nil {
			return nil, err
		}
		out[i] = "--" + name
		if hasValue {
			out[i] += "=" + rest
		}
	}
	return out, nil
}

// Mistake returns the error of kong in our words: with one suggestion at most, because for an unknown letter kong suggests all
// others.
func Mistake(err error, flags []*kong.Flag) error {
	message, _, several := strings.Cut(err.Error(), ", did you mean one of ")
	if unknown, isFlag := strings.CutPrefix(message, "unknown flag "); several && isFlag {
		var names []string
		for _, f := range flags {
			if !f.Hidden {
				names = append(names, "--"+f.Name)
			}
		}
		if similar := suggest.Nearest(unknown, names); similar != "" {
			message += fmt.Sprintf(", did you mean %q?", similar)
		}
	}
	return errors.New(message)
}

// completeByFirst returns the full name for short in the first release that has one, or short
// itself if none has.
func completeByFirst(short string, releases [][]string) (name string, err error) {
	var names []string
	for _, added := range releases {
		names = append(names, added...)
		if name, err = complete(short, names); name != "" {
			return name, nil
		}
	}
	return short, err
}

// complete returns the full name for short, or "" if there is none.
func complete(short string, names []string) (string, error) {
	var matches []string
	shortest := ""
	for _, name := range names {
		if strings.HasPrefix(name, short) {
			matches = append(matches, "--"+name)
			if shortest == "" || len(name) < len(shortest) {
				shortest = name
			}
		}
	}
	for _, name := range matches {
		if !strings.HasPrefix(name, "--"+shortest) {
			return "", fmt.Errorf("--%s: ambiguous, it can mean %s", short, strings.Join(matches, " or "))
		}
	}
	return shortest, nil
}

var number = regexp.MustCompile(`^-\.?[0-9]`)

// IsValue reports whether a word is not a flag.
func IsValue(word string) bool { return len(word) < 2 || word[0] != '-' || number.MatchString(word) }

// Value returns the value of a flag, which can be the next word. It refuses a word that
// looks like a flag: OptionParser accepted it, so a forgotten value swallowed the next
// flag. After an equals sign, any value is possible. A negative number is a value,
// because no flag is a digit. An empty word is not a value.
func Value(ctx *kong.DecodeContext) (string, error) {
	next := ctx.Scan.Peek()
	text := fmt.Sprint(next.Value)
	if text == "" || !next.IsValue() && !number.MatchString(text) {
		return "", errors.New("needs a value")
	}
	ctx.Scan.Pop()
	return text, nil
}
