package expr

import (
	"path"
	"slices"
)

// Comparable returns the text by which hosts compare a script. It has no password of a check, and not the
// directory of a program. It has the arguments of programs, so only its hash may travel. respell is applied to each argument.
func (s *Script) Comparable(respell func(string) string) string {
	w := writer{hideSecrets: true, respell: respell}
	s.write(&w)
	return w.String()
}

// respelled returns the call with other texts as its arguments.
func (c Call) respelled(respell func(string) string) Call {
	c.args, c.argv = slices.Clone(c.args), slices.Clone(c.argv)
	for i, v := range c.args {
		if text, isText := v.(string); isText {
			c.args[i] = respell(text)
		}
	}
	for i, word := range c.argv {
		if c.argv[i] = respell(word); i == 0 {
			c.argv[i] = path.Base(word)
		}
	}
	return c
}
