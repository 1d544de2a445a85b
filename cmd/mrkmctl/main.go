// Command mrkmctl looks at a cluster and gives it orders, through the control socket of a running murakumo.
//
//	mrkmctl status             shows whether all works, and which host is active
//	mrkmctl why web            explains what is wrong, what to do, and what happened
//	mrkmctl move web web-2     moves a duty
//	mrkmctl -L                 lists the table, as in the original program
//
// Package cli has the commands.
package main

import (
	"cmp"
	"context"
	"io"
	"os"
	"os/signal"
	"syscall"

	"murakumo/internal/config"
	"murakumo/internal/lib/terminal"
	"murakumo/internal/report/cli"
	"murakumo/packaging"
)

// version is set by the linker, or by main.
var version string

// The defaults of -t and -S; tests replace them.
var (
	defaultConfig = config.DefaultPath
	defaultSocket = config.DefaultSocket
)

func main() {
	version = cmp.Or(version, packaging.Version())
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	status := run(ctx, os.Args[1:], os.Stdout, os.Stderr)
	stop()
	os.Exit(status)
}

// run returns the exit status.
func run(ctx context.Context, args []string, stdout, stderr io.Writer) int {
	p := cli.Program{Name: "mrkmctl", Version: version, Config: defaultConfig, Socket: defaultSocket(), Stdout: stdout, Stderr: stderr, Keyboard: terminal.Keyboard()}
	return p.Run(ctx, args)
}
