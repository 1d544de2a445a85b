package database

import (
	"context"
	"crypto/hmac"
	"crypto/sha256"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/netip"
)

// Server is a database server on this host. The driver makes one call at a time, except Look, Tend, Touch and Kill. When the context
// of a call ends, the call returns soon, and the next one finds the server as it is.
type Server interface {
	// Poll describes the server, and changes neither that nor a file. An error means that it runs and does not answer, or that it cannot be used at all. Then the
	// status has what is known without it.
	Poll(ctx context.Context) (Status, error)
	// Reconcile keeps up what is the daemon's own, as the last look found it: its accounts, its marked lines, its copies of slots. It never
	// starts or stops the server, see [Status.Restart]. What fails is tried again after the next look.
	Reconcile(ctx context.Context)
	// ProbeDisk writes something small to the disks of the primary, and waits for no replica. It takes as long as the disks do.
	ProbeDisk(ctx context.Context) error
	// Halt makes it a replica that follows nobody, also after a restart, and starts it if necessary. It returns when
	// everything that was received is applied.
	Halt(ctx context.Context) (PositionReport, error)
	// Follow makes a halted server follow a primary. Their histories are compared already. own is what Halt reported: if the server
	// has started again since then, or has other data, nothing changes and Follow returns an error. The same goes for Fetch.
	Follow(ctx context.Context, own PositionReport, from Source) error
	// Fetch makes a halted server follow another replica until it has what that one had, and halts it again.
	Fetch(ctx context.Context, own PositionReport, from Source) (PositionReport, error)
	// Promote makes a halted server accept writes on a timeline. Its commits wait for the group from the first one on.
	Promote(ctx context.Context, timeline uint64, g SyncGroup) error
	// SetSyncGroup changes whom commits wait for. When it returns nil, no later commit is confirmed by fewer, and no earlier call of it can
	// take effect any more. After an error, it may have changed that, and may still do so.
	SetSyncGroup(ctx context.Context, timeline uint64, g SyncGroup) error
	// TestCommit commits something and returns when that is confirmed.
	TestCommit(ctx context.Context) error
	// Stop ends the primary in the planned way: its replicas have everything then.
	Stop(ctx context.Context) error
	// Kill ends the server at once, with all of its processes.
	Kill() error
	// Repair removes the transactions that a primary lacks, and halts the server. discarded describes them for people.
	Repair(ctx context.Context, from Source) (r PositionReport, discarded string, err error)
	// Copy replaces the data by those of a primary and halts the server. Earlier data are kept aside. Until it can begin, it changes nothing. It returns
	// ErrCopied if the copy is complete, and the server does not start with it.
	Copy(ctx context.Context, from Source) (PositionReport, error)
	// Wait returns when the server has ended, or ctx is done.
	Wait(ctx context.Context)
}

// ErrCopyDoesNotStart is an error after a copy that is complete. Another one would end in the same way.
var ErrCopyDoesNotStart = errors.New("the data were copied")

// ErrNeedsCopy is an error of Follow or Repair after which each other attempt would fail, too. Only a copy helps.
var ErrNeedsCopy = errors.New("the data have to be copied")

// ServerOptions are what a Server needs.
type ServerOptions struct {
	Alias      string
	DataDir    string // the data folder
	ConfigFile string // the configuration file, of a product that needs no data folder
	Self       netip.Addr
	// Command is the program that controls the server, with its first arguments; nil: the product needs none. Synchronous is how many
	// replicas confirm; 0: the program need not be able to wait for them.
	Command     []string
	Synchronous int
	// Unit is the systemd unit of the server; "": the one that the distribution has for the data folder.
	Unit string
	// Keys returns the present secrets of the cluster. While the first one is replaced, hosts can have them in another order.
	// A reload changes them, so call it for each use.
	Keys func() []string
	// VIPs returns the virtual IPs, where clients connect to the primary; nil: there are none.
	VIPs func() []netip.Addr
	// OtherHosts returns the other data hosts. They may connect.
	OtherHosts func() []netip.Addr
	// IsOnlyCandidate reports whether an operator keeps all other hosts from taking over; nil: nobody knows.
	IsOnlyCandidate func() bool
	// StateDir is where the daemon keeps its state. A file there says that a copy or a repair is not complete.
	StateDir string
	// OnCopyStart reports that a copy begins, and in which folder it keeps the earlier data; nil: nobody wants to know.
	OnCopyStart func(folder string)
	// OnProgress reports how many bytes of a copy or a repair are done, and of how many; nil: nobody wants to know.
	OnProgress func(done, total uint64)
	// Workers let a copy outlive the daemon; nil: it does not. In a worker, Attend returns when a daemon wants the copy, or its end.
	Workers Workers
	Attend  func() error
	Log     *slog.Logger
}

// Workers run the two ends of a copy in other processes, with the methods Receive and Send of another server. If no process
// can be started, they call here.
type Workers interface {
	Receive(ctx context.Context, from Source, here func(context.Context, Source) error) error
	Send(ctx context.Context, conn *net.TCPConn, here func(context.Context, net.Conn) error) error
}

// ReceiveInWorker runs the long part of a copy, in a worker if there are any.
func (o ServerOptions) ReceiveInWorker(ctx context.Context, from Source, receive func(context.Context, Source) error) error {
	if o.Workers == nil {
		return receive(ctx, from)
	}
	return o.Workers.Receive(ctx, from, receive)
}

// ReportProgress calls Progress.
func (o ServerOptions) ReportProgress(done, total uint64) {
	if o.OnProgress != nil {
		o.OnProgress(done, total)
	}
}

// RebuildAdvice returns what to do to copy the data of this host again. People also read it on other hosts.
func (o ServerOptions) RebuildAdvice() string {
	return fmt.Sprintf("run on %v: mrkmctl rebuild %s", o.Self, o.Alias)
}

// Secret returns a secret for a purpose that follows from a key of the cluster. Releases keep the purposes, or their servers refuse each other.
func Secret(key, purpose string) []byte {
	h := hmac.New(sha256.New, []byte(key))
	h.Write([]byte(purpose))
	return h.Sum(nil)
}
