package initialize

import (
	"net/netip"
	"slices"
	"testing"

	"murakumo/internal/core/availability"
	"murakumo/internal/core/problem"
	"murakumo/internal/database/dbreport"
	"murakumo/internal/report/control"
	"murakumo/internal/report/doctor"
	"murakumo/internal/report/why"
)

// init hides an outage only if each host of a database reports that it has never served.
func TestNewDatabaseIsNoOutage(t *testing.T) {
	host := func(s dbreport.Summary) control.Part { return control.Part{Database: &why.Database{Summary: s}} }
	down := func(name string, hosts ...control.Part) control.ServiceStatus {
		return control.ServiceStatus{Name: name, Availability: availability.Down, Hosts: hosts}
	}
	fresh, unread := host(dbreport.Summary{Role: dbreport.RoleNotAdopted}), host(dbreport.Summary{Role: dbreport.RoleUnknown, Unread: true})
	voter := []netip.Addr{netip.MustParseAddr("10.0.0.3")}
	for _, c := range []struct {
		name     string
		services []control.ServiceStatus
		missing  []netip.Addr
		want     doctor.Level
	}{
		{"it waits for adopt", []control.ServiceStatus{down("db", fresh, fresh)}, nil, doctor.LevelInfo},
		{"it waits for voters", []control.ServiceStatus{down("db", unread)}, voter, doctor.LevelInfo},
		{"its voters do not work", []control.ServiceStatus{down("db", unread)}, nil, doctor.LevelCritical},
		{"a host does not report", []control.ServiceStatus{down("db", fresh, control.Part{})}, voter, doctor.LevelCritical},
		{"it has lost its data", []control.ServiceStatus{down("db", host(dbreport.Summary{Role: dbreport.RoleEmpty, Adopted: true}))}, voter, doctor.LevelCritical},
		{"another service is down", []control.ServiceStatus{down("db", fresh), down("web", control.Part{})}, nil, doctor.LevelCritical},
	} {
		p := progress{
			status:   control.Status{Verdict: doctor.Verdict{Level: doctor.LevelCritical}, Services: c.services},
			findings: []doctor.Finding{{Code: "unchosen", Alias: "db", Down: true}, {Code: "database-unusable", Alias: "db", Down: true}},
			missing:  c.missing,
		}
		status, findings := p.shown()
		isCritical := slices.ContainsFunc(findings, func(f doctor.Finding) bool { return f.Severity() == problem.Critical })
		if status.Verdict.Level != c.want || isCritical != (c.want == doctor.LevelCritical) || findings[len(findings)-1].Code != "database-unusable" {
			t.Errorf("%s: %s, with %v", c.name, status.Verdict.Level, findings)
		}
	}
}
