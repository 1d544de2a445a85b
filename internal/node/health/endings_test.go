package health

import (
	"context"
	"errors"
	"net/netip"
	"testing"
	"time"

	"murakumo/internal/host/systemd"
	"murakumo/internal/lib/ports"
)

// fakeMachine has units that run as long as they listen.
type fakeMachine struct {
	*testing.T
	watch     endingWatch
	now       time.Time
	listening map[string]string // by unit; "": it runs without a port
	showErr   error
	searches  int
}

func newFakeMachine(t *testing.T, listening map[string]string) *fakeMachine {
	m := &fakeMachine{T: t, now: time.Unix(1e9, 0), listening: listening}
	m.watch = endingWatch{findOwners: m.findOwners, show: m.show}
	return m
}

func (m *fakeMachine) findOwners() (all []owner) {
	m.searches++
	for unit, at := range m.listening {
		all = append(all, owner{ports.Server{At: netip.MustParseAddrPort(at)}, unit})
	}
	return all
}

func (m *fakeMachine) show(_ context.Context, names ...string) (all []systemd.Unit, err error) {
	if m.showErr != nil {
		return nil, m.showErr
	}
	for _, name := range names {
		unit := systemd.Unit{Name: name}
		if _, runs := m.listening[name]; runs {
			unit.State = systemd.Running
		}
		all = append(all, unit)
	}
	return all, nil
}

// blames looks after some time, and compares the unit that explains the first check.
func (m *fakeMachine) blames(want string, after time.Duration, checks ...sighting) (isSettled bool) {
	m.Helper()
	m.now = m.now.Add(after)
	ended, isSettled := m.watch.look(m.Context(), m.now, checks)
	if got := ended[checks[0]].Name; got != want {
		m.Errorf("the unit is %q, want %q", got, want)
	}
	return isSettled
}

var (
	webPasses  = sighting{alias: "web", passes: true}
	webRefused = sighting{alias: "web", closed: netip.MustParseAddrPort("127.0.0.1:80")}
)

func TestEndedUnit(t *testing.T) {
	m := newFakeMachine(t, map[string]string{"nginx": "0.0.0.0:80", "postfix": "0.0.0.0:25"})
	if !m.blames("", 0, webPasses) {
		t.Error("it goes on looking while all is well")
	}
	m.listening["nginx"] = ""
	m.blames("", time.Second, webRefused)
	delete(m.listening, "nginx")
	m.blames("", time.Second, sighting{alias: "web"}) // it has failed in another way
	m.blames("nginx", time.Second, webRefused)
	m.blames("nginx", 2*ownersKept, webRefused, sighting{alias: "mail", passes: true})
	m.showErr = errors.New("timed out")
	m.blames("", time.Second, webRefused)
}

func TestNoUnitIsGuessed(t *testing.T) {
	for name, listening := range map[string]map[string]string{
		"another address": {"nginx": "10.0.0.1:80"},
		"two units":       {"blue": "0.0.0.0:80", "green": "127.0.0.1:80"},
		"no unit":         {"": "0.0.0.0:80"},
	} {
		t.Run(name, func(t *testing.T) {
			m := newFakeMachine(t, listening)
			m.blames("", 0, webPasses)
			clear(m.listening)
			m.blames("", time.Second, webRefused)
		})
	}
}

func TestPortGetsAnotherUnit(t *testing.T) {
	m := newFakeMachine(t, map[string]string{"apache2": "0.0.0.0:80"})
	m.blames("", 0, webPasses)
	m.listening = map[string]string{"nginx": "[::]:80"}
	m.blames("", ownersKept, webPasses)
	clear(m.listening)
	m.blames("nginx", time.Second, webRefused)

	m.listening["caddy"] = "0.0.0.0:80"
	if isSettled := m.blames("", time.Second, webPasses); isSettled || m.searches != 2 {
		t.Errorf("right after a search: settled %v, %d searches", isSettled, m.searches)
	}
	m.blames("", usersKept, webPasses)
	clear(m.listening)
	m.blames("caddy", time.Second, webRefused)
}
