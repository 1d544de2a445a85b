package systemd

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"
)

// service has the lines of a service that has never run.
const service = "Id=a.service|LoadState=loaded|ActiveState=inactive|Job=|Result=success|Type=simple|RemainAfterExit=no|ExecMainStatus=0|TimeoutStopUSec=1min 30s|"

// statusOf returns the status of a unit with these lines, of which the last one with a name counts.
func statusOf(lines string) status {
	p := Properties{}
	for line := range strings.SplitSeq(lines, "|") {
		name, value, _ := strings.Cut(line, "=")
		p[name] = value
	}
	return status{Properties: p}
}

func TestStates(t *testing.T) {
	const (
		ran     = "InactiveExitTimestampMonotonic=5|ActiveEnterTimestampMonotonic=6|"
		failed  = "ActiveState=failed|Result=exit-code|"
		remains = "RemainAfterExit=yes|"
		once    = remains + "Type=oneshot|"
	)
	for _, c := range []struct {
		lines  string
		state  State
		reason string
	}{
		{"", Stopped, "it was stopped, or has ended in a way that systemd counts as clean, such as status 0 or SIGHUP"},
		{"ActiveState=active", Running, ""},
		{"ActiveState=reloading|Job=7", Running, ""},
		{"ActiveState=active|Job=7", Changing, "systemd is at work on it"},
		{"Job=7", Changing, "it has a job in the queue of systemd"},
		{"ActiveState=activating|SubState=start", Changing, "it is starting"},
		{"ActiveState=maintenance", Changing, "systemd is at work on it"},
		{"ActiveState=", Changing, "systemd is at work on it"}, // what is not known is not stopped
		{"ActiveState=activating|SubState=auto-restart|ExecMainCode=1", Stopped, "its main process exited with status 0"},
		{"ActiveState=activating|SubState=auto-restart-queued|Job=7", Changing, "it is starting"},
		{ran + failed + "ExecMainCode=1|ExecMainStatus=143", Stopped, "its main process exited with status 143"},
		{ran + failed + "ExecMainCode=1|ExecMainStatus=217", Stopped, "its main process exited with status 217 (systemd: see User=)"},
		{ran + failed + "ExecMainCode=1|ExecMainStatus=215", Stopped, "its main process exited with status 215 (see systemd-analyze exit-status 215)"},
		{ran + failed + "Result=core-dump|ExecMainCode=3|ExecMainStatus=11", Stopped, "its main process was killed by signal 11"},
		{ran + failed + "Result=oom-kill|ExecMainCode=2|ExecMainStatus=9", Stopped, "the OOM killer ended it"},
		{ran + failed + remains + "Result=signal|ExecMainCode=2|ExecMainStatus=9", Stopped, "its main process was killed by signal 9"},
		{ran + failed + remains + "Type=forking", Unclean, "its stop has failed"}, // a script of SysV
		{ran + failed + once, Unclean, "its stop has failed"},
		{ran + failed + once + "Result=start-limit-hit", Stopped, "it was started more often than StartLimitBurst allows"},
		{ran + failed + once + "InactiveExitTimestampMonotonic=9|ExecMainCode=1|ExecMainStatus=1", Stopped, "ExecStart exited with status 1"},
		{failed + "Result=new\x1b", Stopped, `it has failed with the result new\u001b`},
		{"ConditionResult=no|ConditionTimestampMonotonic=4", Stopped, "a condition of its start is not met"},
		{"ConditionResult=no|ConditionTimestampMonotonic=0", Stopped, "it was stopped, or has ended in a way that systemd counts as clean, such as status 0 or SIGHUP"},
	} {
		if u := statusOf(service + c.lines).unit("a"); u.State != c.state || u.Reason != c.reason {
			t.Errorf("%s: %v, %q; want %v, %q", c.lines, u.State, u.Reason, c.state, c.reason)
		}
	}
	if s := (status{Properties: statusOf(service).Properties, leftover: "one"}); s.state() != Unclean {
		t.Errorf("with a process left: %v", s.state())
	}
}

// Only the log of a failed start is read. That of a server which has worked has the requests of its clients.
func TestFailedRun(t *testing.T) {
	const failed = "InvocationID=ab|ActiveState=failed|Result=exit-code|ExecMainCode=1|ExecMainStatus=1|" +
		"ExecMainStartTimestampMonotonic=5000000|ExecMainExitTimestampMonotonic=6000000|"
	for lines, want := range map[string]string{
		"": "ab",
		"ActiveState=activating|SubState=auto-restart":  "ab",
		"ExecMainExitTimestampMonotonic=60000000":       "",
		"Result=signal|ExecMainCode=2|ExecMainStatus=9": "",
		"ActiveState=inactive|Result=success":           "",
		"ActiveState=active":                            "",
	} {
		if got := statusOf(service + failed + lines).unit("a").FailedRun; got != want {
			t.Errorf("%s: %q, want %q", lines, got, want)
		}
	}
}

// Units whose stop could not be proved count as missing.
func TestMissing(t *testing.T) {
	for lines, want := range map[string]string{
		"": "", "Id=a.target": "it is a target", "Id=a.mount|LazyUnmount=yes": "LazyUnmount", "RefuseManualStop=yes": "RefuseManualStop",
		"RemainAfterExit=yes|CollectMode=inactive-or-failed": "CollectMode", "LoadState=error|LoadError=no memory": "no memory",
	} {
		if got := statusOf(service + lines).missing(); !strings.Contains(got, want) || (got == "") != (want == "") {
			t.Errorf("%s: %q, want %q", lines, got, want)
		}
	}
}

func TestStopLimit(t *testing.T) {
	for lines, want := range map[string]time.Duration{
		"": 6 * time.Minute,
		"TimeoutStopUSec=1.500000s|ExecStop={ path=/a } { path=/b }|ExecStopPost={ path=/c }": 10500 * time.Millisecond,
		"TimeoutStopUSec=infinity":       time.Hour,
		"TimeoutStopUSec=20min":          time.Hour,
		"TimeoutStopUSec=1month 2d":      time.Hour,
		"Id=a.mount|TimeoutUSec=1min 5s": 195 * time.Second,
	} {
		if got := statusOf(service + lines).stopLimit(); got != want {
			t.Errorf("%s: %v, want %v", lines, got, want)
		}
	}
}

func TestEmptyLineInCommand(t *testing.T) {
	all := parseProperties("Type=oneshot\nExecStop={ argv[]=sh -c a\n\nb }\nId=a.service\n\nType=simple\nId=b.service\n")
	if len(all) != 2 || all[0]["Type"] != "oneshot" || all[1]["Type"] != "simple" {
		t.Errorf("got %v", all)
	}
}

func TestLeftover(t *testing.T) {
	root := t.TempDir()
	for group, pids := range map[string]string{"": "1\n", "empty": "", "nested": "", "nested/below": "7\n8\n"} {
		if err := os.MkdirAll(filepath.Join(root, group), 0o755); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(filepath.Join(root, group, "cgroup.procs"), []byte(pids), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	for group, want := range map[string]string{"": "", "/empty": "", "/removed": "", "/nested": "2 of its processes still run, such as 7"} {
		if got := leftover([]string{root + "/absent", root}, group); got != want {
			t.Errorf("%s: %q, want %q", group, got, want)
		}
	}
	if leftover([]string{root + "/absent"}, "/empty") == "" {
		t.Error("a group that cannot be seen counts as empty")
	}
}
