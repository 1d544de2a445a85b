package tree

import (
	"strings"
	"unicode"

	"github.com/goccy/go-yaml/token"
)

// joinColons corrects the lexer. Within braces, it takes each colon for the end of a key, also in a list
// such as {backends: [10.0.0.1:80]}. In YAML, a colon without a blank after it is a part of the value.
func joinColons(tokens token.Tokens) (joined token.Tokens) {
	var open []token.Type
	for i := 0; i < len(tokens); i++ {
		t := tokens[i]
		switch t.Type {
		case token.SequenceStartType, token.MappingStartType:
			open = append(open, t.Type)
		case token.SequenceEndType, token.MappingEndType:
			open = open[:max(0, len(open)-1)]
		}
		isInList := len(open) > 0 && open[len(open)-1] == token.SequenceStartType
		if n := splitValue(tokens[i:]); isInList && n > 0 && beginsItem(t) {
			origin := ""
			for _, part := range tokens[i : i+n] {
				origin += part.Origin
			}
			t = token.String(strings.TrimSpace(origin), origin, t.Position)
			i += n - 1
		}
		joined.Add(t)
	}
	return joined
}

// beginsItem reports whether only comments are between a token of a list and the bracket or comma before it.
func beginsItem(t *token.Token) bool {
	before := t.Prev
	for before.Type == token.CommentType {
		before = before.Prev
	}
	return before.Type == token.SequenceStartType || before.Type == token.CollectEntryType
}

// splitValue returns how many of the first tokens are one value that the lexer has split at a colon, or 0.
func splitValue(tokens token.Tokens) int {
	colon := 0 // as in ::1
	if tokens[0].Indicator == token.NotIndicator {
		colon = 1
	}
	spansLines := strings.Contains(strings.TrimLeftFunc(tokens[0].Origin, unicode.IsSpace), "\n")
	if len(tokens) < colon+2 || tokens[colon].Type != token.MappingValueType || spansLines {
		return 0
	}
	if rest := tokens[colon+1]; rest.Indicator != token.NotIndicator || strings.IndexFunc(rest.Origin, unicode.IsSpace) == 0 {
		return 0
	}
	return colon + 2
}
