package sim_test

import (
	"context"
	"encoding/json"
	"fmt"
	"net/netip"
	"path/filepath"
	"reflect"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"murakumo/internal/cluster/call"
	"murakumo/internal/config"
	"murakumo/internal/core/problem"
	"murakumo/internal/report/control"
	"murakumo/internal/report/journal"
	"murakumo/internal/testkit/compat"
	"murakumo/internal/testkit/golden"
	"murakumo/internal/testkit/sim"
)

// TestRequestDeclarations: each request has a handler, and no Go name decides what travels.
func TestRequestDeclarations(t *testing.T) {
	bubble(t, func(t *testing.T) {
		c := sim.NewCluster(t, 1)
		c.Start()
		defer c.Stop()
		for _, d := range call.Declarations() {
			if !c.Hosts[0].Core().Peers.Handles(d) {
				t.Errorf("the request %s has no handler: add it to HandleRequests", d.Name)
			}
			for _, field := range append(compat.ImplicitJSON(d.Args), compat.ImplicitJSON(d.Reply)...) {
				t.Errorf("the request %s carries %s: it needs a concrete type, and a name in a json tag", d.Name, field)
			}
		}
	})
}

// TestRequestFormats pins the JSON of each request and reply, once empty and once with all fields.
// Earlier releases skip a new field. Any other difference breaks an upgrade.
func TestRequestFormats(t *testing.T) {
	// A line break after each list and object keeps differences short.
	breaks := strings.NewReplacer(`},"`, "},\n\t\"", `],"`, "],\n\t\"")
	samples := func(t *testing.T, of reflect.Type) (texts []string) {
		for _, value := range []any{reflect.Zero(of).Interface(), compat.Sample(of)} {
			b, err := json.Marshal(value)
			if err != nil {
				t.Fatal(err)
			}
			texts = append(texts, breaks.Replace(string(b)))
		}
		return texts
	}
	golden.Files(t, "testdata/requests/formats.txt", func(t *testing.T, _ string) string {
		var out strings.Builder
		for _, d := range call.Declarations() {
			if d.Name == "relay" { // it carries the other requests; TestRelay of package call has its bytes
				continue
			}
			fmt.Fprintf(&out, "%s, %v\n", d.Name, d.Route)
			for _, args := range samples(t, d.Args) {
				fmt.Fprintf(&out, "request {%q:%s}\n", d.Name, args)
			}
			for _, reply := range samples(t, d.Reply) {
				fmt.Fprintf(&out, "reply %s\n", reply)
			}
			out.WriteString("\n")
		}
		return out.String()
	})
}

// timeOfDay matches what depends on the delays of the network, and on the time zone.
var timeOfDay = regexp.MustCompile(`\d{4}-\d\d-\d\dT[^"]+`)

// TestRequestReplies sends requests to a host byte for byte, as any release may, and compares the
// bytes of the replies.
func TestRequestReplies(t *testing.T) {
	golden.Files(t, "testdata/requests/replies.txt", func(t *testing.T, story string) (played string) {
		bubble(t, func(t *testing.T) {
			c := sim.NewCluster(t, 3)
			defer c.Stop()
			c.OneActive()
			c.Exclusive()
			for _, h := range c.Hosts {
				h.Edit(func(cfg *config.Config) {
					cfg.HealthChecks = nil // a database has its own
					cfg.Duties[0].Database = &config.Database{Kind: "postgres", Data: filepath.Join(t.TempDir(), "data")}
				})
			}
			c.Start()
			time.Sleep(5 * time.Second)
			names := strings.NewReplacer("DATABASE", sim.Service, "THIRD", c.Hosts[2].Addr.String())
			var reply []byte
			send := func(words []string) {
				ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
				defer cancel()
				request := names.Replace(strings.Join(words, " "))
				var err error
				reply, err = c.Hosts[0].Core().Peers.Do(ctx, c.Hosts[1].Addr, []byte(request))
				if err != nil {
					t.Errorf("%s: %v", request, err)
				}
			}
			played = golden.Story(story, send, func() []string { return []string{timeOfDay.ReplaceAllString(string(reply), "TIME")} })
		})
		return played
	})
}

// The journal of a host shows on which other host the operator gave an order.
func TestJournalHasSenderOfOrder(t *testing.T) {
	bubble(t, func(t *testing.T) {
		c := sim.NewCluster(t, 2)
		c.OneActive()
		c.Start()
		defer c.Stop()
		here, there := c.Hosts[0], c.Hosts[1]
		c.Within(time.Minute, "the first host is active", func() string { return c.Acts(here) })
		order(t, here, control.Order{Action: control.Freeze, Alias: sim.Service})
		for host, want := range map[*sim.Host]netip.Addr{here: {}, there: here.Addr} {
			entries := host.Core().Journal().Recent(50)
			i := slices.IndexFunc(entries, func(e journal.Entry) bool { return e.Event == journal.Commanded })
			if i < 0 || entries[i].From != want {
				t.Errorf("the journal of %v lacks a command from %v: %+v", host.Addr, want, entries)
			}
		}
	})
}

// The report of an address conflict is about the address that it names. NAT or a replay can give its
// packet another source.
func TestAddressConflictIgnoresSender(t *testing.T) {
	bubble(t, func(t *testing.T) {
		c := sim.NewCluster(t, 3)
		c.Start()
		defer c.Stop()
		time.Sleep(5 * time.Second)
		source, receiver, affected := c.Hosts[0], c.Hosts[1], c.Hosts[2]
		affected.Unplug() // requests for it reach the other machine
		time.Sleep(30 * time.Second)
		request := fmt.Sprintf(`{"taken":{"address":"%v","link":"02:00:00:00:00:01"}}`, affected.Addr)
		if _, err := source.Core().Peers.Do(t.Context(), receiver.Addr, []byte(request)); err != nil {
			t.Fatal(err)
		}
		var hosts []string
		for _, f := range receiver.Core().Survey.Problems(t.Context()) {
			if f.Code == problem.AddressConflict.Code {
				hosts = append(hosts, f.Host)
			}
		}
		if !slices.Equal(hosts, []string{"server-03"}) {
			t.Errorf("the conflict is reported for %v, want server-03", hosts)
		}
	})
}
