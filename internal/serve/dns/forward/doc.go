// Package forward sends queries to upstreams and returns their responses to the clients.
//
//	f := forward.New(log, wg.Go)
//	routes := f.Route(cfg.Resolvers, cfg.Cache, nil)
//	go f.Run(ctx)
//	go f.Watch(ctx)
//
//	q := &forward.Query{Client: forward.Client{Format: format, From: from, To: responder}}
//	if q.SetQuestion(name, qtype, ad, routes) {
//		response := f.Cached(q, buf)
//		if response == nil {
//			response = f.Forward(q, buf) // nil: the responder gets it later
//		}
//	}
//
// # The way of a query
//
//	client   -> Forwarder.Cached    the response is in the cache
//	         -> Forwarder.Forward   joins a flight or begins one; flight.next chooses the upstream
//	            -> pool.send        a socket with its own port, and a random identifier
//	upstream -> socket.received     pending.compare: does the packet belong to the query?
//	         -> Forwarder.received  response.parse checks it; cache.put
//	         -> Client.compose      one response for each waiting client
//
// No caller ever waits. Forwarder.Run handles everything that depends on time: the next upstream, stale responses,
// SERVFAIL. docs/decisions/0005-forwarder.md explains the design.
//
// # Problems
//
// Queries are only counted. Forwarder.survey copies the counts and states, and survey.problems judges them.
package forward
