package agent

import (
	"context"
	"fmt"
	"io"
	"os"
	"os/exec"
	"strings"

	"murakumo/internal/lib/terminal"
)

// Sudo runs this program again as root, with some arguments. The first line of the input is the password
// for sudo, or empty.
func Sudo(ctx context.Context, args []string, in *os.File, out, problems io.Writer) error {
	self, err := os.Executable()
	if err != nil {
		return fmt.Errorf("find the program itself: %w", err)
	}
	sudo := func(input io.Reader, args ...string) error {
		cmd := exec.CommandContext(ctx, "sudo", args...)
		cmd.Stdin, cmd.Stdout, cmd.Stderr = input, out, problems
		cmd.Env = append(os.Environ(), "LC_ALL=C") // the operator's side reads its refusal
		if err := cmd.Run(); err != nil {
			return fmt.Errorf("sudo: %w", err)
		}
		return nil
	}
	password, err := terminal.ReadLine(in, false)
	if err == nil && password != "" {
		err = sudo(strings.NewReader(password+"\n"), "--stdin", "--prompt=", "--validate")
	}
	if err != nil {
		return err
	}
	return sudo(in, append([]string{"--non-interactive", "--", self}, args...)...)
}
