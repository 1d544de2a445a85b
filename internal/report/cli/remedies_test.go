package cli

import (
	"regexp"
	"slices"
	"strings"
	"testing"

	"murakumo/internal/core/problem"
	"murakumo/internal/lib/terminal"
	_ "murakumo/internal/node" // it links all rows
)

var (
	placeholder = regexp.MustCompile(`\{[a-z]+\}`)
	plainWord   = regexp.MustCompile(`^[a-z]+$`)
	// statement matches SQL with a value, up to the end of its clause.
	statement = regexp.MustCompile(`(?:SELECT pg_|SET GLOBAL \w+ =|ALTER SYSTEM RESET|KILL \d).*?(?:[.,] |\.?$| there)`)
)

// remedies returns those of all problems and faults, with arguments that are no words.
func remedies() map[problem.Code]string {
	all := map[problem.Code]string{}
	for _, row := range problem.Table() {
		all[row.Code] = row.Remedy + "\n" + row.Besides
		for _, v := range row.Variants() {
			all[row.Code] += "\n" + v.Remedy + "\n" + v.Besides
		}
	}
	for _, row := range problem.FaultTable() {
		all[row.Code] = row.Remedy
	}
	arguments := strings.NewReplacer("{argument}", " 11", "{record}", "web,10.0.0.1,60,master,100")
	for code, text := range all {
		all[code] = placeholder.ReplaceAllString(arguments.Replace(text), "11")
	}
	return all
}

// TestCommandsInRemedies: what the page offers to copy is a whole command, without words of its sentence.
func TestCommandsInRemedies(t *testing.T) {
	parsed := 0
	for code, remedy := range remedies() {
		commands := terminal.Commands(remedy)
		for _, command := range commands {
			words := strings.Fields(command)
			if len(words) == 1 && words[0] != "11" {
				t.Errorf("%s: %q is only a word", code, command)
			}
			if words[0] != "mrkmctl" || len(words) == 1 {
				continue
			}
			parsed++
			if _, err := parse(words[1:]); err != nil {
				t.Errorf("%s: %q: %v", code, command, err)
			} else if slices.ContainsFunc(words[2:], plainWord.MatchString) {
				t.Errorf("%s: %q has words of the sentence: end the sentence with the command", code, command)
			}
		}
		for line := range strings.SplitSeq(remedy, "\n") {
			for _, sql := range statement.FindAllString(line, -1) {
				sql = strings.TrimRight(strings.TrimSuffix(sql, " there"), "., ")
				if !slices.ContainsFunc(commands, func(command string) bool { return strings.HasSuffix(command, sql) }) {
					t.Errorf("%s: %q is not whole in %q", code, sql, commands)
				}
			}
		}
	}
	if parsed < 30 {
		t.Errorf("the remedies have only %d commands of mrkmctl", parsed)
	}
}

// TestWildcardInRemedies: a shell would replace *.apps by the names of files. Sentences have no quotes.
func TestWildcardInRemedies(t *testing.T) {
	for _, row := range problem.Table() {
		words := problem.Problem{Row: row, Alias: "*.apps"}.Words("srv1", "srv2")
		for _, command := range terminal.Commands(words.Reason, words.Remedy) {
			if strings.Contains(command, " *.apps") {
				t.Errorf("%s: %q lacks quotes", row.Code, command)
			}
		}
		if strings.Contains(words.Title, "'*.apps'") {
			t.Errorf("%s: %q has quotes", row.Code, words.Title)
		}
	}
}
