package reference

import (
	"strings"

	"github.com/alecthomas/kong"
)

// Describe returns a program with the name, the commands and the flags of a parser. Beside kong's
// own tags, a flag may have the tag words, with the values that shells offer, and a command the tag example.
func Describe(model *kong.Application, p Program) *Program {
	p.Name, p.Flags = model.Name, flagsOf(model.Node)
	for _, n := range model.Children {
		if n.Hidden {
			continue
		}
		c := Command{Name: n.Name, Summary: n.Help, Detail: n.Detail, Example: n.Tag.Get("example"), Flags: flagsOf(n)}
		for i, a := range n.Positional {
			if c.Arguments = join(c.Arguments, strings.ToUpper(a.Name)); i == 0 {
				c.Words = strings.ReplaceAll(a.Enum, ",", " ")
			}
		}
		p.Commands = append(p.Commands, c)
	}
	return &p
}

func flagsOf(n *kong.Node) (all []Flag) {
	for _, f := range n.Flags {
		value := f.PlaceHolder
		if value == "" && !f.IsBool() && !f.IsCounter() {
			value = strings.ToUpper(f.Name)
		}
		if !f.Hidden {
			all = append(all, Flag{Name: f.Name, Letter: byte(f.Short), Value: value, Words: f.Tag.Get("words"), Help: f.Help})
		}
	}
	return all
}
