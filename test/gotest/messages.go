package main

import (
	"fmt"
	"regexp"
	"strings"
)

// message matches the first line of what t.Log, t.Error or t.Fatal has printed.
var message = regexp.MustCompile(`(?m)^ +(\w+\.go:\d+: .{0,300})`)

// maxMessages is how many messages of a failed test the summary repeats.
const maxMessages = 15

// lastMessages returns the first line of the last messages of a test. The reason for a failure is among them, without the
// logs of hosts and servers that follow it. A CI that keeps only the end of the output would otherwise lose it.
func lastMessages(test, output string) string {
	found := message.FindAllStringSubmatch(output, -1)
	if len(found) == 0 {
		return ""
	}
	var text strings.Builder
	fmt.Fprintf(&text, "%s ended with:\n", test)
	for _, match := range found[max(0, len(found)-maxMessages):] {
		fmt.Fprintf(&text, "    %s\n", match[1])
	}
	return text.String()
}
