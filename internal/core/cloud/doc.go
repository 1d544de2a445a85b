// Package cloud decides when a host moves something that only one host can have: an address in a
// cloud, or what on-activate sets up and verify looks for. Package failover decides which host is
// active, and the resource follows.
//
// The resource is remote, slow and shared, so [Step] has five rules:
//
//  1. Not knowing changes nothing. A reading without a result leads to no move, and ends no duty.
//  2. A host takes the resource when it becomes active. Later it takes it again only if it is free,
//     or if no other host can be active.
//  3. A move may finish. After an error, the host reads before it writes again.
//  4. The duty goes only to a host that can do better: a take has failed three times, the last time
//     after a standby proved that it is ready.
//  5. While a candidate is silent, a repair that was undone waits for a growing pause. That host may
//     be active, too, and repair the same thing. See repairs.go.
//
// Step is pure. One call runs at a time, and the shell reports its end as an event. With
// [Rule.ByHook], the move is on-activate, so package failover has the rules 3 and 4.
package cloud
