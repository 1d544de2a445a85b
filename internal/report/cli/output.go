package cli

import (
	"encoding/json"
	"fmt"
	"io"
	"strings"

	"murakumo/internal/lib/terminal"
)

// output prints for people and for scripts:
//
//   - stdout has only the requested data: the table, JSON, events, "Syntax OK" or the
//     help. Everything else goes to stderr, so that pipes stay clean.
//   - A change that succeeded prints nothing, except on stderr which duties it ends.
//   - "mrkmctl: …" with status 2 is a usage error. No request was sent. The line ends with
//     a pointer to the help.
//   - "error: …" with status 1 is a failure. The line has what was tried, on what, and
//     what to do if that is known.
//   - Mistakes in a file begin with file:line:column, so that editors find them.
//   - Only a terminal gets colours and wrapped lines.
//   - Messages are in lower case, without a full stop and without colours.
type output struct{ stdout, stderr io.Writer }

// print writes requested data.
func (o output) print(text string) error {
	if _, err := io.WriteString(o.stdout, terminal.Printable(text)); err != nil {
		return fmt.Errorf("print: %w", err)
	}
	return nil
}

// printJSON writes requested data for programs.
func (o output) printJSON(value any) error {
	text, err := json.MarshalIndent(value, "", "  ")
	if err != nil {
		return fmt.Errorf("encode the result: %w", err)
	}
	return o.print(string(text) + "\n")
}

// note writes a message.
func (o output) note(text string) error {
	_, err := fmt.Fprintln(o.stderr, terminal.Printable(text))
	return err
}

// failure reports a failed command, with a line for each error, and returns the exit
// status.
func (o output) failure(err error) int {
	for line := range strings.SplitSeq(err.Error(), "\n") {
		o.note("error: " + line)
	}
	return 1
}
