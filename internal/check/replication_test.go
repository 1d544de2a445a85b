package check

import (
	"strings"
	"testing"
)

func TestCheckRole(t *testing.T) {
	master := replication{writable: true}
	replica := replication{isReplica: true, source: textf("10.0.0.1:3306"), lag: 7.25}
	writable, stopped, lost, reader := replica, replica, replica, replication{}
	writable.writable = true
	stopped.stopped = textf("a duplicate")
	lost.lagUnknown = textf("it is not connected")
	for _, c := range []struct {
		s      replication
		role   string
		maxLag any
		want   string
	}{
		{master, "", nil, ""},
		{master, "master", nil, ""},
		{master, "master", 0, ""}, // ignored for a master
		{master, "replica", nil, "it does not replicate, expected a replica"},
		{replica, "", nil, ""},
		{replica, "replica", nil, ""},
		{replica, "replica", 8, ""},
		{replica, "replica", 7, "it is a replica of 10.0.0.1:3306 with a lag of 7.25 s, expected at most 7 s"},
		{replica, "", 7, "lag of 7.25 s"},
		{replica, "master", nil, "it is a replica of 10.0.0.1:3306, expected a master"},
		// Writes to a replica would be lost.
		{writable, "master", nil, "it is a replica of 10.0.0.1:3306, expected a master"},
		{writable, "replica", 10, ""},
		{stopped, "replica", nil, "it is a replica of 10.0.0.1:3306, but replication has stopped: a duplicate"},
		{stopped, "", nil, "has stopped: a duplicate"},
		{stopped, "replica", 100, "has stopped: a duplicate"},
		{lost, "replica", nil, ""},
		{lost, "replica", 2592000, "it is a replica of 10.0.0.1:3306, but its lag is unknown: it is not connected"},
		{reader, "", nil, "neither master nor replica"},
		{reader, "master", nil, "it is read-only, expected a master"},
		{reader, "replica", nil, "it does not replicate, expected a replica"},
		{replication{isReplica: true}, "master", nil, "it is a replica, expected a master"},
	} {
		err := c.s.checkRole(t.Context(), c.role, c.maxLag)
		if c.want == "" && err != nil || c.want != "" && (err == nil || !strings.Contains(err.Error(), c.want)) {
			t.Errorf("%+v as %q, lag %v: %v, want %q", c.s, c.role, c.maxLag, err, c.want)
		}
	}
}

func TestParseRedisRole(t *testing.T) {
	for info, want := range map[string]replication{
		"role:master\r\nconnected_slaves:0\r\n": {writable: true},
		"# Replication\r\nrole:slave\r\nmaster_host:::1\r\nmaster_port:6379\r\nmaster_link_status:down\r\nmaster_sync_in_progress:0\r\n": {isReplica: true, source: textf("[::1]:6379")},
		"role:slave\nmaster_host:db\nmaster_sync_in_progress:1":                                                                          {isReplica: true, source: text{"another host", "db"}, stopped: textf("the first copy of all data is not complete")},
	} {
		if got, err := parseRedisRole(info, ""); err != nil || got != want {
			t.Errorf("%q: %+v, %v", info, got, err)
		}
	}
}

func TestParsePostgresRole(t *testing.T) {
	row := func(values string) [][]byte {
		var row [][]byte
		for v := range strings.FieldsSeq(values) {
			if v == "NULL" {
				row = append(row, nil)
			} else {
				row = append(row, []byte(v))
			}
		}
		return row
	}
	for values, want := range map[string]replication{
		"f t f f NULL":    {writable: true},
		"f f f f 12.5":    {},
		"t f f t 1000.5":  {isReplica: true}, // the master is idle
		"t f f f 1000.5":  {isReplica: true, lag: 1000.5},
		"t f f f NULL":    {isReplica: true, lagUnknown: textf("it has replayed no transaction since it started")},
		"t f t t 1000.5":  {isReplica: true, stopped: textf("replay is paused")},
		"t f t f 0.00025": {isReplica: true, stopped: textf("replay is paused"), lag: 0.00025},
	} {
		if got, err := parsePostgresRole(row(values)); err != nil || got != want {
			t.Errorf("%s: %+v, %v, want %+v", values, got, err, want)
		}
	}
	for _, values := range []string{"t f f f x", "t f", ""} {
		if got, err := parsePostgresRole(row(values)); err == nil {
			t.Errorf("%s: %+v", values, got)
		}
	}
}

// Before the first takeover, a new database is read-only and does not replicate. A check that names a role still fails.
func TestFirstStart(t *testing.T) {
	ctx := FirstStart(t.Context())
	unused, outside := replication{}, replication{stopped: textf("it has not joined its group")}
	stopped := replication{isReplica: true, stopped: textf("changes are not applied")}
	for _, r := range []replication{unused, outside} {
		if err := r.checkRole(ctx, "", nil); err != nil {
			t.Errorf("%+v: %v", r, err)
		}
		if r.checkRole(t.Context(), "", nil) == nil || r.checkRole(ctx, "master", nil) == nil || r.checkRole(ctx, "replica", nil) == nil {
			t.Errorf("%+v was accepted", r)
		}
	}
	if stopped.checkRole(ctx, "", nil) == nil {
		t.Error("a replica that has stopped was accepted")
	}
}
