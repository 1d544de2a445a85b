package postgres

// The disk gets the log page by page, so its end can be in the middle of a record, which a crash removes.

// walPage is the size of a page of the log at least, and maxHeader that of its header at most.
const walPage, maxHeader = 1024, 40

// whole returns the end of a record that the disk has, 0 if none is known. end is that of the newest record, and the disk has the
// log up to flushed. A busy primary is always ahead of its disk: then the end that the last look saw counts.
func (c *session) whole(end, flushed uint64) uint64 {
	if end%walPage <= maxHeader { // PostgreSQL names the place after the header
		end -= end % walPage
	}
	before := c.end
	if c.end = end; end <= flushed {
		return end
	} else if before <= flushed {
		return before
	}
	return 0
}
