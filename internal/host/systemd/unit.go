package systemd

import (
	"fmt"
	"path"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"
)

// This file derives the state of a unit from its properties.

// State says whether a unit runs.
type State uint8

const (
	// Stopped is proved to have left nothing. It may wait for the delay of Restart=.
	Stopped State = iota
	// Running is active, or reloads.
	Running
	// Changing has a job, or systemd starts or stops it now.
	Changing
	// Unclean is not active, but its stop is not proved.
	Unclean
)

func (s State) String() string { return [...]string{"stopped", "running", "changing", "unclean"}[s] }

// Unit is what systemd knows about a unit. Its texts are printable, and read well after "NAME: ".
type Unit struct {
	Name      string // as it was asked for
	State     State
	Reason    string        // why it does not run
	HasFailed bool          // Reason is a failure, and no stop or clean end
	Queued    bool          // it has a job that has not begun
	Awaits    string        // is for the result of [Client.Awaited]
	Run       string        // identifies its present run, if it runs
	FailedRun string        // identifies its last run, if that has ended with an error soon after its start
	FailedPID int           // the main process of FailedRun
	FailedAt  time.Duration // when FailedRun began, by CLOCK_MONOTONIC
	Missing   string        // why it cannot be started here; "": it can
	Parts     string        // the units that it groups, if it does nothing else
	HasMain   bool          // it has a main process
	CPU       time.Duration // that its processes have used; 0: systemd does not count that
	Enabled   bool          // it starts at boot
	Restarts  int           // how often systemd has restarted it
	StopLimit time.Duration // how long a whole stop can take by its own time limits; at most an hour
	// LacksGate reports that the unit is loaded without [GateDropIn].
	LacksGate bool
	// IsPackagedServer reports that a package has installed the unit, or still may, and that it is no disk and no script.
	IsPackagedServer bool
}

// unitProperties are the properties that this package reads of each unit.
const unitProperties = "LoadState,LoadError,ActiveState,SubState,Job,Result,UnitFileState,NRestarts," +
	"InvocationID,ExecMainStartTimestampMonotonic,ExecMainExitTimestampMonotonic,StopWhenUnneeded," +
	"Type,RemainAfterExit,CollectMode,LazyUnmount,RefuseManualStart,RefuseManualStop,ControlGroup," +
	"ExecMainPID,ExecMainCode,ExecMainStatus,ExecStartPre,ExecStart,ExecStartPost,ExecStop,ExecStopPost,ExecMount,ExecUnmount," +
	"TimeoutStartUSec,TimeoutStopUSec,TimeoutUSec," +
	"MainPID,CPUUsageNSec,Wants," +
	"ConditionResult,ConditionTimestampMonotonic,AssertResult,AssertTimestampMonotonic," +
	"InactiveExitTimestampMonotonic,ActiveEnterTimestampMonotonic," +
	"Requires,Requisite,BindsTo,WantedBy,RequiredBy,BoundBy,ConsistsOf,Before,FragmentPath,DropInPaths,SourcePath,Options"

// status is one look at a unit.
type status struct {
	Properties
	// unknown says why systemd was not asked. Such a unit cannot run.
	unknown string
	// leftover says what is left in the control group of a unit that is not active. "": nothing.
	leftover string
}

func (s status) unit(name string) Unit {
	p := s.Properties
	u := Unit{Name: name, State: s.state(), Missing: s.missing(), Enabled: p.isEnabled() || p.lacksNoauto(), Restarts: p.number("NRestarts"), StopLimit: p.stopLimit()}
	u.Parts, u.HasMain, u.CPU = p.parts(), p.number("MainPID") > 0, p.cpu()
	u.LacksGate, u.IsPackagedServer = p.lacksGate(), p.isPackagedServer()
	if u.State != Running {
		u.Reason, u.FailedRun, u.Queued = s.reason(), p.failedRun(), p.isQueued()
		u.HasFailed = p.failure() != ""
	} else {
		u.Run = p["InvocationID"]
	}
	if u.FailedRun != "" {
		u.FailedPID, u.FailedAt = p.number("ExecMainPID"), time.Duration(p.time("ExecMainStartTimestampMonotonic"))*time.Microsecond
	}
	return u
}

func (s status) state() State {
	p := s.Properties
	switch active := p["ActiveState"]; {
	case s.unknown != "":
		return Stopped
	case active == "reloading", active == "refreshing", active == "active" && p["Job"] == "":
		return Running
	case p["Job"] != "", !p.isDown():
		return Changing
	case s.leftover != "", p.hasFailedToStop():
		return Unclean
	}
	return Stopped
}

// isDown reports whether a unit is inactive, has failed, or waits for the delay of Restart=.
func (p Properties) isDown() bool {
	return p["ActiveState"] == "inactive" || p["ActiveState"] == "failed" || p.awaitsRestart()
}

func (p Properties) awaitsRestart() bool { return strings.Contains(p["SubState"], "auto-restart") }

// isQueued reports whether a unit is down, and has a job that has not begun.
func (p Properties) isQueued() bool { return p["Job"] != "" && p.isDown() }

// startsWithin is how long a process counts as starting. With Type=simple, systemd calls its start a success at once.
const startsWithin = 10 * time.Second

// failedRun returns the ID of the last run of a unit if its main process has exited with an error while it started, or "".
func (p Properties) failedRun() string {
	began, ended := p.time("ExecMainStartTimestampMonotonic"), p.time("ExecMainExitTimestampMonotonic")
	hasFailed := p.isDown() && p["Result"] != "success" && waitCodes[p["ExecMainCode"]] == "exited" && p["ExecMainStatus"] != "0"
	if !hasFailed || ended < began || ended-began > uint64(startsWithin.Microseconds()) {
		return ""
	}
	return p["InvocationID"]
}

// isAtRest reports whether a unit is down, and systemd will leave it so.
func (s status) isAtRest() bool {
	return s.unknown != "" || s.isDown() && !s.awaitsRestart() && s.Properties["Job"] == ""
}

// hasFailedToStop reports whether the commands have failed that undo the start of a service without a
// main process. Such a service can fail in no other way once it is active. systemd forgets the results
// of the commands at a reload, but keeps the times.
func (p Properties) hasFailedToStop() bool {
	hasFailed := p["Result"] != "success" && p["Result"] != "start-limit-hit"
	return hasFailed && p.wasActive() && p["RemainAfterExit"] == "yes" && (p["Type"] == "oneshot" || p["ExecMainStatus"] == "0")
}

// wasActive reports whether the last start of a unit has succeeded.
func (p Properties) wasActive() bool {
	since := p.time("ActiveEnterTimestampMonotonic")
	return since > 0 && since >= p.time("InactiveExitTimestampMonotonic")
}

// missing returns why a unit cannot be started, or could not be watched and stopped with a proof.
func (s status) missing() string {
	p := s.Properties
	switch {
	case s.unknown != "":
		return s.unknown
	case p["LoadState"] == "not-found":
		return "systemd has no such unit"
	case p["LoadState"] == "masked":
		return "it is masked"
	case p["LoadState"] == "bad-setting":
		return "its unit file has a bad setting"
	case p["LoadState"] != "loaded":
		return "systemd cannot load it: " + printable(p["LoadError"])
	case p.is(".target"):
		return "it is a target, which neither waits for its units nor fails with them: list those units"
	case p["RefuseManualStart"] == "yes":
		return "it has RefuseManualStart=yes"
	case p["RefuseManualStop"] == "yes":
		return "it has RefuseManualStop=yes"
	case p["Type"] == "oneshot" && p["RemainAfterExit"] != "yes":
		return "it is a oneshot without RemainAfterExit=yes, so it never counts as running"
	case p["RemainAfterExit"] == "yes" && p["CollectMode"] == "inactive-or-failed":
		return "it has CollectMode=inactive-or-failed, which hides a failed stop"
	case p["LazyUnmount"] == "yes":
		return "it has LazyUnmount=yes, which hides a file system that is still in use"
	}
	return ""
}

// parts returns the units that belong to a service that runs no program but true, such as Debian's postgresql, or "".
func (p Properties) parts() string {
	commands := p["ExecStartPre"] + p["ExecStart"] + p["ExecStartPost"] + p["ExecStop"] + p["ExecStopPost"]
	if !p.is(".service") || strings.Count(commands, "{ path=") != len(runsTrue.FindAllString(commands, -1)) {
		return ""
	}
	parts := p.units("ConsistsOf")
	if parts == nil { // the mounts of its directories are no parts
		parts = slices.DeleteFunc(p.units("Wants", "Requires", "BindsTo"), func(unit string) bool { return path.Ext(unit) != ".service" })
	}
	slices.Sort(parts)
	return printable(strings.Join(slices.Compact(parts), ", "))
}

// runsTrue matches a command of a unit that does nothing.
var runsTrue = regexp.MustCompile(`\{ path=(\S*/)?true ;`)

// cpu returns the CPU time of a unit, or 0. Without a count, systemd shows a text or the highest number.
func (p Properties) cpu() time.Duration {
	used, err := strconv.ParseInt(p["CPUUsageNSec"], 10, 64)
	if err != nil {
		return 0
	}
	return time.Duration(used)
}

// BootTargets are the targets that each boot starts.
var BootTargets = []string{
	"default.target", "graphical.target", "multi-user.target", "basic.target", "sysinit.target",
	"local-fs.target", "remote-fs.target", "swap.target", "sockets.target", "timers.target", "paths.target",
}

func (p Properties) isEnabled() bool {
	return p["UnitFileState"] == "enabled" ||
		slices.ContainsFunc(p.units("WantedBy", "RequiredBy"), func(unit string) bool { return slices.Contains(BootTargets, unit) })
}

const maxStopLimit = time.Hour

// stopLimit adds up the time limits of a stop. Each command has the whole limit, and so have SIGTERM
// and SIGKILL, which a service gets before and after ExecStopPost.
func (p Properties) stopLimit() time.Duration {
	limit, steps := p["TimeoutUSec"], 3
	if p.is(".service") {
		limit, steps = p["TimeoutStopUSec"], 4+strings.Count(p["ExecStop"]+p["ExecStopPost"], "{ path=")
	}
	if limit == "" { // a timer or a path stops at once
		return 0
	}
	return min(time.Duration(steps)*timeLimit(limit), maxStopLimit)
}

// timeLimit reads a limit of a stop. Days and "infinity" are no durations of Go, and 0 means no limit, too.
func timeLimit(text string) time.Duration {
	limit, err := time.ParseDuration(strings.NewReplacer("min", "m", " ", "").Replace(text))
	if err != nil || limit == 0 {
		return maxStopLimit
	}
	return limit
}

func (p Properties) is(suffix string) bool { return path.Ext(p["Id"]) == suffix }

// number returns a property that is a number, or 0.
func (p Properties) number(name string) int {
	n, _ := strconv.Atoi(p[name])
	return n
}

// time returns a property with the microseconds since the boot, or 0.
func (p Properties) time(name string) uint64 {
	n, _ := strconv.ParseUint(p[name], 10, 64)
	return n
}

// processesLeft returns words for the processes of a unit that is down.
func processesLeft(pids []string) string {
	switch len(pids) {
	case 0:
		return ""
	case 1:
		return "its process " + pids[0] + " still runs"
	}
	return fmt.Sprintf("%d of its processes still run, such as %s", len(pids), pids[0])
}
