package keepalived

import (
	"strings"
	"testing"
)

// An unbalanced brace is one error, and nothing after it is read.
func TestBraces(t *testing.T) {
	instance := instanceWith("")
	for text, want := range map[string]string{
		instance + strings.Repeat("}", 100_000) + "\ninclude more": "f:5: this } closes no block",
		strings.Repeat("}\n", 100_000):                             "f:1: this } closes no block",
		strings.Repeat("a {\n", 100_000):                           "f:51: too many blocks",
		instance + "{\n":                                           "f:5: this { has no statement",
		instance + "vrrp_script s {\n" + instance:                  "f:5: vrrp_script: this block or one within it has no }",
	} {
		statements, remarks := Read(File{"f", []byte(text)}, "", func(string) []File {
			t.Error("it reads on")
			return nil
		})
		if statements != nil || len(remarks) != 1 || !remarks[0].Blocks || !strings.HasPrefix(remarks[0].String(), want) {
			t.Errorf("%.20q: got %.300v, want only %s", text, remarks, want)
		}
	}
	if tr := translateText(instanceWith("authentication {\nauth_pass a}b\n}"), testHost); tr.Remarks != nil {
		t.Errorf("a brace in a password: %v", tr.Remarks)
	}
}
