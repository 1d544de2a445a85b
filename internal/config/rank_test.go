package config

import (
	"strings"
	"testing"
)

func TestRankWith(t *testing.T) {
	checks := []RankCheck{{Weight: 20}, {Weight: -50}}
	for _, c := range []struct {
		rank   int
		failed FailedChecks
		want   uint8
	}{{100, 0b00, 120}, {100, 0b01, 100}, {100, 0b10, 70}, {100, 0b11, 50}, {250, 0b00, 254}, {10, 0b11, 1}} {
		if got := (&Duty{Rank: c.rank, RankChecks: checks}).RankWith(c.failed); got != c.want {
			t.Errorf("%d with %02b: got %d, want %d", c.rank, c.failed, got, c.want)
		}
	}
	if got := (&Duty{Rank: 255}).RankWith(0); got != 255 {
		t.Errorf("without checks: got %d", got)
	}
}

func TestMistakesWithRanksAndStates(t *testing.T) {
	for keys, want := range map[string]string{
		"rank-checks: {check: tcp_check 80, weight: 2}":          "needs rank",
		"rank: 1, rank-checks: {check: tcp_check 80}":            "weight is missing",
		"rank: 1, rank-checks: {weight: 2}":                      "check is missing",
		"rank: 1, rank-checks: {check: tcp_check 80, weight: 0}": "0 changes no rank",
		"rank: 1, rank-checks: [null]":                           "expected a mapping",
		"rank: 1, rank-checks: tcp_check 80":                     "expected a mapping",
		"rank: 1, rank-checks: [" + strings.Repeat("{check: tcp_check 80, weight: 2}, ", maxRankChecks+1) + "]": "can have 32 rank checks",
		"on-activate: notify, scripts: keepalived":                                                              "hosts depend on the end of a hook",
		"on-fault: notify":                       "needs hook-style: vrrp",
		"on-shutdown: notify, hook-style: plain": "needs hook-style: vrrp",
		"hook-style: vrrp, exclusive: true":      "has to wait for the hooks",
		"rank: 1, redis: {port: 6379}":           "the data decide",
	} {
		_, err := Parse("f", []byte(minimal+"alias: {name: db, vip: 10.0.0.100/24, "+keys+"}\n"), testOptions())
		if err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%.80s: got %v, want %s", keys, err, want)
		}
	}
}
