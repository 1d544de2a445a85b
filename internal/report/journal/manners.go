package journal

import (
	"fmt"
	"hash/crc32"
	"slices"

	"murakumo/internal/core/problem"
)

// withErrorManners sets the Manner of each failing client check to a checksum of its error, so a new error
// gets a new journal entry. If many checks fail, it sets none: their errors would flood the journal.
func withErrorManners(problems []problem.Problem) []problem.Problem {
	all, failing := slices.Clone(problems), 0
	for i, p := range all {
		if text := p.Arguments["detail"]; p.Code == problem.Unreached.Code && text != "" {
			all[i].Manner = fmt.Sprintf("%08x", crc32.ChecksumIEEE([]byte(ErrorKey(text))))
			failing++
		}
	}
	if failing > manyChanges {
		return problems
	}
	return all
}
