package keepalived

import (
	"fmt"
	"maps"
	"os"
	"regexp"
	"strings"
	"testing"
)

// running returns a file, and what keepalived 2.2.7 has written about it. test/e2e/keepalived asks a real one.
func running(t *testing.T) (file, dump string) {
	t.Helper()
	read := func(name string) string {
		text, err := os.ReadFile("testdata/running/" + name)
		if err != nil {
			t.Fatal(err)
		}
		return string(text)
	}
	return read("keepalived.conf"), read("keepalived.data")
}

// Each edit that keepalived has not read is a difference.
func TestDifferences(t *testing.T) {
	file, text := running(t)
	host := testHost
	host.Resolve = func(path string) string { return strings.TrimPrefix(path, "/usr") }
	dump := ParseDump(text)
	if got := translateText(file, host).Differences(dump, host); got != nil {
		t.Fatalf("the same file differs: %v", got)
	}
	for _, c := range []struct{ from, to, want string }{
		{"nopreempt", "nopreempt\npriority 90", "priority: it has 100, and the translation has 90"},
		{"nopreempt", "", "nopreempt: it has true"},
		{"10.0.0.101/24", "10.0.0.101/25", "addresses: it has 10.0.0.101/24, and the translation has 10.0.0.101/25"},
		{"10.0.0.101/24 dev eth0", "10.0.0.101/24", "interfaces of the addresses: it has 10.0.0.101 on eth0"},
		{"dev eth2 no_track", "dev eth2", "tracked links: it has eth0, eth1, and the translation has eth0, eth1, eth2"},
		{"eth2 weight 5", "eth2 weight 6", "interface eth2 weight 6"},
		{"-20 reverse", "-20", "script a weight -20 reverse"},
		{"'/a b'", "/a b", "command: it has '/bin/test' '-e' '/a b'"},
		{"interval 2", "interval 3", "it has interval 2, timeout 2, rise 1, fall 3"},
		{`"/bin/echo a b"`, "/bin/echo", "notify_master: it has '/bin/echo' 'a' 'b'"},
		{"nopreempt", "nopreempt\nnotify_stop /bin/echo", "notify_stop: it has nothing"},
		{"  two\n", "", "move together: it has one, two"},
		{"vrrp_instance two", "vrrp_instance three { }\nvrrp_instance two", "instances: it has one, two, and the translation has one, three, two"},
	} {
		tr := translateText(strings.Replace(file, c.from, c.to, 1), host)
		if tr.Remarks = tr.Differences(dump, host); !tr.Blocked() || !strings.Contains(fmt.Sprint(tr.Remarks), c.want) {
			t.Errorf("with %q: got %v, want %s", c.to, tr.Remarks, c.want)
		}
	}
	if half, _, _ := strings.Cut(text, "VRRP Script = b"); ParseDump(half) != nil {
		t.Error("a dump counts before it is complete")
	}
}

func TestResults(t *testing.T) {
	file, text := running(t)
	const script = "vrrp_script %s {\nscript /bin/%[1]s\nweight -5 %s\n}\n"
	tr := translateText(fmt.Sprintf(script+"vrrp_script c {\nscript /bin/c\n}\nvrrp_script new {\nscript /bin/new\n}\n", "a", "reverse")+instanceWith("track_script {\na\nc\nnew\n}"), testHost)
	want := map[string]Result{"not /bin/a": Passed, "/bin/c": Passed, "/bin/new": Unknown}
	if got := tr.Results(ParseDump(text)); !maps.Equal(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
	// Up to 2.2.4, there is only the status.
	older := regexp.MustCompile(`(?m)^ +(Result|Init state) = .*\n`).ReplaceAllString(text, "")
	for status, want := range map[string]Result{"GOOD": Passed, "BAD": Failed, "INIT": Unknown, "INIT/FAILED": Unknown} {
		if got := tr.Results(ParseDump(strings.ReplaceAll(older, "Status = GOOD", "Status = "+status)))["/bin/c"]; got != want {
			t.Errorf("with %s: got %v, want %v", status, got, want)
		}
	}
	// With rise 3 and fall 3, the status lags behind the last result.
	for count, want := range []Result{Failed, Passed, Passed, Failed, Failed, Passed} {
		dump := ParseDump(strings.Replace(text, "Rise = 1\n   Fall = 1\n   Result = 1", fmt.Sprintf("Rise = 3\n   Fall = 3\n   Result = %d", count), 1))
		if got := translateText(file, testHost).Results(dump)["/usr/bin/true"]; got != want {
			t.Errorf("at %d: got %v, want %v", count, got, want)
		}
	}
}

// An interface of use_vmac stands for the one below it on both sides.
func TestMadeInterfaceIsNoDifference(t *testing.T) {
	file, text := running(t)
	host := testHost
	host.Resolve = func(path string) string { return strings.TrimPrefix(path, "/usr") }
	file = strings.NewReplacer("16 dev eth1", "16 dev vrrp.1", "eth2 weight 5", "vrrp.1 weight 5").Replace(file)
	text = strings.NewReplacer("16 dev eth1", "16 dev vrrp.1", "eth2 weight 5", "vrrp.1 weight 5", "eth2, weight 5", "vrrp.1, weight 5").Replace(text)
	tr := translateText(file, host)
	if got := tr.Differences(ParseDump(text), host); got != nil || strings.Contains(tr.Text, "vrrp.1") {
		t.Errorf("got %v\n%s", got, tr.Text)
	}
}

// Of two instances with one number, keepalived gives vrrp.1 to either.
func TestUnknownMadeInterfaceBlocks(t *testing.T) {
	const instance = "vrrp_instance %s {\ninterface %[1]s\nvirtual_router_id 1\nuse_vmac\ntrack_interface {\nvrrp.1\n}\n}\n"
	tr := translateText(fmt.Sprintf(instance, "eth0")+fmt.Sprintf(instance, "eth1"), testHost)
	if !tr.Blocked() || !strings.Contains(fmt.Sprint(tr.Remarks), "keepalived removes vrrp.1 when it stops") {
		t.Errorf("got %v", tr.Remarks)
	}
}
