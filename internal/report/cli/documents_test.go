package cli

import (
	"testing"

	"murakumo/internal/testkit/manual"
)

// The parser accepts each command of mrkmctl in the documents.
func TestDocumentedCommands(t *testing.T) {
	manual.CheckCommands(t, "../../..", "mrkmctl", func(args []string) error {
		_, err := parse(args)
		return err
	})
}
