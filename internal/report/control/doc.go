// Package control is the API by which operators talk to a running daemon: HTTP
// with JSON on a unix socket. It has the server, the client and the socket.
//
// The daemon puts its parts into a Node, and runs a Server:
//
//	l, err := control.Listen("/run/murakumo/murakumo.sock", log)
//	...
//	err = control.NewServer(l, node, log).Run(ctx)
//
// mrkmctl, or any HTTP client, sends requests:
//
//	records, err := control.NewClient("/run/murakumo/murakumo.sock").Records(ctx, "mysql")
//
//	$ curl -s --unix-socket /run/murakumo/murakumo.sock http://murakumo/v1/records
//
// # Requests
//
// docs/reference/api.md documents every request, with examples that a test runs.
//
// A failure is {"error": "a sentence for the operator"} with an HTTP status for its
// Kind. Unknown fields and parameters are errors. If a misspelt one were ignored, the
// daemon would do something else than the operator asked for.
//
// No request can define or change a command, a hook or a check. So a process that
// can write to the socket can move names, but cannot run programs. (In 2018,
// attackers took over hosts by registering script checks with Consul's API.)
//
// # Access
//
// Only root and the daemon's own user have access. The socket is created with mode
// 0600. Accept also asks the kernel for the user of each client and closes the
// connections of all others. Listen refuses a folder in which another user could
// replace the socket, and it removes nothing but a stale socket of its own user.
//
// # Events
//
// An event stream keeps no queue of table changes. It remembers the last view that it
// sent. When the table changes, it sends the difference between that view and the
// newest one. A slow reader costs one old view, skips the states in between, and
// always ends with the current state.
//
// The stream takes its first view before it sends the ready event. To miss nothing, a
// client waits for ready and then sends GET /v1/records. It may see a change twice,
// which does no harm: events carry whole records.
//
// Results of health checks and hooks are not in the table. They go through a Feed:
// Publish never waits, each subscription has a bounded backlog, and a reader that
// was too slow learns how many events it missed.
package control
