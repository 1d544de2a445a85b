// Package proxy is the layer-4 load balancer: it forwards each connection to one of
// several backends and relays the data in both directions.
//
//	p := proxy.New(proxy.Options{Log: log, View: core.View})
//	p.Apply([]config.Proxy{{
//		Name:   "mysql",
//		Listen: netip.MustParseAddrPort("127.0.0.1:3306"),
//		To:     config.ProxyAlias{Name: "mysql-server", Port: 3306},
//	}})
//	err := p.Run(ctx) // accepts until ctx is done, then drains
//
// # What decides
//
// A [Pool] decides which backend a connection gets. Update sets its backends, Failed
// and Succeeded record how connections went, and Pick chooses. For an alias the
// backends are the nodes of the best priority that has a healthy record: a backend
// that refuses is skipped within its priority, and only the table leads to the next
// one. Otherwise one refused connection would send writes to a standby.
// Before a client is reset, [Pool.Recheck] tests the unhealthy backends of a fixed list.
//
// # What acts
//
// One event loop per CPU holds all connections: sockets that do not block, one
// edge-triggered poller, no goroutine per connection. Small messages are copied through
// one buffer of the loop, which costs two system calls each. When a sender fills the
// buffer repeatedly, its data moves by splice(2) through a pipe, which is held only
// while there is data in it. So an idle connection costs two descriptors and about two
// hundred bytes. Measurements: docs/decisions/0004-proxy-event-loop.md.
//
// # What reports
//
// Connections and checks are only counted. A [survey] copies the counts and states of a listener,
// and its method problems judges them.
//
// # Restarts
//
// [Proxy.HandOver] returns the listening sockets and the open connections, and a proxy in
// another process continues with them.
package proxy
