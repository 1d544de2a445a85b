package config

import (
	"encoding/json"
	"fmt"
	"strings"
	"testing"

	"murakumo/internal/core/definition"
)

const (
	oldKey = "the first key of the cluster"
	newKey = "the second key of the cluster"
)

// definitionOf returns that of the alias web on the host 10.0.0.N. Keys of the whole file follow those of the alias after a line break.
func definitionOf(t *testing.T, n int, authKey, keys string) definition.Definition {
	t.Helper()
	ofAlias, rest, _ := strings.Cut(keys, "\n")
	text := fmt.Sprintf("auth-key: %s\nhost: 10.0.0.%d, h\narbiter: {voters: [10.0.0.1, 10.0.0.2, 10.0.0.3]}\nalias: [{name: web, %s}]\n%s", authKey, n, ofAlias, rest)
	c, err := Parse("test", []byte(text), testOptions())
	if err != nil {
		t.Fatalf("%v\nin:\n%s", err, text)
	}
	return c.Definition(c.Aliases[0])
}

func TestDefinitionsDiffer(t *testing.T) {
	const vip = "vip: 10.0.0.100/24, "
	listener := func(name, listen, to string) string {
		return fmt.Sprintf("%s\nproxy: {%s: {listen: '%s', to: '%s'}}", vip, name, listen, to)
	}
	resolver := func(upstream string) string { return vip + "\naddress: 10.0.0.100\nresolver: " + upstream }
	for _, x := range []struct{ one, two, want string }{
		{vip + "check: tcp_check 80", vip + "check: tcp_check 81", "check"},
		{vip + "check: tcp_check 80", vip, "check"},
		{vip + "check: tcp_check 80", vip + `check: "tcp_check(80, '127.0.0.1')", interval: 1s, hook-style: murakumo, dns: active`, ""},
		{vip + `check: "tcp_check 80, '10.0.0.1'"`, vip + `check: "tcp_check 80, '10.0.0.2'"`, ""},
		{vip + `check: "tcp_check 80, '10.0.0.1'"`, vip + `check: "tcp_check 80, '10.0.0.1'"`, ""},
		{vip + `check: "tcp_check 80, '10.0.0.1'"`, vip + "check: tcp_check 80", ""},
		{vip + `check: "tcp_check 80, '10.0.0.1'"`, vip + `check: "tcp_check 80, '10.0.0.3'"`, "check"},
		{vip + "check: /usr/bin/check_tcp -H 10.0.0.1 -p 80", vip + "check: /usr/bin/check_tcp -H 10.0.0.2 -p 80", ""},
		{vip + "check: /usr/bin/check_tcp -p 80", vip + "check: /usr/bin/check_tcp -p 81", "check"},
		{vip + "check: tcp_check 80", vip + "\nhealth-check: {web: {script: tcp_check 80}}", ""},
		{vip + "check: tcp_check 80", vip + "check: tcp_check 81, may-differ: check", ""},
		{vip + "priority: backup, weight: 5, takeover-after: 5", "vip: 10.0.0.100/24 eth0", ""},
		{vip + "preempt: 10m", vip, "preempt"},
		{vip + "preempt: 10m, rank: 150", vip + "rank: 100", ""},
		{vip + "on-activate: /usr/local/sbin/promote a", vip + "on-activate: /usr/local/sbin/app b", ""},
		{vip + "on-activate: /usr/local/sbin/promote", vip, "on-activate"},
		{"units: apache2.service", "units: httpd.service", ""},
		{"postgres: {data: /a}", "postgres: {data: /b, synchronous: 1, takes-over: false, confirms: false}", ""},
		{"postgres: {data: /a}", "postgres: {data: /a, synchronous: 0, strict: true}", "strict synchronous"},
		{"postgres: {data: /a}", "postgres: {data: /a, synchronous: 0, may-differ: synchronous}", ""},
		{"redis: {config: /a}", "program: {command: /usr/local/sbin/mydb, synchronous: 1}", ""},
		{"redis: {config: /a}", "program: /usr/local/sbin/mydb", "synchronous"},
		{listener("a", "10.0.0.100:80", "app:80"), listener("b", "0.0.0.0:80", "app:80"), ""},
		{listener("a", "10.0.0.100:80", "app:80"), listener("b", "0.0.0.0:80", "app:81"), "proxy.to@10.0.0.100:80/tcp"},
		{listener("a", "127.0.0.1:80", "app:80"), listener("a", "127.0.0.1:80", "app:81"), ""},
		{listener("a", "10.0.0.100:80", "app:80"), "may-differ: proxy, " + listener("a", "10.0.0.100:80", "app:81"), ""},
		{resolver("10.0.1.1"), resolver("10.0.1.2"), "resolver@dns"},
		{resolver("[10.0.1.1, 10.0.1.2]"), resolver("[10.0.1.2, 10.0.1.1]"), ""},
		{vip + "\nresolver: 10.0.1.1", vip + "\nresolver: 10.0.1.2", ""},
	} {
		one, two := definitionOf(t, 1, oldKey, x.one), definitionOf(t, 2, oldKey, x.two)
		got := definition.Parse(one.Brief()).Differences(definition.Parse(two.Brief()))
		if strings.Trim(fmt.Sprint(got), "[]") != x.want {
			t.Errorf("these differ in %q, want %q:\n%s\n%s", got, x.want, x.one, x.two)
		}
	}
}

// At each step of a change of the keys, hosts find a difference, and only a real one.
func TestDefinitionsWhileKeysChange(t *testing.T) {
	steps := []string{oldKey, "[" + oldKey + ", " + newKey + "]", "[" + newKey + ", " + oldKey + "]", newKey}
	for i := range steps[1:] {
		one := definitionOf(t, 1, steps[i], "check: tcp_check 80")
		same, other := definitionOf(t, 2, steps[i+1], "check: tcp_check 80"), definitionOf(t, 2, steps[i+1], "check: tcp_check 81")
		if len(one.Differences(same)) != 0 || len(one.Differences(other)) != 1 {
			t.Errorf("from %s to %s: %v and %v", steps[i], steps[i+1], one.Differences(same), one.Differences(other))
		}
	}
	if got := definitionOf(t, 1, oldKey, "check: tcp_check 80").Differences(definitionOf(t, 2, newKey, "check: tcp_check 80")); len(got) != 0 {
		t.Errorf("without a common key, hosts differ in %v", got)
	}
}

func TestDefinitionsKeepSecrets(t *testing.T) {
	encoded := func(keys string) string {
		text, _ := json.Marshal(definitionOf(t, 1, oldKey, keys))
		return string(text)
	}
	const login = `check: "mysql_check 'monitor', '%s'"`
	if encoded(fmt.Sprintf(login, "hunter2")) != encoded(fmt.Sprintf(login, "a guess")) {
		t.Error("a guess of a password can be tested")
	}
	const program = "check: /usr/bin/check_tcp -p hunter2, on-activate: /usr/local/sbin/app hunter2"
	const database = program + ", postgres: {data: /a, key: hunter2 is the key of this database}"
	if text := encoded(database); strings.Contains(text, "hunter2") {
		t.Errorf("a secret travels: %s", text)
	}
	if definitionOf(t, 1, oldKey, database).ProvesEqual(definitionOf(t, 1, oldKey, program), "check") {
		t.Error("a host without the key of a database can test a guess of the arguments of its check")
	}
}

func TestMayDifferNamesKeys(t *testing.T) {
	for name, want := range map[string]string{
		"chek": "is no key that hosts compare", "priority": "is no key that hosts compare", "exclusive": "cannot differ in exclusive",
	} {
		text := "auth-key: " + oldKey + "\nhost: 10.0.0.1, h\nalias: [{name: web, may-differ: " + name + "}]"
		if _, err := Parse("test", []byte(text), testOptions()); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: %v", name, err)
		}
	}
}
