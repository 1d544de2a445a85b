package check

import (
	"errors"
	"io"
	"maps"
	"net"
	"slices"
	"strings"
	"testing"

	"murakumo/internal/testkit/needs"

	"github.com/go-sql-driver/mysql"
)

// The responses of all kinds of servers.
func TestMySQLReplication(t *testing.T) {
	unknown := &mysql.MySQLError{Number: 1064, Message: "You have an error in your SQL syntax"}
	const first = "SELECT @@GLOBAL.read_only AS read_only, @@version AS version"
	server := func(readOnly, version string) []map[string]string {
		return []map[string]string{{"read_only": readOnly, "version": version}}
	}
	newer := map[string]string{"Source_Host": "10.0.0.1", "Source_Port": "3306", "Replica_IO_Running": "Yes", "Replica_SQL_Running": "Yes", "Seconds_Behind_Source": "7"}
	older := map[string]string{"Master_Host": "10.0.0.1", "Master_Port": "3306", "Slave_IO_Running": "Yes", "Slave_SQL_Running": "Yes", "Seconds_Behind_Master": "7"}
	with := func(row map[string]string, pairs ...string) map[string]string {
		row = maps.Clone(row)
		for i := 0; i < len(pairs); i += 2 {
			row[pairs[i]] = pairs[i+1]
		}
		return row
	}
	of := textf("10.0.0.1:3306")
	const groupName = "SHOW GLOBAL VARIABLES LIKE 'group_replication_group_name'"
	none := []map[string]string(nil)
	group := func(readOnly, state, role string) map[string]any {
		return map[string]any{
			first: server(readOnly, "8.4.3"), "SHOW REPLICA STATUS": none, groupName: []map[string]string{{"Value": "ce9be252-2b71-11e6-b8f4-00212844f856"}},
			groupMembers: []map[string]string{{"MEMBER_STATE": state, "MEMBER_ROLE": role, "is_self": "1"}}, groupLag: []map[string]string{{"seconds": "7"}},
		}
	}
	for name, c := range map[string]struct {
		responses map[string]any // rows or an error, by query
		want      []replication
		err       string
	}{
		"MySQL 8.4": {map[string]any{first: server("1", "8.4.3"), "SHOW REPLICA STATUS": []map[string]string{newer}},
			[]replication{{isReplica: true, source: of, lag: 7}}, ""},
		"MySQL 8.0, a master": {map[string]any{first: server("0", "8.0.40"), "SHOW REPLICA STATUS": none, groupName: none},
			[]replication{{writable: true}}, ""},
		"the primary of a group": {group("0", "ONLINE", "PRIMARY"), []replication{{writable: true}}, ""},
		"a secondary":            {group("1", "ONLINE", "SECONDARY"), []replication{{isReplica: true, source: textf("its group"), lag: 7}}, ""},
		"a secondary that gets all data": {group("1", "RECOVERING", "SECONDARY"),
			[]replication{{isReplica: true, source: textf("its group"), stopped: textf("its state in the group is RECOVERING")}}, ""},
		"outside of its group": {group("0", "OFFLINE", ""), []replication{{stopped: textf("it has not joined its group")}}, ""},
		"may not read the group": {map[string]any{first: server("1", "8.4.3"), "SHOW REPLICA STATUS": none, groupName: []map[string]string{{"Value": "x"}},
			groupMembers: &mysql.MySQLError{Number: 1142, Message: "SELECT command denied"}}, nil, "reading the state in the group: Error 1142: SELECT command denied"},
		"MySQL 5.7": {map[string]any{first: server("0", "5.7.44-log"), "SHOW REPLICA STATUS": unknown, "SHOW SLAVE STATUS": []map[string]string{older}},
			[]replication{{isReplica: true, writable: true, source: of, lag: 7}}, ""},
		"MariaDB": {map[string]any{first: server("0", "10.11.6-MariaDB"), "SHOW ALL SLAVES STATUS": []map[string]string(nil)},
			[]replication{{writable: true}}, ""},
		"MariaDB 12": {map[string]any{first: server("NO_LOCK", "12.0.1-MariaDB"), "SHOW ALL SLAVES STATUS": []map[string]string(nil)},
			[]replication{{}}, ""},
		"MariaDB 12, a master": {map[string]any{first: server("OFF", "12.0.1-MariaDB"), "SHOW ALL SLAVES STATUS": []map[string]string(nil)},
			[]replication{{writable: true}}, ""},
		"two sources": {map[string]any{first: server("1", "10.6-MariaDB"), "SHOW ALL SLAVES STATUS": []map[string]string{
			older, with(older, "Master_Host", "::1", "Slave_IO_Running", "Connecting", "Seconds_Behind_Master", "", "Last_IO_Error", "error connecting\nto")}},
			[]replication{{isReplica: true, source: of, lag: 7}, {isReplica: true, source: textf("[::1]:3306"), lagUnknown: textf("it is not connected").with("error connecting to")}}, ""},
		"not applied": {map[string]any{first: server("1", "8.4.3"), "SHOW REPLICA STATUS": []map[string]string{with(newer, "Replica_SQL_Running", "No",
			"Seconds_Behind_Source", "", "Last_SQL_Errno", "1062", "Last_SQL_Error", "Duplicate entry 'secret'")}},
			[]replication{{isReplica: true, source: of, stopped: textf("changes are not applied: error 1062: duplicate key").with("Duplicate entry 'secret'"), lagUnknown: textf("it is not connected")}}, ""},
		"not received": {map[string]any{first: server("1", "8.4.3"), "SHOW REPLICA STATUS": []map[string]string{with(newer, "Replica_IO_Running", "No")}},
			[]replication{{isReplica: true, source: of, stopped: textf("changes are not received"), lag: 7}}, ""},
		"no rows":       {map[string]any{first: []map[string]string(nil)}, nil, "returned 0 rows, expected one"},
		"no privilege":  {map[string]any{first: server("0", "8.4.3"), "SHOW REPLICA STATUS": &mysql.MySQLError{Number: 1227, Message: "Access denied"}}, nil, "reading the replication status: Error 1227: Access denied"},
		"other columns": {map[string]any{first: server("0", "8.4.3"), "SHOW REPLICA STATUS": []map[string]string{{"a": "b"}}}, nil, "does not show which threads run"},
		"other lag":     {map[string]any{first: server("0", "8.4.3"), "SHOW REPLICA STATUS": []map[string]string{with(newer, "Seconds_Behind_Source", "x\x1b")}}, nil, `has a lag that is no number: "x\x1b"`},
	} {
		got, err := mysqlReplication(func(query string) ([]map[string]string, error) {
			switch a := c.responses[query].(type) {
			case []map[string]string:
				return a, nil
			case error:
				return nil, a
			}
			return nil, errors.New("unexpected query: " + query)
		})
		if c.err == "" && (err != nil || !slices.Equal(got, c.want)) {
			t.Errorf("%s: %+v, %v, want %+v", name, got, err, c.want)
		}
		if c.err != "" && (err == nil || !strings.Contains(textOf(err).raw, c.err)) {
			t.Errorf("%s: %v, want %s", name, err, c.err)
		}
	}
}

// table returns the packets of the response to a query, with text columns.
func table(names []string, rows ...[]string) string {
	var b strings.Builder
	seq := byte(0)
	add := func(payload string) {
		seq++
		b.WriteString(packet(seq, payload))
	}
	text := func(s string) string { return string([]byte{byte(len(s))}) + s }
	end := "\xfe\x00\x00\x02\x00"
	add(string([]byte{byte(len(names))}))
	for _, n := range names {
		add(text("def") + text("") + text("") + text("") + text(n) + text(n) + "\x0c\x2d\x00\xff\x00\x00\x00\xfd\x00\x00\x00\x00\x00")
	}
	add(end)
	for _, row := range rows {
		all := ""
		for _, v := range row {
			all += text(v)
		}
		add(all)
	}
	add(end)
	return b.String()
}

// plain is the greeting of a server that ends columns and rows with EOF packets.
const plain = "\x0a5.7.44\x00" + "\x01\x00\x00\x00" + "abcdefgh\x00" +
	"\xff\xf7" + "\x2d" + "\x02\x00" + "\x08\x00" + "\x15" + "\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00" + "ijklmnopqrst\x00" + "mysql_native_password\x00"

// mysqlQueryServer accepts any login and sends the next response for each query. At the end
// it keeps the connection open.
func mysqlQueryServer(t *testing.T, responses ...string) (port int, reached chan struct{}) {
	t.Helper()
	reached = make(chan struct{}, 100)
	port = serve(t, func(c net.Conn) {
		if playPackets(c, []string{plain, okay}) != nil {
			return
		}
		for _, response := range responses {
			if _, err := c.Read(make([]byte, 4096)); err != nil {
				return
			}
			if _, err := io.WriteString(c, response); err != nil {
				return
			}
		}
		reached <- struct{}{}
		_, _ = io.Copy(io.Discard, c)
	})
	return port, reached
}

func TestMySQLRoleResponses(t *testing.T) {
	first := table([]string{"read_only", "version"}, []string{"0", "8.4.3"})
	head := table([]string{"read_only", "version"}) // ends with a packet of 9 bytes
	none := table([]string{"Source_Host"})
	group := table([]string{"Variable_name", "Value"}, []string{"group_replication_group_name", "ce9be252-2b71-11e6-b8f4-00212844f856"})
	member := table([]string{"CHANNEL_NAME", "MEMBER_STATE", "MEMBER_ROLE", "is_self"}, []string{"group_replication_applier", "ONLINE", "SECONDARY", "1"})
	// A row with an empty first column begins like an OK.
	source := table([]string{"Replica_IO_State", "Source_Host", "Source_Port", "Replica_IO_Running", "Replica_SQL_Running", "Seconds_Behind_Source"},
		[]string{"", "10.0.0.1", "3306", "Yes", "Yes", "5"})
	for name, c := range map[string]struct {
		responses []string
		want      string
	}{
		"master":          {[]string{first, none, none}, ""},
		"group":           {[]string{first, none, group, member, none}, "it is a replica of its group, expected a master"},
		"replica":         {[]string{first, source}, "it is a replica of 10.0.0.1:3306, expected a master"},
		"before 8.0.22":   {[]string{first, packet(1, "\xff\x28\x04#42000You have an error in your SQL syntax"), none, none}, ""},
		"refused":         {[]string{packet(1, "\xff\x15\x04#28000hunter2\x1b is it?")}, "Error 1045 (28000): hunter2  is it?"},
		"an OK":           {[]string{packet(1, okay)}, notMySQL},
		"asks for a file": {[]string{packet(1, "\xfb/etc/passwd")}, notMySQL},
		"many columns":    {[]string{packet(1, "\xfe\xff\xff\xff\xff\xff\xff\xff\x7f")}, notMySQL},
		"short column":    {[]string{packet(1, "\x01") + packet(2, "\x03def\x00\x00\x00\x00\x00\x0c")}, "malformed packet"},
		"no columns":      {[]string{packet(1, "\x01") + packet(2, "\xff")}, "mysql at"},
		"short row":       {[]string{head[:len(head)-9] + packet(5, "\x010\xfc")}, "malformed packet"},
		"rows without end": {[]string{table([]string{"read_only", "version"}, slices.Repeat([][]string{{"0", strings.Repeat("x", 250)}}, 2000)...)},
			"the server sent more than 262144 bytes"},
		"text": {[]string{"HTTP/1.1 400 Bad Request\r\n\r\n"}, notMySQL},
	} {
		t.Run(name, func(t *testing.T) {
			port, _ := mysqlQueryServer(t, c.responses...)
			needs.NoLeaks(t)
			p := compile(t, "mysql_role 'root', 'hunter2', "+itoa(port)+", '127.0.0.1', 'master'")
			if c.want == "" {
				succeeds(t, p)
				return
			}
			fails(t, p, "mysql at 127.0.0.1:"+itoa(port)+": ", c.want)
			err := p(t.Context())
			if err == nil || strings.Contains(err.Error(), "hunter2") || len(err.Error()) > 600 || strings.ContainsAny(err.Error(), "\x1b\r\n") {
				t.Errorf("%q", err)
			}
		})
	}
}

// TestMySQLGroupMajority: a member that is ONLINE passes only with a majority, whatever its role.
func TestMySQLGroupMajority(t *testing.T) {
	first := table([]string{"read_only", "version"}, []string{"0", "8.4.3"})
	none := table([]string{"Source_Host"})
	group := table([]string{"Value"}, []string{"ce9be252-2b71-11e6-b8f4-00212844f856"})
	for _, c := range []struct{ role, others, want string }{
		{"PRIMARY", "", ""},
		{"PRIMARY", "ONLINE UNREACHABLE", ""},
		{"PRIMARY", "RECOVERING", ""},
		{"PRIMARY", "RECOVERING UNREACHABLE", ""},
		{"SECONDARY", "UNREACHABLE ONLINE", ""},
		{"PRIMARY", "UNREACHABLE", "1 of 2"},
		{"PRIMARY", "UNREACHABLE UNREACHABLE", "1 of 3"},
		{"PRIMARY", "ONLINE UNREACHABLE UNREACHABLE", "2 of 4"},
		{"SECONDARY", "UNREACHABLE UNREACHABLE", "1 of 3"},
	} {
		t.Run(c.role+" "+c.others, func(t *testing.T) {
			var rows [][]string
			for state := range strings.FieldsSeq(c.others) {
				rows = append(rows, []string{state, "SECONDARY", "0"})
			}
			members := table([]string{"MEMBER_STATE", "MEMBER_ROLE", "is_self"}, append(rows, []string{"ONLINE", c.role, "1"})...)
			port, _ := mysqlQueryServer(t, first, none, group, members, none)
			p := compile(t, "mysql_role 'root', 'hunter2', "+itoa(port))
			if c.want == "" {
				succeeds(t, p)
			} else {
				fails(t, p, "it has no majority in its group: it reaches "+c.want+" members")
			}
		})
	}
}

func TestMySQLRoleTimeout(t *testing.T) {
	first := table([]string{"read_only", "version"}, []string{"0", "8.4.3"})
	for name, list := range map[string][]string{
		"query": nil, "part of a packet": {first[:2]}, "columns": {first[:5]}, "rows": {first[:len(first)-9]}, "second query": {first},
	} {
		t.Run(name, func(t *testing.T) {
			port, reached := mysqlQueryServer(t, list...)
			needs.NoLeaks(t)
			p := compile(t, "mysql_role 'root', 'hunter2', "+itoa(port)+", '127.0.0.1', 'master'")
			stopsOnCancel(t, p, reached)
			timesOut(t, p)
		})
	}
}
