package main

import (
	"context"
	"errors"
	"fmt"
	"math"
	"net/netip"
	"strings"
	"time"

	"github.com/alecthomas/kong"

	"murakumo/internal/ec2"
	"murakumo/internal/ec2/driver"
	"murakumo/internal/ec2/hetzner"
	"murakumo/internal/lib/reference"
)

// cloudName is the name of the link by which the daemon runs this program for the key cloud.
const cloudName = "murakumo-cloud"

type cloudCommands struct {
	Version kong.VersionFlag `short:"v" help:"Print the version."`

	AWS     awsCommand     `cmd:"" name:"aws" help:"Move a secondary address, an Elastic IP or routes in AWS."`
	Hetzner hetznerCommand `cmd:"" help:"Move a floating IP or an alias address in Hetzner Cloud."`
}

const (
	cloudText     = `The daemon runs this program for an alias with the key cloud. "where" prints here, elsewhere or free. "take" brings the address to this machine. "ready" tests whether that would work, and changes nothing. /usr/share/doc/murakumo/services/clouds.md has the permissions.`
	cloudStatuses = `0 done, 1 take failed or ready found an obstacle, 2 usage error, 3 where or ready got no answer`
)

func describeCloud(model *kong.Application) *reference.Program {
	return reference.Describe(model, reference.Program{
		Section: 1,
		Summary: "make a cloud deliver an address to this machine",
		Usage:   []string{cloudName + " aws|hetzner where|take|ready ADDRESS [flags]"},
		Text:    cloudText,
		Exit:    cloudStatuses,
		SeeAlso: []string{"murakumo(8)", "murakumo-ec2(1)"},
	})
}

// request is the part of the command line that all clouds have.
type request struct {
	Verb    string     `arg:"" enum:"where,take,ready" help:"where, take or ready."`
	Address netip.Addr `arg:"" help:"The address, without a prefix length."`
	Timeout span       `placeholder:"DURATION" help:"Give up after this time (where 8s, ready 25s, take 115s)."`
	Verbose bool       `help:"Print all requests on standard error."`
}

// verbTimeouts end a call before the daemon's next reading, or before its two minutes for a move.
var verbTimeouts = map[string]time.Duration{"where": 8 * time.Second, "ready": 25 * time.Second, "take": 115 * time.Second}

func (r request) trace(e *env) func(string) {
	if !r.Verbose {
		return nil
	}
	return e.message
}

// serve calls the driver and prints its answer, as docs/reference/cloud-program.md specifies.
func (r request) serve(ctx context.Context, e *env, d driver.Driver) error {
	addr := r.Address.Unmap()
	if !addr.IsGlobalUnicast() || addr.Zone() != "" {
		return usagef("%s is no address that a cloud can deliver", r.Address)
	}
	ctx, cancel := common{Timeout: r.Timeout}.withTimeout(ctx, verbTimeouts[r.Verb])
	defer cancel()
	var answer string
	var err error
	failed := statusUnknown
	switch r.Verb {
	case "where":
		var at driver.Location
		at, err = d.Where(ctx, addr)
		answer = fmt.Sprintf("%s %s", at.Place, at.Detail)
	case "take":
		answer, err, failed = string(driver.Here), d.Take(ctx, addr), statusFailed
	case "ready":
		answer, err = "ready", d.Ready(ctx, addr)
		if errors.As(err, new(driver.Unready)) {
			e.line("unready " + err.Error())
			return exit(statusFailed)
		}
	}
	if err == nil {
		return e.line(answer)
	}
	e.failure(fmt.Errorf("%s %s: %w", r.Verb, addr, err))
	if throttled, ok := errors.AsType[driver.Throttled](err); ok {
		e.line(fmt.Sprintf("retry-after %.0f", math.Ceil(throttled.Pause.Seconds())))
	}
	return exit(failed)
}

// line prints a text as one line: a name or a message from the cloud must not add an answer.
func (e *env) line(text string) error { return e.text(strings.Join(strings.Fields(text), " ") + "\n") }

type awsCommand struct{ request }

func (awsCommand) Help() string {
	return `An address in a subnet of this instance moves as a secondary address, and an Elastic IP by its association. For any other address outside of the VPC, the routes move that exist for exactly this address. Credentials, region and endpoint are found as by murakumo-ec2.

    $ murakumo-cloud aws where 10.0.0.100
    elsewhere on eni-0 of i-0, which is running`
}

func (c *awsCommand) Run(ctx context.Context, e *env) error {
	return c.serve(ctx, e, ec2.Driver{Settings: ec2.Settings{Version: version, Warn: e.warn, Trace: c.trace(e)}})
}

type hetznerCommand struct {
	request
	TokenFile string `type:"path" env:"MURAKUMO_HETZNER_TOKEN_FILE" default:"/etc/murakumo/hetzner.token" placeholder:"FILE" help:"The file with the API token (${default})."`
	Endpoint  string `env:"MURAKUMO_HETZNER_ENDPOINT" default:"https://api.hetzner.cloud/v1" placeholder:"URL" help:"The API (${default})."`
	Metadata  string `env:"MURAKUMO_HETZNER_METADATA" default:"http://169.254.169.254/hetzner/v1/metadata" placeholder:"URL" help:"The metadata service (${default})."`
}

func (hetznerCommand) Help() string {
	return `An address in a private network of this server moves as an alias address. Any other address must be a floating IP. The token needs Read & Write, and only its owner may read its file.

    $ murakumo-cloud hetzner where 203.0.113.7
    here on server 42`
}

func (c *hetznerCommand) Run(ctx context.Context, e *env) error {
	return c.serve(ctx, e, hetzner.Driver{
		Endpoint: c.Endpoint, Metadata: c.Metadata, TokenFile: c.TokenFile, UserAgent: cloudName + "/" + version, Trace: c.trace(e),
	})
}
