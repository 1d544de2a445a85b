// Command murakumo-ec2 shows the instances and interfaces in EC2, and moves a service from one instance to
// another: as a hook of murakumo, from scripts, and by hand.
//
//	murakumo-ec2 attach-interface -n eni-0a1b2c3d      takes an interface
//	murakumo-ec2 tags                                  the tags of this instance
//	murakumo-ec2 events                                a monitoring check
//	murakumo-ec2 init                                  an init-script
//	murakumo-ec2 --help                                all commands
//
// It also runs under the names of the programs of Murakumo 0.6.1 (murakumo-show-ec2-tags, …).
// Under the name murakumo-cloud it has other commands, which the daemon runs for the key cloud:
//
//	murakumo-cloud aws|hetzner where|take|ready ADDRESS
package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"os/signal"
	"path/filepath"
	"slices"
	"syscall"
	"time"

	"github.com/alecthomas/kong"

	"murakumo/internal/ec2"
	"murakumo/internal/lib/reference"
	"murakumo/packaging"
)

// version is set by the linker, or by main.
var version string

func main() {
	version = cmp.Or(version, packaging.Version())
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	context.AfterFunc(ctx, stop) // a second signal ends the program at once
	os.Exit(run(ctx, os.Args, &env{in: os.Stdin, out: os.Stdout, err: os.Stderr}))
}

// The exit statuses. events has its own, those of a monitoring check.
const (
	statusDone    = 0
	statusFailed  = 1
	statusUsage   = 2
	statusUnknown = 3 // events and check: no response
	statusLost    = 4
)

type commands struct {
	Version kong.VersionFlag `short:"v" help:"Print the version."`

	IPAddress          ipAddress        `cmd:"" name:"ip-address" group:"Reading:" help:"Print this host's own address."`
	Tags               tags             `cmd:"" group:"Reading:" help:"Print the tags of an instance."`
	Instances          instances        `cmd:"" group:"Reading:" help:"Print all instances as YAML."`
	Interfaces         interfaces       `cmd:"" group:"Reading:" help:"Print all network interfaces as YAML."`
	PrivateIPAddresses privateAddresses `cmd:"" name:"private-ip-addresses" group:"Reading:" help:"Print the private addresses of all instances."`

	AttachInterface  attachInterface  `cmd:"" group:"Moving a service here:" help:"Take a network interface."`
	AssociateAddress associateAddress `cmd:"" group:"Moving a service here:" help:"Take an Elastic IP."`
	AssignPrivateIP  assignPrivateIP  `cmd:"" name:"assign-private-ip" group:"Moving a service here:" help:"Take a secondary private address."`
	ReplaceRoute     replaceRoute     `cmd:"" group:"Moving a service here:" help:"Take a route."`
	Check            check            `cmd:"" group:"Moving a service here:" help:"Check whether such a resource is here."`

	Init    initScript `cmd:"" group:"For the daemon and for monitoring:" help:"Print host and initial-nodes, as an init-script."`
	Events  events     `cmd:"" group:"For the daemon and for monitoring:" help:"Check for scheduled events of all instances."`
	Query   query      `cmd:"" group:"Anything else:" help:"Send any request to EC2."`
	RPMSpec rpmSpec    `cmd:"" name:"rpm-spec" group:"Anything else:" help:"Write an RPM spec for a zip of tools."`
}

// A personality is what the program is under one of its two names.
type personality struct {
	name, description string
	commands          any
	describe          func(*kong.Application) *reference.Program
}

func personalityOf(program string) personality {
	if program == cloudName {
		return personality{cloudName, cloudText + "\n\nExit status: " + cloudStatuses + ".", &cloudCommands{}, describeCloud}
	}
	return personality{"murakumo-ec2", description, &commands{}, describe}
}

// run returns the exit status. args[0] is the name that the program was called by.
func run(ctx context.Context, args []string, e *env) int {
	p := personalityOf(filepath.Base(args[0]))
	e.program = p.name
	words, err := expandOldName(filepath.Base(args[0]), args[1:])
	if err != nil {
		return e.usageError(err)
	}
	exited := -1
	parser, err := kong.New(p.commands, kong.Name(p.name), kong.Description(p.description),
		kong.Writers(e.out, e.err), kong.Exit(func(code int) { exited = code }), kong.Vars{"version": p.name + " " + version},
		kong.BindTo(ctx, (*context.Context)(nil)),
		kong.ConfigureHelp(kong.HelpOptions{Compact: true, NoExpandSubcommands: true, WrapUpperBound: 100}))
	if err != nil {
		return e.failure(err)
	}
	if len(words) > 1 && words[0] == "--generate" {
		text, err := p.describe(parser.Model).Generate(words[1:]...)
		if err != nil {
			return e.usageError(err)
		}
		fmt.Fprint(e.out, text)
		return statusDone
	}
	parsed, err := parser.Parse(words)
	switch {
	case exited >= 0:
		return exited // after --help or --version
	case err != nil && slices.Contains(words, "events"):
		return e.unknown(err)
	case err != nil:
		return e.usageError(err)
	}
	err = parsed.Run(e)
	if err == nil {
		return statusDone
	}
	if status, ok := errors.AsType[exit](err); ok {
		return int(status)
	}
	if u, ok := errors.AsType[usage](err); ok {
		return e.usageError(u.error)
	}
	return e.failure(err)
}

const (
	description = `The EC2 toolbox of Murakumo. "murakumo-ec2 COMMAND --help" has examples; /usr/share/doc/murakumo/reference/ec2.md has the permissions that each command needs.

Exit status: ` + statuses + `.`
	statuses = `0 done, 1 failed, 2 usage error, 3 check and events got no response, 4 another host has the resource`
)

// describe returns what the man page contains besides the flags. --generate prints it and the
// completions of shells, for packages.
func describe(model *kong.Application) *reference.Program {
	return reference.Describe(model, reference.Program{
		Section: 1,
		Summary: "show what there is in EC2, and move a service to this instance",
		Usage:   []string{"murakumo-ec2 COMMAND [flags]"},
		Text:    "Each command works as a hook of murakumo(8), from scripts, and by hand. /usr/share/doc/murakumo/reference/ec2.md has the permissions that it needs.",
		Exit:    statuses,
		SeeAlso: []string{"murakumo(8)", "murakumo-cloud(1)"},
	})
}

// exit is the exit status of a command that has printed everything.
type exit int

func (e exit) Error() string { return fmt.Sprintf("exit status %d", int(e)) }

// usage is a mistake on the command line that the parser does not find.
type usage struct{ error }

func usagef(format string, args ...any) error { return usage{fmt.Errorf(format, args...)} }

// common are the flags of every command.
type common struct {
	Timeout span `placeholder:"DURATION" help:"Give up after this time (60s, or the time in the text above)."`
	JSON    bool `name:"json" help:"Print JSON."`
	Verbose bool `help:"Print all requests on standard error."`
}

func (c common) withTimeout(ctx context.Context, byDefault time.Duration) (context.Context, context.CancelFunc) {
	d := time.Duration(c.Timeout)
	if d == 0 {
		d = byDefault
	}
	return context.WithTimeoutCause(ctx, d, fmt.Errorf("not finished within %s (--timeout)", d))
}

// The time limits of commands without --timeout. The daemon kills an init-script after 30 s and
// a hook after 60 s (hook-timeout). The command must print its error before that.
const (
	defaultTimeout = 60 * time.Second
	initTimeout    = 25 * time.Second
	hookTimeout    = 55 * time.Second
)

// cloud are the flags of the commands that send requests.
type cloud struct {
	AccessKey    string `short:"k" placeholder:"KEY" help:"Access key id; otherwise AWS_ACCESS_KEY_ID, the shared files, the container's or the instance's role."`
	SecretKey    string `short:"s" placeholder:"SECRET" help:"Its secret, which ps shows while this runs; otherwise AWS_SECRET_ACCESS_KEY."`
	SessionToken string `placeholder:"TOKEN" help:"The token that temporary keys come with; otherwise AWS_SESSION_TOKEN."`
	Region       string `short:"r" placeholder:"REGION" help:"Region, or the host name of its endpoint; otherwise AWS_REGION, the shared files, the instance's own."`
	Endpoint     string `placeholder:"URL" help:"A private endpoint instead of the region's public one; otherwise AWS_ENDPOINT_URL_EC2."`
	CABundle     string `name:"ca-bundle" placeholder:"FILE" help:"Certificates of the endpoint's authorities instead of the system's; otherwise AWS_CA_BUNDLE."`
	common
}

// connect calls f with a session and with the command's time limit.
func (c cloud) connect(ctx context.Context, e *env, timeout time.Duration, f func(context.Context, *ec2.Session) error) error {
	ctx, cancel := c.withTimeout(ctx, timeout)
	defer cancel()
	settings := ec2.Settings{
		AccessKey: c.AccessKey, SecretKey: c.SecretKey, SessionToken: c.SessionToken, Region: c.Region, Endpoint: c.Endpoint, CABundle: c.CABundle,
		Version: version, Warn: e.warn,
	}
	if c.Verbose {
		settings.Trace = e.message
	}
	s, err := ec2.Open(ctx, settings)
	if err != nil {
		return err
	}
	return f(ctx, s)
}
