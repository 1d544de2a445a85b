package check

import (
	"context"
	"database/sql/driver"
	"errors"
	"fmt"
	"io"
	"strconv"
	"strings"

	"github.com/go-sql-driver/mysql"

	"murakumo/internal/check/expr"
)

func init() { newProbe["mysql_role"] = mysqlRole }

// mysqlRole checks the role of a server in replication.
func mysqlRole(c expr.Call) Probe {
	return mysqlProbe(c, databaseLogin{}, func(ctx context.Context, conn driver.Conn, validator *packetValidator) error {
		validator.querying = true
		query := func(statement string) ([]map[string]string, error) { return mysqlRows(ctx, conn, statement) }
		states, err := mysqlReplication(query)
		if err != nil {
			return err
		}
		for _, s := range states {
			if err := s.checkRole(ctx, c.Text("role"), c.Value("max_lag")); err != nil {
				return err
			}
		}
		return nil
	})
}

// mysqlReplication returns the replication state for each source of a server, or a
// single state if it has no source. The queries need the privilege REPLICA MONITOR in
// MariaDB since 10.5, and REPLICATION CLIENT elsewhere.
func mysqlReplication(query func(string) ([]map[string]string, error)) ([]replication, error) {
	rows, err := query("SELECT @@GLOBAL.read_only AS read_only, @@version AS version")
	if err != nil {
		return nil, err
	}
	if len(rows) != 1 {
		return nil, failf("a query returned %d rows, expected one", len(rows))
	}
	// A number until MariaDB 11, a word since. In MySQL super_read_only also sets
	// read_only.
	readOnly := rows[0]["read_only"]
	writable := readOnly == "0" || readOnly == "OFF"

	var sources []map[string]string
	isMariaDB := strings.Contains(rows[0]["version"], "MariaDB")
	if isMariaDB {
		// Without ALL it shows only the source that has no name.
		sources, err = query("SHOW ALL SLAVES STATUS")
	} else {
		sources, err = query("SHOW REPLICA STATUS")
		if e, ok := errors.AsType[*mysql.MySQLError](err); ok && e.Number == 1064 { // syntax error
			sources, err = query("SHOW SLAVE STATUS") // MySQL before 8.0.22
		}
	}
	if err != nil {
		return nil, failf("reading the replication status: %s", err)
	}
	if len(sources) == 0 && !isMariaDB {
		return mysqlGroup(query, writable)
	}
	if len(sources) == 0 {
		return []replication{{writable: writable}}, nil
	}
	var states []replication
	for _, row := range sources {
		s, err := parseMySQLSource(row)
		if err != nil {
			return nil, err
		}
		s.writable = writable
		states = append(states, s)
	}
	return states, nil
}

// groupMembers lists the members of a group as this server sees them.
const groupMembers = "SELECT *, MEMBER_ID = @@server_uuid AS is_self FROM performance_schema.replication_group_members"

// groupLag is how long ago the oldest transaction was committed that a member of a group applies now.
const groupLag = "SELECT TIMESTAMPDIFF(SECOND, MIN(APPLYING_TRANSACTION_ORIGINAL_COMMIT_TIMESTAMP), NOW()) AS seconds" +
	" FROM performance_schema.replication_applier_status_by_worker WHERE CHANNEL_NAME = 'group_replication_applier' AND APPLYING_TRANSACTION <> ''"

// mysqlGroup returns the state of a MySQL server without a source. It may be a member of Group Replication, whose
// channels are not in the replication status. For that the user has to read performance_schema.
func mysqlGroup(query func(string) ([]map[string]string, error), writable bool) ([]replication, error) {
	name, err := query("SHOW GLOBAL VARIABLES LIKE 'group_replication_group_name'") // no row without the plugin
	if err != nil {
		return nil, failf("reading the name of the group: %s", err)
	}
	if len(name) == 0 || name[0]["Value"] == "" {
		return []replication{{writable: writable}}, nil
	}
	members, err := query(groupMembers)
	if err != nil {
		return nil, failf("reading the state in the group: %s", err)
	}
	state, role := "OFFLINE", ""
	for _, member := range members {
		if member["is_self"] == "1" {
			state, role = member["MEMBER_STATE"], member["MEMBER_ROLE"]
		}
	}
	voters := countVoters(members)
	s := replication{isReplica: true, source: textf("its group")}
	switch {
	case state == "OFFLINE":
		// It may accept writes, which the group never gets.
		return []replication{{stopped: textf("it has not joined its group")}}, nil
	case state != "ONLINE":
		s.stopped = textf("its state in the group is %s", oneOf(state, []own{"RECOVERING", "ERROR", "UNREACHABLE"}, "not ONLINE"))
	case voters <= len(members)/2:
		// It stays ONLINE and keeps its role, but its commits block, and the others may have another primary.
		return nil, failf("it has no majority in its group: it reaches %d of %d members", voters, len(members))
	case role == "PRIMARY", role == "" && writable: // MySQL 5.7 shows no role
		return []replication{{writable: writable}}, nil
	default:
		s.lag, s.lagUnknown = mysqlGroupLag(query)
	}
	return []replication{s}, nil
}

// countVoters counts as MySQL does: each member votes unless it is unreachable, also while it recovers.
func countVoters(members []map[string]string) (voters int) {
	for _, member := range members {
		if member["MEMBER_STATE"] != "UNREACHABLE" {
			voters++
		}
	}
	return voters
}

func mysqlGroupLag(query func(string) ([]map[string]string, error)) (seconds float64, unknown text) {
	rows, err := query(groupLag)
	if err != nil {
		return 0, textOf(err)
	}
	if len(rows) == 0 || rows[0]["seconds"] == "" { // it applies nothing
		return 0, text{}
	}
	if seconds, err = strconv.ParseFloat(rows[0]["seconds"], 64); err != nil {
		return 0, textf("the server returned no number").with(rows[0]["seconds"])
	}
	return seconds, text{}
}

// parseMySQLSource reads a row of the replication status.
func parseMySQLSource(row map[string]string) (replication, error) {
	// The columns have other names since MySQL 8.0.22.
	get := func(newer, older string) string {
		if v, ok := row[newer]; ok {
			return v
		}
		return row[older]
	}
	// because adds the last error of a thread, which is SQL or IO.
	because := func(what own, thread string) text {
		t := textf("%s", what)
		if number, _ := strconv.ParseUint(row["Last_"+thread+"_Errno"], 10, 16); number != 0 {
			t = withMeaning(textf("%s: error %d", t, number), mysqlErrors[uint16(number)])
		}
		return t.with(row["Last_"+thread+"_Error"])
	}
	receives, applies := get("Replica_IO_Running", "Slave_IO_Running"), get("Replica_SQL_Running", "Slave_SQL_Running")
	s := replication{isReplica: true, source: otherHost(get("Source_Host", "Master_Host"), get("Source_Port", "Master_Port"))}
	switch {
	case receives == "" || applies == "":
		return replication{}, failf("the replication status does not show which threads run")
	case applies != "Yes":
		s.stopped = because("changes are not applied", "SQL")
	case receives == "No": // else Yes, Connecting or similar
		s.stopped = because("changes are not received", "IO")
	}
	// NULL without a connection to the source.
	seconds := get("Seconds_Behind_Source", "Seconds_Behind_Master")
	if seconds == "" {
		s.lagUnknown = because("it is not connected", "IO")
		return s, nil
	}
	lag, err := strconv.ParseFloat(seconds, 64)
	if err != nil {
		return replication{}, failf("the replication status has a lag that is no number").quoting([]byte(seconds))
	}
	s.lag = lag
	return s, nil
}

// mysqlRows runs a query and returns its rows by column name, with "" for NULL.
func mysqlRows(ctx context.Context, conn driver.Conn, query string) ([]map[string]string, error) {
	q, ok := conn.(driver.QueryerContext)
	if !ok {
		return nil, failf("the driver cannot run queries")
	}
	rows, err := q.QueryContext(ctx, query, nil)
	if err != nil {
		return nil, err
	}
	// Do not close the rows after an error. Close would read the remaining ones, which
	// can make the driver panic again. They end with the connection.
	names := rows.Columns()
	values := make([]driver.Value, len(names))
	var all []map[string]string
	for {
		switch err := rows.Next(values); {
		case err == io.EOF:
			return all, rows.Close()
		case err != nil:
			return nil, err
		}
		row := make(map[string]string, len(names))
		for i, v := range values {
			switch v := v.(type) {
			case nil:
				row[names[i]] = ""
			case []byte:
				row[names[i]] = string(v) // a copy: the driver reuses the memory
			default:
				row[names[i]] = fmt.Sprint(v)
			}
		}
		all = append(all, row)
	}
}
