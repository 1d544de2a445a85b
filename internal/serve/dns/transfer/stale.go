package transfer

import (
	"context"
	"fmt"
	"strings"
	"time"

	"github.com/miekg/dns"

	"murakumo/internal/core/problem"
)

// This file asks each secondary server whether it has fetched the zone. An acknowledgement does not prove that: its transfer
// can come from another source address, have a TSIG key, or end at a firewall. Only servers of notify are asked, so
// strangers cannot raise the problem.

const (
	// staleAfter is how long a secondary server has to fetch the zone after its acknowledgement.
	staleAfter = 10 * time.Second
	// askInterval is the time between two queries until it has the zone.
	askInterval = 5 * time.Second
)

// verify tests that the server fetches what it has acknowledged, until ctx is done.
func (s *secondary) verify(ctx context.Context, transfers *Server) {
	for {
		select {
		case <-ctx.Done():
			return
		case <-s.acknowledged:
			s.awaitZone(ctx, s.promised.Load(), transfers)
		}
	}
}

// awaitZone returns when the server has this SOA or a later one, or ctx is done. Meanwhile it repeats the NOTIFY, because
// the server would try again only after the retry time of the SOA.
func (s *secondary) awaitZone(ctx context.Context, soa *dns.SOA, transfers *Server) {
	about := problem.Secondary{Secondary: s.addr.String()}
	defer s.raised.Clear(problem.SecondaryStale.With(about))
	began, logged := time.Now(), false
	notified := began.Add(staleAfter)
	for pause := staleAfter; ; pause = askInterval {
		select {
		case <-ctx.Done():
			return
		case <-time.After(pause):
		}
		attempt, cancel := context.WithTimeout(ctx, ackTimeout)
		query := new(dns.Msg).SetQuestion(soa.Hdr.Name, dns.TypeSOA)
		query.RecursionDesired = false
		response, err := s.exchange(attempt, s.addr, query)
		if err == nil && time.Since(notified) >= maxRetryInterval {
			notified = time.Now()
			_ = s.notify(attempt, s.promised.Load()) // run reports a server that does not acknowledge
		}
		cancel()
		if err != nil {
			continue // that says nothing about its zone
		}
		if about.Detail = staleness(response, soa); about.Detail == "" {
			if logged {
				s.log.Info("secondary server no longer shows an old zone")
			}
			return
		}
		// The NOTIFY was sent up to staleAfter before this wait began.
		if r := transfers.stranger.Load(); r != nil && r.at.After(began.Add(-staleAfter-ackTimeout)) {
			about.Detail += fmt.Sprintf("; the latest transfer that allow-transfer refused came from %v", r.client)
		}
		isExplained := transfers.hasRefused(s.addr.Addr())
		s.raised.Report(!isExplained, problem.SecondaryStale.With(about))
		if !isExplained && !logged {
			logged = true
			s.log.Warn("secondary server has not fetched the zone; check allow-transfer, and its log", "reason", about.Detail, "problem", problem.SecondaryStale.Code)
		}
	}
}

// staleness returns how the response to a query for the SOA shows that a server lacks this one, or "" if it does not.
func staleness(response *dns.Msg, ours *dns.SOA) string {
	if response.Rcode == dns.RcodeServerFailure {
		return "it answers with SERVFAIL"
	}
	for _, rr := range response.Answer {
		// Serials differ between hosts, so the copy of another host cannot be compared.
		if its, isSOA := rr.(*dns.SOA); isSOA && strings.EqualFold(its.Ns, ours.Ns) && int32(ours.Serial-its.Serial) > 0 { // RFC 1982 §3.2
			return fmt.Sprintf("it still has the serial %d", its.Serial)
		}
	}
	return ""
}
