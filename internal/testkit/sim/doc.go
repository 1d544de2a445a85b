// Package sim runs clusters in tests: real nodes on an in-memory network with losses and partitions. In a
// testing/synctest bubble, many virtual minutes take a few real seconds.
//
//	synctest.Test(t, func(t *testing.T) {
//		network := sim.NewNetwork(1)
//		a := network.Listen(netip.MustParseAddrPort("10.0.0.1:10870")) // a gossip.Transport
//		b := network.Listen(netip.MustParseAddrPort("10.0.0.2:10870"))
//		heal := network.Cut(sim.Partition([]netip.Addr{a.Addr()}, []netip.Addr{b.Addr()}))
//		…
//		heal()
//		b.Crash()
//	})
//
// With [Cluster.WithDatabase], the service is a database on fake servers, and a client judges it.
// Its stories are the text files in testdata/database.
//
// How the network behaves:
//
//   - Sending never blocks. A full inbox drops packets, as a socket does. The mock network of memberlist has
//     unbuffered channels: one silent node blocks its peers for ever, and the bubble deadlocks.
//   - During a cut, packets are lost. A dial hangs until its timeout, even if the cut heals meanwhile, as after a
//     lost SYN. An open connection stalls and continues after the cut, if its deadlines allow that.
//   - A crash is a host without power: dials hang, connections stall. A shutdown is a process that ended on a
//     running host: dials are refused, connections end.
//   - A Cluster draws its delays and losses from needs.Seed. Runs still differ: memberlist chooses peers at random,
//     Raft its election timeouts, and goroutines that wake at the same instant run in any order. Tests check limits
//     and outcomes, not traces.
package sim
