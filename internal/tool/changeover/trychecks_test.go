package changeover

import (
	"slices"
	"strings"
	"testing"

	"murakumo/internal/config"
	"murakumo/internal/config/setup/keepalived"
)

// Each line is tried, and only another result than that of keepalived is a difference.
func TestTrials(t *testing.T) {
	cfg, err := config.Parse("murakumo.yml", []byte(`auth-key: a secret of 24 letters
host: 192.0.2.1, server-1
alias:
  - name: web
    vip: 192.0.2.100/24
    timeout: 60
    check: |
      process_check 'on a standby'
      process_check 'broken'
      process_check 'unknown'
      not process_check 'fine'
    rank: 100
    rank-checks:
      - {check: not process_check 'blind', weight: 5, timeout: 60}
proxy:
  pool: {listen: '192.0.2.100:80', backends: '192.0.2.21:80', check: process_check 'missing'}
`), config.Options{Running: true})
	if err != nil {
		t.Fatal(err)
	}
	failures, err := runTrials(t.Context(), trialsOf(cfg))
	if err != nil {
		t.Fatal(err)
	}
	got := differences(trialsOf(cfg), failures, map[string]keepalived.Result{
		"process_check 'on a standby'": keepalived.Failed, "process_check 'broken'": keepalived.Passed,
		"not process_check 'fine'": keepalived.Passed, "not process_check 'blind'": keepalived.Failed,
	})
	want := []string{
		"web: passes under keepalived, and fails here: process_check 'broken'",
		"web: fails here, and no result of keepalived is known: process_check 'unknown'",
		"web: fails under keepalived, and passes here: not process_check 'blind'",
		"pool: fails here, and no result of keepalived is known: no backend passes",
	}
	if !slices.EqualFunc(got, want, strings.HasPrefix) {
		t.Errorf("got %q, want %q", got, want)
	}
}

func TestTrialProperties(t *testing.T) {
	got, err := trialProperties([]byte("# /lib/murakumo.service\n[Unit]\nWants=a\n[Service]\nType=notify\nExecStart=/bin/a\nKillMode=process\nRestart=always\n" +
		"[Install]\nWantedBy=b\n\n# /etc/drop-in.conf\n[Service]\nEnvironment=A=1 \\\nB=2\nExecStartPre=/bin/b\n"))
	if want := "--property=KillMode=process --property=Environment=A=1 B=2"; err != nil || strings.Join(strings.Fields(strings.Join(got, " ")), " ") != want {
		t.Errorf("got %q, %v", got, err)
	}
}
