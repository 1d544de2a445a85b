package redis

import (
	"fmt"
	"os"
	"strings"
	"testing"

	"murakumo/internal/testkit/needs"
)

// startSentinel starts a Sentinel that has this server as its master.
func (r *redis) startSentinel() *redis {
	r.t.Helper()
	sentinel := prepare(r.t, 1)[0]
	text := fmt.Sprintf("port %s\nbind %s\ndir %s\nsentinel monitor main %s %s 2\nsentinel auth-pass main %s\n",
		sentinel.port, sentinel.host, sentinel.dir, r.host, r.port, r.password)
	ok(r.t, os.WriteFile(sentinel.config, []byte(text), 0o600))
	sentinel.process = sentinel.server()
	sentinel.process.Args = append(sentinel.process.Args, "--sentinel")
	ok(r.t, sentinel.process.Start())
	return sentinel
}

// awaitSentinel waits until the examination names a Sentinel with its address, or has no mistake.
func (r *redis) awaitSentinel(isNamed bool) {
	r.t.Helper()
	ok(r.t, needs.Poll(func() error {
		x, err := r.Examine(r.t.Context())
		if err != nil || x.Mistake.Any() != isNamed || isNamed && !strings.Contains(x.Mistake.String(), "Sentinel commands this server from 127.0.") {
			return fmt.Errorf("the mistake is %q, %v", x.Mistake, err)
		}
		return nil
	}))
}

func TestSentinel(t *testing.T) {
	both(t, func(t *testing.T) {
		all := newRedis(t, 2)
		primary, replica := all[0], all[1]
		primary.want("OK", "SET", "a", "1")
		subscriber, err := connect(t.Context(), settings{port: primary.portNumber(), password: primary.password}, primary.Self)
		ok(t, err)
		defer subscriber.close()
		ok(t, subscriber.run(command{"SUBSCRIBE", "news"}))

		t.Log("the data are not adopted while a Sentinel runs")
		sentinel := primary.startSentinel()
		primary.awaitSentinel(true)
		fails(t, primary.Ready(t.Context()), "disable each Sentinel")
		_, err = primary.Offer(t.Context())
		fails(t, err, "Sentinel commands this server")
		primary.want("0", "EXISTS", timelineKey)
		sentinel.kill()
		primary.awaitSentinel(false)
		primary.choose()
		ok(t, primary.Ready(t.Context()))

		t.Log("a Sentinel that comes later is named on each host, and the replica can still take over")
		replica.follow(primary)
		primary.startSentinel()
		primary.awaitSentinel(true)
		replica.awaitSentinel(true)
		if s := replica.poll(); s.Unready.Any() {
			t.Error(s.Unready)
		}

		t.Log("an operator may forbid the command that finds them")
		primary.want("OK", "ACL", "SETUSER", "default", "-pubsub")
		ok(t, primary.Ready(t.Context()))
	})
}
