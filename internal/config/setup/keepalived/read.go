package keepalived

import (
	"fmt"
	"path"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"unicode"

	"murakumo/internal/lib/textfile"
)

// File is a file with its text, however an editor saved it.
type File struct {
	Path string
	Text []byte
}

// The limits of a configuration. ~SEQ and definitions that use themselves could make one without an end.
const (
	maxDepth = 20
	maxLines = 10_000
	maxText  = 1 << 20 // bytes of all lines
)

// reader turns the lines of files into tokens. keepalived does this line by line, so a definition applies from its line on.
type reader struct {
	include func(pattern string) []File
	id      string // of this host, for lines that begin with @
	defined map[string]string
	lines   int
	text    int // bytes of the lines
	tree    builder
	remarks []Remark
	full    bool // nothing more is read
}

// Read returns the statements of a file and of those that it includes. Lines such as "@server-1 priority 150" count
// only with that id. include returns the files that match a pattern.
func Read(f File, id string, include func(pattern string) []File) ([]*Statement, []Remark) {
	r := &reader{include: include, id: id, defined: map[string]string{"_INSTANCE": id, "_HASH": string(hash), "_BANG": string(bang)}}
	r.file(f, 0)
	statements, mistake := r.tree.finish()
	if mistake != nil && !slices.ContainsFunc(r.remarks, func(r Remark) bool { return r.Blocks }) { // lost lines can have the brace
		return nil, []Remark{*mistake}
	}
	return statements, merged(r.remarks)
}

// lose is remark for lines that are not read: nobody knows what they would have meant.
func (r *reader) lose(at Place, statement, format string, args ...any) {
	r.remark(at, statement, format, args...)
	r.remarks[len(r.remarks)-1].Blocks = true
}

func (r *reader) remark(at Place, statement, format string, args ...any) {
	r.remarks = append(r.remarks, Remark{Place: at, Statement: statement, Text: fmt.Sprintf(format, args...)})
}

var (
	includeLine = regexp.MustCompile(`^include[rmwba]?\s+(.+)$`)
	definition  = regexp.MustCompile(`^\$([A-Za-z_][A-Za-z0-9_]*)=(.*)$`)
	parameter   = regexp.MustCompile(`\$(?:\{([A-Za-z_][A-Za-z0-9_]*)\}|([A-Za-z_][A-Za-z0-9_]*))`)
	repetition  = regexp.MustCompile(`^~(SEQx?|LST)\(([^)]*)\)\s*(.*)$`)
	template    = regexp.MustCompile(`\{\{ ?[A-Za-z_.]|\{% |<%`)
	group       = regexp.MustCompile(`\{[^}]*\}|[^,{}]+`)
)

func (r *reader) file(f File, depth int) {
	folder := r.defined["_PWD"]
	r.defined["_PWD"] = path.Dir(f.Path)
	lines := strings.Split(string(textfile.Decode(f.Text)), "\n")
	for i := 0; i < len(lines) && !r.full; i++ {
		at := Place{f.Path, i + 1}
		line := decomment(lines[i])
		if strings.ContainsRune(line, 0) {
			r.lose(at, "", "%s", textfile.ErrZeroByte)
			r.full, r.tree = true, builder{}
			return
		}
		if plain := strings.Map(ordinary, line); plain != line {
			r.remark(at, "", "a special space, as web pages have it, is read as an ordinary one; keepalived takes it for a part of the word")
			line = plain
		}
		if template.MatchString(line) {
			r.lose(at, "", "this is a template of Ansible or another program, and not a file for keepalived: translate the one that it makes on the host")
			r.full, r.tree = true, builder{}
			return
		}
		if m := includeLine.FindStringSubmatch(line); m != nil && r.hasRoom(line, at, depth) {
			r.included(at, strings.Trim(m[1], `"'`), depth)
			continue
		}
		// A definition continues while its lines end with a backslash.
		if continued(line) && strings.Contains(line, "$") {
			var whole strings.Builder
			for i+1 < len(lines) && continued(line) {
				i++
				whole.WriteString(strings.TrimSuffix(line, `\`) + "\n")
				line = decomment(lines[i])
			}
			line = whole.String() + line
		}
		r.line(line, at, 0)
	}
	r.defined["_PWD"] = folder
}

// ordinary returns a space for each character that looks like one.
func ordinary(c rune) rune {
	if c >= 0x80 && unicode.IsSpace(c) {
		return ' '
	}
	return c
}

func continued(line string) bool { return strings.HasSuffix(line, `\`) }

func (r *reader) included(at Place, pattern string, depth int) {
	if !path.IsAbs(pattern) {
		pattern = path.Join(r.defined["_PWD"], pattern)
	}
	files := r.include(pattern)
	if len(files) == 0 {
		r.remark(at, "include", "no file matches %s: nothing to do if that is right", pattern)
	}
	for _, f := range files {
		r.file(f, depth+1)
	}
}

// hasRoom counts a line and reports whether the configuration can have it.
func (r *reader) hasRoom(text string, at Place, depth int) bool {
	if r.full {
		return false
	}
	r.lines++
	r.text += len(text)
	if r.full = r.lines > maxLines || r.text > maxText || depth > maxDepth; r.full {
		r.lose(at, "", "the definitions lead to too many lines, and the rest is not read: write them out")
	}
	return !r.full
}

// line reads a line, or several if a definition had them.
func (r *reader) line(text string, at Place, depth int) {
	if !r.hasRoom(text, at, depth) {
		return
	}
	text = strings.TrimSpace(text)
	if rest, ok := strings.CutPrefix(text, "@"); ok {
		word, rest, _ := strings.Cut(strings.ReplaceAll(rest, "\t", " "), " ")
		id, other := strings.CutPrefix(word, "^")
		if (id == r.id) != other {
			r.line(rest, at, depth+1)
		}
		return
	}
	first, more, several := strings.Cut(text, "\n")
	if m := definition.FindStringSubmatch(first); m != nil {
		value := strings.TrimSpace(m[2])
		if several {
			value += "\n" + more
		}
		r.defined[m[1]] = value
		return
	}
	if several {
		for line := range strings.SplitSeq(text, "\n") {
			if r.full {
				return
			}
			r.line(line, at, depth+1)
		}
		return
	}
	if m := repetition.FindStringSubmatch(text); m != nil {
		r.repeat(m[1], m[2], m[3], at, depth)
		return
	}
	if replaced := r.replace(text); replaced != text {
		r.line(replaced, at, depth+1)
		return
	}
	r.tree.add(text, at)
	r.full = r.tree.mistake != nil
}

// replace replaces the parameters that are defined. Others stay, as in keepalived: they may belong to a script.
func (r *reader) replace(text string) string {
	size := 0
	return parameter.ReplaceAllStringFunc(text, func(found string) string {
		if value, ok := r.defined[strings.Trim(found, "${}")]; ok && size < maxText {
			size += len(value)
			return value
		}
		return found
	})
}

// repeat reads the rest of a line for each value of ~SEQ(name, start, step, end), ~SEQx, which counts in hexadecimal, or
// ~LST(name, value, …).
func (r *reader) repeat(kind, arguments, rest string, at Place, depth int) {
	args := group.FindAllString(arguments, -1)
	for i, a := range args {
		args[i] = strings.TrimSpace(a)
	}
	if len(args) < 2 {
		r.lose(at, "~"+kind, "is not understood: write the lines out")
		return
	}
	if kind == "LST" {
		names := strings.Split(strings.Trim(args[0], "{}"), ",")
		for _, a := range args[1:] {
			if a == "" {
				continue
			}
			for i, value := range strings.Split(strings.Trim(a, "{}"), ",") {
				if i < len(names) {
					r.defined[strings.TrimSpace(names[i])] = strings.TrimSpace(value)
				}
			}
			r.line(rest, at, depth+1)
		}
		return
	}
	var numbers []int
	for _, a := range args[1:] {
		n, err := strconv.ParseInt(a, 0, 32)
		if err != nil {
			r.lose(at, "~"+kind, "%s is no number: write the lines out", a)
			return
		}
		numbers = append(numbers, int(n))
	}
	start, step, end := 1, 1, numbers[len(numbers)-1]
	if end < 0 {
		start = -1
	}
	if len(numbers) > 1 {
		start = numbers[0]
	}
	if end < start {
		step = -1
	}
	if len(numbers) > 2 {
		step = numbers[1]
	}
	if step == 0 || (end-start)*step < 0 {
		r.lose(at, "~"+kind, "has no end: write the lines out")
		return
	}
	format := map[string]string{"SEQ": "%d", "SEQx": "%x"}[kind]
	for n := start; (end-n)*step >= 0 && !r.full; n += step {
		r.defined[args[0]] = fmt.Sprintf(format, n)
		r.line(rest, at, depth+1)
	}
}
