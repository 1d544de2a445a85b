package main

import (
	"fmt"
	"path/filepath"

	"github.com/alecthomas/kong"

	"murakumo/internal/config"
	"murakumo/internal/lib/optparse"
	"murakumo/internal/lib/reference"
	"murakumo/internal/tool/initialize"
)

// flags is the command line. Letters and long names are those of the original program.
// A long name is also the key in the file that the flag overrides.
type flags struct {
	Help    bool `short:"h" help:"print this help"`
	Version bool `short:"v" help:"print the version"`
	Schema  bool `help:"print the JSON Schema of the configuration, for editors"`

	Config pathSetting `short:"c" placeholder:"PATH" help:"the configuration file (/etc/murakumo.yml, if it exists)"`

	AuthKey      setting     `short:"K" placeholder:"SECRET" help:"shared secret of the cluster, or a file that contains it"`
	Host         setting     `short:"H" placeholder:"RECORD" help:"this host: ip[,hostname[,ttl]]"`
	Site         setting     `placeholder:"NAME" help:"the zone or data centre of this host"`
	Alias        settings    `short:"A" placeholder:"RECORD" help:"an alias: hostname[,ttl[,priority[,weight]]]; repeatable"`
	InitialNodes setting     `short:"i" placeholder:"NODES" help:"hosts of the cluster to join, separated by commas"`
	Daemon       setting     `short:"d" placeholder:"COMMAND" words:"start stop restart status" help:"control the daemon in the background: start, stop, restart or status"`
	WorkingDir   pathSetting `short:"w" placeholder:"PATH" help:"folder of the pid file and the state (/var)"`
	Socket       pathSetting `short:"S" placeholder:"PATH" help:"the control socket"`
	LogPath      pathSetting `short:"l" placeholder:"PATH" help:"the log file (standard error)"`
	LogLevel     setting     `short:"L" placeholder:"LEVEL" words:"debug info warn error fatal" help:"debug, info, warn, error or fatal"`

	Address     setting `short:"a" placeholder:"IPS" help:"addresses of the DNS server (0.0.0.0)"`
	Port        setting `short:"p" placeholder:"PORT" help:"DNS port (53)"`
	Resolver    setting `short:"r" placeholder:"IPS" help:"DNS servers for names outside the cluster"`
	MaxIPNum    setting `short:"n" name:"max-ip-num" placeholder:"N" help:"maximum number of addresses in a response (8)"`
	Domain      setting `short:"b" placeholder:"DOMAIN" help:"domain of the cluster: db.DOMAIN is the same as db"`
	EnableCache toggle  `short:"e" help:"cache the responses of the resolvers"`

	GossipPort           setting `short:"P" placeholder:"PORT" help:"gossip port (10870)"`
	GossipNodeLifetime   setting `short:"T" placeholder:"TIME" help:"a node is dead after this time without a message (10)"`
	GossipSendInterval   setting `short:"I" placeholder:"TIME" help:"time between messages (0.3)"`
	GossipReceiveTimeout setting `short:"O" placeholder:"TIME" help:"timeout of an exchange over TCP (3)"`
	PingInitNodes        toggle  `short:"V" help:"wait until one of the initial nodes responds"`
	GossipStartDelay     setting `short:"D" placeholder:"TIME" help:"wait before gossip starts (0)"`

	Run  struct{}         `cmd:"" default:"1" hidden:""`
	Init initialize.Flags `cmd:"" example:"init --service web --vip 10.0.0.100/24 --check 'tcp_check 80'" help:"configure and start this host; with --join, it joins a cluster"`
	Dev  struct{}         `cmd:"" help:"run a cluster of three nodes on 127.0.0.x for experiments; it needs neither root nor a configuration"`

	Gate gateCommand `cmd:"" example:"gate --open files" help:"show which units can start on this host; --open is for a cluster that is beyond help"`

	TryChecks   tryCommand `cmd:"" help:"run each check once, and compare the results with those of the running keepalived"`
	PrintTrials struct{}   `cmd:"" hidden:""`

	InstallInitScript install `cmd:"" help:"install the systemd unit, as murakumo-install-init-script does"`

	DevService struct {
		Listen string `arg:""`
		Name   string `arg:""`
	} `cmd:"" hidden:""`
}

// tryCommand are the flags of `murakumo try-checks`.
type tryCommand struct {
	From string `placeholder:"PATH" default:"/etc/keepalived/keepalived.conf" help:"the file that init has translated"`
}

// Help is the rest of the help text.
func (tryCommand) Help() string {
	return "It runs each check once, as the daemon would, and fails if a result differs from the last one of keepalived. " +
		"murakumo init --from prints it among the commands that stop keepalived."
}

// install are the flags of `murakumo install-init-script`.
type install struct {
	Root  string `placeholder:"PATH" help:"install below this folder instead of /"`
	Force bool   `help:"replace a different unit"`
}

// setting is a flag that sets a key of the file. If it is repeated, the last one
// counts.
type setting struct {
	given bool
	text  string
}

// Decode takes the value as it is; package config parses it. An empty value (--flag=)
// removes the key of the file.
func (s *setting) Decode(ctx *kong.DecodeContext) (err error) {
	*s = setting{given: true}
	if next := ctx.Scan.Peek(); next.Type == kong.FlagValueToken && next.Value == "" {
		ctx.Scan.Pop()
		return nil
	}
	s.text, err = optparse.Value(ctx)
	return err
}

func (s *setting) values() []string {
	if !s.given {
		return nil
	}
	return []string{s.text}
}

// pathSetting is a path, relative to the current folder. It has to be absolute, because
// the daemon later leaves that folder.
type pathSetting struct{ setting }

// Decode makes the path absolute.
func (p *pathSetting) Decode(ctx *kong.DecodeContext) error {
	if err := p.setting.Decode(ctx); err != nil || p.text == "" {
		return err
	}
	path, err := filepath.Abs(p.text)
	if err != nil {
		return fmt.Errorf("%s: %w", p.text, err)
	}
	p.text = path
	return nil
}

// settings is a flag that may be repeated.
type settings struct{ texts []string }

// Decode adds a value.
func (s *settings) Decode(ctx *kong.DecodeContext) error {
	text, err := optparse.Value(ctx)
	s.texts = append(s.texts, text)
	return err
}

func (s *settings) values() []string { return s.texts }

// toggle is a flag without a value. --flag=false overrides true in the file.
type toggle struct{ setting }

// IsBool makes kong not use the next word as the value.
func (*toggle) IsBool() bool { return true }

// Decode takes a value only after an equals sign.
func (t *toggle) Decode(ctx *kong.DecodeContext) error {
	t.given, t.text = true, "true"
	if ctx.Scan.Peek().Type == kong.FlagValueToken {
		t.text = fmt.Sprint(ctx.Scan.Pop().Value)
	}
	return nil
}

type commandLine struct {
	flags
	args     []string
	command  string
	settings []config.Flag // in the order of flags
	program  *reference.Program
}

// newParser panics if a tag of the flags is wrong, which every test shows.
func newParser(f *flags) *kong.Kong {
	return kong.Must(f, kong.Name("murakumo"), kong.NoDefaultHelp(), kong.Exit(func(int) {}))
}

func parse(args []string) (*commandLine, error) {
	c := &commandLine{args: args}
	parser := newParser(&c.flags)
	args, err := optparse.Expand(args, abbreviated...)
	if err != nil {
		return nil, err
	}
	ctx, err := parser.Parse(args)
	if err != nil {
		return nil, optparse.Mistake(err, parser.Model.Flags)
	}
	c.command = ctx.Command()
	c.program = describe(parser.Model)
	for _, f := range parser.Model.Flags {
		given, ok := f.Target.Addr().Interface().(interface{ values() []string })
		if !ok || f.Name == "config" {
			continue
		}
		for _, text := range given.values() {
			c.settings = append(c.settings, config.Flag{Key: f.Name, Text: text})
		}
	}
	if c.command != "run" && c.command != "init" && (len(c.settings) > 0 || c.Config.given && c.command != "try-checks") {
		return nil, fmt.Errorf("%s takes no flags", ctx.Selected().Name)
	}
	return c, nil
}

// options returns the path of the configuration and how to load it.
func (c *commandLine) options() (path string, opts config.Options) {
	opts.Flags = c.settings
	if !c.Config.given {
		opts.Optional = true
		return config.DefaultPath, opts
	}
	return c.Config.text, opts
}
