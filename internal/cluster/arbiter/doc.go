// Package arbiter stores the leases of exclusive aliases on a few hosts, the voters.
//
// A lease is a small value with a version, which changes by compare-and-swap (package lease). The
// voters replicate these values with the Raft library of etcd. There are no clocks and no timers
// in what they store, so a paused voter cannot revoke a lease.
//
// voter contains the decisions: a message or a tick in, messages out. It writes to its disk
// before it sends. [Arbiter] owns the goroutine of the voter, and sends the requests of this host
// to the voters. Only one request of each call is ever repeated, however many leases it is about (many.go).
//
// Voters find each other:
//
//   - First start. Each voter has an empty database with a random ID. When all configured voters
//     answer, are empty and have the same list, each writes down that it agrees. When all agree,
//     the arbiter exists.
//   - Lost disk. The voter comes back with another ID, and the leader replaces the old one at this
//     address. An ID belongs to one file on one disk and never returns on another.
//   - Other hosts become voters by an operator's command (Replace).
//   - Lost majority. An operator starts a new arbiter from what one voter still knows (Recover).
//     It has a higher epoch, and the other voters follow the highest epoch.
//   - Another site. With disaster recovery, the voters follow the primary, and any host with a site can
//     recover the arbiter. Hosts then vote that no file lists (seats.go).
package arbiter
