package survey

import "testing"

func TestIsBefore(t *testing.T) {
	for version, want := range map[string]bool{
		"37f6e20b": true, "12345678": true, "": true, "0.9": true, "0.11": true, "v0.11.5": true,
		"0.12": false, "0.12-rc1": false, "0.12+dirty": false, "0.13-dev.20270105120000.1a2b3c4d": false, "0.100": false, "v1.0.0": false,
	} {
		if got := isBefore(version, "0.12"); got != want {
			t.Errorf("%q is before 0.12: %t, want %t", version, got, want)
		}
	}
}
