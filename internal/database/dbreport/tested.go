package dbreport

import (
	"regexp"
	"slices"
	"strconv"
	"strings"

	"murakumo/internal/core/problem"
)

// This file tells operators that their server is newer than any that the tests have run.

// The values of [Examination.Server].
const (
	PostgreSQL = "PostgreSQL"
	MariaDB    = "MariaDB"
	MySQL      = "MySQL"
	Redis      = "Redis"
	Valkey     = "Valkey"
)

// newestTested has the newest series of each server that the tests run. A series is a version without
// its patch release. docs/reference/servers.md has the same table.
var newestTested = map[string]series{
	PostgreSQL: {19},
	MariaDB:    {11, 8},
	MySQL:      {9, 6},
	Redis:      {8, 0},
	Valkey:     {9, 1},
}

var untested = Define[newerServer](problem.Row{
	Code: "untested-version", Severity: problem.Info, Spread: problem.Shared,
	Title:  "{alias} on {host} has {server} {series}, which is newer than any tested version",
	Reason: "this release of Murakumo was tested up to {server} {tested}",
	Remedy: "Upgrade to a release of Murakumo that was tested with it. Until then, try a move and a failover before you depend on them.",
})

type newerServer struct{ Alias, Server, Series, Tested string }

// series has the first numbers of a version.
type series []int

func (s series) String() string {
	var parts []string
	for _, n := range s {
		parts = append(parts, strconv.Itoa(n))
	}
	return strings.Join(parts, ".")
}

// leadingNumbers matches the beginning of a version, such as 19 of 19rc1.
var leadingNumbers = regexp.MustCompile(`^\d{1,4}(\.\d{1,4})*`)

// seriesOf returns the numbers at the beginning of a version, at most length of them.
func seriesOf(version string, length int) (s series) {
	for part := range strings.SplitSeq(leadingNumbers.FindString(version), ".") {
		if n, err := strconv.Atoi(part); err == nil && len(s) < length {
			s = append(s, n)
		}
	}
	return s
}

// untestedVersion returns the problem of a server whose series is newer than the tested ones.
func (x Examination) untestedVersion() List {
	tested := newestTested[x.Server]
	running := seriesOf(x.Version, len(tested))
	if slices.Compare(running, tested) <= 0 {
		return nil
	}
	return List{untested.With(newerServer{Alias: x.Alias, Server: x.Server, Series: running.String(), Tested: tested.String()})}
}
