package mysql

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"murakumo/internal/database/datadir"
)

// This file has the settings on which the promise about data rests. The option file, --adopt, each look, the examination and the table in
// docs/mysql.md follow from them.

// requirement is a setting with the value that the promise needs.
type requirement struct {
	mariaDB, mySQL template // its names; "": that server does not need it
	value          template
	or             string // another good value; "": none
	kept           keeping
	reason         string // what happens with another value
}

// keeping is how a setting gets its value.
type keeping int

const (
	atStart    keeping = iota // from the option file. It only matters for a start, or the daemon changes it, so it is not read back
	byRestart                 // from the option file. A server that runs with another value needs a restart
	atOnce                    // from the option file, and from prepare for a server that runs
	onPrimary                 // from waitFor
	byOperator                // the daemon does not set it
	forWrites                 // nor this one. With another value, a primary has a problem and a replica is not ready
)

// requirements has them all. MySQL ignores a name with "loose_" while its plugin is missing, and so does a version of MariaDB that lacks it.
var requirements = []requirement{
	{"read_only", "read_only", "1", "", atStart, "a server accepts writes without the lease"},
	{"", "super_read_only", "1", "", atStart, "administrators write on a replica"},
	{"skip_slave_start", "skip_replica_start", "1", "", atStart, "a replica follows an earlier primary"},
	{"event_scheduler", "event_scheduler", "OFF", "", atStart, "events write on a replica"}, // see enableEvents
	{"init_file", "", "", "", atStart, "its statements are transactions that no other host has"},
	{"rpl_semi_sync_master_enabled", "loose_rpl_semi_sync_source_enabled", "0", "", atStart, "a replica waits for replicas of its own"},
	{"rpl_semi_sync_slave_enabled", "loose_rpl_semi_sync_replica_enabled", "0", "", atStart, "a replica confirms commits before it has caught up"},
	{"loose_init_rpl_role", "", "MASTER", "", atStart, "a start after a crash discards transactions that may have been confirmed"},
	{"", "replicate_same_server_id", "1", "", atStart, "a host whose disk was set back skips what it wrote since then"},
	{"relay_log_recovery", "relay_log_recovery", "0", "", byRestart, "a start discards what a replica has confirmed and not applied"},
	{"log_slave_updates", "log_replica_updates", "1", "", byRestart, "a replica cannot pass on what it has received"},
	{"", "gtid_mode", "ON", "", byRestart, "nobody can compare the transactions of two hosts"},
	{"", "enforce_gtid_consistency", "ON", "", byRestart, "some transactions get no GTID of their own"},
	{"sync_binlog", "sync_binlog", "1", "", atOnce, "a power failure takes the end of the binary log"},
	{"gtid_strict_mode", "", "1", "", atOnce, "a replica applies a transaction twice"},
	{"rpl_semi_sync_master_timeout", "rpl_semi_sync_source_timeout", endless, "", onPrimary, "a commit stops waiting for a replica"},
	{"rpl_semi_sync_master_wait_no_slave", "rpl_semi_sync_source_wait_no_replica", "ON", "", onPrimary, "commits do not wait while no replica is connected"},
	{"rpl_semi_sync_master_wait_point", "rpl_semi_sync_source_wait_point", "AFTER_SYNC", "", onPrimary, "clients see rows that no replica has"},
	{"innodb_flush_log_at_trx_commit", "innodb_flush_log_at_trx_commit", "1", "3", byOperator, "after a power failure, the data lack transactions of the binary log"},
	{"binlog_format", "binlog_format", "ROW", "MIXED", byOperator, "some statements have another result on a replica"},
	{"tx_read_only", "transaction_read_only", "OFF", "", forWrites, "clients cannot write on a primary"},
}

// endless is how long commits wait, in milliseconds: 49 days. Servers accept no more.
const endless = "4294967295"

// required is a requirement with its name in one of the servers.
type required struct {
	name template
	requirement
}

// requiredOf returns what a server needs of the settings that get their values in some ways.
func requiredOf(maria bool, ways ...keeping) (all []required) {
	for _, r := range requirements {
		if name := choose(maria, r.mariaDB, r.mySQL); name != "" && slices.Contains(ways, r.kept) {
			all = append(all, required{name, r})
		}
	}
	return all
}

// String returns the line of an option file.
func (r required) String() string { return strings.TrimSpace(string(r.name + " = " + r.value)) }

// statement returns what gives a running server the value.
func (r required) statement() template { return "SET GLOBAL " + r.name + " = " + r.value }

// set gives a running server the values of the settings that get them in this way.
func (c *session) set(ctx context.Context, way keeping) error {
	for _, r := range requiredOf(c.maria, way) {
		if err := c.exec(ctx, r.statement()); err != nil {
			return err
		}
	}
	return nil
}

// readings are the values of a running server, by name.
type readings struct {
	maria  bool
	values map[template]string
}

// readBack asks the server for the required settings, and for how many replicas its commits wait.
func (c *session) readBack(ctx context.Context) (readings, error) {
	var names template = "'rpl_semi_sync_source_enabled', 'rpl_semi_sync_source_wait_for_replica_count'"
	for _, r := range requiredOf(c.maria, byRestart, atOnce, onPrimary, byOperator, forWrites) {
		names += ", '" + r.name + "'"
	}
	_, rows, err := c.query(ctx, "SHOW GLOBAL VARIABLES WHERE variable_name IN ("+names+")")
	has := readings{c.maria, map[template]string{}}
	for _, row := range rows {
		has.values[template(row[0])] = row[1]
	}
	return has, err
}

// wrong returns the settings that get their values in some ways and have no good one. A value that the server does not name is not good.
func (has readings) wrong(ways ...keeping) []required {
	return slices.DeleteFunc(requiredOf(has.maria, ways...), func(r required) bool {
		value := has.values[r.name]
		return meaning("", value) == meaning("", string(r.value)) || value == r.or && r.or != ""
	})
}

// unkept returns the wrong settings that get their values in some ways, and what to do, "" if there are none.
func (s *Server) unkept(has readings, ways ...keeping) string {
	if !datadir.Exists(s.systemFile()) { // nobody has chosen these data, so the daemon has set nothing
		return ""
	}
	var all []string
	for _, r := range has.wrong(ways...) {
		if r.kept == forWrites && has.values[r.name] == "" { // MariaDB has deprecated its name
			continue
		}
		remedy := "run " + string(r.statement())
		if r.kept == byRestart {
			remedy = "restart " + s.home.brand()
		}
		all = append(all, fmt.Sprintf("it runs with %v, so %s: take that out of its configuration, and %s", s.home.setting(string(r.name), has.values[r.name]), r.reason, remedy))
	}
	return strings.Join(all, "; ")
}
