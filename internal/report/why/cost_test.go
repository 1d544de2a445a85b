package why

import (
	"encoding/json"
	"fmt"
	"net/netip"
	"syscall"
	"testing"
	"time"

	"murakumo/internal/core/availability"
	"murakumo/internal/core/sighting"
	"murakumo/internal/lib/deflate"
	"murakumo/internal/report/journal"
)

// travelled returns a reply as the host that has asked gets it.
func travelled[T any](b *testing.B, sent T) (got T) {
	text, _ := json.Marshal(sent)
	text, _ = deflate.Expand(deflate.Append(nil, text))
	if err := json.Unmarshal(text, &got); err != nil {
		b.Fatal(err)
	}
	return got
}

func cpuTime() time.Duration {
	var used syscall.Rusage
	_ = syscall.Getrusage(syscall.RUSAGE_SELF, &used) // the arguments are valid
	return time.Duration(used.Utime.Nano() + used.Stime.Nano())
}

// BenchmarkGathering is mrkmctl why --since for a name that has failed 1,000 times on ten hosts, with the work of all ten.
// A keeper has the records. A newcomer copies them first.
func BenchmarkGathering(b *testing.B) {
	at := time.Now().Add(-6 * time.Hour).UTC().Truncate(time.Millisecond)
	j := journal.New(journal.Options{})
	state := journal.Entry{Event: journal.State, Kind: availability.Service, Names: []string{"pool"}, Serves: true}
	note := func(event journal.Event, s availability.State, after time.Duration) {
		at = at.Add(after)
		j.Add(journal.Entry{Time: at, Event: event, Alias: "pool", Error: "connection refused"})
		state.Time, state.Status = at, s.String()
		j.Add(state)
	}
	note(journal.Healthy, availability.Up, 0)
	for range 1000 {
		note(journal.Unhealthy, availability.Down, 18*time.Second)
		note(journal.Healthy, availability.Up, 2*time.Second)
	}
	var nodes []Node
	var hosts []netip.Addr
	for i := range 10 {
		hosts = append(hosts, netip.AddrFrom4([4]byte{10, 0, 0, byte(i + 1)}))
		nodes = append(nodes, Node{Address: hosts[i], Name: fmt.Sprint("server-", i+1)})
	}
	followers := make([]journal.Follower, len(hosts))
	recall := func(b *testing.B, a *sighting.Archive) sighting.Past {
		e, x := sighting.Evidence{Now: time.Now()}, sighting.Extract{Window: a.Window(hosts)}
		for i, host := range hosts {
			e.Logs = append(e.Logs, travelled(b, followers[i].Read(j, host, x, time.Now())).Checked(host, 0))
		}
		a.File(e)
		return a.Past(e, time.Time{})
	}
	keeper := new(sighting.Archive)
	recall(b, keeper)
	for name, archive := range map[string]func() *sighting.Archive{
		"keeper":   func() *sighting.Archive { return keeper },
		"newcomer": func() *sighting.Archive { return new(sighting.Archive) },
	} {
		b.Run(name, func(b *testing.B) {
			before := cpuTime()
			defer func() { b.ReportMetric((cpuTime()-before).Seconds()/float64(b.N), "cpu-s/op") }()
			for b.Loop() {
				a := archive()
				lack := a.Lack(hosts)
				for range 3 {
					a.Adopt(travelled(b, keeper.Copy(lack)), 0, time.Now())
				}
				h := Review(Inquiry{Past: recall(b, a), Nodes: nodes, Story: Story{None: true}})
				if _, err := json.Marshal(h); err != nil || len(h.Periods) != 1000 {
					b.Fatalf("%d periods, %v", len(h.Periods), err)
				}
			}
		})
	}
}
