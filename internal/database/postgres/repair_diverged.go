package postgres

import (
	"bufio"
	"cmp"
	"context"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"time"

	"murakumo/internal/database"
	"murakumo/internal/database/service"
	"murakumo/internal/lib/shell"
)

// This file describes and keeps the transactions that a repair removes.

// messagesTimeout is how much longer pg_waldump may take for messages than for transactions. It
// prints their text, too: a minute for one of 300 MB.
const messagesTimeout = 5 * time.Second

// removal describes the transactions that a repair removes. It is zero if there are none.
type removal struct {
	// count is at least 1 if they cannot be counted, so that the metric shows the repair.
	count int
	what  string
	// countError is why they cannot be counted, or nil.
	countError error
}

// describeDiverged counts and describes the transactions of this host that a primary lacks.
func (rp *repairer) describeDiverged(ctx context.Context, own, primary database.History) removal {
	var times []string
	var countError error
	most := "" // the count can include the daemon's own commits
	for _, from := range divergence(own, primary) {
		began := time.Now()
		transactions, err := rp.dumpWAL(ctx, "Transaction", from)
		countError = cmp.Or(countError, err)
		limited, cancel := context.WithTimeout(ctx, 2*time.Since(began)+messagesTimeout)
		messages, err := rp.dumpWAL(limited, "LogicalMessage", from)
		cancel()
		if err != nil {
			most = "at most "
		}
		times = append(times, commits(transactions, messages)...)
	}
	switch {
	case countError != nil:
		return removal{count: max(len(times), 1), what: "an unknown number of transactions", countError: countError}
	case len(times) == 0:
		return removal{}
	case len(times) == 1:
		return removal{count: 1, what: fmt.Sprintf("%s1 transaction, of %s", most, times[0])}
	}
	return removal{count: len(times), what: fmt.Sprintf("%s%d transactions since %s", most, len(times), times[0])}
}

// divergence returns where this host's history left the primary's, and where each of its later
// timelines began.
func divergence(own, primary database.History) (begins []database.Position) {
	history := append(slices.Clone(own.Forks), own.Position)
	other := append(slices.Clone(primary.Forks), primary.Position)
	for i, f := range slices.Backward(history) {
		n := slices.IndexFunc(other, func(p database.Position) bool { return p.Timeline == f.Timeline })
		if n >= 0 {
			if other[n].Offset < f.Offset { // otherwise the primary has all of this timeline that is here
				begins = slices.Insert(begins, 0, other[n])
			}
			return begins
		}
		if i > 0 {
			begins = slices.Insert(begins, 0, database.Position{Timeline: f.Timeline, Offset: history[i-1].Offset})
		}
	}
	return begins
}

// saveDivergedWAL keeps the history files, and the WAL of the stopped server since it diverged from
// the primary. It returns the command that reads this WAL, or "" if there is none. pg_rewind fails
// if there is none or a part is missing: then a copy keeps all data.
func (rp *repairer) saveDivergedWAL(own, primary database.History) (read string, err error) {
	begins := divergence(own, primary)
	if len(begins) == 0 {
		return "", nil
	}
	fork := begins[0]
	var files []string
	var kept string
	err = rp.data.Owner.Do(func() (err error) {
		files, err = walFilesSince(rp.data.walDir(), fork.Offset)
		return err
	})
	if err == nil {
		kept, err = rp.data.KeepFiles(fmt.Sprintf("%d-%X-%X", own.Timeline, fork.Offset, own.Offset), files)
	}
	if err != nil {
		return "", fmt.Errorf("nothing was removed, because their WAL cannot be kept: %w", err)
	}
	command := fmt.Sprintf("pg_waldump -t %d -s %s", fork.Timeline, lsn(fork.Offset))
	rp.opts.Log.Info("database: the WAL that a repair removes was kept", "alias", rp.opts.Alias, "directory", kept, "command", command)
	return fmt.Sprintf("%s in %s, as the user %s", command, shell.Shown(kept), rp.data.Owner.Name), nil
}

// walFilesSince returns the history files in a directory, and the WAL files of all timelines that
// end after an offset.
func walFilesSince(dir string, offset uint64) (files []string, err error) {
	entries, err := os.ReadDir(dir)
	if err != nil {
		return nil, err
	}
	for _, x := range entries {
		file := filepath.Join(dir, x.Name())
		info, err := os.Stat(file)
		if err != nil {
			return nil, err
		}
		size := uint64(info.Size())
		var timeline, high, low uint64
		if n, _ := fmt.Sscanf(x.Name(), "%8X%8X%8X", &timeline, &high, &low); n == 3 { // also with .partial
			if begin := high<<32 + low*size; begin+size > offset && !isRecycled(file, begin) {
				files = append(files, file)
			}
		} else if strings.HasSuffix(file, ".history") && size > 0 {
			files = append(files, file)
		}
	}
	return files, nil
}

// isRecycled reports whether a WAL segment only waits to be reused: its first page does not match
// its name.
func isRecycled(file string, begin uint64) bool {
	offset, err := pageAt(file, 0)
	return err == nil && offset != begin
}

// endOfWAL matches the errors with which pg_waldump ends when it has read all records.
var endOfWAL = regexp.MustCompile(
	`(?m)^pg_waldump: (error|fatal): (error in WAL record at|could not find a valid record after) `)

// dumpWAL returns what pg_waldump prints about one kind of records, without the ends of long lines.
// After an error, that may not be all.
func (rp *repairer) dumpWAL(ctx context.Context, kind string, from database.Position) (string, error) {
	cmd := rp.install.command(ctx, "pg_waldump", "-p", rp.data.Path+"/pg_wal", "-t", fmt.Sprint(from.Timeline),
		"--rmgr="+kind, "-s", lsn(from.Offset))
	var log strings.Builder
	cmd.Stderr = &log
	out, err := cmd.StdoutPipe()
	if err == nil {
		err = cmd.Start()
	}
	if err != nil {
		return "", err
	}
	lines := truncateLines(out)
	if err := cmd.Wait(); err != nil && !endOfWAL.MatchString(log.String()) {
		return lines, fmt.Errorf("pg_waldump: %w: %s", err, service.LastLine(log.String()))
	}
	return lines, nil
}

// truncateLines returns the first part of each line.
func truncateLines(text io.Reader) string {
	var lines strings.Builder
	in := bufio.NewReader(text)
	for inside := false; ; {
		part, more, err := in.ReadLine()
		if err != nil {
			return lines.String()
		}
		if !inside {
			lines.Write(part)
			lines.WriteByte('\n')
		}
		inside = more
	}
}

// commits returns the times of the commits in the output of pg_waldump, without the daemon's own.
// The daemon commits empty messages to test whether the server and its replicas still write.
func commits(transactions, messages string) (times []string) {
	number := func(line string) string {
		_, after, _ := strings.Cut(line, "tx:")
		before, _, _ := strings.Cut(after, ",")
		return strings.TrimSpace(before)
	}
	daemon := map[string]bool{}
	for line := range strings.Lines(messages) {
		// PostgreSQL 13 prints only the size.
		if strings.Contains(line, `prefix "murakumo"`) || strings.Contains(line, "message size 0 bytes") {
			daemon[number(line)] = true
		}
	}
	for line := range strings.Lines(transactions) {
		if _, commit, ok := strings.Cut(line, "desc: COMMIT "); ok && !daemon[number(line)] {
			time, _, _ := strings.Cut(commit, ".")
			times = append(times, time)
		}
	}
	return times
}
