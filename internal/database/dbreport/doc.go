// Package dbreport has what operators read about a database: the [Summary] and the [Examination] of
// each host, the problems that follow from them, and the progress of long work. No decision about
// data depends on it.
package dbreport
