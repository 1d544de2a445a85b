package apply

import (
	"bufio"
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os/exec"
	"strings"
	"sync"
	"time"

	"murakumo/internal/report/apply/agent"
)

// Link is the connection to the agent of a host.
type Link interface {
	// Ask sends a request. After an error, it was perhaps done.
	Ask(ctx context.Context, r agent.Request) (agent.Reply, error)
	Close()
}

// process is a Link over a program: ssh, or the agent itself.
type process struct {
	cmd     *exec.Cmd
	in      io.WriteCloser
	writing sync.Mutex
	stderr  bytes.Buffer
	replies chan agent.Reply // closed when the program has ended
	end     context.CancelFunc
	owner   sync.WaitGroup
}

// endedError has what a program printed before it ended.
type endedError struct {
	status int
	output string
}

func (e *endedError) Error() string {
	if e.output == "" {
		return fmt.Sprintf("the connection has ended with the status %d", e.status)
	}
	return e.output
}

// start runs a program, and waits for the first reply of the agent. password is for sudo.
func start(ctx context.Context, argv []string, password string) (*process, error) {
	alive, end := context.WithCancel(context.WithoutCancel(ctx))
	p := &process{cmd: exec.CommandContext(alive, argv[0], argv[1:]...), replies: make(chan agent.Reply, 1), end: end}
	in, err := p.cmd.StdinPipe()
	out, printed := io.Pipe()
	p.in, p.cmd.Stdout, p.cmd.Stderr = in, printed, &p.stderr
	// The agent ends with its input. A master connection of ssh can keep the pipes open.
	p.cmd.Cancel, p.cmd.WaitDelay = func() error { return in.Close() }, 2*time.Second
	if err == nil {
		err = p.cmd.Start()
	}
	if err != nil {
		end()
		return nil, err
	}
	p.owner.Go(func() { _ = p.cmd.Wait(); printed.Close() }) // receive reads the status
	p.owner.Go(func() { p.read(alive, out) })
	p.send([]byte(password))
	p.owner.Go(func() { p.beat(alive) })
	first, err := p.receive(ctx)
	if err == nil && first.Protocol != agent.Protocol {
		err = errors.New("it has another release of Murakumo: upgrade all hosts first")
	}
	if err != nil {
		p.Close()
		return nil, err
	}
	return p, nil
}

// read passes on the replies until the program has ended.
func (p *process) read(alive context.Context, out io.Reader) {
	defer close(p.replies)
	for lines := bufio.NewReader(out); ; {
		line, err := lines.ReadString('\n')
		if err != nil {
			return
		}
		var reply agent.Reply
		if i := strings.Index(line, agent.Marker); i < 0 {
			continue
		} else if err := json.Unmarshal([]byte(line[i:]), &reply); err != nil {
			reply.Error = "read the reply: " + err.Error()
		}
		select {
		case p.replies <- reply:
		case <-alive.Done():
		}
	}
}

func (p *process) beat(alive context.Context) {
	for {
		select {
		case <-alive.Done():
			return
		case <-time.After(agent.Heartbeat):
			p.send(nil)
		}
	}
}

// send writes a line. If that fails, the program has ended, and receive returns why.
func (p *process) send(line []byte) {
	p.writing.Lock()
	defer p.writing.Unlock()
	_, _ = p.in.Write(append(line, '\n'))
}

func (p *process) receive(ctx context.Context) (agent.Reply, error) {
	select {
	case <-ctx.Done():
		return agent.Reply{}, ctx.Err()
	case reply, ok := <-p.replies:
		switch {
		case !ok:
			lines := strings.FieldsFunc(p.stderr.String(), func(c rune) bool { return c == '\n' || c == '\r' })
			return reply, &endedError{p.cmd.ProcessState.ExitCode(), strings.Join(lines[max(0, len(lines)-3):], "; ")}
		case reply.Error != "":
			return reply, errors.New(reply.Error)
		}
		return reply, nil
	}
}

func (p *process) Ask(ctx context.Context, r agent.Request) (agent.Reply, error) {
	line, err := json.Marshal(r)
	if err != nil {
		return agent.Reply{}, err
	}
	p.send(line)
	return p.receive(ctx)
}

func (p *process) Close() {
	p.end()
	p.owner.Wait()
}
