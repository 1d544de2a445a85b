package notify

import (
	"log/slog"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"murakumo/internal/config"
	"murakumo/internal/core/alarm"
	"murakumo/internal/core/availability"
)

// idleNotifier returns one with a recipient and a webhook. It does not run, so all stays in its queues.
func idleNotifier(t *testing.T) *Notifier {
	cfg := mailConfig(25)
	cfg.Webhooks = []config.Webhook{{URL: "http://127.0.0.1/"}}
	n, err := New("server-02", "", cfg, slog.New(slog.DiscardHandler))
	if err != nil {
		t.Fatal(err)
	}
	n.OnHeld = func() {}
	return n
}

func wantQueued(t *testing.T, n *Notifier, mails []string, posts int) {
	t.Helper()
	var subjects []string
	for _, msg := range n.workers[0].queue.waiting {
		if subjects = append(subjects, msg.subject()); time.Until(msg.expiry()) < maxAge/2 {
			t.Errorf("%s expires at %v", msg.subject(), msg.expiry())
		}
	}
	if got := len(n.workers[1].queue.waiting); !slices.Equal(subjects, mails) || got != posts {
		t.Errorf("mails %q and %d posts, want %q and %d", subjects, got, mails, posts)
	}
}

func TestHeldMails(t *testing.T) {
	const unhealthy, healthy, inactive = "[Health] web/10.0.0.55 => unhealthy", "[Health] web/10.0.0.55 => healthy", "[Activity] web/10.0.0.55 => inactive"
	for name, c := range map[string]struct {
		outlook       Outlook
		lasts         time.Duration
		during, after []string
	}{
		"no outage":      {Works, heldAtLeast, []string{unhealthy, inactive}, []string{unhealthy, inactive, healthy}},
		"a short one":    {SeemsDown, 5 * time.Second, nil, []string{unhealthy, inactive, healthy}},
		"no host speaks": {SeemsDown, heldInDoubt, []string{unhealthy, inactive}, []string{unhealthy, inactive, healthy}},
		"a long outage":  {HasAlarm, 2 * maxAge, nil, []string{inactive}},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				n := idleNotifier(t)
				end := n.HoldMails()
				n.Notify(health("unhealthy", 1), "")
				n.Notify(duty("inactive", 1), "")
				n.ReleaseMails(func(string) Outlook { return Works })
				wantQueued(t, n, nil, 2)
				time.Sleep(c.lasts)
				n.ReleaseMails(func(string) Outlook { return c.outlook })
				wantQueued(t, n, c.during, 2)
				n.Notify(health("healthy", 2), "")
				end()
				wantQueued(t, n, c.after, 3)
			})
		})
	}
}

// Outages of one moment share a mail. It is withdrawn only when another host has sent all of them.
func TestTellAndWithdraw(t *testing.T) {
	n := idleNotifier(t)
	var all []alarm.Alarm
	for _, name := range []string{"web\r\nBcc: x", "db"} {
		all = append(all, alarm.Alarm{ID: name, Down: alarm.Message{Status: availability.Down, Time: time.Now(), Title: name + " is down"}})
	}
	for _, mark := range n.Destinations() {
		n.Tell(mark, all)
	}
	mails := []string{"[Outage] web??Bcc: x is down (and 1 more)"}
	wantQueued(t, n, mails, 2)
	n.Withdraw(func(a alarm.Alarm, _ string) bool { return a.ID == "db" })
	wantQueued(t, n, mails, 1)
	n.Withdraw(func(_ alarm.Alarm, mark string) bool { return mark == n.workers[0].destination.mark() })
	wantQueued(t, n, nil, 1)
}
