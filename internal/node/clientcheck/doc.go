// Package clientcheck tests services as their clients do: from other hosts, at the virtual IP.
//
// The [Observer] of the active host polls up to three other candidates. The [Tester] of each runs the
// client-check of its own file while it is polled, and replies with the latest results. So nobody tests
// while no host has the virtual IPs. Package availability chooses the testers, and judges their results.
// If the active host falls silent, its testers go on until it is back or replaced.
//
// While all testers fail, the active host looks for itself, with its [Inspector]. If the service is down,
// package availability plans a move, and the observer orders it as an operator would.
package clientcheck
