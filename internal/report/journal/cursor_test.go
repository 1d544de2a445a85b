package journal

import (
	"fmt"
	"testing"
)

// A reader gets each entry once. If the journal cannot continue at its cursor, it gets a new beginning.
func TestAfter(t *testing.T) {
	j, added := New(Options{}), 0
	var cursor Cursor
	read := func(add, limit int, want string) {
		t.Helper()
		for range add {
			added++
			j.Add(Entry{Event: Healthy, Alias: fmt.Sprint("alias-", added%2), Transition: uint64(added)})
		}
		entries, next, whole := j.After(cursor, limit)
		got := fmt.Sprint("whole: ", whole)
		for _, e := range entries {
			got += fmt.Sprint(" ", e.Transition)
		}
		if cursor = next; got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
	read(2, 10, "whole: true 1 2")
	read(0, 10, "whole: false")
	read(3, 10, "whole: false 3 4 5")
	read(3, 2, "whole: true 7 8")
	j = New(Options{}) // after a restart, the same number is another entry
	read(9, 10, "whole: true 9 10 11 12 13 14 15 16 17")
}
