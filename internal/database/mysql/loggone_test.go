package mysql

import "testing"

// Only the source's refusal leads to a copy. Other errors can have the same words.
func TestIsLogGone(t *testing.T) {
	for _, c := range []struct {
		errno, text string
		want        bool
	}{
		{"1236", "Got fatal error 1236 from master when reading data from binary log: 'Could not find GTID state requested by slave " +
			"in any binlog files. Probably the slave state is too old and required binlog files have been purged.'", true},
		{"13114", "Got fatal error 1236 from source when reading data from binary log: 'Cannot replicate because the source " +
			"purged required binary logs.'", true},
		{"1236", "Got fatal error 1236 from master when reading data from binary log: 'binlog truncated in the middle of event'", false},
		{"1595", "Relay log write failure: /var/purged/relay.000002", false},
	} {
		if got := (replicaStatus{"Last_IO_Errno": c.errno, "Last_IO_Error": c.text}).isLogGone(); got != c.want {
			t.Errorf("%s: got %v", c.text, got)
		}
	}
}
