// Package compat has what releases stored, and what the last one offered. It tests that the present code still reads and offers it.
//
// The last of [Releases] is a set of lines in its folder of testdata: one for each flag, key and message that somebody may rely on, and
// the answers of a cluster of three hosts: each value, the length of each list, and the hooks that ran. TestOffers gives the present
// programs the same files, commands and requests, and fails for each line that is gone. A later release may add lines.
//
//	go test ./internal/testkit/compat                # compares
//	go test ./internal/testkit/compat -record NAME   # builds a release and records it, which takes some minutes
//
// The folder of each release has the files that the first host stored. The packages that own these formats read them in their own
// tests: state, journal and arbiter.
package compat
