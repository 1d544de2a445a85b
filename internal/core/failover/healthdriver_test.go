package failover

import (
	"context"
	"errors"
	"net/netip"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"murakumo/internal/testkit/logtest"
)

var (
	self = netip.MustParseAddr("10.0.0.55")
	peer = netip.MustParseAddr("10.0.0.133")
)

// recorder is a shell that records the effects.
type recorder struct {
	log logtest.Log
	mu  sync.Mutex // guards did
	did []Transition
	why []string // of each
}

func (r *recorder) shell() Shell {
	return Shell{
		Act: func(t Transition, why string) {
			r.mu.Lock()
			defer r.mu.Unlock()
			r.did, r.why = append(r.did, t), append(r.why, why)
		},
		Log: r.log.Logger(),
	}
}

func (r *recorder) acts() []Transition {
	r.mu.Lock()
	defer r.mu.Unlock()
	return append([]Transition(nil), r.did...)
}

func (r *recorder) logged(line string) bool { return len(r.log.Lines(line)) > 0 }

// start runs a driver until stop is called.
func start(t *testing.T, d interface{ Run(context.Context) error }) (stop func()) {
	ctx, cancel := context.WithCancel(t.Context())
	done := make(chan error)
	go func() { done <- d.Run(ctx) }()
	return func() {
		t.Helper()
		cancel()
		if err := <-done; err != nil {
			t.Error(err)
		}
	}
}

func TestHealthSteps(t *testing.T) {
	rule := HealthRule{Rise: 2, Fall: 3}
	for _, c := range []struct {
		name    string
		init    Health
		results string // s success, f failure
		want    string // what each led to: - nothing, i initial health, h healthy, u unhealthy
		end     Health
	}{
		{"the first result alone decides", HealthUnknown, "s", "i", Healthy},
		{"the first result alone decides, a failure", HealthUnknown, "f", "i", Unhealthy},
		{"falls after three in a row", Healthy, "fff", "--u", Unhealthy},
		{"a success between them starts the count again", Healthy, "ffsff", "-----", Healthy},
		{"rises after two in a row", Unhealthy, "sfss", "---h", Healthy},
		{"there and back", HealthUnknown, "sfffss", "i--u-h", Healthy},
	} {
		t.Run(c.name, func(t *testing.T) {
			s := HealthState{Health: c.init, Number: 7}
			got := ""
			for _, v := range c.results {
				var effects []Effect
				s, effects = StepHealth(rule, s, v == 's')
				switch {
				case len(effects) == 0:
					got += "-"
				case effects[0].Initial:
					got += "i"
				default:
					got += effects[0].Status[:1]
				}
			}
			if got != c.want || s.Health != c.end {
				t.Errorf("results %s: got %s and %v, want %s and %v", c.results, got, s.Health, c.want, c.end)
			}
			if turns := uint64(strings.Count(got, "h") + strings.Count(got, "u")); s.Number != 7+turns {
				t.Errorf("number %d after %d transitions from 7", s.Number, turns)
			}
		})
	}
}

func TestHealthDriver(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var r recorder
		var mu sync.Mutex
		var published []Health
		broken := false
		d := NewHealthDriver(HealthDriver{
			Name: "web", Addr: func() netip.Addr { return self }, Rule: HealthRule{Interval: 5 * time.Second, Timeout: time.Second, Rise: 2, Fall: 2},
			Check: func(context.Context) error {
				mu.Lock()
				defer mu.Unlock()
				if broken {
					return errors.New("connection refused")
				}
				return nil
			},
			Publish: func(h Health) { mu.Lock(); defer mu.Unlock(); published = append(published, h) },
			Shell:   r.shell(),
		})
		stop := start(t, d)
		synctest.Wait()
		if !r.logged("initial health: web: healthy") || len(r.acts()) != 0 {
			t.Fatalf("at the start: %s", r.log.String())
		}
		mu.Lock()
		broken = true
		mu.Unlock()
		time.Sleep(10*time.Second - time.Millisecond)
		synctest.Wait()
		if got := r.acts(); len(got) != 0 {
			t.Fatalf("after one failure: %v", got)
		}
		time.Sleep(time.Millisecond)
		synctest.Wait()
		got := r.acts()
		if len(got) != 1 || got[0].Status != "unhealthy" || got[0].Previous != "healthy" || got[0].Number != 1 || got[0].Name != "web" || got[0].Addr != self {
			t.Fatalf("after two failures: %+v", got)
		}
		if !r.logged("health condition changed: web: unhealthy") || !r.logged("connection refused") {
			t.Errorf("the log does not say why: %s", r.log.String())
		}
		stop()
		if len(published) != 2 || published[0] != Healthy || published[1] != Unhealthy {
			t.Errorf("published %v", published)
		}
	})
}

// TestCheckThatIgnoresItsContext: the check fails at its timeout. No second one starts while it runs, and its late
// result is ignored.
func TestCheckThatIgnoresItsContext(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var r recorder
		var started atomic.Int32
		stuck := make(chan struct{})
		d := NewHealthDriver(HealthDriver{
			Name: "web", Addr: func() netip.Addr { return self }, Rule: HealthRule{Interval: 2 * time.Second, Timeout: time.Second, Rise: 1, Fall: 2, Init: Healthy},
			Check: func(context.Context) error {
				if started.Add(1) == 1 {
					<-stuck
				}
				return nil
			},
			Publish: func(Health) {}, Shell: r.shell(),
		})
		stop := start(t, d)
		time.Sleep(3 * time.Second)
		synctest.Wait()
		if got := r.acts(); started.Load() != 1 || len(got) != 1 || got[0].Status != "unhealthy" {
			t.Fatalf("%d probes, transitions %+v", started.Load(), got)
		}
		close(stuck) // its result is late
		synctest.Wait()
		if got := r.acts(); len(got) != 1 {
			t.Fatalf("a late result counted: %+v", got)
		}
		time.Sleep(2 * time.Second)
		synctest.Wait()
		if got := r.acts(); started.Load() != 2 || len(got) != 2 || got[1].Status != "healthy" {
			t.Fatalf("%d probes, transitions %+v", started.Load(), got)
		}
		stop()
	})
}

// TestSlowEndIsOneFailure: a check that needs its Grace to end has failed once. One that needs more fails again.
func TestSlowEndIsOneFailure(t *testing.T) {
	for takes, want := range map[time.Duration]int{1250 * time.Millisecond: 0, 3250 * time.Millisecond: 0, 6 * time.Second: 1} {
		synctest.Test(t, func(t *testing.T) {
			var r recorder
			var started atomic.Int32
			stop := start(t, NewHealthDriver(HealthDriver{
				Name: "web", Addr: func() netip.Addr { return self },
				Rule: HealthRule{Interval: time.Second, Timeout: time.Second, Grace: 3 * time.Second, Rise: 100, Fall: 2, Init: Healthy},
				Check: func(context.Context) error {
					if started.Add(1) == 1 {
						time.Sleep(takes)
					}
					return nil
				},
				Publish: func(Health) {}, Shell: r.shell(),
			}))
			time.Sleep(10 * time.Second)
			stop()
			if got := r.acts(); len(got) != want || started.Load() < 2 {
				t.Errorf("a run of %v: %d probes, transitions %+v", takes, started.Load(), got)
			}
		})
	}
}

// prober is a check that can be broken and counts its runs.
type prober struct {
	mu      sync.Mutex
	broken  bool
	started []time.Duration // since its beginning
	ended   int             // that gave their own answer
	since   time.Time
	takes   time.Duration
}

func newProber(takes time.Duration) *prober { return &prober{since: time.Now(), takes: takes} }

func (p *prober) probe(ctx context.Context) error {
	p.mu.Lock()
	p.started = append(p.started, time.Since(p.since))
	broken := p.broken
	p.mu.Unlock()
	select {
	case <-time.After(p.takes):
	case <-ctx.Done():
		return ctx.Err()
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	p.ended++
	if broken {
		return errors.New("refused")
	}
	return nil
}

func (p *prober) spoil() { p.mu.Lock(); p.broken = true; p.mu.Unlock() }

func (p *prober) starts() []time.Duration {
	p.mu.Lock()
	defer p.mu.Unlock()
	return append([]time.Duration(nil), p.started...)
}

func (p *prober) ends() int {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.ended
}

// health runs a driver with a probe. Two failures in a row make the service unhealthy.
func health(t *testing.T, p *prober, f func(t *testing.T, d *HealthDriver, r *recorder)) {
	synctest.Test(t, func(t *testing.T) {
		p.since = time.Now()
		r := new(recorder)
		d := NewHealthDriver(HealthDriver{
			Name: "web", Addr: func() netip.Addr { return self }, Rule: HealthRule{Interval: 10 * time.Second, Timeout: 5 * time.Second, Rise: 2, Fall: 2},
			Check: p.probe, Publish: func(Health) {}, Shell: r.shell(),
		})
		stop := start(t, d)
		f(t, d, r)
		stop()
		d.Change(d.Rule, nil) // of one that has ended: no more than nothing
	})
}

// TestChangedRule: the count stays, and so does a probe that runs. The next one starts an interval after the last.
func TestChangedRule(t *testing.T) {
	p := newProber(3 * time.Second)
	health(t, p, func(t *testing.T, d *HealthDriver, r *recorder) {
		time.Sleep(5 * time.Second)
		p.spoil()
		time.Sleep(6 * time.Second) // the second probe runs, and will fail
		d.Change(HealthRule{Interval: 4 * time.Second, Timeout: time.Second, Rise: 2, Fall: 2}, nil)
		time.Sleep(2*time.Second - time.Millisecond)
		synctest.Wait()
		if got := p.starts(); len(got) != 2 || len(r.acts()) != 0 {
			t.Fatalf("probes at %v, transitions %+v", got, r.acts())
		}
		// At 13 s the running probe returns. At 14 s the next one starts, with a timeout of a second: the second
		// failure in a row.
		time.Sleep(2*time.Second + time.Millisecond)
		synctest.Wait()
		if got := p.starts(); len(got) != 3 || got[2] != 14*time.Second {
			t.Errorf("probes at %v", got)
		}
		if got := r.acts(); len(got) != 1 || got[0].Status != "unhealthy" {
			t.Errorf("transitions %+v", got)
		}
	})
}

// TestChangedAgainAndAgain: probes start when they are due, even if the rule changes often.
func TestChangedAgainAndAgain(t *testing.T) {
	p := newProber(time.Millisecond)
	health(t, p, func(t *testing.T, d *HealthDriver, r *recorder) {
		rule := d.Rule
		for range 30 {
			time.Sleep(time.Second)
			rule.Fall++
			d.Change(rule, nil)
		}
		synctest.Wait()
		if got := p.starts(); len(got) != 4 || got[3] != 30*time.Second {
			t.Errorf("probes at %v", got)
		}
	})
}

// TestChangedCheck: the health stays, the count begins again, and the result of the old probe is ignored.
func TestChangedCheck(t *testing.T) {
	p := newProber(3 * time.Second)
	health(t, p, func(t *testing.T, d *HealthDriver, r *recorder) {
		time.Sleep(5 * time.Second)
		p.spoil()
		time.Sleep(16 * time.Second) // one failure, and a second check runs
		other := newProber(0)
		other.spoil()
		d.Change(d.Rule, other.probe)
		synctest.Wait()
		if got := other.starts(); len(got) != 1 || got[0] != 0 {
			t.Fatalf("the new probe ran at %v", got)
		}
		time.Sleep(10*time.Second - time.Millisecond)
		synctest.Wait()
		if ended, started := p.ends(), len(p.starts()); ended != 2 || started != 3 {
			t.Errorf("the old probe ended by itself %d times of %d", ended, started)
		}
		if got := r.acts(); len(got) != 0 {
			t.Fatalf("after one failure of the new probe: %+v", got)
		}
		time.Sleep(time.Millisecond)
		synctest.Wait()
		if got := r.acts(); len(got) != 1 || got[0].Status != "unhealthy" || got[0].Previous != "healthy" {
			t.Errorf("after two: %+v", got)
		}
	})
}

// TestHealthResumes: the health of an earlier run stays until probes contradict it.
func TestHealthResumes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var r recorder
		p := newProber(0)
		p.spoil()
		published := make(chan Health, 9)
		d := NewHealthDriver(HealthDriver{
			Name: "web", Addr: func() netip.Addr { return self }, Rule: HealthRule{Interval: time.Second, Timeout: time.Second, Rise: 2, Fall: 2},
			Check: p.probe, Number: 6, Resume: Healthy, Publish: func(h Health) { published <- h }, Shell: r.shell(),
		})
		stop := start(t, d)
		synctest.Wait()
		if len(published) != 1 || <-published != Healthy || len(r.acts()) != 0 || !r.logged("health resumed: web: healthy") {
			t.Errorf("transitions %+v, log %s", r.acts(), r.log.String())
		}
		time.Sleep(time.Second)
		synctest.Wait()
		if got := r.acts(); len(got) != 1 || got[0].Number != 7 {
			t.Errorf("after two failures: %+v", got)
		}
		stop()
	})
}

// TestCheckThatCannotTell: a server that accepts no further connection lives.
func TestCheckThatCannotTell(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var r recorder
		var result atomic.Pointer[error]
		say := func(err error) { result.Store(&err) }
		say(nil)
		d := NewHealthDriver(HealthDriver{
			Name: "db", Addr: func() netip.Addr { return self }, Rule: HealthRule{Interval: time.Second, Timeout: time.Second, Rise: 1, Fall: 2},
			Check:   func(context.Context) error { return *result.Load() },
			Publish: func(Health) {}, Shell: r.shell(),
		})
		defer start(t, d)()
		time.Sleep(time.Second / 2)
		say(Unknown{Err: errors.New("sorry, too many clients already")})
		time.Sleep(time.Minute)
		if got := r.acts(); len(got) != 0 {
			t.Errorf("a full server counts as dead at once: %+v", got)
		}
		if warned := r.log.Lines("cannot tell"); len(warned) != 1 || !strings.Contains(warned[0], "too many clients") {
			t.Errorf("warnings: %q", warned)
		}
	})
}

// A check that cannot verify a certificate passes, unless its server may have said no.
func TestUnverifiedCheck(t *testing.T) {
	for name, c := range map[string]struct {
		rule         HealthRule
		resume, want Health
		first        error
	}{
		"no result":       {want: Healthy},
		"init: unhealthy": {rule: HealthRule{Init: Unhealthy}, want: Healthy},
		"a timeout":       {first: context.DeadlineExceeded, want: Healthy},
		"a replica":       {first: errors.New("it is a replica"), want: Unhealthy},
		"resumed":         {resume: Unhealthy, want: Unhealthy},
		"follow":          {rule: HealthRule{Follows: true}, want: Unhealthy},
	} {
		synctest.Test(t, func(t *testing.T) {
			var r recorder
			var health atomic.Value
			c.rule.Interval, c.rule.Timeout, c.rule.Rise, c.rule.Fall = time.Second, time.Second, 2, 2
			d := NewHealthDriver(HealthDriver{
				Name: "db", Addr: func() netip.Addr { return self }, Rule: c.rule, Resume: c.resume,
				Check: func(context.Context) (err error) {
					if err, c.first = c.first, nil; err != nil {
						return err
					}
					return Unknown{Err: errors.New("unknown authority"), Unverified: true}
				},
				Publish: func(h Health) { health.Store(h) }, Shell: r.shell(),
			})
			defer start(t, d)()
			time.Sleep(time.Minute)
			if got := health.Load(); got != c.want {
				t.Errorf("%s: %v, want %v", name, got, c.want)
			}
		})
	}
}

// An old primary that is full does not stay chosen.
func TestFollowThatCannotTell(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var r recorder
		d := NewHealthDriver(HealthDriver{
			Name: "db", Addr: func() netip.Addr { return self },
			Rule:    HealthRule{Interval: time.Second, Timeout: time.Second, Rise: 1, Fall: 2, Init: Healthy, Follows: true},
			Check:   func(context.Context) error { return Unknown{Err: errors.New("sorry, too many clients already")} },
			Publish: func(Health) {}, Shell: r.shell(),
		})
		defer start(t, d)()
		time.Sleep(3 * time.Second / 2)
		if got := r.acts(); len(got) != 1 || got[0].Status != "unhealthy" || r.logged("after a minute") {
			t.Errorf("after two results: %+v", got)
		}
	})
}

// TestStarts: a thousand checks that hang start within an eighth of a second, a few at a time.
func TestStarts(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		starts := NewStarts()
		var begun atomic.Int32
		for range 1000 {
			go func() {
				_ = starts.turn(func(ctx context.Context) error {
					begun.Add(1)
					<-ctx.Done()
					return nil
				})(t.Context())
			}()
		}
		if synctest.Wait(); int(begun.Load()) != cap(starts) {
			t.Errorf("%d checks start at once", begun.Load())
		}
		if time.Sleep(time.Second / 8); begun.Load() != 1000 {
			t.Errorf("only %d checks have started", begun.Load())
		}
	})
}

// TestCheckNow: a failure counts from the call, and further calls do not shorten the time that the rule gives it.
func TestCheckNow(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var r recorder
		var broken atomic.Bool
		d := NewHealthDriver(HealthDriver{
			Name: "web", Addr: func() netip.Addr { return self },
			Rule: HealthRule{Interval: time.Minute, Timeout: time.Second, Confirm: time.Second, Rise: 2, Fall: 2},
			Check: func(context.Context) error {
				if broken.Load() {
					return errors.New("connection refused")
				}
				return nil
			},
			Publish: func(Health) {}, Shell: r.shell(),
		})
		defer start(t, d)()
		synctest.Wait()
		broken.Store(true)
		for range 10 {
			d.CheckNow()
			synctest.Wait()
			if got := r.acts(); len(got) > 0 {
				t.Fatalf("before confirm-after is over: %+v", got)
			}
			time.Sleep(100 * time.Millisecond)
		}
		synctest.Wait()
		if got := r.acts(); len(got) != 1 || got[0].Status != "unhealthy" {
			t.Errorf("after confirm-after: %+v", got)
		}
	})
}
