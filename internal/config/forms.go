package config

import (
	"fmt"
	"math"
	"net/netip"
	"regexp"
	"slices"
	"strings"
	"time"
	"unicode"

	"murakumo/internal/config/schema"
	"murakumo/internal/config/tree"
)

// The forms that several keys share.

// parsed is the form of a scalar that parse reads. parse returns false if the text is not valid.
func parsed[V any](values, expected string, describe func() schema.Schema, parse func(text string) (V, bool), show func(V) *tree.Node) form[V] {
	return form[V]{
		read: func(l *loader, v tree.Value, into *V) {
			text, ok := l.Text(v, expected)
			if !ok {
				return
			}
			if parsed, ok := parse(text); ok {
				*into = parsed
			} else {
				l.Wrong(v, expected)
			}
		},
		print:  func(from *V) *tree.Node { return show(*from) },
		schema: describe,
		values: values,
	}
}

// listing is the form of a list whose entries parse reads. The error of parse is the whole
// message. Repeated entries count once.
func listing[V comparable](values, expected string, parse func(l *loader, text string) (V, error), show func(V) *tree.Node) form[[]V] {
	return form[[]V]{
		read: func(l *loader, v tree.Value, into *[]V) {
			*into = nil
			for _, i := range l.List(v, expected) {
				entry, err := parse(l, i.Text)
				if err != nil {
					l.Problem(i.In(0), i.Key, "%s%s", err, apart(i.Text, func(word string) bool { _, err := parse(l, word); return err == nil }))
				} else if !slices.Contains(*into, entry) {
					*into = append(*into, entry)
				}
			}
		},
		print:  func(list *[]V) *tree.Node { return tree.NotEmpty(tree.List(*list, show)) },
		schema: listSchema,
		values: values,
	}
}

// apart suggests a list for several entries that no comma separates. It returns "" if the text has another mistake.
func apart(text string, valid func(word string) bool) string {
	words := strings.FieldsFunc(text, func(c rune) bool { return unicode.IsSpace(c) || c == ',' || c == ';' })
	if len(words) < 2 || slices.ContainsFunc(words, func(word string) bool { return !valid(word) }) {
		return ""
	}
	return ", did you mean [" + strings.Join(words, ", ") + "]?"
}

// integer is a whole number from lo to hi. A number below lo means that none is set.
func integer[V ~int | ~uint16 | ~uint32](lo, hi V) form[V] {
	values := fmt.Sprintf("%d…%d", lo, hi)
	expected := "a whole number " + values
	if int64(hi) == math.MaxInt32 && int64(lo) <= 1 {
		values = fmt.Sprintf("%d or more", lo)
		expected = "a whole number, " + values
	}
	return parsed(values, expected, func() schema.Schema { return schema.Integer(int64(lo), int64(hi)) },
		func(text string) (V, bool) {
			n, ok := tree.ParseInteger(text)
			return V(n), ok && n >= int64(lo) && n <= int64(hi)
		},
		func(n V) *tree.Node {
			if n < lo {
				return nil
			}
			return tree.Number(n)
		})
}

var seconds = regexp.MustCompile(`^[+-]?([0-9]+\.?[0-9]*|\.[0-9]+)$`)

// duration is seconds (5, 0.3) or a Go duration (250ms) from lo to hi. A duration below lo means
// that none is set.
func duration(lo, hi time.Duration) form[time.Duration] {
	values := inSeconds(lo) + "…" + inSeconds(hi)
	return parsed(values+" s", "seconds or a duration such as 250ms, "+values, func() schema.Schema { return schema.Duration(lo, hi) },
		func(text string) (time.Duration, bool) {
			if seconds.MatchString(text) {
				text += "s"
			}
			d, err := time.ParseDuration(text)
			return d, err == nil && d >= lo && d <= hi
		},
		func(d time.Duration) *tree.Node {
			if d < lo {
				return nil
			}
			return tree.PlainText(inSeconds(d))
		})
}

// inSeconds returns a duration, which is not negative, in seconds. It does not use a float, which
// would change 2.345.
func inSeconds(d time.Duration) string {
	text := fmt.Sprintf("%d.%09d", d/time.Second, d%time.Second)
	return strings.TrimSuffix(strings.TrimRight(text, "0"), ".")
}

// boolean is true or false, or one of the other words that the YAML of the
// original accepted for them.
var boolean = parsed("true, false", "true or false", schema.Boolean,
	func(text string) (bool, bool) {
		text = strings.ToLower(text)
		yes := slices.Contains([]string{"true", "yes", "on"}, text)
		return yes, yes || slices.Contains([]string{"false", "no", "off"}, text)
	},
	func(b bool) *tree.Node { return tree.PlainText(fmt.Sprint(b)) })

// choice is one of some words, in any case. values are their meanings. A value without a word means
// that none is set.
func choice[V comparable](words []string, values ...V) form[V] {
	return form[V]{
		read: func(l *loader, v tree.Value, into *V) {
			if i := l.Choice(v, words); i >= 0 {
				*into = values[i]
			}
		},
		print: func(from *V) *tree.Node {
			if i := slices.Index(values, *from); i >= 0 {
				return tree.Text(words[i])
			}
			return nil
		},
		schema: func() schema.Schema { return schema.Choice(words) },
		values: strings.Join(words, ", "),
	}
}

// wordOf is a choice whose values are the words themselves.
func wordOf(words ...string) form[string] { return choice(words, words...) }

// ordinal is a choice whose values count from 0.
func ordinal[V ~uint8](words ...string) form[V] {
	values := make([]V, len(words))
	for i := range words {
		values[i] = V(i)
	}
	return choice(words, values...)
}

// textBy is the form of a text that read checks and stores. An empty text means that none is set.
func textBy(values string, read func(l *loader, v tree.Value, into *string)) form[string] {
	return form[string]{
		read:   read,
		print:  func(from *string) *tree.Node { return tree.OptionalText(*from) },
		schema: schema.Text,
		values: values,
	}
}

// oneWord is a text without blanks.
func oneWord(expected string) form[string] {
	return parsed(expected, expected, schema.Text,
		func(text string) (string, bool) { return text, text != "" && !strings.ContainsAny(text, " \t\r\n") }, tree.OptionalText)
}

// wholeSeconds is a duration without a fraction of a second, as in a TTL.
func wholeSeconds(most time.Duration) form[time.Duration] {
	f := duration(0, most).also(func(l *loader, v tree.Value, d *time.Duration) {
		if *d%time.Second != 0 {
			l.Wrong(v, "whole seconds, because DNS has no fractions")
		}
	})
	f.values += ", whole seconds"
	return f
}

// absolutePath is a path that begins with a slash. A relative one would depend on the folder in
// which the daemon was started.
var absolutePath = parsed("absolute path", "an absolute path", schema.Path,
	func(text string) (string, bool) { return text, strings.HasPrefix(text, "/") }, tree.OptionalText)

// commandLine is a program with its arguments.
var commandLine = form[Command]{
	read: (*loader).command,
	print: func(from *Command) *tree.Node { // as a sequence, which needs no quoting rules
		n := tree.NotEmpty(tree.List(*from, tree.Text))
		if len(*from) > 1 { // the arguments may contain an access key
			n.Shown = fmt.Sprintf("%s (and %s)", (*from)[0], count(len(*from)-1, "argument"))
		}
		return n
	},
	schema:  schema.Command,
	values:  "a command",
	outline: commandOutline,
}.comparedAs(func(*Command) string { return "a program" }) // its path and its arguments are the host's own

// regexpList is a list of regular expressions that ignore case. In `a, b` a comma within
// brackets or braces separates nothing.
var regexpList = form[[]*regexp.Regexp]{
	read: func(l *loader, v tree.Value, into *[]*regexp.Regexp) {
		*into = nil
		divide := func(text string) []int { return tree.Commas(text, true) }
		for _, i := range l.Divided(v, "a regular expression", divide) {
			if re := l.regexp(i); re != nil {
				*into = append(*into, re)
			}
		}
	},
	print: func(from *[]*regexp.Regexp) *tree.Node {
		return tree.NotEmpty(tree.List(*from, func(re *regexp.Regexp) *tree.Node { return tree.Text(written(re)) }))
	},
	schema: listSchema,
	values: "regular expressions",
}

// prefixList is a list of networks and addresses. An empty list is not the same as none.
var prefixList = form[[]netip.Prefix]{
	read: func(l *loader, v tree.Value, into *[]netip.Prefix) {
		*into = []netip.Prefix{}
		l.prefixes(v, into)
	},
	print: func(from *[]netip.Prefix) *tree.Node {
		if *from == nil {
			return nil
		}
		return tree.List(*from, tree.Stringer)
	},
	schema: listSchema,
	values: "prefixes and addresses",
}
