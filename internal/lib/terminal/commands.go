package terminal

import (
	"regexp"
	"slices"
	"strings"
)

// This file finds the commands in sentences, so that no line break falls into one, and the page
// can set them as code. Where it errs, it takes too many words for a command, which is harmless.

// commandStart matches a program that our sentences name, or the words that introduce any other one.
var commandStart = regexp.MustCompile(`\b[Rr]un(?: there| here| on [\w .-]{1,40}\w)?: ()|(?:^|[ (])()` +
	`(?:mrkmctl|systemctl|journalctl|redis-cli|redis-check-aof|ip (?:addr|route|rule|link)|ss -\w+|kill -\w+|murakumo init|ALTER SYSTEM|KILL)\b`)

// commandEnd matches the punctuation of the sentence, or a word with which the sentence goes on.
var commandEnd = regexp.MustCompile(`[.,;:)]+(?:\s|$)|\n| \(|` +
	` (?:added|and|before|for|has|in|lists|looks|on|or|says|shows|tests|that|there|to|with)\b(?:[.,;:]?\s|[.,;:]?$)`)

// commandSpans returns the first byte of each command in a text, and the byte after it.
func commandSpans(text string) (all [][2]int) {
	for from := 0; ; {
		found := commandStart.FindStringSubmatchIndex(text[from:])
		if found == nil {
			return all
		}
		begin, end := from+max(found[2], found[4]), len(text)
		if rest := commandEnd.FindStringIndex(text[begin:]); rest != nil {
			end = begin + rest[0]
		}
		if end > begin {
			all = append(all, [2]int{begin, end})
		}
		from = max(end, from+found[1])
	}
}

// Commands returns the commands that some sentences name, each once.
func Commands(sentences ...string) (all []string) {
	text := strings.Join(sentences, "\n")
	for _, span := range commandSpans(text) {
		if command := text[span[0]:span[1]]; !slices.Contains(all, command) {
			all = append(all, command)
		}
	}
	return all
}
