package dbduty

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net/netip"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"murakumo/internal/check"
	"murakumo/internal/cluster/call"
	"murakumo/internal/cluster/gossip"
	"murakumo/internal/config"
	"murakumo/internal/core/catalog"
	"murakumo/internal/core/failover"
	"murakumo/internal/database"
	"murakumo/internal/database/dbreport"
	"murakumo/internal/database/product"
	"murakumo/internal/database/rules"
	"murakumo/internal/database/runner"
)

// A server that may hang is neither healthy nor unhealthy. Otherwise the report of an outage would
// begin only when the daemon gives up.
func TestBusyServerIsUnknown(t *testing.T) {
	if err := asCheckResult(rules.ErrMayBeBusy); !errors.Is(err, check.ErrUnknown) {
		t.Error(err)
	}
}

// Commits do not wait for a host without power until the table knows that it is dead. A firewall that drops heartbeats ends no replication.
func TestSilentHost(t *testing.T) {
	now := time.Now()
	last := func(ago time.Duration) gossip.Life {
		return gossip.Life{Last: now.Add(-ago), Every: 300 * time.Millisecond}
	}
	far := last(2 * time.Second)
	far.Far = true
	for _, c := range []struct {
		life gossip.Life
		want bool
	}{
		{last(time.Second), false}, {last(2 * time.Second), true}, {last(time.Minute), false}, {far, false}, {gossip.Life{}, false},
	} {
		if got := isSilent(c.life, now, 10*time.Second); got != c.want {
			t.Errorf("%+v: %t", c.life, got)
		}
	}
}

// slowServer needs more than a second for each poll.
type slowServer struct{ database.Server }

func (slowServer) Poll(ctx context.Context) (database.Status, error) {
	select {
	case <-time.After(1500 * time.Millisecond):
		return database.Status{SystemID: "7", Up: true, Streaming: true}, nil
	case <-ctx.Done():
		return database.Status{SystemID: "7"}, ctx.Err()
	}
}

func (slowServer) Wait(ctx context.Context) { <-ctx.Done() }

func (slowServer) Reconcile(context.Context) {}

// unusableServer has no programs.
type unusableServer struct{ slowServer }

func (unusableServer) Poll(context.Context) (database.Status, error) {
	return database.Status{}, errors.New("PostgreSQL is not installed on this host")
}

// After a restart of the daemon, the health of before counts until the server was polled, also if that takes long. A server
// that cannot be used is reported sooner than one that hangs.
func TestFirstPoll(t *testing.T) {
	for _, c := range []struct {
		name   string
		server database.Server
		want   []failover.Health
	}{
		{"slow", slowServer{}, []failover.Health{failover.Healthy}},
		{"unusable", unusableServer{}, []failover.Health{failover.Healthy, failover.Unhealthy}},
	} {
		t.Run(c.name, func(t *testing.T) { testFirstPoll(t, c.server, c.want) })
	}
}

func testFirstPoll(t *testing.T, server database.Server, want []failover.Health) {
	synctest.Test(t, func(t *testing.T) {
		cfg := config.Config{Duties: []config.Duty{{Name: "db", Database: &config.Database{}}}}
		log := slog.New(slog.DiscardHandler)
		r := bareDatabase()
		r.runner = runner.NewRunner(runner.RunnerOptions{Server: server, SystemID: "7", Log: log, Situation: func() rules.Situation { return rules.Situation{} }})
		ctx, cancel := context.WithCancel(t.Context())
		defer cancel()
		go func() { _ = r.runner.Run(ctx) }()
		var published []failover.Health
		health := failover.NewHealthDriver(failover.HealthDriver{
			Name: "db", Rule: cfg.Checked()[0].Rule, Resume: failover.Healthy, Addr: func() netip.Addr { return netip.Addr{} },
			Check:   func(ctx context.Context) error { return asCheckResult(r.awaitFirstPoll(ctx).Health()) },
			Publish: func(h failover.Health) { published = append(published, h) },
			Shell:   failover.Shell{Log: log, Act: func(failover.Transition, string) {}},
		})
		go func() { _ = health.Run(ctx) }()
		time.Sleep(5 * time.Second)
		synctest.Wait()
		if !slices.Equal(published, want) {
			t.Errorf("published %v, want %v", published, want)
		}
	})
}

// closedServer lets no other host log in.
type closedServer struct{ product.Server }

func (closedServer) Reach(_ context.Context, there database.Source) error {
	return fmt.Errorf("%s is closed", there.ConnInfo)
}

// TestCanFollow: --move and --doctor name a server that runs, and that this host could not follow. One that does not run has another finding. One
// with other data has no account for this host yet, and no firewall is to blame.
func TestCanFollow(t *testing.T) {
	r := bareDatabase()
	r.server = closedServer{}
	view := catalog.New(catalog.Options{Self: netip.MustParseAddr("10.0.0.1")}).View()
	for _, c := range []struct {
		chosen string // "": before --adopt
		there  database.PositionReport
		want   string
	}{
		{"7", database.PositionReport{SystemID: "7", ConnInfo: "port=3306"}, "port=3306 is closed"},
		{"7", database.PositionReport{SystemID: "7"}, "<nil>"},
		{"7", database.PositionReport{SystemID: "7", ConnInfo: "port=3306", Unproven: true}, "<nil>"},
		{"7", database.PositionReport{SystemID: "8", ConnInfo: "port=3306"}, "<nil>"},
		{"", database.PositionReport{SystemID: "8", ConnInfo: "port=3306"}, "<nil>"},
	} {
		r.runner = runner.NewRunner(runner.RunnerOptions{SystemID: c.chosen})
		r.Peers = call.NewPeers(nil, func() *catalog.View { return view })
		sourceRequest.Handle(r.Peers, func(context.Context, netip.Addr, string) *database.Source {
			return &database.Source{PositionReport: c.there}
		})
		if err := r.CanFollow(t.Context(), view.Self()); fmt.Sprint(err) != c.want { // it answers itself
			t.Errorf("data %q here, %+v there: %v, want %s", c.chosen, c.there, err, c.want)
		}
	}
}

// TestExaminedServers: a new host has the database that its distribution has created. Nobody compares the replicas with that.
func TestExaminedServers(t *testing.T) {
	up := database.Status{SystemID: "7", Up: true, Writable: true}
	for _, c := range []struct {
		state rules.State
		want  bool
	}{
		{rules.State{Polls: rules.PollState{HasStatus: true}, Phase: rules.Primary, Data: rules.DataState{SystemID: "7"}, Server: up}, true},
		{rules.State{Polls: rules.PollState{HasStatus: true}, Server: up}, true}, // before --adopt
		{rules.State{Polls: rules.PollState{HasStatus: true}, Phase: rules.NeedsOperator, Data: rules.DataState{SystemID: "8"}, Server: up}, false},
		{rules.State{Polls: rules.PollState{HasStatus: true}, Data: rules.DataState{SystemID: "7"}, Server: database.Status{SystemID: "7"}}, false},
	} {
		if got := isExamined(c.state); got != c.want {
			t.Errorf("%+v: %t", c.state, got)
		}
	}
}

// TestNobodyCouldFollow: such a host lets others take over first. It is enough that one could follow it.
func TestNobodyCouldFollow(t *testing.T) {
	self := netip.MustParseAddr("10.0.0.1")
	refuses := dbreport.Examination{Closed: []dbreport.Closed{{Host: self, Error: "no response"}}}
	for _, c := range []struct {
		others []dbreport.Examination
		want   string
	}{
		{nil, ""},
		{[]dbreport.Examination{refuses, refuses}, "no other host could follow it: no response"},
		{[]dbreport.Examination{refuses, {}}, ""},
	} {
		if got := refusedByAll(self, c.others); got != c.want {
			t.Errorf("%d others: %q, want %q", len(c.others), got, c.want)
		}
	}
}

// TestAdoptStoppedServer: the daemon does not start a server before somebody has chosen its data, so --adopt would wait for ever.
func TestAdoptStoppedServer(t *testing.T) {
	s := rules.State{Polls: rules.PollState{HasStatus: true}, Data: rules.DataState{NotAdopted: true}, Server: database.Status{SystemID: "7"}}
	refuse := func(s rules.State) error { return bareDatabase().Orders().explain(s.RefuseAdopt(rules.Config{}), s) }
	if err := refuse(s); err == nil || strings.Contains(err.Error(), "does not run") { // nothing proves that yet
		t.Error(err)
	}
	s.Server.Presence = database.Absent
	if err := refuse(s); err == nil || err.Error() != "the server with the data of db does not run: start it, and run this command again" {
		t.Error(err)
	}
	s.Polls.Failures, s.Wait.Why = 1, "nobody has chosen the data of this database yet" // the daemon has just started
	if err := refuse(s); err == nil || strings.Contains(err.Error(), s.Wait.Why) || strings.Contains(err.Error(), "start it") {
		t.Error(err)
	}
	s.Polls.Failures, s.Wait.Why, s.Wait.ServerFailed = 5, "MySQL does not let this daemon log in", true // to start it again would change nothing
	if err := refuse(s); err == nil || strings.Contains(err.Error(), "start it") || !strings.HasSuffix(err.Error(), s.Wait.Why) {
		t.Error(err)
	}
	s.Polls.Failures, s.Wait.ServerFailed, s.Server.Up = 0, false, true
	if err := refuse(s); err != nil {
		t.Error(err)
	}
}
