package fault

import (
	"errors"

	"murakumo/internal/core/problem"
)

// Sentence wraps the text of a driver that has no row for it yet. It returns nil for "".
func Sentence(text string) problem.Faults {
	if text == "" {
		return nil
	}
	return Of(errors.New(text))
}
