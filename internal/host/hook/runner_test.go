package hook

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"pgregory.net/rapid"

	"murakumo/internal/core/failover"
	"murakumo/internal/testkit/logtest"
)

var errBoom = errors.New("boom")

// testRunner is a running Runner with a fake executor, for synctest bubbles.
type testRunner struct {
	*Runner
	log  logtest.Log
	stop context.CancelFunc
	done chan error // the result of Run

	mu      sync.Mutex
	started []string // labels
	ended   []Result
}

func startRunner(exec Executor) *testRunner {
	r := &testRunner{done: make(chan error, 1)}
	r.Runner = NewRunner(Options{
		Log: r.log.Logger(),
		Exec: func(ctx context.Context, h Hook) error {
			r.mu.Lock()
			r.started = append(r.started, label(h))
			r.mu.Unlock()
			return exec(ctx, h)
		},
		Ended: func(result Result) {
			r.mu.Lock()
			r.ended = append(r.ended, result)
			r.mu.Unlock()
		},
	})
	ctx, stop := context.WithCancel(context.Background())
	r.stop = stop
	go func() { r.done <- r.Run(ctx) }()
	return r
}

// ends returns the ends so far, such as "Activity/web/1 ok".
func (r *testRunner) ends() []string {
	r.mu.Lock()
	defer r.mu.Unlock()
	var all []string
	for _, result := range r.ended {
		all = append(all, label(result.Hook)+" "+result.Outcome.String())
	}
	return all
}

func (r *testRunner) wantEnds(t *testing.T, want ...string) {
	t.Helper()
	if got := r.ends(); !slices.Equal(got, want) {
		t.Errorf("ended:\n  %s\nwant:\n  %s", strings.Join(got, "\n  "), strings.Join(want, "\n  "))
	}
}

func (r *testRunner) close(t *testing.T) {
	t.Helper()
	r.stop()
	if err := <-r.done; err != nil {
		t.Errorf("Run: %v", err)
	}
}

// succeedAfter returns an executor whose hooks succeed after the time.
func succeedAfter(d time.Duration) Executor {
	return func(ctx context.Context, _ Hook) error {
		select {
		case <-time.After(d):
			return nil
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}

func TestNewestWaitingHookRuns(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := startRunner(succeedAfter(5 * time.Second))
		for n, status := range []string{"active", "inactive", "active", "inactive"} {
			r.Enqueue(dutyHook(status, uint64(n+1)))
			synctest.Wait()
		}
		r.wantEnds(t, "Activity/web/2 superseded", "Activity/web/3 superseded")
		if err := r.Drain(t.Context()); err != nil {
			t.Error(err)
		}
		r.wantEnds(t, "Activity/web/2 superseded", "Activity/web/3 superseded", "Activity/web/1 ok", "Activity/web/4 ok")
		if want := []string{"Activity/web/1", "Activity/web/4"}; !slices.Equal(r.started, want) {
			t.Errorf("started %v, want %v", r.started, want)
		}
		r.log.Want(t, 2, "level=INFO", `msg="hook started" alias=web`, "command=/hook")
		r.log.Want(t, 1, "level=INFO", `msg="hook ended" alias=web status=inactive outcome=superseded`, "transition=2")
		r.log.Want(t, 1, "level=INFO", `msg="hook ended" alias=web status=active outcome=ok`, "kind=activity",
			"address=10.0.0.55", "transition=1", "reason=failover", "duration=5s")
		r.close(t)
	})
}

// TestKill: a hook that hangs is killed, and the waiting one runs.
func TestKill(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := startRunner(succeedAfter(5 * time.Second))
		r.Enqueue(dutyHook("active", 1))
		r.Enqueue(dutyHook("inactive", 2))
		synctest.Wait()
		r.Kill(failover.KindHealth, "web") // there is none
		r.Kill(failover.KindActivity, "web")
		synctest.Wait()
		r.wantEnds(t, "Activity/web/1 failed")
		if err := r.Drain(t.Context()); err != nil {
			t.Error(err)
		}
		r.wantEnds(t, "Activity/web/1 failed", "Activity/web/2 ok")
		r.close(t)
	})
}

// TestQueuesDoNotWaitForEachOther: a health hook that hangs delays neither the duty
// hook of its alias nor the hooks of another alias.
func TestQueuesDoNotWaitForEachOther(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := startRunner(func(ctx context.Context, h Hook) error {
			if h.Kind == failover.KindHealth && h.Name == "web" {
				<-ctx.Done()
				return ctx.Err()
			}
			return nil
		})
		other := healthHook("unhealthy", 1)
		other.Name = "db"
		r.Enqueue(healthHook("unhealthy", 1))
		r.Enqueue(dutyHook("inactive", 1))
		r.Enqueue(other)
		synctest.Wait()
		got := r.ends()
		slices.Sort(got)
		if want := []string{"Activity/web/1 ok", "Health/db/1 ok"}; !slices.Equal(got, want) {
			t.Errorf("ended without waiting: %v, want %v", got, want)
		}
		r.close(t)
	})
}

// The last line of a hook that hangs can tell what it waits for.
func TestKilledHookKeepsLastLine(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		hang := func(ctx context.Context) error {
			<-ctx.Done()
			return outputError{ctx.Err(), "waiting for the lock"}
		}
		killed, kill := context.WithCancelCause(t.Context())
		kill(errKilled)
		for _, ctx := range []context.Context{t.Context(), killed} {
			if _, _, err := runWithTimeout(ctx, time.Second, hang); !strings.HasSuffix(err.Error(), "; its last line: waiting for the lock") {
				t.Error(err)
			}
		}
	})
}

func TestTimeout(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := startRunner(succeedAfter(time.Hour))
		r.Enqueue(dutyHook("active", 1)) // 10 s
		short := healthHook("healthy", 1)
		short.Timeout = 3 * time.Second
		r.Enqueue(short)

		time.Sleep(3*time.Second - 1)
		synctest.Wait()
		r.wantEnds(t)
		time.Sleep(time.Nanosecond)
		synctest.Wait()
		r.wantEnds(t, "Health/web/1 timed out")

		time.Sleep(7*time.Second - 1)
		synctest.Wait()
		r.wantEnds(t, "Health/web/1 timed out")
		time.Sleep(time.Nanosecond)
		synctest.Wait()
		r.wantEnds(t, "Health/web/1 timed out", "Activity/web/1 timed out")
		r.log.Want(t, 1, "level=ERROR", `msg="hook ended" alias=web status=active outcome="timed out"`, "duration=10s",
			`error="still running after 10s; killed with its process group"`)
		r.close(t)
	})
}

func TestFailure(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := startRunner(func(context.Context, Hook) error { return errBoom })
		r.Enqueue(dutyHook("active", 1))
		synctest.Wait()
		r.wantEnds(t, "Activity/web/1 failed")
		r.log.Want(t, 1, "level=ERROR", `msg="hook ended" alias=web status=active outcome=failed`, "error=boom")
		r.close(t)
	})
}

// TestEmptyCommandSupersedes: without a configured on-inactivate, an on-activate that
// still waits must not run after the node has become inactive.
func TestEmptyCommandSupersedes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := startRunner(succeedAfter(time.Second))
		r.Enqueue(dutyHook("active", 1))
		r.Enqueue(dutyHook("active", 2))
		empty := dutyHook("inactive", 3)
		empty.Command = nil
		r.Enqueue(empty)
		if err := r.Drain(t.Context()); err != nil {
			t.Error(err)
		}
		r.wantEnds(t, "Activity/web/2 superseded", "Activity/web/1 ok", "Activity/web/3 ok")
		if want := []string{"Activity/web/1"}; !slices.Equal(r.started, want) {
			t.Errorf("started %v, want %v", r.started, want)
		}
		r.log.Want(t, 0, "transition=3") // no program was run
		r.close(t)
	})
}

func TestStop(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := startRunner(succeedAfter(5 * time.Second))
		r.Enqueue(dutyHook("active", 1))
		r.Enqueue(dutyHook("inactive", 2))
		r.Enqueue(healthHook("unhealthy", 1))
		synctest.Wait()
		r.close(t)
		got := r.ends()
		slices.Sort(got)
		want := []string{"Activity/web/1 failed", "Activity/web/2 failed", "Health/web/1 failed"}
		if !slices.Equal(got, want) {
			t.Errorf("ended %v, want %v", got, want)
		}
		for _, result := range r.ended {
			if !errors.Is(result.Err, errStopped) {
				t.Errorf("%s ended with %v", label(result.Hook), result.Err)
			}
		}
		// A hook that comes after the end of Run ends, too.
		r.Enqueue(dutyHook("active", 3))
		if got := r.ends(); got[len(got)-1] != "Activity/web/3 failed" {
			t.Errorf("ended %v", got)
		}
		if err := r.Drain(t.Context()); err != nil {
			t.Error(err)
		}
	})
}

func TestDrainEndsWithItsContext(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := startRunner(succeedAfter(5 * time.Second))
		r.Enqueue(dutyHook("inactive", 1))
		r.Enqueue(dutyHook("active", 2))
		ctx, cancel := context.WithTimeout(t.Context(), 4*time.Second)
		defer cancel()
		err := r.Drain(ctx)
		if !errors.Is(err, context.DeadlineExceeded) || !strings.Contains(err.Error(), "2 still running or waiting") {
			t.Errorf("Drain: %v", err)
		}
		if err := r.Drain(t.Context()); err != nil {
			t.Error(err)
		}
		r.wantEnds(t, "Activity/web/1 ok", "Activity/web/2 ok")
		r.close(t)
	})
}

func TestEnqueueBeforeRun(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var log logtest.Log
		var started []string
		r := NewRunner(Options{Log: log.Logger(), Exec: func(_ context.Context, h Hook) error {
			started = append(started, label(h))
			return nil
		}})
		r.Enqueue(dutyHook("active", 1))
		synctest.Wait()
		if len(started) != 0 {
			t.Errorf("started before Run: %v", started)
		}
		ctx, stop := context.WithCancel(t.Context())
		done := make(chan error)
		go func() { done <- r.Run(ctx) }()
		if err := r.Drain(t.Context()); err != nil {
			t.Error(err)
		}
		if len(started) != 1 {
			t.Errorf("started %v", started)
		}
		stop()
		if err := <-done; err != nil {
			t.Error(err)
		}
	})
}

// TestRunnerProperties: hooks for several queues arrive at random moments and take
// random times, some longer than the timeout.
func TestRunnerProperties(t *testing.T) {
	type arrival struct {
		Queue int
		After time.Duration // since the arrival before
		Takes time.Duration
	}
	arrivals := rapid.SliceOfN(rapid.Custom(func(t *rapid.T) arrival {
		return arrival{
			Queue: rapid.IntRange(0, 2).Draw(t, "queue"),
			After: time.Duration(rapid.IntRange(0, 8).Draw(t, "after")) * time.Second,
			Takes: time.Duration(rapid.IntRange(0, 15).Draw(t, "takes")) * time.Second,
		}
	}), 0, 40)

	outer := t
	rapid.Check(t, func(t *rapid.T) {
		all := arrivals.Draw(t, "arrivals")
		var failure error // the first
		synctest.Test(outer, func(outer *testing.T) {
			var mu sync.Mutex
			histories := make(map[queueKey]*history)
			durations := make(map[queueKey]map[uint64]time.Duration)
			check := func(err error) {
				if failure == nil {
					failure = err
				}
			}
			var log logtest.Log
			r := NewRunner(Options{
				Log: log.Logger(),
				Exec: func(ctx context.Context, h Hook) error {
					key := queueKey{h.Kind, h.Name}
					mu.Lock()
					check(histories[key].start(h.Number))
					d := durations[key][h.Number]
					mu.Unlock()
					return succeedAfter(d)(ctx, h)
				},
				Ended: func(result Result) {
					mu.Lock()
					defer mu.Unlock()
					key := queueKey{result.Hook.Kind, result.Hook.Name}
					check(histories[key].end(result.Hook.Number, result.Outcome))
					slow := durations[key][result.Hook.Number] > 10*time.Second
					if result.Outcome != Superseded && slow != (result.Outcome == TimedOut) {
						check(fmt.Errorf("%s takes %s and ended as %s", label(result.Hook), durations[key][result.Hook.Number], result.Outcome))
					}
				},
			})
			ctx, stop := context.WithCancel(outer.Context())
			done := make(chan error)
			go func() { done <- r.Run(ctx) }()
			for _, a := range all {
				time.Sleep(a.After)
				h := dutyHook("active", 0)
				switch a.Queue {
				case 1:
					h = healthHook("healthy", 0)
				case 2:
					h.Name = "db"
				}
				h.Timeout = 10*time.Second + time.Millisecond
				key := queueKey{h.Kind, h.Name}
				mu.Lock()
				if histories[key] == nil {
					histories[key] = &history{}
					durations[key] = make(map[uint64]time.Duration)
				}
				h.Number = uint64(len(histories[key].enqueued) + 1)
				histories[key].enqueued = append(histories[key].enqueued, h.Number)
				durations[key][h.Number] = a.Takes
				mu.Unlock()
				r.Enqueue(h)
			}
			check(r.Drain(outer.Context()))
			for _, h := range histories {
				check(h.complete())
			}
			if n := len(log.Lines(`msg="hook ended"`)); n != len(all) {
				check(fmt.Errorf("%d hooks and %d log lines about their ends", len(all), n))
			}
			stop()
			check(<-done)
		})
		if failure != nil {
			t.Fatal(failure)
		}
	})
}

// TestRunning: people read which hook runs, and since when.
func TestRunning(t *testing.T) {
	var r *Runner
	during := make(chan string, 1)
	ended := make(chan Result, 1)
	r = NewRunner(Options{Log: slog.New(slog.DiscardHandler), Ended: func(r Result) { ended <- r }, Exec: func(context.Context, Hook) error {
		status, since := r.Running(failover.KindActivity, "web")
		if since.IsZero() {
			status = "at no time"
		}
		during <- status
		return nil
	}})
	ctx, stop := context.WithCancel(t.Context())
	done := make(chan error, 1)
	go func() { done <- r.Run(ctx) }()
	r.Enqueue(dutyHook("active", 1))
	<-ended
	if got := <-during; got != "active" {
		t.Errorf("while on-activate runs: %q", got)
	}
	if status, _ := r.Running(failover.KindActivity, "web"); status != "" {
		t.Errorf("after its end: %q", status)
	}
	stop()
	if err := <-done; err != nil {
		t.Error(err)
	}
}
