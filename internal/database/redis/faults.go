package redis

import (
	"net/netip"

	"murakumo/internal/core/problem"
	"murakumo/internal/lib/shell"
)

// Why a server refuses writes, or would as the primary.
var (
	memoryFull = problem.DefineFault[fullMemory](problem.FaultRow{
		Code: "redis-memory-full", Title: "Redis has reached maxmemory, and may evict nothing",
		Reason: "Redis {refuses}, because its memory is full{content}",
		Remedy: "Raise maxmemory, or free what fills it. MEMORY STATS tells data from buffers, and CLIENT LIST shows the buffer of each client as omem.",
	})
	userMayNotWrite = problem.DefineFault[problem.None](problem.FaultRow{
		Code: "redis-user-may-not-write", Title: "the ACL of Redis forbids writes to the user of the daemon",
		Reason: "the user of the daemon may not write (NOPERM), nor may clients that share it",
		Remedy: "Give that user +@all and all keys again, on all hosts. ACL LOG shows what Redis has refused.",
	})
	saveFails = problem.DefineFault[writeRefusal](problem.FaultRow{
		Code: "redis-cannot-save", Title: "the last save of Redis has failed",
		Reason: "Redis cannot save its data, and {refuses} (MISCONF)",
		Remedy: "Correct what its log names. If it still refuses writes then, run redis-cli BGSAVE",
	})
	tooFewReplicas = problem.DefineFault[problem.None](problem.FaultRow{
		Code: "redis-too-few-replicas", Title: "a primary of Redis refuses writes, because replicas are missing",
		Reason: "Redis has fewer replicas than min-replicas-to-write (NOREPLICAS)",
		Remedy: "Start them, or lower that setting.",
	})
)

// Why a server serves no clients.
var (
	notRunning = problem.DefineFault[serverLog](problem.FaultRow{
		Code: "redis-not-running", Title: "Redis does not run",
		Reason: "Redis does not run",
		Remedy: "Start it with systemctl. If it does not start, see systemctl status of its unit, and {log}.",
	})
	notListening = problem.DefineFault[closedPort](problem.FaultRow{
		Code: "redis-not-listening", Title: "Redis runs, and accepts no connection at its port",
		Reason: "Redis runs as process {pid}, but accepts no connection at port {port}",
		Remedy: "See where it listens, with ss -ltnp. Undo a CONFIG SET of port or bind, or remove the rule of a firewall that rejects the daemon.",
	})
	noConnection = problem.DefineFault[silentPort](problem.FaultRow{
		Code: "redis-no-connection", Title: "nothing accepts connections at the port of Redis",
		Reason: "nothing accepts connections at port {port}, the port of Redis",
		Remedy: "See with systemctl status and ss -ltnp whether it runs, and where it listens. If it is stopped, start it. If it does not start, see {log}.",
	})
	startFails = problem.DefineFault[failedStart](problem.FaultRow{
		Code: "redis-start-fails", Title: "the unit of Redis fails at its start",
		Reason: "Redis ends with an error when it starts{hint}",
		Remedy: "Correct what journalctl -u {unit} or {log} names. If it stays down then, start it with systemctl.",
	})
	readsData = problem.DefineFault[serverLog](problem.FaultRow{
		Code: "redis-reads-data", Title: "Redis reads its data",
		Reason: "Redis reads its data",
		Remedy: "Wait for it. It does so after a start, or after DEBUG RELOAD. If that repeats, {log} has the reason.",
	})
	portTaken = problem.DefineFault[namedFile](problem.FaultRow{
		Code: "redis-port-taken", Title: "another Redis has the port of the server",
		Reason: "another Redis has the port of the server: it was not started with {file}, and lacks the data",
		Remedy: "End that process, which ss -ltnp shows, and start the server with systemctl.",
	})
	aofDamaged = problem.DefineFault[namedFile](problem.FaultRow{
		Code: "redis-aof-damaged", Title: "Redis refuses its append-only file",
		Reason: "Redis does not start, because its append-only file is damaged",
		Remedy: "Keep a copy of its files. To give up all writes after the damage, " +
			"repair {file} there as the user of Redis, not as root: redis-check-aof --fix FILE",
	})
)

// Why the daemon cannot control a server.
var (
	hangs = problem.DefineFault[serverProcess](problem.FaultRow{
		Code: "redis-hangs", Title: "Redis does not respond",
		Reason: "Redis does not respond, perhaps because of a long command",
		Remedy: "Wait for it, or give up what it has not saved, and run there: kill -KILL {pid}",
	})
	writesPaused = problem.DefineFault[problem.None](problem.FaultRow{
		Code: "redis-writes-paused", Title: "Redis has paused all writes",
		Reason: "Redis responds to reads, and has paused all writes, as CLIENT PAUSE does",
		Remedy: "Find out who has paused it. To end the pause, run there: redis-cli CLIENT UNPAUSE",
	})
	scriptRuns = problem.DefineFault[problem.None](problem.FaultRow{
		Code: "redis-script-runs", Title: "a script blocks Redis",
		Reason: "Redis runs a script or function that takes long, and serves no client (BUSY)",
		Remedy: "End it with SCRIPT KILL or FUNCTION KILL. If it has written, Redis refuses that: wait, or give up what is not saved with SHUTDOWN NOSAVE",
	})
	commandRefused = problem.DefineFault[fileError](problem.FaultRow{
		Code: "redis-command-refused", Title: "Redis refuses a command that the daemon needs",
		Reason: "{error}. A takeover needs that command",
		Remedy: "Allow it in {file}, and restart Redis.",
	})
	notKillable = problem.DefineFault[problem.Failure](problem.FaultRow{
		Code: "redis-not-killable", Title: "the daemon cannot tell which process is the Redis server",
		Reason: "Murakumo would not kill a Redis server that hangs: {error}",
	})
	foreignFile = problem.DefineFault[fileWriter](problem.FaultRow{
		Code: "redis-foreign-file", Title: "another user can change the configuration of Redis",
		Reason: "Murakumo would not kill a Redis server that hangs: it belongs to user {user}, and {writer} can change {file}",
		Remedy: "Give that file, its includes and their folders to root or to the user of Redis.",
	})
	followsName = problem.DefineFault[problem.None](problem.FaultRow{
		Code: "redis-follows-name", Title: "somebody else has made Redis a replica",
		Reason: "the Redis server follows a host by its name, and Murakumo has not told it to",
		Remedy: "Remove replicaof from its configuration, and restart it.",
	})
	primarySilent = problem.DefineFault[hostError](problem.FaultRow{
		Code: "redis-primary-silent", Title: "the primary of Redis does not admit a replica",
		Reason: "this host cannot use the Redis server on {primary} ({error})",
		Remedy: "Correct what that error names. If it is about the connection, look at the firewall, bind and protected-mode there. " +
			"If it is about the login, compare the passwords of both hosts.",
	})
)

// What is wrong with the configuration file.
var (
	fileUnreadable = problem.DefineFault[fileError](problem.FaultRow{
		Code: "redis-file-unreadable", Title: "the daemon cannot read the configuration of Redis",
		Reason: "cannot read {file}, the configuration of Redis: {error}",
		Remedy: "Let the daemon read it, or name the right file in the configuration of Murakumo.",
	})
	includeSkipped = problem.DefineFault[problem.Failure](problem.FaultRow{
		Code: "redis-include-skipped", Title: "the daemon has not read a file that may have the password of Redis",
		Reason: "an included file was left out: {error}",
	})
	fileUnwritable = problem.DefineFault[fileError](problem.FaultRow{
		Code: "redis-file-unwritable", Title: "the daemon cannot write the configuration of Redis",
		Reason: "cannot write {file}, and without that Redis would start as a primary with old data: {error}",
		Remedy: "Let the daemon write that file.",
	})
	noPlainPort = problem.DefineFault[fileError](problem.FaultRow{
		Code: "redis-no-port", Title: "Redis listens only with TLS",
		Reason: "{file} has no port without TLS, which Murakumo and the replicas need",
		Remedy: `Make sure that Redis asks for a password, because that port needs no certificate. Then write "port 6379" there.`,
	})
	vipNotBound = problem.DefineFault[binding](problem.FaultRow{
		Code: "redis-vip-not-bound", Title: "Redis does not listen at a virtual IP",
		Reason: "Redis does not listen at {vip}, where clients connect",
		Remedy: `Make sure that Redis asks for a password before you open it to the network. Then write "bind {wanted}" into {file}, and restart Redis. ` +
			"If the file has that already, the restart is enough: it also undoes a CONFIG SET.",
	})
	noPassword = problem.DefineFault[namedFile](problem.FaultRow{
		Code: "redis-no-password", Title: "the configuration of a Redis that cannot serve or follow has no password",
		Reason: "{file} on this host has no password",
		Remedy: "Restore that file if an upgrade has replaced it, or else set requirepass, the same on all hosts. Then restart Redis.",
	})
)

// The arguments of these rows.
type (
	// writeRefusal is refusesNow or wouldRefuse.
	writeRefusal struct{ Refuses string }
	fileError    struct {
		File  string
		Error error
	}
	// fullMemory has in Content what fills the memory, or "" if that is not proved.
	fullMemory    struct{ Refuses, Content string }
	serverProcess struct{ PID int }
	serverLog     struct{ Log string }
	namedFile     struct{ File string }
	fileWriter    struct{ File, User, Writer string }
	hostError     struct {
		Primary netip.Addr
		Error   error
	}
	closedPort struct {
		PID  int
		Port uint16
	}
	silentPort struct {
		Port uint16
		Log  string
	}
	failedStart struct {
		Unit      shell.Trusted
		Hint, Log string
	}
	binding struct {
		VIP          netip.Addr
		Wanted, File string
	}
)

// How a fault shows on a primary, and on a replica.
var (
	refusesNow  = writeRefusal{Refuses: "refuses writes"}
	wouldRefuse = writeRefusal{Refuses: "would refuse writes as the primary"}
)
