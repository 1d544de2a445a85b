package apply

import (
	"context"
	"errors"
	"fmt"
	"os"
	"regexp"
	"strings"
	"sync"

	"murakumo/internal/report/apply/agent"
	"murakumo/internal/report/apply/plan"
)

// SSH reaches agents with the operator's own ssh, so their configuration, keys and known hosts apply.
type SSH struct {
	// Local is the command of the agent on this host.
	Local []string
	// User logs in; "": ssh decides.
	User string
	// Password asks the operator; nil: there is no terminal.
	Password func(question string) (string, error)

	terminal sync.Mutex // held while a person is asked; guards password
	password string
}

// Dial starts the agent of a host, or of this one if the host is the zero value. All hosts can be dialled at
// once. Those whose ssh or sudo has a question then get the terminal, one after the other.
func (s *SSH) Dial(ctx context.Context, h plan.Host) (Link, error) {
	a := attempt{host: h, destination: destination(h)}
	p, err := s.start(ctx, a)
	if endedWith(err, "Could not resolve hostname") {
		a.destination = h.Address.String()
		p, err = s.start(ctx, a)
	}
	if s.Password != nil && endedWith(err, unknownHost, denied, needsPassword) {
		p, err = s.startWithPerson(ctx, a, err)
	}
	if err != nil {
		return nil, explain(err)
	}
	return p, nil
}

// plainName matches the names that are safe in the ProxyCommand of an operator. Each host chooses its own.
var plainName = regexp.MustCompile(`^[a-z0-9][a-z0-9._-]*$`)

func destination(h plan.Host) string {
	if plainName.MatchString(h.Name) {
		return h.Name
	}
	return h.Address.String()
}

// The words of ssh and sudo.
const (
	unknownHost   = "Host key verification failed"
	denied        = "Permission denied ("
	needsPassword = " is required"
)

// attempt is one way to start an agent.
type attempt struct {
	host                  plan.Host
	destination, password string
	mayAsk                bool // ssh may use the terminal
}

func (s *SSH) start(ctx context.Context, a attempt) (*process, error) {
	if !a.host.Address.IsValid() {
		return start(ctx, s.Local, a.password)
	}
	argv := []string{"ssh", "-T", "-o", "ConnectTimeout=10", "-o", "ServerAliveInterval=5", "-o", "ServerAliveCountMax=4"}
	if !a.mayAsk {
		argv = append(argv, "-o", "BatchMode=yes")
	}
	if s.User != "" {
		argv = append(argv, "-l", s.User)
	}
	return start(ctx, append(argv, "--", a.destination, "mrkmctl", agent.Command), a.password)
}

// startWithPerson repeats an attempt that has failed with err. It asks for the password of sudo once for all hosts.
func (s *SSH) startWithPerson(ctx context.Context, a attempt, err error) (p *process, _ error) {
	s.terminal.Lock()
	defer s.terminal.Unlock()
	a.mayAsk = true
	if !endedWith(err, needsPassword) {
		p, err = s.start(ctx, a)
	}
	if !endedWith(err, needsPassword) {
		return p, err
	}
	if s.password == "" {
		if s.password, err = s.Password("Your password for sudo:"); err != nil {
			return nil, err
		}
	}
	a.password = s.password
	return s.start(ctx, a)
}

func endedWith(err error, words ...string) bool {
	ended, ok := errors.AsType[*endedError](err)
	for _, w := range words {
		if ok && strings.Contains(ended.output, w) {
			return true
		}
	}
	return false
}

// explain adds what to do.
func explain(err error) error {
	switch {
	case endedWith(err, "unknown command", "unexpected argument"):
		return errors.New("it has a release of Murakumo before 0.12: upgrade it first")
	case endedWith(err, denied, unknownHost) && os.Geteuid() == 0 && os.Getenv("SUDO_USER") != "":
		return fmt.Errorf("%w Under sudo, ssh lacks your agent, keys and known hosts: run this command without sudo", err)
	case endedWith(err, denied):
		return fmt.Errorf("%w To log in as another user, add --ssh-user", err)
	case endedWith(err, unknownHost):
		return fmt.Errorf("%w Log in there once with ssh, and compare its key", err)
	case endedWith(err, needsPassword):
		return fmt.Errorf("%w. Use a terminal, or allow mrkmctl apply-host without a password", err)
	}
	return err
}
