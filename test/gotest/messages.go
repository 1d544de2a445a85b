package main

import (
	"fmt"
	"regexp"
	"slices"
	"strings"
)

// message matches what one call of t.Log, t.Error or t.Fatal has printed: its place in the source,
// the first line, and the others.
var message = regexp.MustCompile(`(?m)^ +(\w+\.go:\d+): (.{0,300}).*\n((?: {8}.*\n)*)`)

// The groups of a match of message.
const (
	place = iota + 1
	firstLine
	body
)

const (
	// maxMessages is how many messages of a failed test the summary repeats.
	maxMessages = 8
	// maxBody is the size up to which it repeats a message whole. A longer one is the log of a host or server.
	maxBody = 600
)

// lastMessages returns the last messages of a test. The reason for a failure is among them, without the logs that
// follow it. A CI that keeps only the end of the output would otherwise lose it.
func lastMessages(test, output string) string {
	found := message.FindAllStringSubmatch(output, -1)
	if len(found) == 0 {
		return ""
	}
	// A loop that logs the state of each host counts once, or a large cluster would displace the reason.
	found = slices.CompactFunc(found, areLogsOfOneLoop)
	var text strings.Builder
	fmt.Fprintf(&text, "%s ended with:\n", test)
	for _, match := range found[max(0, len(found)-maxMessages):] {
		fmt.Fprintf(&text, "    %s: %s\n", match[place], match[firstLine])
		if !isLog(match) {
			text.WriteString(match[body])
		}
	}
	return text.String()
}

func isLog(match []string) bool { return len(match[body]) > maxBody }

func areLogsOfOneLoop(a, b []string) bool { return a[place] == b[place] && isLog(a) && isLog(b) }
