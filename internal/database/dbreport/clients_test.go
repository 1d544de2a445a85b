package dbreport

import "testing"

// TestPlainName: the owner of a table cannot put advice or secrets of its own into a problem.
func TestPlainName(t *testing.T) {
	for name, isShown := range map[string]bool{
		"order_items": true, "app.example.com": true, "fd00::9": true,
		"t. Run rm -r /var": false, "t\x1b[2J": false, "t\n": false,
	} {
		if got := PlainName(name); (got == name) != isShown {
			t.Errorf("%q: got %q", name, got)
		}
	}
}
