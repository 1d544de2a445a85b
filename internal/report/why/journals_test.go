package why

import (
	"encoding/binary"
	"math/rand/v2"
	"net/netip"
	"testing"
	"time"

	"murakumo/internal/core/catalog"
	"murakumo/internal/core/cause"
	"murakumo/internal/core/roster"
	"murakumo/internal/core/sighting"
	"murakumo/internal/report/doctor"
	"murakumo/internal/report/journal"
)

// A daemon reads the journals of all others. Whatever is in them, it goes on, and no outage is longer than the time in which it was.
func TestAnyJournal(t *testing.T) {
	kinds := []journal.Event{
		journal.Started, journal.Stopped, journal.Reloaded, journal.Commanded, journal.Joined, journal.Lost, journal.Left, journal.Healthy,
		journal.Unhealthy, journal.Taking, journal.Active, journal.Inactive, journal.HookEnded, journal.Attention, journal.Trouble, journal.Over, "later", journal.Alive, journal.Seen,
		journal.Waited, journal.Unreachable, journal.Reachable, journal.Stalled, journal.Delivered, journal.State, journal.State,
	}
	causes := []cause.Cause{{}, cause.Free, cause.Silent, cause.Released, cause.Unhealthy, cause.Second, cause.Failing, cause.WaitRelease, cause.Outranks, cause.Drained, {Code: "deaf"}}
	for seed := range uint64(150) {
		random := rand.New(rand.NewPCG(seed, 1))
		address := func() netip.Addr {
			var b [4]byte
			binary.BigEndian.PutUint32(b[:], 10<<24+uint32(random.IntN(4)))
			return netip.AddrFrom4(b)
		}
		begin := time.Date(2026, 3, 1, 3, 0, 0, 0, time.UTC)
		p := Inquiry{Services: []roster.Service{{Name: "db"}}}
		for i := range 3 {
			n := Node{Address: netip.AddrFrom4([4]byte{10, 0, 0, byte(i)})}
			c := roster.Candidate{Host: roster.Host{Address: n.Address, Status: catalog.Status(random.IntN(5))}, Form: roster.Form(random.IntN(3)), Role: roster.Role(random.IntN(7))}
			c.Healthy = random.IntN(2) == 0
			p.Services[0].Candidates = append(p.Services[0].Candidates, c)
			at := begin
			for range random.IntN(60) {
				at = at.Add(time.Duration(random.IntN(60_000)) * time.Millisecond)
				e := journal.Entry{
					Time: at, Event: kinds[random.IntN(len(kinds))], Cause: causes[random.IntN(len(causes))].By(address()), Status: "active",
					Reason: []string{"failover", "conflict", "reassert", "manual"}[random.IntN(4)], Unnoticed: random.Float64() * 5,
					Seconds: random.Float64() * 20, Undelivered: random.IntN(9) == 0,
				}
				switch e.Event {
				case journal.Joined, journal.Lost, journal.Left:
					e.Peer = address()
				case journal.Seen:
					e.Peer, e.Alias, e.Status, e.Transition = address(), "db", []string{"active", "inactive", "healthy"}[random.IntN(3)], random.Uint64N(3)
				case journal.State:
					e.Kind, e.Names, e.Status = "service", []string{"db"}, []string{"up", "down", "degraded", "unknown"}[random.IntN(4)]
				case journal.Started, journal.Stopped, journal.Alive:
				default:
					e.Alias = []string{"db", "web", "db"}[random.IntN(3)]
				}
				n.Journal = append(n.Journal, e)
			}
			p.Nodes = append(p.Nodes, n)
		}
		p.Past = Witnessed(new(sighting.Archive), p.Nodes, begin, begin.Add(time.Hour))
		h, c := Review(p), Chart(p)
		_ = h.Text()
		for _, in := range c.Incidents {
			if c.Story(in.Begin, in.Title) == nil {
				t.Fatalf("seed %d: no story for %s", seed, in.Title)
			}
		}
		_ = Explain(Facts{Alias: "db", Now: p.Now, Past: p.Past, Nodes: p.Nodes, Assessment: doctor.Assessment{Services: []doctor.Service{{Service: p.Services[0]}}}})
		for _, i := range h.Incidents {
			if end := latest(i.End, i.Begin); i.End.IsZero() && i.Out > p.Now.Sub(i.Begin).Seconds()+0.001 || !i.End.IsZero() && i.Out > end.Sub(i.Begin).Seconds()+0.001 {
				t.Fatalf("seed %d: %v s\n%s", seed, i.Out, i.Text())
			}
		}
	}
}
