package roster

import (
	"testing"

	"murakumo/internal/core/catalog"
)

func TestContact(t *testing.T) {
	for name, c := range map[string]struct {
		status catalog.Status
		signs  Signs
		want   Contact
	}{
		"all is well":                       {catalog.Alive, Signs{Heartbeats: Arriving}, 0},
		"only its heartbeats are dropped":   {catalog.Alive, Signs{Heartbeats: Overdue}, 0},
		"it has lost its power":             {catalog.Alive, Signs{Heartbeats: Overdue, Replies: MissedLatest}, Silent},
		"the same, without requests":        {catalog.Alive, Signs{Heartbeats: Overdue, Replies: NotRequested}, Silent},
		"its link is saturated":             {catalog.Alive, Signs{Heartbeats: Arriving, Replies: KeepsMissing}, 0},
		"an unwatched host misses one":      {catalog.Alive, Signs{Replies: MissedLatest}, 0},
		"an unwatched host misses many":     {catalog.Alive, Signs{Replies: KeepsMissing}, Silent},
		"an unwatched host gets no request": {catalog.Alive, Signs{Replies: NotRequested}, 0},
		"it receives nothing":               {catalog.Alive, Signs{IsDeaf: true, Heartbeats: Overdue, Replies: KeepsMissing}, 0},
		"the table has given it up":         {catalog.Dead, Signs{IsDeaf: true, Heartbeats: Arriving}, Deaf},
		"the table knows that it is dead":   {catalog.Dead, Signs{Heartbeats: Overdue, Replies: KeepsMissing}, 0},
		"it has said goodbye":               {catalog.Left, Signs{Heartbeats: Overdue, Replies: NotRequested}, 0},
	} {
		if got := c.signs.Contact(c.status); got != c.want {
			t.Errorf("%s: the contact is %d, want %d", name, got, c.want)
		}
	}
}
