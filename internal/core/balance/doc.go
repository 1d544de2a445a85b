// Package balance orders the records of one tier for an answer. A tier is the records of a
// name with the same priority.
//
//	tier := []*catalog.Entry{a, b, c}                 // the active masters of one name
//	fixed := balance.Arrange(algorithm, tier, place)  // once for a table
//	chosen := balance.Choose(candidates, fixed, 8, rng)  // for each response, by the numbers of the records
//
// Clients use the first address that works, so the order distributes the load.
//
// WeightedRandom draws without replacement. The chance that a record comes first is its share
// of the tier's weight. The same holds for the next one among the remaining records.
//
// FixBySource always returns the same first address to a client host. Every host queries its
// own daemon, so the order depends on the [Place] of that node among the sources. For example,
// three sources query a name with two servers:
//
//	sources, sorted           10.0.0.1   10.0.0.2   10.0.0.3
//	servers, sorted by share  10.0.1.41  10.0.1.42  10.0.1.42
//
// Each server gets a number of sources that matches its share of the weight. A source's list
// starts at its server and continues with the next ones. So when a server fails, its sources
// move to the next one. FixFirstBySource returns the same first address, but the others in
// random order, which spreads these sources.
//
// A host with a site leaves out far records before all that, see [Reach]. The load balancer has the same rule.
//
// The random source is an argument, so tests can repeat a draw and nothing here needs a lock.
// Choose does not allocate, because every query needs it.
package balance
