package main

import (
	"fmt"
	"regexp"
	"strings"
)

// message matches what one call of t.Log, t.Error or t.Fatal has printed: the first line, and the others.
var message = regexp.MustCompile(`(?m)^ +(\w+\.go:\d+: .{0,300}).*\n((?: {8}.*\n)*)`)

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
	var text strings.Builder
	fmt.Fprintf(&text, "%s ended with:\n", test)
	for _, match := range found[max(0, len(found)-maxMessages):] {
		fmt.Fprintf(&text, "    %s\n", match[1])
		if body := match[2]; len(body) <= maxBody {
			text.WriteString(body)
		}
	}
	return text.String()
}
