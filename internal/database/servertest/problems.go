package servertest

import (
	"slices"

	"murakumo/internal/core/problem"
)

// Problems returns what the host reports by its rules and its polls.
func (h *Host) Problems() []problem.Problem {
	return h.Runner.State().Observe("db", h.Runner.Config).Problems()
}

// Texts returns the code and the words of each problem with one of these codes, one on each line.
func Texts(all []problem.Problem, codes ...problem.Code) (lines string) {
	for _, p := range all {
		if slices.Contains(codes, p.Code) {
			lines += string(p.Code) + ": " + p.Words("HOST", "").Text() + "\n"
		}
	}
	return lines
}

// Find returns the first problem with a code, or the zero value.
func Find(all []problem.Problem, code problem.Code) problem.Problem {
	for _, p := range all {
		if p.Code == code {
			return p
		}
	}
	return problem.Problem{}
}
