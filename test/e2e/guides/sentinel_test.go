package guides

import (
	"testing"

	"murakumo/internal/testkit/needs"
)

// withSentinel is Redis as docs/start/sentinel.md finds it. The unit stands in for that of the package redis-sentinel.
const withSentinel = `printf '%s\n' 'bind 0.0.0.0' 'requirepass secret' 'masterauth secret' >>/etc/redis/redis.conf
	test $(hostname) = server-01 || echo replicaof 10.0.0.1 6379 >>/etc/redis/redis.conf
	printf '%s\n' 'protected-mode no' 'sentinel monitor mymaster 10.0.0.1 6379 2' 'sentinel auth-pass mymaster secret' >/etc/redis/sentinel.conf
	printf '%s\n' '[Service]' 'ExecStart=/usr/bin/redis-server /etc/redis/sentinel.conf --sentinel' \
		'[Install]' WantedBy=multi-user.target >/etc/systemd/system/redis-sentinel.service
	systemctl daemon-reload; systemctl enable --now redis-server redis-sentinel`

// TestFromSentinel: three servers change over without a restart, and a Sentinel that returns is named.
func TestFromSentinel(t *testing.T) {
	needs.OnlySoak(t)
	t.Parallel()
	s, p := newSite(t, 3), redis
	p.install = withSentinel
	p.fill = "REDISCLI_AUTH=secret " + p.fill
	s.install(p)
	runs := func() (all string) {
		for _, h := range s.cluster {
			all += h.sh("systemctl show --property InvocationID redis-server")
		}
		return all
	}
	before := runs()
	first := s.host("server-01")
	first.await("redis-cli -p 26379 INFO sentinel | grep slaves=2,sentinels=3")
	s.before("systemctl disable", func() {
		s.write()
		first.sh("if said=$(mrkmctl adopt cache 2>&1); then exit 1; fi; echo $said | grep 'Sentinel commands this server'")
	})
	s.run("docs/start/sentinel.md", "Change over")
	s.write()
	if after := runs(); after != before {
		t.Errorf("a server has restarted: the runs were %s, and are %s", before, after)
	}

	t.Log("somebody starts a Sentinel again")
	s.host("server-03").sh("systemctl start redis-sentinel")
	first.await("if said=$(mrkmctl doctor --fail-on warning); then exit 1; fi; echo $said | grep 'Sentinel commands this server from 10.0.0.3,'")
	s.host("server-03").sh("redis-cli -e -p 26379 SENTINEL REMOVE mymaster")
	first.await("mrkmctl doctor --fail-on warning")

	s.run(p.page, "Test a switchover")
	s.finish()
}
