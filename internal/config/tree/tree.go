package tree

import (
	"strings"
	"unicode/utf8"

	"github.com/goccy/go-yaml/ast"
	"github.com/goccy/go-yaml/token"
)

type kind uint8

const (
	Null kind = iota
	Scalar
	Sequence
	Mapping
	Broken // a problem was reported
)

// Node is a value of the file with its place. Scalars stay texts until their key reads them, so `port: 53` and
// `port: "53"` are the same.
type Node struct {
	Place
	Kind   kind
	Text   string // of a scalar
	Style  style
	Items  []*Node // of a sequence
	Fields []Field // of a mapping, in the order of the file, keys once each
	Size   int     // number of nodes, including those of aliases
	Shown  string  // what logs show, if that is not the value
}

// style is the form of a scalar in the file. The places of its characters depend on it.
type style uint8

const (
	Plain  style = iota // a: text
	Quoted              // a: "text"
	Block               // a: | and lines below
	Folded              // a: > and lines below
)

// Field is one key of a mapping with its value.
type Field struct {
	Key   *Node
	Value *Node
}

// Get returns the value of a key, or nil if it has none.
func (n *Node) Get(key string) *Node {
	for _, f := range n.Fields {
		if f.Key.Text == key && f.Value.Kind != Null {
			return f.Value
		}
	}
	return nil
}

// what describes the node for a message.
func (n *Node) what() string {
	switch n.Kind {
	case Scalar:
		return Quote(n.Text)
	case Sequence:
		return "a sequence"
	case Mapping:
		return "a mapping"
	}
	return "nothing"
}

// PlaceOf returns the place of a byte in the text of a scalar. If the text differs from the file, for example
// because of escapes, it returns the place of the scalar.
func (n *Node) PlaceOf(offset int) Place {
	p := n.Place
	if n.Kind != Scalar || offset < 0 || offset > len(n.Text) {
		return p
	}
	before := n.Text[:offset]
	switch n.Style {
	case Block:
		// The end of a block is the end of its last line.
		before = before[:min(offset, len(strings.TrimRight(n.Text, "\n")))]
		if before == "" && strings.Trim(n.Text, "\n") == "" {
			break
		}
		row := strings.Count(before, "\n")
		inRow := before[strings.LastIndexByte(before, '\n')+1:]
		p.line += 1 + row
		p.column = 1 + n.indent() + utf8.RuneCountInString(inRow)
	case Plain, Quoted:
		skip := 0
		if n.Style == Quoted {
			skip = 1
		}
		if skip+offset > 0 && strings.HasPrefix(from(n.Source.line(p.line), p.column+skip), n.Text) {
			p.column += skip + utf8.RuneCountInString(before)
		}
	}
	return p
}

// from returns the rest of a line that begins at a column.
func from(line string, col int) string {
	for i := range line {
		if col--; col == 0 {
			return line[i:]
		}
	}
	return ""
}

// indent returns the indentation of a block, in characters.
func (n *Node) indent() int {
	for i, row := range strings.Split(n.Text, "\n") {
		if kept := strings.TrimLeft(row, " "); kept != "" {
			line := n.Source.line(n.line + 1 + i)
			return max(0, len(line)-len(strings.TrimLeft(line, " "))-(len(row)-len(kept)))
		}
	}
	return 0
}

// maxAliased is the maximum number of nodes that aliases (*name) can add to a tree. Without a limit, a file of a
// hundred lines can need more memory than there is (the "billion laughs").
const maxAliased = 20_000

// builder converts the tree of the parser. It resolves anchors and merge keys, and refuses tags, keys that are not
// scalars, and repeated keys.
type builder struct {
	*Report
	Source  *Source
	anchors map[string]*Node
	aliased int
}

func (b *builder) placeOf(n ast.Node) Place {
	p := Place{Source: b.Source, line: 1, column: 1}
	if n == nil {
		return p
	}
	if m, ok := n.(*ast.MappingNode); ok && len(m.Values) > 0 && !m.IsFlowStyle {
		return b.placeOf(m.Values[0].Key) // the token of the mapping is a colon
	}
	if t := n.GetToken(); t != nil && t.Position != nil {
		p.line, p.column = max(t.Position.Line, 1), max(t.Position.Column, 1)
	}
	return p
}

// build converts a node. It never returns nil: it reports an invalid node and returns a Broken one. path is the key
// of the node.
func (b *builder) build(n ast.Node, path string) *Node {
	out := &Node{Place: b.placeOf(n), Size: 1}
	switch n := n.(type) {
	case nil, *ast.NullNode:
	case *ast.StringNode:
		out.Kind, out.Text = Scalar, n.Value
		if n.Token != nil && n.Token.Indicator == token.QuotedScalarIndicator {
			out.Style = Quoted
		}
	case *ast.LiteralNode:
		out.Kind, out.Style = Scalar, Folded
		if n.Start != nil && strings.HasPrefix(n.Start.Value, "|") {
			out.Style = Block
		}
		if n.Value != nil {
			out.Text = n.Value.Value
		}
	case *ast.IntegerNode, *ast.FloatNode, *ast.BoolNode, *ast.InfinityNode, *ast.NanNode:
		out.Kind, out.Text = Scalar, n.GetToken().Value
	case *ast.SequenceNode:
		out.Kind = Sequence
		for _, v := range n.Values {
			item := b.build(v, path)
			out.Items = append(out.Items, item)
			out.Size += item.Size
		}
	case *ast.MappingNode:
		out.Kind = Mapping
		b.fill(out, n.Values, path)
	case *ast.MappingValueNode:
		out.Kind = Mapping
		out.Place = b.placeOf(n.Key)
		b.fill(out, []*ast.MappingValueNode{n}, path)
	case *ast.AnchorNode:
		out = b.build(n.Value, path)
		b.anchors[tokenText(n.Name)] = out
	case *ast.AliasNode:
		return b.alias(n, out, path)
	case *ast.TagNode:
		out.Kind = Broken
		b.Problem(out.Place, path, "a tag (!) is not supported: write the value without it, or put a text that begins with ! in quotes")
	default:
		out.Kind = Broken
		b.Problem(out.Place, path, "a %s is not expected here", strings.ToLower(n.Type().String()))
	}
	return out
}

func (b *builder) alias(n *ast.AliasNode, out *Node, path string) *Node {
	out.Kind = Broken
	name := tokenText(n.Value)
	target, ok := b.anchors[name]
	switch {
	case !ok:
		// This includes an alias inside its own anchor, which would never end.
		// It may be a secret, so the message does not contain it.
		b.Problem(out.Place, path, "begins with * and is not the name of an anchor before it: put a text that begins with * in quotes")
		return out
	case !b.spend(out.Place, path, target.Size):
		return out
	}
	return target
}

// spend counts the nodes that an alias or a merge key adds. It reports whether they are within the limit.
func (b *builder) spend(at Place, path string, size int) bool {
	if b.aliased > maxAliased {
		return false // reported before
	}
	if b.aliased += size; b.aliased > maxAliased {
		b.Problem(at, path, "aliases (*) add more than %d values: write them without aliases", maxAliased)
		return false
	}
	return true
}

// fill converts the fields of a mapping. Merged keys come last, because the keys of the mapping itself override
// them.
func (b *builder) fill(out *Node, values []*ast.MappingValueNode, path string) {
	own := map[string]*Node{}
	var merges []*Node
	for _, v := range values {
		if v.Key.IsMergeKey() {
			merges = append(merges, b.build(v.Value, path))
			continue
		}
		key := b.key(v.Key, path)
		if key == nil {
			continue
		}
		here := Join(path, key.Text)
		value := b.build(v.Value, here)
		out.Size += 1 + value.Size
		if first, twice := own[key.Text]; twice {
			b.Problem(key.Place, here, "given twice: first at line %d", first.line)
			continue
		}
		own[key.Text] = key
		out.Fields = append(out.Fields, Field{key, value})
	}
	for _, m := range merges {
		b.merge(out, own, m, path)
	}
}

// key returns a key as a scalar, or nil after reporting a problem.
func (b *builder) key(n ast.Node, path string) *Node {
	if k, ok := n.(*ast.MappingKeyNode); ok { // ? key
		n = k.Value
	}
	key := b.build(n, path)
	if key.Kind == Null && n != nil && n.Type() == ast.NullType {
		key.Kind, key.Text = Scalar, n.GetToken().Value
	}
	if key.Kind != Scalar {
		b.Problem(key.Place, path, "a key must be a plain word")
		return nil
	}
	return key
}

// merge adds the keys of `<<: *a` or `<<: [*a, *b]` that the mapping does not have.
func (b *builder) merge(out *Node, own map[string]*Node, from *Node, path string) {
	switch from.Kind {
	case Broken:
	case Sequence:
		for _, item := range from.Items {
			b.merge(out, own, item, path)
		}
	case Mapping:
		if !b.spend(from.Place, path, from.Size) {
			return
		}
		for _, f := range from.Fields {
			if _, overridden := own[f.Key.Text]; overridden {
				continue
			}
			own[f.Key.Text] = f.Key
			out.Fields = append(out.Fields, f)
			out.Size += 1 + f.Value.Size
		}
	default:
		b.Problem(from.Place, Join(path, "<<"), "expected a mapping, found %s", from.what())
	}
}

// tokenText returns the name of an anchor or an alias.
func tokenText(n ast.Node) string {
	if n == nil || n.GetToken() == nil {
		return ""
	}
	return n.GetToken().Value
}

// Join returns the path of a key below another one.
func Join(path, key string) string {
	if path == "" {
		return key
	}
	return path + "." + key
}
