package initialize

import (
	"cmp"
	"context"
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"time"

	"murakumo/internal/config"
	"murakumo/internal/config/setup"
	"murakumo/internal/core/availability"
	"murakumo/internal/core/problem"
	"murakumo/internal/database/dbreport"
	"murakumo/internal/lib/shell"
	"murakumo/internal/report/control"
	"murakumo/internal/report/doctor"
)

// This file finds out how far the set-up of the cluster is, and what the operator does next.

// progress is what the daemon knows of the cluster at the end of init.
type progress struct {
	status   control.Status
	findings []doctor.Finding
	missing  []netip.Addr // the other voters that do not run as voters yet
}

// settleTimeout is how long init waits for the arbiter and the databases. The hosts look at the voters every few seconds.
const settleTimeout = 30 * time.Second

// awaitProgress waits until the hosts of each database have reported, and looks at the cluster. With diagnose, the hosts test each other.
func awaitProgress(ctx context.Context, client *control.Client, cfg *config.Config, diagnose bool) (progress, error) {
	for end := time.Now().Add(settleTimeout); ; {
		p, err := look(ctx, client, cfg, diagnose)
		if err != nil || p.isSettled(cfg) || time.Now().After(end) {
			return p, err
		}
		select {
		case <-ctx.Done():
			return p, context.Cause(ctx)
		case <-time.After(300 * time.Millisecond):
		}
	}
}

// look asks the daemon. Only the doctor knows which hosts have voters, so it is always asked if there are some.
func look(ctx context.Context, client *control.Client, cfg *config.Config, diagnose bool) (p progress, err error) {
	if voters := votersOf(cfg); diagnose || voters != nil {
		if d, err := client.Doctor(ctx); err == nil { // the status is enough to go on
			p.findings, p.missing = d.Findings, missingVoters(voters, d.Nodes)
		}
	}
	p.status, err = client.Status(ctx)
	if slices.ContainsFunc(p.status.Services, isAdopted) {
		p.missing = nil // the arbiter has started, so each voter was set up: the doctor names those that are lost
	}
	return p, err
}

// missingVoters returns the voters that are no hosts of the cluster, or that run without voters. A silent host needs a repair, not init.
func missingVoters(voters []netip.Addr, nodes []doctor.Node) []netip.Addr {
	return slices.DeleteFunc(slices.Clone(voters), func(v netip.Addr) bool {
		return slices.ContainsFunc(nodes, func(n doctor.Node) bool {
			return n.Address == v && (n.Own || n.Silent || len(n.Voters) > 0)
		})
	})
}

// isSettled reports whether more time would tell nothing new about the arbiter and the databases.
func (p progress) isSettled(cfg *config.Config) bool {
	isUnknown := func(s control.ServiceStatus) bool {
		d := cfg.Duty(s.Name)
		return (isDatabase(s) || d != nil && d.Database != nil) && !isAdopted(s) && !p.isNew(s)
	}
	lacksQuorum := slices.ContainsFunc(p.findings, func(f doctor.Finding) bool { return f.Code == problem.NoVoters.Code })
	arbiterStarts := lacksQuorum && len(p.missing) == 0 && !slices.ContainsFunc(p.status.Services, isAdopted)
	return !arbiterStarts && !slices.ContainsFunc(p.status.Services, isUnknown)
}

func isDatabase(s control.ServiceStatus) bool {
	return slices.ContainsFunc(s.Hosts, func(h control.Part) bool { return h.Database != nil })
}

func isAdopted(s control.ServiceStatus) bool {
	return slices.ContainsFunc(s.Hosts, func(h control.Part) bool { return h.Database != nil && h.Database.Adopted })
}

// isNew reports whether a service is a database that has never served: each of its hosts reports that nobody has chosen data. A
// host may lack the word of the arbiter only while that waits for voters.
func (p progress) isNew(s control.ServiceStatus) bool {
	return len(s.Hosts) > 0 && !slices.ContainsFunc(s.Hosts, func(h control.Part) bool {
		db := h.Database
		if db == nil || db.Adopted || !db.Role.Is(dbreport.RoleNotAdopted, dbreport.RoleEmpty, dbreport.RoleUnusable, dbreport.RoleUnknown) {
			return true
		}
		return len(p.missing) == 0 && (db.Unread || db.Role == dbreport.RoleUnknown)
	})
}

// newDatabases returns the names of the services that are new.
func (p progress) newDatabases() (names []string) {
	for _, s := range p.status.Services {
		if p.isNew(s) {
			names = append(names, s.Name)
		}
	}
	return names
}

// shown returns the status and the findings that init prints. A new database is no outage, and what the next steps end is no fault.
// If anything else is down, all is as in mrkmctl status.
func (p progress) shown() (control.Status, []doctor.Finding) {
	fresh := p.newDatabases()
	otherIsDown := slices.ContainsFunc(p.status.Services, func(s control.ServiceStatus) bool { return s.Availability == availability.Down && !p.isNew(s) }) ||
		slices.ContainsFunc(p.findings, func(f doctor.Finding) bool {
			return f.Down && (f.Kind == problem.KindNoDNS || f.Kind == problem.KindListener)
		})
	if otherIsDown || fresh == nil && len(p.missing) == 0 {
		return p.status, p.findings
	}
	var findings []doctor.Finding
	for _, f := range p.findings {
		if p.isExpected(f, fresh) {
			continue
		}
		if f.Down {
			f.Down, f.Severe, f.Text = false, true, cmp.Or(f.Cause, f.Text)
		}
		findings = append(findings, f)
	}
	s := p.status
	s.Verdict = doctor.Verdict{Level: doctor.LevelInfo, Text: "not all voters are set up yet"}
	if fresh != nil {
		s.Verdict.Text = "the set-up of " + strings.Join(fresh, " and ") + " is not complete yet"
	}
	s.Services, s.Hosts = slices.Clone(s.Services), slices.Clone(s.Hosts)
	for i, service := range s.Services {
		if slices.Contains(fresh, service.Name) {
			s.Services[i].Level, s.Services[i].State, s.Services[i].Isolated = doctor.LevelInfo, "new", false
		}
	}
	for i, h := range s.Hosts {
		if h.Since.IsZero() { // it runs, and the findings have its faults
			s.Hosts[i].Level = doctor.LevelOK
		}
	}
	return s, findings
}

// beforeAdoption are the problems of each database whose data nobody has chosen.
var beforeAdoption = []problem.Code{"unchosen", "not-adopted", "no-data"}

// isExpected reports whether the next steps end a finding.
func (p progress) isExpected(f doctor.Finding, fresh []string) bool {
	switch f.Code {
	case problem.NoVoters.Code, problem.VoterAbsent.Code, problem.VoterMissing.Code, problem.VoterFails.Code, problem.DataUnknown.Code:
		return len(p.missing) > 0
	case problem.Differs.Code:
		return len(p.missing) > 0 && f.Arguments["setting"] == "voters"
	}
	return slices.Contains(fresh, f.Alias) && slices.Contains(beforeAdoption, f.Code)
}

// nextSteps is what the operator does after init.
type nextSteps struct {
	progress
	plan    setup.Plan
	service setup.Service
	keyFile string // with the key of the cluster
	joined  bool   // another host has printed the command, or could have
	again   bool   // this host was set up before
}

func (n nextSteps) text() string {
	var w strings.Builder
	n.otherHosts(&w)
	adopt := n.newDatabases()
	inService := func(s control.ServiceStatus) bool { return strings.EqualFold(s.Name, n.service.Name) }
	waits := len(n.missing) > 0
	if n.service.Database != "" && !slices.ContainsFunc(n.status.Services, inService) { // the daemon does not have it yet
		adopt = append(adopt, n.service.Name)
	}
	if adopt == nil {
		return w.String()
	}
	when := "Next, choose the data."
	if waits {
		when = "When all voters run, choose the data."
	}
	w.WriteString("\n" + when + " On the host that should keep its data, run:\n\n")
	for _, name := range adopt {
		fmt.Fprintf(&w, "  mrkmctl adopt %s\n", shell.Word(name))
	}
	return w.String()
}

// otherHosts writes what the other hosts have to run.
func (n nextSteps) otherHosts(w *strings.Builder) {
	switch {
	case n.joined && len(n.missing) == 0:
		return
	case len(n.missing) > 0:
		fmt.Fprintf(w, "\nThese voters are not set up yet: %s.", addresses(n.missing))
		if n.plan.Services != nil {
			fmt.Fprintf(w, " A host that should have the same services needs a copy of %s.", strings.Join(n.plan.Services, " and "))
		}
		if n.service.Name == "" {
			w.WriteString(" On each, run this, with the flags of the services that it should have:")
		} else {
			fmt.Fprintf(w, " On each other host of %s, run:\n\n  %s\n\nOn a voter without %[1]s, run:", n.service.Name, n.plan.Join)
		}
		fmt.Fprintf(w, "\n\n  %s\n\n", n.plan.Voter)
	case n.plan.Services != nil:
		fmt.Fprintf(w, "\nCopy %s to the next host, and run there:\n\n  %s\n\n", strings.Join(n.plan.Services, " and "), n.plan.Join)
	case n.again:
		fmt.Fprintf(w, "\nOn each other host of %s, run:\n\n  %s\n\n", cmp.Or(n.service.Name, "the cluster"), n.plan.Join)
	default:
		fmt.Fprintf(w, "\nOn the next host, run:\n\n  %s\n\n", n.plan.Join)
	}
	w.WriteString(n.plan.SiteAdvice())
	who := "It"
	if n.again {
		who = "On a new host, it"
	}
	fmt.Fprintf(w, "%s asks for the key, which is in %s here.\n", who, n.keyFile)
	if n.service.HasOwnKey() {
		fmt.Fprintf(w, "On a data host, it asks for the key of the database, which is in %s here. Give that only to data hosts.\n", n.service.Key)
	}
}
