package postgres

import (
	"bytes"
	"fmt"
	"os/exec"
	"path/filepath"
)

// runWithProgress runs pg_basebackup or pg_rewind, and reports its progress. An error includes the
// last line that is not a progress line.
func runWithProgress(cmd *exec.Cmd, report func(done, total uint64)) error {
	out := &progressLines{advance: report}
	cmd.Args = append(cmd.Args, "--progress")
	cmd.Stdout, cmd.Stderr = out, out
	if err := cmd.Run(); err != nil {
		_, _ = out.Write([]byte("\n")) // the last line may have no end
		return fmt.Errorf("%s: %w: %s", filepath.Base(cmd.Path), err, out.last)
	}
	return nil
}

// progressLines parses the output of pg_basebackup and pg_rewind. Each second, there is a line such
// as "1200/48000 kB (2%), 0/1 tablespace".
type progressLines struct {
	advance func(done, total uint64)
	rest    []byte // the incomplete line so far
	last    string
}

// maxLine is how much of a line is kept. The programs pass on the text of a server.
const maxLine = 16 << 10

func (p *progressLines) Write(text []byte) (int, error) {
	for part := range bytes.Lines(text) {
		p.rest = append(p.rest, part[:min(len(part), maxLine-len(p.rest))]...)
		if part[len(part)-1] != '\n' {
			break
		}
		line := string(bytes.TrimSpace(p.rest))
		var done, total uint64
		if _, err := fmt.Sscanf(line, "%d/%d kB", &done, &total); err == nil {
			p.advance(done<<10, total<<10)
		} else if line != "" {
			p.last = line
		}
		p.rest = p.rest[:0]
	}
	return len(text), nil
}
