package postgres

import (
	"slices"
	"strings"
	"testing"
	"time"

	"murakumo/internal/core/problem"
	"murakumo/internal/database/dbreport"
)

// unsafeSettings returns the settings that a list names as unsafe.
func unsafeSettings(all []problem.Problem) (settings []string) {
	for _, p := range all {
		if p.Code == unsafeSetting.Code {
			settings = append(settings, p.Arguments["setting"])
		}
	}
	return settings
}

// expectRaised expects these problems, each as its code and the values of some of its arguments.
func expectRaised(t *testing.T, all []problem.Problem, arguments []string, want ...string) {
	t.Helper()
	var got []string
	for _, p := range all {
		words := []string{string(p.Code)}
		for _, name := range arguments {
			words = append(words, p.Arguments[name])
		}
		got = append(got, strings.Join(words, "|"))
	}
	if !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}

func TestIdleSlotProblems(t *testing.T) {
	primary := dbreport.Examination{Primary: true, Slots: []dbreport.Slot{
		{Name: "debezium", Logical: true, Kept: 2 << 30},
		{Name: "backup", Idle: true, Kept: 1000},
		{Name: "old", Idle: true, Kept: 2 << 30},
	}}
	raiseIdleSlots(&primary)
	expectRaised(t, primary.Problems, []string{"slot", "kept"}, "postgres-slot-idle|old|2048 MB")

	replica := dbreport.Examination{Slots: []dbreport.Slot{
		{Name: "synced", Logical: true, Idle: true, Synced: true},
		{Name: "standby", Idle: true},
		{Name: "app", Logical: true, Idle: true},
	}}
	raiseIdleSlots(&replica)
	expectRaised(t, replica.Problems, []string{"slot"}, "postgres-slot-synced|synced", "postgres-slot-idle|standby")
}

func TestArchiveProblems(t *testing.T) {
	for isPrimary, want := range map[bool]string{true: "postgres-archive|07", false: "postgres-archive-gap|07"} {
		x := dbreport.Examination{Primary: isPrimary}
		raiseUnarchived(&x, "")
		raiseUnarchived(&x, "07")
		expectRaised(t, x.Problems, []string{"detail"}, want)
	}
}

// The poll of a replica reports a delay, too, and operators read it once.
func TestDelayIsNamedOnce(t *testing.T) {
	x := dbreport.Examination{Alias: "db"}
	raiseDelay(&x, 0)
	raiseDelay(&x, time.Hour)
	expectRaised(t, x.ProblemsBeside(dbreport.Summary{}), []string{"setting", "value", "action"},
		"postgres-unsafe|recovery_min_apply_delay = 1h0m0s|0|reload")
	expectRaised(t, x.ProblemsBeside(dbreport.Summary{Unready: "recovery_min_apply_delay = 1h"}), nil)
}

func TestOverrideProblems(t *testing.T) {
	line := func(name, value string) dbreport.Choice {
		return dbreport.Choice{Setting: dbreport.Setting{Name: name, Value: value, File: "my.conf"}, Typed: true}
	}
	files := configFiles{
		below: map[string]dbreport.Choice{"max_connections": line("max_connections", "60"), walKeepSize: line(walKeepSize, "8GB")},
		auto:  autoSettings{"max_connections": "100", markPrefix + "max_connections": "100|", walKeepSize: "2GB"},
	}
	arguments := []string{"setting", "value", "reason"}
	const hidden = "postgres-hidden|wal_keep_size = 8GB (my.conf)|2GB|"
	expectRaised(t, files.overrideProblems("db", false), arguments, hidden,
		"postgres-overridden|max_connections = 60 (my.conf)|100|a replica needs at least the limits of its primary")
	t.Log("a primary reports its lowered limits with another row")
	expectRaised(t, files.overrideProblems("db", true), arguments, hidden)
}
