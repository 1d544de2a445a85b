package terminal

import (
	"regexp"
	"slices"
	"strings"
)

// This file finds the commands in sentences, so that no line break falls into one, and the page
// can set them as code. People paste them, so a test in package cli checks those of all remedies.
//
// A remedy is plain text in the API, in stored data of 0.12, and in the rows that hosts of 0.12
// send. Nothing there marks a command, so this file has to read our own sentences.

// commandStart matches a program that our sentences name, or the words that introduce any other one.
var commandStart = regexp.MustCompile(`\b[Rr]un(?: there| here| on [\w .-]{1,40}\w)?: ()|(?:^|[ (])()` +
	`(?:mrkmctl|systemctl \w+|journalctl|redis-cli|redis-check-aof|ip (?:addr|route|rule|link)|ss -\w+|kill -\w+|murakumo init|` +
	`ALTER SYSTEM [A-Z]+|KILL \d+|SELECT pg_\w+|SET GLOBAL [a-z]+_\w+)\b`)

// commandEnd matches the punctuation of the sentence, or a word with which the sentence goes on.
var commandEnd = regexp.MustCompile(`[.,;:)]+(?:\s|$)| \(|` +
	` (?:added|and|before|for|has|in|lists|looks|on|or|says|shows|tests|that|there|to|with)\b(?:[.,;:]?\s|[.,;:]?$)`)

// nextStatement matches the semicolon between two statements of SQL.
var nextStatement = regexp.MustCompile(`^; [A-Z]{3,} `)

// commandLength returns the length of the command with which a text begins. It ends with its line at the latest.
func commandLength(text string) int {
	line, _, _ := strings.Cut(text, "\n")
	for from := 0; ; {
		found := commandEnd.FindStringIndex(line[from:])
		if found == nil {
			return len(line)
		}
		end := from + found[0]
		if !isOpen(line[:end]) && !nextStatement.MatchString(line[end:]) {
			return end
		}
		from = end + 1
	}
}

// isOpen reports whether the beginning of a command ends within parentheses or quotes.
func isOpen(command string) bool {
	inQuotes := strings.Count(command, "'")%2 == 1 || strings.Count(command, `"`)%2 == 1
	return inQuotes || strings.Count(command, "(") > strings.Count(command, ")")
}

// commandSpans returns the first byte of each command in a text, and the byte after it.
func commandSpans(text string) (all [][2]int) {
	for from := 0; ; {
		found := commandStart.FindStringSubmatchIndex(text[from:])
		if found == nil {
			return all
		}
		begin := from + max(found[2], found[4])
		end := begin + commandLength(text[begin:])
		if end > begin {
			all = append(all, [2]int{begin, end})
		}
		from = max(end, from+found[1])
	}
}

// ReplaceCommands returns a text in which replace has changed each command.
func ReplaceCommands(text string, replace func(command string) string) string {
	for _, span := range slices.Backward(commandSpans(text)) {
		text = text[:span[0]] + replace(text[span[0]:span[1]]) + text[span[1]:]
	}
	return text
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
