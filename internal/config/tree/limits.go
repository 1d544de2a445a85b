package tree

import (
	"slices"

	"github.com/goccy/go-yaml/token"
)

// The parser is recursive and stores the path of every value. For some texts, its time grows with the square of
// their length. So these limits are checked before it starts. A valid file has at most 4 levels.
const (
	maxTokens = 250_000 // 10,000 aliases with five keys each have 160,000
	maxDepth  = 32
	maxIndent = 256 // characters before the first token of a line
	// maxKeys is the limit for one mapping. The time of the parser grows with its square, and is 0.2 s for
	// this number.
	maxKeys = 5000
	// maxPath is the limit in bytes for a key together with the keys above it. Each value below has a copy of them.
	maxPath = 1024
	// maxEmpty is the limit for keys and entries without a value. For each one, the parser moves all later tokens.
	maxEmpty = 5000
)

// checkCost checks the limits that do not depend on lines: maxTokens, maxPath and maxEmpty.
func (r *Report) checkCost(src *Source, tokens token.Tokens) bool {
	tokens = slices.DeleteFunc(slices.Clone(tokens), func(t *token.Token) bool { return t.Position == nil || t.Type == token.CommentType })
	place := func(t *token.Token) Place { return Place{src, t.Position.Line, t.Position.Column} }
	if len(tokens) > maxTokens {
		r.Problem(place(tokens[maxTokens]), "", "more than %d keys, values and signs: split the file", maxTokens)
		return false
	}
	type key struct{ depth, column, path int }
	above := []key{{depth: -1}} // the keys that lead to the token
	var open []token.Type       // brackets
	empty := 0
	for i, t := range tokens {
		owner := t // of the value that follows
		switch t.Type {
		case token.SequenceStartType, token.MappingStartType:
			open = append(open, t.Type)
		case token.SequenceEndType, token.MappingEndType:
			open = open[:max(0, len(open)-1)]
		case token.MappingValueType:
			owner = tokens[max(0, i-1)]
			depth, last := len(open), above[len(above)-1]
			for last.depth > depth || last.depth == depth && (depth > 0 || last.column >= owner.Position.Column) {
				above = above[:len(above)-1]
				last = above[len(above)-1]
			}
			path := last.path + len(owner.Value)
			if path > maxPath {
				r.Problem(place(owner), "", "this key is longer than %d bytes, together with the keys above it", maxPath)
				return false
			}
			above = append(above, key{depth, owner.Position.Column, path})
		}
		if i > 0 && i+1 < len(tokens) && lacksValue(tokens[i-1], t, tokens[i+1], owner, open) {
			if empty++; empty > maxEmpty {
				r.Problem(place(t), "", "more than %d keys and entries without a value", maxEmpty)
				return false
			}
		}
	}
	return true
}

// lacksValue reports whether the parser inserts an empty value after t. owner is the key or dash that expects one.
func lacksValue(before, t, next, owner *token.Token, open []token.Type) bool {
	ends := next.Type == token.CollectEntryType || next.Type == token.MappingEndType
	switch {
	case t.Type == token.TagType:
		return true // it may; tags are mistakes anyway
	case t.Type == token.MappingValueType && len(open) > 0:
		return ends
	case len(open) > 0: // {a, b}
		begins := before.Type == token.CollectEntryType || before.Type == token.MappingStartType
		return begins && ends && open[len(open)-1] == token.MappingStartType
	case t.Type == token.MappingValueType && next.Type == token.SequenceEntryType:
		return next.Position.Column < owner.Position.Column
	case t.Type == token.MappingValueType, t.Type == token.SequenceEntryType:
		return next.Position.Line > t.Position.Line && next.Position.Column <= owner.Position.Column
	}
	return false
}

// checkTokens checks the other limits, and refuses a second document.
func (r *Report) checkTokens(src *Source, tokens token.Tokens) bool {
	depth, line, entries, seen := 0, 0, 0, false
	directive := 0              // the line of %YAML
	column := 0                 // of the first token in the line, 0 after its colon
	var keys [maxIndent + 1]int // by column, since the last line that is less indented
	deepest := 0                // the last column in keys that is not 0
	for _, t := range tokens {
		if t.Position == nil {
			continue
		}
		at := Place{src, t.Position.Line, t.Position.Column}
		if t.Position.Line != line {
			line, entries, column = t.Position.Line, 0, 0
			if depth == 0 {
				if t.Position.Column > maxIndent {
					r.Problem(at, "", "indented by more than %d characters", maxIndent)
					return false
				}
				for ; deepest > t.Position.Column; deepest-- {
					keys[deepest] = 0
				}
				if t.Type != token.SequenceEntryType {
					column = t.Position.Column
				}
			}
		}
		switch t.Type {
		case token.DocumentHeaderType:
			if seen {
				r.Problem(at, "", "a second document begins here: expected only one")
				return false
			}
		case token.SequenceStartType, token.MappingStartType:
			depth++
		case token.SequenceEndType, token.MappingEndType:
			depth = max(0, depth-1)
		case token.MappingValueType:
			if depth == 0 && column > 0 {
				keys[column]++
				deepest = max(deepest, column)
				if keys[column] > maxKeys {
					r.Problem(at, "", "more than %d keys in one mapping", maxKeys)
					return false
				}
				column = 0
			}
		case token.SequenceEntryType, token.MappingKeyType, token.AnchorType, token.TagType:
			entries++
		}
		if depth > maxDepth || entries > maxDepth && depth == 0 {
			r.Problem(at, "", "nested more than %d levels deep", maxDepth)
			return false
		}
		if t.Type == token.DirectiveType {
			directive = t.Position.Line
		}
		seen = seen || t.Type != token.CommentType && t.Position.Line != directive
	}
	return true
}
