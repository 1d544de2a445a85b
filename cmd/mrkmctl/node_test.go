package main

import (
	"context"
	"fmt"
	"net"
	"os"
	"os/signal"
	"path/filepath"
	"regexp"
	"slices"
	"syscall"
	"testing"

	"github.com/rogpeppe/go-internal/testscript"

	"murakumo/internal/config"
	"murakumo/internal/node"
	"murakumo/internal/node/logging"
	"murakumo/internal/testkit/needs"
	"murakumo/internal/testkit/scripttest"
)

// TestNode runs testdata/node/*.txtar against real daemons, which `node FILE` starts.
// Each script has a.yml and b.yml, two hosts on loopback addresses. The first is the
// master of mysql-server and the second its backup. $A and $B are their sockets.
// Scripts can use these additional commands:
//
//	status N COMMAND…           see scripttest.Status
//	until PATTERN mrkmctl …     repeats the command until its output matches
//	until -file FILE PATTERN    waits until a file matches, such as $RUN/a.log
//	service up|down             starts or stops the service of the health checks
//	expand FILE                 replaces $VARIABLES in a file
//	connect ADDRESS             opens a connection and closes it
func TestNode(t *testing.T) {
	needs.Long(t)
	t.Parallel()
	testscript.Run(t, testscript.Params{
		Dir:                 "testdata/node",
		WorkdirRoot:         t.TempDir(),
		RequireExplicitExec: true,
		Setup: func(env *testscript.Env) error {
			// The folders of scripts are too long for the path of a socket.
			dir, err := os.MkdirTemp("", "mrkm")
			if err != nil {
				return err
			}
			env.Defer(func() { os.RemoveAll(dir) })
			service := &service{at: "127.0.0.1:" + needs.FreePort("127.0.0.1")} // it comes back, so no client may get the port
			if err := service.up(); err != nil {
				return err
			}
			env.Defer(service.down)
			env.Values["service"] = service
			_, port, _ := net.SplitHostPort(service.at)
			for key, value := range map[string]string{
				"GORACE": "atexit_sleep_ms=0 " + os.Getenv("GORACE"), // otherwise each process sleeps for a second before it exits
				"RUN":    dir, "A": dir + "/a.sock", "B": dir + "/b.sock",
				"SERVICE": port,
				"DNS":     needs.FreePort("127.0.0.133", "127.0.0.55"),
				"GOSSIP":  needs.FreePort("127.0.0.133", "127.0.0.55"),
			} {
				env.Setenv(key, value)
			}
			for _, name := range []string{"a.yml", "b.yml"} {
				text, err := os.ReadFile(filepath.Join("testdata/node", name))
				if err != nil {
					return err
				}
				expanded := os.Expand(string(text), env.Getenv)
				if err := os.WriteFile(filepath.Join(env.WorkDir, name), []byte(expanded), 0o600); err != nil {
					return err
				}
			}
			return nil
		},
		Cmds: map[string]func(*testscript.TestScript, bool, []string){
			"status": scripttest.Status,
			"until":  until,
			"service": func(ts *testscript.TestScript, _ bool, args []string) {
				s := ts.Value("service").(*service)
				if slices.Equal(args, []string{"down"}) {
					s.down()
					ts.Check(needs.Poll(s.expectRefusal))
					return
				}
				ts.Check(s.up())
			},
			"connect": func(ts *testscript.TestScript, _ bool, args []string) {
				ts.Check(needs.Poll(func() error {
					c, err := net.Dial("tcp", args[0])
					if err == nil {
						c.Close()
					}
					return err
				}))
			},
			"expand": func(ts *testscript.TestScript, _ bool, args []string) {
				ts.Check(os.WriteFile(ts.MkAbs(args[0]), []byte(os.Expand(ts.ReadFile(args[0]), ts.Getenv)), 0o600))
			},
		},
	})
}

func until(ts *testscript.TestScript, _ bool, args []string) {
	pattern := args[0]
	read := func() string { // without a process for each attempt
		_, out, messages := runHere(args[2:]...)
		return out + messages
	}
	if pattern == "-file" {
		pattern = args[2]
		read = func() string {
			text, _ := os.ReadFile(ts.MkAbs(args[1]))
			return string(text)
		}
	}
	re, err := regexp.Compile("(?m)" + pattern)
	ts.Check(err)
	ts.Check(needs.Poll(func() error {
		if text := read(); !re.MatchString(text) {
			return fmt.Errorf("%s does not match in\n%s", pattern, text)
		}
		return nil
	}))
}

// service is the service that the health checks of the nodes test.
type service struct {
	at string
	l  net.Listener
}

// up may have to wait for its port: a program that another script starts has a copy of the old listener until its exec.
func (s *service) up() error {
	return needs.Poll(func() error {
		l, err := net.Listen("tcp", s.at)
		if err == nil {
			s.l = l
		}
		return err
	})
}

func (s *service) down() { s.l.Close() }

// runNode is the program `node FILE`: a daemon in the foreground.
func runNode() {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	err := func() error {
		cfg, err := config.Load(os.Args[1], config.Options{})
		if err != nil {
			return err
		}
		output, err := logging.Open(cfg.Log, os.Stderr)
		if err != nil {
			return err
		}
		defer output.Close()
		n, err := node.New(cfg, node.Env{Log: output.Logger(), Output: output}, "1.2.3")
		if err != nil {
			return err
		}
		return n.Run(ctx)
	}()
	if err != nil {
		fmt.Fprintln(os.Stderr, "node:", err)
		os.Exit(1)
	}
}

// expectRefusal fails while the port accepts connections. A program that another script starts has a copy of the
// closed socket between its fork and its exec.
func (s *service) expectRefusal() error {
	c, err := net.Dial("tcp", s.at)
	if err != nil {
		return nil
	}
	c.Close()
	return fmt.Errorf("%s still accepts connections", s.at)
}
