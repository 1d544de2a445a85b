package doctor_test

import (
	"strings"
	"testing"
	"time"

	"murakumo/internal/report/doctor"
)

func TestEqualFaultsOfHostsStandOnce(t *testing.T) {
	finding := func(host, detail string) doctor.Finding {
		return doctor.Finding{Host: host, Severe: true, Text: "verify fails on " + host + ": " + detail, Remedy: "Repair it on " + host + "."}
	}
	urgent := finding("srv5", "not found")
	urgent.Down = true
	d := doctor.Diagnosis{Findings: []doctor.Finding{
		urgent, finding("srv1", "not found"), finding("srv2", "srv2-key"), finding("srv3", "not found"), finding("srv4", "not found"),
		finding("srv6", "srv6-key"),
	}}
	const want = `Critical:
  verify fails on srv5: not found
    Repair it on srv5.

Warning:
  verify fails on srv1: not found
    Repair it on srv1.
    The same on srv3, srv4.
  verify fails on srv2: srv2-key
    Repair it on srv2.
  verify fails on srv6: srv6-key
    Repair it on srv6.
`
	if got := d.Text(); got != want {
		t.Errorf("got:\n%s\nwant:\n%s", got, want)
	}

	later, ofOtherService := finding("srv2", "not found"), finding("srv2", "not found")
	later.Since, ofOtherService.Alias = later.Since.Add(time.Hour), "db"
	for _, other := range []doctor.Finding{later, ofOtherService} {
		d.Findings = []doctor.Finding{finding("srv1", "not found"), other}
		if got := d.Text(); strings.Contains(got, "The same") {
			t.Errorf("%+v is folded:\n%s", other, got)
		}
	}
}
