package mysql

import (
	"net"
	"net/netip"
	"slices"
	"strings"
	"testing"
	"time"

	"murakumo/internal/database/datadir"
)

// TestAccounts: a replica whose daemon did not hear of a promotion has another account, and so has one that may not confirm.
func TestAccounts(t *testing.T) {
	one, six := netip.MustParseAddr("10.0.0.1"), netip.MustParseAddr("fd00::1")
	names := map[string]bool{}
	for _, h := range []netip.Addr{one, six} {
		for _, timeline := range []uint64{17, 18} {
			for _, confirms := range []bool{false, true} {
				name := accountOf(h, timeline, confirms)
				names[name] = true
				if len(name) > 32 {
					t.Errorf("MySQL does not accept the account %s", name)
				}
				if host, number, c := parseAccount(name); host != serverID(h) || number != timeline || c != confirms {
					t.Errorf("%s is read as %x, %d, %t", name, host, number, c)
				}
			}
		}
	}
	if len(names) != 8 {
		t.Errorf("accounts are used twice: %v", names)
	}
	if _, timeline, _ := parseAccount("murakumo"); timeline != 0 {
		t.Error("the general account follows a promotion")
	}
}

func TestOffsets(t *testing.T) {
	for _, c := range []struct {
		position, state, own string
		want                 uint64
	}{
		{"", "", "", 0},
		{"0-1-100", "0-1-100", "", 100},
		{"0-1-100,7-2-5", "0-1-100,7-2-5", "", 105},
		{"0-1-100", "0-2-90,0-1-100", "2", 100}, // it was the primary before
		{"0-2-900", "0-3-80,0-1-100,0-2-900", "2", 100},
		{"0-2-900", "0-1-100,0-2-900", "", 900},
		{"0-1-100,7-2-5", "0-1-100,7-1-3,7-2-5", "2", 105},
	} {
		if got, err := offsetOfMariaDB(c.position, c.state, c.own); got != c.want || err != nil {
			t.Errorf("%+v: %d, %v", c, got, err)
		}
	}
	const a, b = "3e11fa47-71ca-11e1-9e33-c80aa9429562", "4e11fa47-71ca-11e1-9e33-c80aa9429562"
	for set, want := range map[string]uint64{"": 0, a + ":1-7": 7, a + ":1-7:9," + b + ":3": 9, a + ":1-2:tag:1-3": 5} {
		if got, err := offsetOfMySQL(set); got != want || err != nil {
			t.Errorf("%s: %d, %v", set, got, err)
		}
	}
	if _, err := offsetOfMySQL(a + ":7-1"); err == nil {
		t.Error("a range that ends before it begins was accepted")
	}
	if parseCoordinates("log.999999:9").compare(parseCoordinates("log.1000000:4")) >= 0 {
		t.Error("a later file of the log comes first")
	}
}

// TestStateAfterCopy: a copy knows the transactions of all servers, and the last one of a domain comes last.
func TestStateAfterCopy(t *testing.T) {
	got, err := stateAfterCopy("0-1-100,0-2-120", "0-2-130")
	if want := "0-1-100,0-2-130"; got != want || err != nil {
		t.Errorf("%s, %v, want %s", got, err, want)
	}
}

// TestCanClone: a copy between two versions must not begin, because it would cost a replica its data.
func TestCanClone(t *testing.T) {
	here := "/usr/sbin/mysqld  Ver 9.6.0 for Linux on x86_64 (MySQL Community Server - GPL)"
	if err := canClone(here, "9.6.1"); err != nil {
		t.Error(err)
	}
	if err := canClone(here, "8.4.2"); err == nil {
		t.Error("MySQL 9.6 copies from 8.4")
	}
}

func TestHelp(t *testing.T) {
	settings, files := parseHelp(`mariadbd  Ver 10.11
Default options are read from the following files in the given order:
/etc/my.cnf /etc/mysql/my.cnf ~/.my.cnf 
Variables (--variable-name=value)
and boolean options {FALSE|TRUE}  Value (after reading options)
--------------------------------- ----------------------------------------
datadir                           /var/lib/my data/
log-bin                           (No default value)
socket                            /run/mysqld/mysqld.sock
`)
	if !slices.Equal(files, []string{"/etc/my.cnf", "/etc/mysql/my.cnf", "~/.my.cnf"}) || settings["datadir"] != "/var/lib/my data/" || settings["log-bin"] != "" || settings["socket"] != "/run/mysqld/mysqld.sock" {
		t.Errorf("%v, %v", settings, files)
	}
}

// TestOptionFile: whatever the rest of the configuration says, a server starts as a replica that follows nobody and discards nothing.
func TestOptionFile(t *testing.T) {
	for _, maria := range []bool{false, true} {
		s := New(Options{Self: netip.MustParseAddr("10.0.0.1")})
		*s.install = installation{maria: maria, owner: datadir.Owner{}}
		text := s.optionFile.text()
		for _, line := range []string{"read_only = 1", "server_id = 167772161", choose(maria, "skip_slave_start = 1", "skip_replica_start = 1"),
			choose(maria, "loose_init_rpl_role = MASTER", "relay_log_recovery = 0"),
			choose(maria, "loose_slave_connections_needed_for_purge = 0", "gtid_mode = ON"),
			choose(maria, "init_file =", "super_read_only = 1")} {
			if !strings.Contains(text, "\n"+line+"\n") {
				t.Errorf("%s: the option file lacks %s", s.install.productName(), line)
			}
		}
	}
}

// TestStall: a copy ends when the other host has lost its power, because it can block commits.
func TestStall(t *testing.T) {
	c := &deadline{}
	if _, err := (stallLimitedConn{c}).Write([]byte("data")); err != nil || time.Until(c.Time) > stallTimeout || c.IsZero() {
		t.Errorf("a write may take until %v, %v", c.Time, err)
	}
}

// deadline is a connection that notes until when a write may take.
type deadline struct {
	net.Conn
	time.Time
}

func (c *deadline) SetWriteDeadline(t time.Time) error { c.Time = t; return nil }
func (c *deadline) Write(b []byte) (int, error)        { return len(b), nil }
