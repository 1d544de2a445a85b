package process

import (
	"fmt"
	"io"
	"os"
	"os/exec"
	"syscall"

	"murakumo/internal/lib/program"
)

// sink is a process that discards the output of what a program has left behind. A write to a pipe
// without a reader would kill such a service, and a file would grow without a limit. The sink
// outlives this process, and ends when the last writer does.
//
// A shell starts it after takeOver or the death of this process, and exits. So it is a child of
// the first process, which collects its status, and costs this one no thread and no descriptor.
type sink struct {
	cmd   *exec.Cmd
	input io.WriteCloser
}

// sinkScripts has the script of a sink for one pipe, and for two.
var sinkScripts = map[int]string{
	1: "read line; cat <&3 &",
	2: "read line; cat <&3 & cat <&4 &",
}

func startSink(pipes []*os.File) (*sink, error) {
	cmd := exec.Command("/bin/sh", "-c", sinkScripts[len(pipes)])
	cmd.Dir = "/"
	cmd.Env = []string{"PATH=" + program.Path}
	cmd.SysProcAttr = &syscall.SysProcAttr{Setsid: true}
	defer func() { closeAll(cmd.ExtraFiles) }()
	for _, pipe := range pipes {
		own, err := reopen(pipe)
		if err != nil {
			return nil, err
		}
		cmd.ExtraFiles = append(cmd.ExtraFiles, own)
	}
	input, err := cmd.StdinPipe()
	if err == nil {
		err = cmd.Start()
	}
	if err != nil {
		return nil, err
	}
	return &sink{cmd, input}, nil
}

// reopen opens a pipe a second time. The reads of cat must block and ours must not, and a duplicate
// would share that mode.
func reopen(pipe *os.File) (*os.File, error) {
	raw, err := pipe.SyscallConn()
	if err != nil {
		return nil, err
	}
	var path string
	if err := raw.Control(func(fd uintptr) { path = fmt.Sprintf("/proc/self/fd/%d", fd) }); err != nil {
		return nil, err
	}
	return os.Open(path)
}

// takeOver lets the sink read, and waits until its shell has exited.
func (s *sink) takeOver() error {
	_, _ = io.WriteString(s.input, "\n") // it fails only if the shell has died, which Wait reports
	return s.cmd.Wait()
}

// dismiss ends a sink that is not needed. It can fail only if the sink has ended already.
func (s *sink) dismiss() {
	_ = s.cmd.Process.Kill()
	_ = s.cmd.Wait()
}
