package redis

import (
	"fmt"
	"strings"
	"testing"

	"murakumo/internal/database/dbreport"
)

func (r *redis) examined() dbreport.Examination {
	r.t.Helper()
	x, err := r.Examine(r.t.Context())
	ok(r.t, err)
	return x
}

func TestLacks(t *testing.T) {
	both(t, func(t *testing.T) {
		all := newRedis(t, 2, "maxmemory-policy volatile-lru")
		primary, replica := all[0], all[1]
		primary.choose()
		replica.follow(primary)
		expectFails := func(want string) {
			t.Helper()
			if got := replica.examined().Fails(primary.examined(), nil, nil); got != want {
				t.Errorf("got %q, want %q", got, want)
			}
		}

		t.Log("a lower limit counts when the primary uses more")
		replica.want("OK", "CONFIG", "SET", "maxmemory", "20mb")
		expectFails("")
		primary.do("SETRANGE", "large", "25000000", "x")
		expectFails("its maxmemory of 20971520 is less than the primary uses")
		replica.want("OK", "CONFIG", "SET", "maxmemory", "0")

		t.Log("a user counts while it may log in")
		primary.want("OK", "ACL", "SETUSER", "app", "off", ">SECRET")
		expectFails("")
		primary.want("OK", "ACL", "SETUSER", "app", "on")
		expectFails("it lacks the user app")
		replica.want("OK", "ACL", "SETUSER", "app", "on", ">another")
		expectFails("it lacks a password of the user app")
		replica.want("OK", "ACL", "SETUSER", "app", ">SECRET")
		expectFails("")

		t.Log("not even the hash that Redis has of a password leaves the host")
		_, hash, _ := strings.Cut(primary.do("ACL", "LIST"), " #")
		if sent := fmt.Sprint(primary.examined()); strings.Contains(sent, hash[:16]) {
			t.Errorf("other hosts get %s", sent)
		}

		t.Log("an operator may forbid the command that lists the users")
		replica.want("1", "ACL", "DELUSER", "app")
		replica.want("OK", "ACL", "SETUSER", "default", "-acl")
		replica.want("OK", "CONFIG", "SET", "maxmemory", "20mb")
		expectFails("its maxmemory of 20971520 is less than the primary uses")
	})
}

func TestParseModules(t *testing.T) {
	const info = "# Modules\r\nmodule:name=ReJSON,ver=20609,api=1,filters=0,usedby=[search],using=[],options=[]\r\nmodule:name=$(odd),ver=1\r\n"
	if got := fmt.Sprint(parseModules(info)); got != "map[the module ReJSON:true]" {
		t.Error(got)
	}
}
