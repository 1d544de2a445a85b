package database

import "context"

// Traceable is a Server that can find out why it has ended.
type Traceable interface {
	// MarkLog notes how far the log of a running server goes. explain returns why the server has
	// ended since then. Both can wait for a disk, and run beside other calls.
	MarkLog(ctx context.Context) (explain func(context.Context) Ending)
}

// Ending is why a server has ended, as its log or systemd says. Clients can write to the log, so it
// is only shown, and decides nothing.
type Ending struct {
	Kind    EndingKind
	Product string // such as PostgreSQL
	// Reason is the error or the signal of a crash, or "". It has only known words, numbers, and a path in a known message.
	Reason string
}

// EndingKind is how a server has ended. The zero value means that nothing says it.
type EndingKind uint8

// The kinds.
const (
	Crashed  EndingKind = iota + 1
	ShutDown            // by an operator or another program
)
