package control

// This file has the words of the API that programs compare. They stay strings, so that mrkmctl
// prints the words of a later release, too.

// State is what a node does for an alias with one active node: a [roster.Role] as a word.
type State string

// The states.
const (
	Active   State = "active"
	Standby  State = "standby"
	Inactive State = "inactive"
	Failed   State = "failed"
	Starting State = "starting"
	Stopping State = "stopping"
	Silent   State = "silent"
)

// Health is what the results of a check add up to. It is "unknown" before that is decided.
type Health string

// The decided values of Health.
const (
	Healthy   Health = "healthy"
	Unhealthy Health = "unhealthy"
)

// The verdicts that an application reports for a check.
const Good, Bad = "good", "bad"

// VoterState is what a voter does for the arbiter.
type VoterState string

// The states of a voter.
const (
	VoterLeads  VoterState = "leads"
	VoterVotes  VoterState = "votes"
	VoterWaits  VoterState = "waits"
	VoterSilent VoterState = "silent"
)

// Action is what an [Order] does.
type Action string

// The actions.
const (
	Drain    Action = "drain"
	Undrain  Action = "undrain"
	Freeze   Action = "freeze"
	Unfreeze Action = "unfreeze"
	Move     Action = "move"
	Pause    Action = "pause"
	Resume   Action = "resume"
	Restart  Action = "restart"
	// Ready waits until this host is ready, and ReadyToStop until the cluster can do without it. Both change nothing.
	Ready       Action = "ready"
	ReadyToStop Action = "ready-to-stop"
	// TryClientCheck runs the client check of a service on this host, unless it has passed before.
	TryClientCheck Action = "try-client-check"
	// Replace makes the data of this host replace those of a database, and ends its pause.
	Replace Action = "replace"
	// TestFence lets the watchdog reset this host.
	TestFence Action = "test-fence"
)
