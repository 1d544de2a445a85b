package main

import (
	"testing"

	"murakumo/internal/testkit/manual"
)

// The parser accepts each command of murakumo in the documents. They write the commands of operators with mrkmctl.
func TestDocumentedCommands(t *testing.T) {
	manual.CheckCommands(t, "../..", "murakumo", func(args []string) error {
		_, err := parse(args)
		return err
	})
}
