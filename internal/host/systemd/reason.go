package systemd

import (
	"cmp"
	"context"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"murakumo/internal/lib/terminal"
)

// This file says why a unit does not run. Its texts are only shown, and decide nothing.

// reason returns why a unit does not run.
func (s status) reason() string {
	p := s.Properties
	switch state := s.state(); {
	case s.unknown != "":
		return s.unknown
	case state == Changing && p["ActiveState"] == "activating":
		return "it is starting"
	case state == Changing && p.isDown():
		return "it has a job in the queue of systemd"
	case state == Changing && p["ActiveState"] == "deactivating" && p["Job"] == "": // it has ended by itself
		return cmp.Or(p.failure(), "it is stopping")
	case state == Changing && p["ActiveState"] != "deactivating":
		return "systemd is at work on it"
	case state == Changing:
		return "it is stopping"
	case s.leftover != "":
		return strings.TrimPrefix(p.failure()+", and "+s.leftover, ", and ")
	case state == Unclean && p["Result"] == "timeout":
		return "its stop took longer than TimeoutStopSec=" + p["TimeoutStopUSec"]
	case state == Unclean:
		return cmp.Or(p.failedCommand("ExecStop", "ExecStopPost"), "its stop has failed")
	case p.failure() != "":
		return p.failure()
	case p.is(".mount"):
		return "it is not mounted"
	case p.awaitsRestart():
		return "its main process " + ending(waitCodes[p["ExecMainCode"]], p["ExecMainStatus"])
	}
	// systemd keeps nothing that tells them apart. SIGINT, SIGTERM, SIGPIPE and SuccessExitStatus are clean, too.
	return "it was stopped, or has ended in a way that systemd counts as clean, such as status 0 or SIGHUP" + p.unneeded()
}

// unneeded returns what to add to the reason of a unit that has ended without a failure. systemd does not keep who has stopped it.
func (p Properties) unneeded() string {
	if p["StopWhenUnneeded"] != "yes" {
		return ""
	}
	return "; it has StopWhenUnneeded=yes, so systemd stops it whenever no running unit needs it"
}

// maxAwaited is how far a chain of jobs is followed. Each link costs a process.
const maxAwaited = 3

// Awaited returns for which jobs the start of a unit waits, or "". A start waits for each job of the units in its After=.
func (Client) Awaited(ctx context.Context, unit string) string {
	out, _ := Systemctl(ctx, "list-jobs", "--no-legend", "--full") // without them, no job is named
	jobs := map[string]string{}                                    // such as "start waiting", by unit
	for line := range strings.Lines(out) {
		if f := strings.Fields(line); len(f) == 4 {
			jobs[f[1]] = f[2] + " " + f[3]
		}
	}
	var chain []string
	for p, _ := ReadOne(ctx, "After", unit); jobs[p["Id"]] == "start waiting"; {
		earlier := slices.DeleteFunc(p.units("After"), func(unit string) bool { return jobs[unit] == "" })
		if len(earlier) == 0 {
			break
		}
		next := slices.Min(earlier) // systemd lists them in any order
		if chain = append(chain, printable(next)); len(chain) == maxAwaited || jobs[next] != "start waiting" {
			break
		}
		p, _ = ReadOne(ctx, "After", next)
	}
	if len(chain) == 0 {
		return ""
	}
	return "its start waits for " + strings.Join(chain, ", which waits for ")
}

// failure returns how a unit has failed, or which of its checks has kept it from starting, or "".
func (p Properties) failure() string {
	switch result := p["Result"]; {
	case p["ConditionResult"] == "no" && p.time("ConditionTimestampMonotonic") > 0, result == "exec-condition":
		return "a condition of its start is not met"
	case p["AssertResult"] == "no" && p.time("AssertTimestampMonotonic") > 0:
		return "an assertion of its start has failed"
	case result == "success", result == "":
		return ""
	case result == "timeout" && !p.is(".service"):
		return "it took longer than TimeoutSec=" + p["TimeoutUSec"]
	case result == "timeout" && (p.wasActive() || p.ranBeforeRestart()):
		return "it took longer than TimeoutStopSec or RuntimeMaxSec allows"
	case result == "timeout":
		return "its start took longer than TimeoutStartSec=" + p["TimeoutStartUSec"]
	case results[result] != "":
		return results[result]
	case p.is(".mount"):
		return cmp.Or(p.failedCommand("ExecMount", "ExecUnmount"), "mount has failed")
	default:
		return cmp.Or(p.failedCommand("ExecStartPre"), p.failedMain(), p.failedCommand("ExecStartPost", "ExecStart", "ExecStop", "ExecStopPost"),
			"it has failed with the result "+printable(result))
	}
}

// ranBeforeRestart reports whether a service awaits its restart, and its last start has succeeded. That wait
// counts as the beginning of the next start, so only the main process dates the last one.
func (p Properties) ranBeforeRestart() bool {
	started := p.time("ExecMainStartTimestampMonotonic")
	return p.awaitsRestart() && started > 0 && p.time("ActiveEnterTimestampMonotonic") >= started
}

// results has the results of a unit that need no details.
var results = map[string]string{
	"oom-kill":        "the OOM killer ended it",
	"watchdog":        "it has missed its WatchdogSec",
	"start-limit-hit": "it was started more often than StartLimitBurst allows",
	"resources":       "systemd could not prepare its process, for example without its EnvironmentFile",
	"protocol":        "it has ended without reporting that it is ready",
}

// waitCodes has the words for the values of ExecMainCode, see waitid(2).
var waitCodes = map[string]string{"1": "exited", "2": "killed", "3": "dumped"}

// failedMain returns how the main process has failed, or "". systemd ends it with SIGTERM after a
// failure of another command.
func (p Properties) failedMain() string {
	code, status := waitCodes[p["ExecMainCode"]], p["ExecMainStatus"]
	if code == "" || status == "0" || code == "killed" && status == "15" {
		return ""
	}
	if p["Type"] == "oneshot" {
		return "ExecStart " + ending(code, status)
	}
	return "its main process " + ending(code, status)
}

// commandFailure matches the end of a command in a property such as ExecStop, if it has failed.
var commandFailure = regexp.MustCompile(`ignore_errors=no ; [^{}]* ; code=(exited|killed|dumped) ; status=([1-9]\d*)`)

// failedCommand returns how the first command of some properties has failed, or "".
func (p Properties) failedCommand(names ...string) string {
	for _, name := range names {
		if m := commandFailure.FindStringSubmatch(p[name]); m != nil {
			program := map[string]string{"ExecMount": "mount", "ExecUnmount": "umount"}[name]
			return cmp.Or(program, name) + " " + ending(m[1], m[2])
		}
	}
	return ""
}

// failedSteps has the usual statuses with which systemd ends a process before its program runs.
var failedSteps = map[string]string{
	"200": " (systemd: see WorkingDirectory=)",
	"203": " (systemd: the program cannot be run)",
	"208": " (systemd: see StandardInput=)",
	"209": " (systemd: see StandardOutput=)",
	"216": " (systemd: see Group=)",
	"217": " (systemd: see User=)",
	"222": " (systemd: see StandardError=)",
	"226": " (systemd: a path of its sandbox is missing)",
	"233": " (systemd: see RuntimeDirectory=)",
	"238": " (systemd: see StateDirectory=)",
	"239": " (systemd: see CacheDirectory=)",
	"240": " (systemd: see LogsDirectory=)",
	"241": " (systemd: see ConfigurationDirectory=)",
	"243": " (systemd: see LoadCredential=)",
}

// failedStep explains a status from the range that systemd uses, and returns "" for any other one.
func failedStep(status string) string {
	if n, _ := strconv.Atoi(status); n < 200 || n > 245 {
		return ""
	}
	return cmp.Or(failedSteps[status], " (see systemd-analyze exit-status "+status+")")
}

func ending(code, status string) string {
	if code == "exited" {
		return "exited with status " + status + failedStep(status)
	}
	return "was killed by signal " + status
}

// withLastLine adds to a reason the last line that the processes of a unit have logged since a time.
// A busy journal can lack the very last ones, so the sentence names the journal.
func withLastLine(ctx context.Context, reason, unit string, since time.Time) string {
	ctx, cancel := context.WithTimeout(ctx, journalTimeout) // for both reads
	defer cancel()
	ofUnit := "_SYSTEMD_UNIT=" + unit
	line := lastLineSince(ctx, since, ofUnit)
	if line == "" {
		return reason
	}
	latest := readJournalOrGiveUp(ctx, "--reverse", clueLines, sinceFlag(since), ofUnit)
	return reason + "; its last line in the journal: " + withClues(line, latest)
}

// unitFailed is the MESSAGE_ID of systemd's line "Failed with result 'timeout'."
const unitFailed = "d9b373ed55a64feb8242e02dbe79a49c"

// loggedResult returns the result with which a unit has failed last since a time, or "".
func loggedResult(ctx context.Context, unit string, since time.Time) string {
	line := lastLineSince(ctx, since, "_PID=1", "MESSAGE_ID="+unitFailed, "UNIT="+unit)
	_, rest, _ := strings.Cut(line, "Failed with result '")
	result, _, _ := strings.Cut(rest, "'")
	return result
}

// maxText is how many bytes of a text of others are kept. Reasons are sent to other hosts.
const maxText = 200

// printable returns a text of others as one short line.
func printable(text string) string {
	text = terminal.Printable(strings.Join(strings.Fields(text), " "))
	if len(text) > maxText {
		return strings.ToValidUTF8(text[:maxText], "") + "..."
	}
	return text
}
