package journal

import "slices"

// Cursor is how far a reader has read a journal. The zero value is before all entries.
type Cursor struct {
	// Edition changes when the numbers of the entries get another meaning, such as with a restart.
	Edition uint64 `json:"edition"`
	Next    int64  `json:"next"`
}

// After returns the entries after a cursor, the oldest first, and the cursor after them. If they are
// more than n, or the journal lacks some of them, it returns what [Journal.Past] does: then whole
// reports that they replace all that the reader has.
func (j *Journal) After(c Cursor, n int) (entries []Entry, next Cursor, whole bool) {
	j.mu.Lock()
	j.noteStep()
	next, topics := Cursor{j.edition, j.next}, j.about("")
	j.mu.Unlock()
	var news []line
	for _, lines := range topics {
		for _, l := range slices.Backward(lines) {
			if l.number < c.Next {
				break
			}
			news = append(news, l)
		}
	}
	if c.Edition != next.Edition || len(news) > n || int64(len(news)) != next.Next-c.Next {
		return j.decode(latest(topics, n)), next, true
	}
	return j.decode(inOrder(news)), next, false
}
