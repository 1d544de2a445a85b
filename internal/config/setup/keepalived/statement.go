package keepalived

import (
	"slices"
	"strings"
)

// Statement is a keyword with its arguments, and perhaps a block.
type Statement struct {
	Words    []string // never empty
	Block    []*Statement
	At       Place
	hasBlock bool
	line     string // as it was read, for scriptText

	used []bool // for each word: it is translated
	// explained reports that a remark stands for all that is not used of the statement and its block.
	explained bool
}

// reset removes the marks of an earlier translation.
func reset(block []*Statement) {
	for _, s := range block {
		s.used, s.explained = make([]bool, len(s.Words)), false
		reset(s.Block)
	}
}

// peek returns a word without using it, "" if it is not there.
func (s *Statement) peek(i int) string {
	if s == nil || i >= len(s.Words) {
		return ""
	}
	return s.Words[i]
}

// arg uses the keyword and one word, and returns that word; "" if it or the statement is not there.
func (s *Statement) arg(i int) string {
	if s != nil {
		if s.used[0] = true; i < len(s.used) {
			s.used[i] = true
		}
	}
	return s.peek(i)
}

// use uses the keyword, and reports whether the statement is there.
func (s *Statement) use() bool {
	s.arg(0)
	return s != nil
}

// from uses and returns the words from an index on.
func (s *Statement) from(first int) (all []string) {
	for i := first; s.use() && i < len(s.Words); i++ {
		all = append(all, s.arg(i))
	}
	return all
}

// list uses and returns all words of a statement that is a list, such as notification_email.
func (s *Statement) list() []string {
	all := s.from(1)
	for _, b := range s.block() {
		all = append(all, b.from(0)...)
	}
	return all
}

// option returns the index of the word that follows a name among the arguments, 0 if there is none.
func (s *Statement) option(name string) int {
	if s == nil {
		return 0
	}
	if at := slices.Index(s.Words[1:], name) + 2; at > 1 && at < len(s.Words) {
		return at
	}
	return 0
}

// value uses a name among the arguments and the word after it, and returns that word; "" if there is none.
func (s *Statement) value(name string) string {
	at := s.option(name)
	if at == 0 {
		return ""
	}
	s.arg(at - 1)
	return s.arg(at)
}

// flag uses an argument, and reports whether it is there.
func (s *Statement) flag(name string) bool {
	return s != nil && slices.Contains(s.Words[1:], name) && s.arg(slices.Index(s.Words[1:], name)+1) != ""
}

// isOn uses a statement such as smtp_alert, and reports whether it is there and not switched off.
func (s *Statement) isOn() bool {
	switch strings.ToLower(s.peek(1)) {
	case "off", "false", "no":
		s.arg(1)
		return false
	case "on", "true", "yes":
		s.arg(1)
	}
	return s.use()
}

func (s *Statement) block() []*Statement {
	if s == nil {
		return nil
	}
	return s.Block
}

// all returns the statements of the block that have one of the keywords. It uses none.
func (s *Statement) all(keys ...string) []*Statement {
	return slices.DeleteFunc(slices.Clone(s.block()), func(b *Statement) bool { return !slices.Contains(keys, b.Words[0]) })
}

// find returns the last of them, nil if there is none.
func (s *Statement) find(keys ...string) *Statement {
	for _, b := range slices.Backward(s.block()) {
		if slices.Contains(keys, b.Words[0]) {
			return b
		}
	}
	return nil
}

// inherited returns a setting from the first block that has it, nil if none has.
func inherited(key string, blocks ...*Statement) *Statement {
	for _, b := range blocks {
		if s := b.find(key); s != nil {
			return s
		}
	}
	return nil
}
