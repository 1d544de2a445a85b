package redis

import (
	"cmp"
	"context"
	"errors"
	"os"
	"path"
	"strings"

	"murakumo/internal/database"
	"murakumo/internal/database/program"
)

// Command is the name of a program that controls Redis: murakumo under another name. Files of 0.12
// may name it, also by a link or a copy in another directory, which the daemon then calls.
const Command = "murakumo-redis"

// defaultConfig is the configuration of a command that names none.
const defaultConfig = "/etc/redis/redis.conf"

// cutConfig separates the path of the configuration from the arguments after it.
func cutConfig(args []string) (config string, rest []string) {
	if len(args) > 0 && path.IsAbs(args[0]) {
		return args[0], args[1:]
	}
	return defaultConfig, args
}

// ConfigOf returns the configuration that a command names, if its program is the installed
// [Command]. A copy of the earlier script in another directory counts as a custom program.
func ConfigOf(command []string) (config string, ok bool) {
	config, rest := cutConfig(command[1:])
	return config, strings.HasSuffix(command[0], "/share/murakumo/"+Command) && len(rest) == 0
}

// Serve answers a call of [Command], and returns what to print.
func Serve(ctx context.Context, args []string) (string, error) {
	config, call := cutConfig(args)
	return program.Serve(ctx, func(o database.ServerOptions) program.Controller {
		o.ConfigFile = config
		return commandController{newController(o)}
	}, os.LookupEnv, call)
}

// commandController is the controller of [Command]. A daemon has no call with which it kills the
// server of a program, so halt and demote do that, as docs/reference/program.md demands.
type commandController struct{ *controller }

func (c commandController) Halt(ctx context.Context) (program.Answer, error) {
	a, err := c.controller.Halt(ctx)
	if err == errNoResponse {
		_, err = c.Kill(ctx)
		err = cmp.Or(err, errors.New("the Redis server did not respond, and was killed"))
	}
	return a, err
}

func (c commandController) Demote(ctx context.Context, mode program.DemoteMode) error {
	return c.demote(ctx, mode, func(s settings, _ error) error { return c.server.kill(s) })
}

// Configs returns the configurations of the servers that packages have set up on this host.
func Configs() (found []string) {
	for _, file := range []string{defaultConfig, "/etc/redis.conf", "/etc/valkey/valkey.conf"} {
		// A link can be another name of a file that was already found.
		if info, err := os.Lstat(file); err == nil && (info.Mode().IsRegular() || len(found) == 0) {
			found = append(found, file)
		}
	}
	return found
}
