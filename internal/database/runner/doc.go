// Package runner runs the rules of one database on this host. A [Runner] owns the goroutine and the
// timers, polls the server, and carries out the effects of [rules.Step]. It decides nothing.
//
// A [Handover] prepares a planned move while the primary still serves.
package runner
