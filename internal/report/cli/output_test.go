package cli

import (
	"bytes"
	"testing"
)

// Text from servers, such as the name in a certificate, cannot control the terminal.
func TestNoControlCharacters(t *testing.T) {
	const text = "web: bad: valid for \x1b]0;title\a\r\u009b2J\x7f, not x\n\tmore\n"
	const want = `web: bad: valid for \u001b]0;title\u0007\u000d\u009b2J\u007f, not x` + "\n\tmore\n"
	var out, err bytes.Buffer
	o := output{&out, &err}
	if o.print(text) != nil || o.note(text) != nil || out.String() != want || err.String() != want+"\n" {
		t.Errorf("%q and %q, want %q", &out, &err, want)
	}
	out.Reset()
	if o.printJSON(map[string]string{"error": "\u009b2J"}) != nil || out.String() != "{\n  \"error\": \"\\u009b2J\"\n}\n" {
		t.Errorf("%q", &out)
	}
}
