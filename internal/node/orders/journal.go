package orders

import (
	"context"

	"murakumo/internal/report/control"
	"murakumo/internal/report/journal"
)

// NoteCommand records a command for an alias or for the node. Call it when the command can no longer be refused.
func NoteCommand(ctx context.Context, j *journal.Journal, alias, format string, args ...any) {
	j.Add(control.Commanded(ctx, alias, format, args...))
}

// NoteFailure records a command that ended with an error, and returns that error. what is a verb and its object.
// The command may have had a part of its effect, so it belongs to the story.
func NoteFailure(ctx context.Context, j *journal.Journal, alias, what string, err error) error {
	if err != nil {
		e := control.Commanded(ctx, alias, "tried to %s", what)
		e.Error = err.Error()
		j.Add(e)
	}
	return err
}
