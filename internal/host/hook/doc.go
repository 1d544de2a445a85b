// Package hook runs the programs that the configuration names for changes of
// health and duty. It decides nothing about either: failover does, and hands
// over each [failover.Transition] without waiting for its hook.
//
//	hooks := hook.NewRunner(hook.Options{Log: log, Ended: ended})
//	group.Go(func() error { return hooks.Run(hooksCtx) })
//	…
//	hooks.Enqueue(hook.Hook{Transition: t, Command: onActivate, Timeout: time.Minute})
//
// To stop, enqueue the last hooks, call [Runner.Drain] with the time that they
// may take, then cancel the context of Run. That context must therefore outlive
// the one that the signal cancels.
//
// # Hook queues
//
// Each alias has two hook queues, one for its health and one for its duty. A
// queue runs one hook at a time, in order, and keeps at most one waiting:
//
//	           Enqueue                     Enqueue
//	┌──────┐ ──────────► ┌─────────┐ ──────────────► ┌───────────────────┐ ─┐ Enqueue: the
//	│ idle │             │ running │                 │ running + waiting │  │ waiting hook ends
//	└──────┘ ◄────────── └─────────┘ ◄────────────── └───────────────────┘ ◄┘ as superseded
//	         the hook ends           the hook ends, the
//	                                 waiting one starts
//
// A newer hook never interrupts a running one: half a detach followed by an
// attach leaves a state that neither script expects. It replaces a waiting one,
// because only the newest state matters. Queues do not wait for each other, so a
// health hook that hangs does not delay the hook that moves an address.
//
// Every hook ends exactly once: ok, failed, timed out or superseded. Hooks must be
// idempotent: after a crash of the daemon the same transition may come again with
// the same number.
//
// # Processes
//
// A command is an argument vector; no shell is involved. The process gets the
// address, the name and the status as its last arguments, unless [Hook].Plain is set. It runs in the directory
// /, in a process group of its own, with standard input from /dev/null, the
// daemon's umask, and only these variables: PATH, LANG=C, MURAKUMO_ADDRESS,
// MURAKUMO_NAME, MURAKUMO_STATUS, MURAKUMO_PREVIOUS, MURAKUMO_REASON,
// MURAKUMO_TRANSITION, and those of [Hook].Env.
//
// A hook fails without being started if package program rejects its file, which
// is checked before each run, or if a script could misread one of its arguments.
//
// At the timeout the process group gets SIGTERM, and SIGKILL one second later. The
// runner neither kills nor waits for a process that left the group (setsid). What a
// hook leaves running may go on writing: see package process.
//
// [Hook].Keepalived has other rules: no timeout, and the umask and the locale of keepalived.
package hook
