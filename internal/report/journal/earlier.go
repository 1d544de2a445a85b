package journal

import (
	"strings"

	"murakumo/internal/core/cause"
)

// Stored data of 0.9 have parts of a command only in words. Their sentences cannot change
// any more, so this file may read them.

const (
	movedWords   = "moved it from this node to "
	drainedWords = "drained this node"
)

// CommandKind returns the kind of a command, such as move or drain.
func (e *Entry) CommandKind() cause.Order {
	switch {
	case e.Reason != "":
		return cause.Order(e.Reason)
	case strings.HasPrefix(e.Why, movedWords):
		return cause.MoveOrder
	case strings.HasPrefix(e.Why, drainedWords):
		return cause.DrainOrder
	}
	return ""
}
