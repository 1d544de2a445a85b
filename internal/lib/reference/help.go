package reference

import (
	"cmp"
	"fmt"
	"strings"
)

// The columns in which explanations begin.
const narrow, wide = 22, 32

// Overview returns a help that fits one screen: the common commands, and the words of all by
// group. more is its last line.
func (p *Program) Overview(more string) string {
	var w strings.Builder
	fmt.Fprintf(&w, "usage: %s COMMAND [ARGUMENTS] [OPTIONS]\n\n", p.Name)
	for _, c := range p.Commands {
		if c.Common {
			row(&w, narrow, join(c.Name, c.Arguments), c.Summary)
		}
	}
	w.WriteString("\nall commands:\n")
	for _, group := range p.groups() {
		var words []string
		for _, c := range group {
			words = append(words, c.Name)
		}
		row(&w, narrow, group[0].Group+":", strings.Join(words, " "))
	}
	fmt.Fprintf(&w, "\n%s help COMMAND shows its options and an example.\n%s\n", p.Name, more)
	return w.String()
}

// Help returns a help with every command, as a flag if it is one, and every option.
func (p *Program) Help() string {
	var w strings.Builder
	w.WriteString("usage: " + strings.Join(p.Usage, "\n       ") + "\n")
	for _, group := range p.groups() {
		fmt.Fprintf(&w, "\n%s:\n", cmp.Or(group[0].Group, "commands"))
		for _, c := range group {
			form := c.Name
			if c.AsFlag != nil {
				form = c.AsFlag.form()
			}
			row(&w, wide, join(form, c.Arguments), c.Summary)
		}
	}
	if p.Text != "" {
		w.WriteString("\n" + wrap(p.Text, 0) + "\n")
	}
	writeFlags(&w, p.Flags)
	w.WriteString("\n" + wrap("exit status: "+p.Exit, 0) + "\n")
	return w.String()
}

// CommandHelp returns the help of a command, and whether there is such a command.
func (p *Program) CommandHelp(word string) (string, bool) {
	c := p.command(word)
	if c == nil {
		return "", false
	}
	var w strings.Builder
	usage := join(p.Name, c.Name, c.Arguments)
	if len(c.Flags) > 0 {
		usage += " [OPTIONS]"
	}
	fmt.Fprintf(&w, "usage: %s\n\n%s\n", usage, wrap(sentence(c.Summary)+" "+c.Detail, 0))
	writeFlags(&w, c.Flags)
	if c.Example != "" {
		w.WriteString("\nexample:\n" + p.examples(c, "  "))
	}
	if c.AsFlag != nil && c.AsFlag.Letter != 0 {
		fmt.Fprintf(&w, "\nshort form: -%c\n", c.AsFlag.Letter)
	}
	return w.String(), true
}

// examples returns the command lines of a command's example.
func (p *Program) examples(c *Command, indent string) (text string) {
	for line := range strings.Lines(c.Example) {
		text += indent + p.Name + " " + strings.TrimSpace(line) + "\n"
	}
	return text
}

func writeFlags(w *strings.Builder, flags []Flag) {
	if len(flags) > 0 {
		w.WriteString("\noptions:\n")
	}
	for _, f := range flags {
		row(w, wide, f.form(), f.Help)
	}
}

// row writes a form with its explanation, which begins in a column.
func row(w *strings.Builder, column int, form, text string) {
	form = "  " + form
	if len(form) > column-2 {
		fmt.Fprintf(w, "%s\n%*s", form, column, "")
	} else {
		fmt.Fprintf(w, "%-*s", column, form)
	}
	w.WriteString(wrap(text, column) + "\n")
}

// wrap breaks a text into lines of 80 characters. The first line is already indented.
func wrap(text string, indent int) string {
	const width = 80
	var w strings.Builder
	at := indent
	for i, word := range strings.Fields(text) {
		switch {
		case i == 0:
		case at+1+len(word) > width:
			w.WriteString("\n" + strings.Repeat(" ", indent))
			at = indent
		default:
			w.WriteByte(' ')
			at++
		}
		w.WriteString(word)
		at += len(word)
	}
	return w.String()
}
