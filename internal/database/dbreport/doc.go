// Package dbreport has what operators read about a database: the [Summary] and the [Examination] of
// each host, the rows of problems, the comparison of hosts, and the progress of long work. No
// decision about data depends on it.
//
// A problem is raised where it is seen:
//
//   - A poll of a driver raises it in [database.Status.Problems].
//   - An examination raises it in [Examination.Problems].
//   - The rules raise it from their state, in rules/problems.go.
//   - [Compare] raises what only several hosts show together.
package dbreport
