// Package changeover looks at the keepalived of this host, before Murakumo replaces it.
//
// [Read] finds its file, its flags and its process. [File.Translate] compares the translation with
// what that process has understood. [TryChecks] is `murakumo try-checks`. Package keepalived has
// the translation itself, and looks at no host.
package changeover
