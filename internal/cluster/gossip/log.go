package gossip

import (
	"log"
	"log/slog"
	"strings"

	"murakumo/internal/core/problem"
	"murakumo/internal/lib/loglimit"
)

// memberlistLog returns memberlist's logger. isUnsettled reports whether this host is cut off, or was so a moment ago.
func memberlistLog(l, minute loglimit.Logger, isUnsettled func() bool) *log.Logger {
	return log.New(libraryLines{l, minute, isUnsettled}, "", 0)
}

// libraryLines parses memberlist's lines: "[ERR] memberlist: text".
type libraryLines struct {
	l, minute   loglimit.Logger
	isUnsettled func() bool
}

// maxLine bounds a line of memberlist's, which may quote what a peer sent.
const maxLine = 400

func (w libraryLines) Write(p []byte) (int, error) {
	level, text := splitLine(string(p))
	_, reason, unsent := strings.Cut(text, "sendto: ") // the system call
	switch {
	case strings.Contains(text, "without encryption"): // the gate encrypts
	case w.isUnsettled(): // this host has the fault, not those that it names
		w.l.Limited(slog.LevelDebug, kindOf(text), text)
	case unsent:
		reason, _, _ = strings.Cut(reason, " from=")
		w.minute.Limited(slog.LevelWarn, reason, "gossip: packets to other nodes cannot leave this host", "error", reason,
			"hint", "look at its routes and its firewall; mrkmctl doctor names the nodes", "problem", problem.Deaf.Code)
	case strings.HasPrefix(text, "Suspect "), strings.HasPrefix(text, "Failed fallback TCP ping"): // each second while a node is silent
		w.minute.Limited(slog.LevelInfo, text, text)
	default:
		w.l.Limited(level, kindOf(text), text)
	}
	return len(p), nil
}

var levels = map[string]slog.Level{
	"[DEBUG]": slog.LevelDebug, "[INFO]": slog.LevelInfo, "[WARN]": slog.LevelWarn, "[ERR]": slog.LevelError, "[ERROR]": slog.LevelError,
}

// splitLine returns the level and the text of a line of memberlist's.
func splitLine(line string) (slog.Level, string) {
	line = strings.TrimSpace(line)
	prefix, text, _ := strings.Cut(line, " ")
	level, found := levels[prefix]
	if !found {
		level, text = slog.LevelWarn, line // all lines without a level are about failures
	}
	text = strings.TrimPrefix(text, "memberlist: ")
	// Routine after a restart; "node lost" follows, or the node responds after all.
	if strings.HasPrefix(text, "Refuting ") || strings.HasPrefix(text, "Marking ") {
		level = slog.LevelDebug
	}
	if len(text) > maxLine {
		text = text[:maxLine] + "…"
	}
	return level, strings.ToValidUTF8(text, "?")
}

// kindOf returns the first words of a line. What a peer may have written comes later.
func kindOf(text string) string {
	words := strings.Fields(text)
	return strings.Join(words[:min(len(words), 3)], " ")
}
