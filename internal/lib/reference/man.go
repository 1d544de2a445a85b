package reference

import (
	"fmt"
	"regexp"
	"slices"
	"strings"
)

// Page is a man page.
type Page struct {
	Name     string
	Section  int
	Summary  string
	Sections []Section
}

// Section is a part of a page: paragraphs, then terms. In texts, `x` is shown in bold, and
// paragraphs that begin with four blanks are shown as they are.
type Section struct {
	Title string
	Text  string
	Terms []Term
	Sub   bool // belongs to the section before
}

// Term is something with its explanation.
type Term struct {
	Name string // in bold
	Form string // of its value
	Text string
}

// String returns the page in the language of man(7).
func (p *Page) String() string {
	var w strings.Builder
	fmt.Fprintf(&w, ".TH %s %d \"\" Murakumo\n.nh\n.ad l\n", roff(strings.ToUpper(p.Name)), p.Section)
	fmt.Fprintf(&w, ".SH NAME\n%s \\- %s\n", roff(p.Name), markup(p.Summary))
	for _, s := range p.Sections {
		macro := ".SH"
		if s.Sub {
			macro = ".SS"
		}
		fmt.Fprintf(&w, "%s \"%s\"\n", macro, roff(s.Title))
		writeText(&w, s.Text)
		for _, t := range s.Terms {
			w.WriteString(".TP\n" + `\fB` + roff(t.Name) + `\fR`)
			if t.Form != "" {
				w.WriteString(" " + markup(t.Form))
			}
			w.WriteString("\n")
			writeText(&w, t.Text)
		}
	}
	return w.String()
}

func writeText(w *strings.Builder, text string) {
	for i, paragraph := range strings.Split(strings.Trim(text, "\n"), "\n\n") {
		if paragraph == "" {
			continue
		}
		if i > 0 {
			w.WriteString(".sp\n")
		}
		if !strings.HasPrefix(paragraph, "    ") {
			w.WriteString(markup(strings.Join(strings.Fields(paragraph), " ")) + "\n")
			continue
		}
		w.WriteString(".RS 4\n.nf\n")
		for line := range strings.SplitSeq(paragraph, "\n") {
			w.WriteString(roff(strings.TrimPrefix(line, "    ")) + "\n")
		}
		w.WriteString(".fi\n.RE\n")
	}
}

var (
	link   = regexp.MustCompile(`\[([^\]]*)\]\([^)]*\)`)
	quoted = regexp.MustCompile("`([^`]*)`")
)

// markup translates a text with `x` and links.
func markup(text string) string {
	return quoted.ReplaceAllString(roff(link.ReplaceAllString(text, "$1")), `\fB$1\fR`)
}

// roff escapes a text for troff.
func roff(text string) string {
	text = strings.NewReplacer(`\`, `\e`, "-", `\-`, "~", `\(ti`, "^", `\(ha`, "\t", "    ").Replace(text)
	if strings.HasPrefix(text, ".") || strings.HasPrefix(text, "'") {
		text = `\&` + text
	}
	return text
}

func (p *Program) man() string {
	page := Page{Name: p.Name, Section: p.Section, Summary: p.Summary}
	add := func(s Section) {
		if s.Text != "" || len(s.Terms) > 0 {
			page.Sections = append(page.Sections, s)
		}
	}
	add(Section{Title: "SYNOPSIS", Text: "    " + strings.Join(p.Usage, "\n    ")})
	add(Section{Title: "DESCRIPTION", Text: p.Text})
	for _, group := range p.groups() {
		page.Sections = append(page.Sections, Section{Title: strings.ToUpper(strings.TrimSuffix("commands: "+group[0].Group, ": "))})
		for _, c := range group {
			text := sentence(c.Summary) + "\n\n" + c.Detail
			if c.AsFlag != nil {
				text += " As a flag: `" + strings.Join(c.AsFlag.names(), "`, `") + "`."
			}
			add(Section{Title: join(c.Name, c.Arguments), Sub: true, Text: text + "\n\n" + p.examples(&c, "    "), Terms: terms(c.Flags, p.Flags)})
		}
	}
	add(Section{Title: "OPTIONS", Terms: terms(p.Flags, nil)})
	add(Section{Title: "EXIT STATUS", Text: sentence(p.Exit)})
	add(Section{Title: "FILES", Terms: p.Files})
	add(Section{Title: "SEE ALSO", Text: strings.Join(p.SeeAlso, ", ")})
	return page.String()
}

// terms returns flags as terms, without those that another section has.
func terms(flags, elsewhere []Flag) (all []Term) {
	for _, f := range flags {
		if f.Name != "help" && !slices.Contains(elsewhere, f) {
			all = append(all, Term{strings.Join(f.names(), ", "), f.Value, sentence(f.Help)})
		}
	}
	return all
}
