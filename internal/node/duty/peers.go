package duty

import (
	"context"
	"fmt"
	"net/netip"

	"murakumo/internal/cluster/call"
	"murakumo/internal/database"
)

// haltRequest asks a host to stop receiving and to report its position.
type haltRequest struct {
	Alias   string           `json:"alias"`
	Token   uint64           `json:"token"`
	System  string           `json:"system"`
	Lineage database.Lineage `json:"lineage,omitzero"`
}

// tellRequest tells the primary how far a replica is.
type tellRequest struct {
	Alias string                    `json:"alias"`
	Told  database.ProgressReceived `json:"told"`
}

// RequestPosition is part of [database.Peers], as are the next methods. They are never relayed.
func (r *Database) RequestPosition(ctx context.Context, a database.RequestPosition) (report database.PositionReport, err error) {
	answer := struct {
		Report *database.PositionReport `json:"report"`
	}{}
	if err = r.Peers.Ask(ctx, a.Host, call.Question{"halt": haltRequest{r.name, a.Token, a.SystemID, a.Lineage}}, &answer); err == nil && answer.Report == nil {
		err = fmt.Errorf("%v does not report its position", a.Host)
	}
	if err != nil {
		return report, err
	}
	return *answer.Report, nil
}

func (r *Database) QueryServer(ctx context.Context, h netip.Addr) (database.Source, error) {
	return Find(ctx, r.Peers, h, r.name)
}

// Find asks a host, perhaps this one, for the server of an alias.
func Find(ctx context.Context, peers *call.Peers, h netip.Addr, alias string) (s database.Source, err error) {
	var answer *database.Source
	if err = peers.Ask(ctx, h, call.Question{"source": alias}, &answer); err == nil && answer == nil {
		err = fmt.Errorf("%v does not describe its server", h)
	}
	if err != nil {
		return s, err
	}
	return *answer, nil
}

func (r *Database) AnnouncePrimary(ctx context.Context, h netip.Addr) {
	var answer bool
	_ = r.Peers.Ask(ctx, h, call.Question{"summon": r.name}, &answer) // hosts look each second anyway
}

func (r *Database) SendProgress(ctx context.Context, h netip.Addr, own database.History) (confirmed database.History, err error) {
	err = r.Peers.Ask(ctx, h, call.Question{"tell": tellRequest{r.name, database.ProgressReceived{Host: r.Self, History: own}}}, &confirmed)
	return confirmed, err
}

// Answers returns how this node answers what other data hosts ask.
func (d *Duties) Answers() map[string]call.Answer {
	return map[string]call.Answer{
		"databases":  call.Relayed(func(context.Context, bool) any { return d.Databases() }),
		"cloud":      call.Relayed(d.answerCloud),
		"checkpoint": call.Direct(d.answerCheckpoint),
		"restart":    call.Direct(d.answerRestart),
		"halt": call.Direct(func(ctx context.Context, h haltRequest) any {
			ctx, cancel := context.WithTimeout(ctx, databaseTimeout)
			defer cancel()
			answer := map[string]*database.PositionReport{} // empty if this host has nothing to report
			if r := d.Database(h.Alias); r != nil {
				if report, err := r.runner.ReportPosition(ctx, database.RequestPosition{Token: h.Token, SystemID: h.System, Lineage: h.Lineage}); err == nil {
					answer["report"] = &report
				}
			}
			return answer
		}),
		"source": call.Direct(func(ctx context.Context, alias string) any {
			ctx, cancel := context.WithTimeout(ctx, databaseTimeout)
			defer cancel()
			if r := d.Database(alias); r != nil {
				if s, err := r.runner.Source(ctx); err == nil {
					return s
				}
			}
			return nil
		}),
		"tell": call.Direct(func(_ context.Context, t tellRequest) any {
			if r := d.Database(t.Alias); r != nil {
				return r.runner.ProgressReceived(t.Told)
			}
			return nil
		}),
		"summon": call.Direct(func(_ context.Context, alias string) any {
			if r := d.Database(alias); r != nil {
				r.runner.PrimaryAnnounced()
			}
			return true
		}),
	}
}
