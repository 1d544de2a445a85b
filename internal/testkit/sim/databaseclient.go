package sim

import (
	"fmt"
	"net/netip"
	"slices"
	"time"

	"murakumo/internal/database/modelserver"
)

const (
	// writeEvery is the time between two transactions of the client.
	writeEvery = time.Second
	// logReserve is how many entries of a log the client leaves to promotions and test commits.
	logReserve = 30
)

// client writes at the virtual IP of the database, which it reaches in each partition. It
// remembers its confirmed commits, and looks for them on each primary.
type client struct {
	wroteAt   time.Time
	waiting   []commit // for their confirmations
	confirmed []commit // the oldest first
	lost      []string // one line for each confirmed commit that a primary lacked
	// unpromoted are the replicas that a story has made writable. They are no primaries until that has ended.
	unpromoted map[int]bool
}

// commit is a transaction of the client.
type commit struct {
	modelserver.Entry
	offset    int // of its end
	host, run int // of the server: the connection ends with that run
	began     time.Time
	waited    time.Duration // for its confirmation
}

// isIn reports whether a log has the transaction.
func (c commit) isIn(log *modelserver.Log) bool {
	return c.offset <= log.Len && log.Entries[c.offset-1] == c.Entry
}

// write begins a transaction on each primary at the alias, if the next one is due.
func (c *client) write(servers *modelserver.Cluster, atAlias []netip.Addr) {
	if time.Since(c.wroteAt) < writeEvery {
		return
	}
	for _, addr := range atAlias {
		host := modelserver.HostOf(addr)
		s := servers.Servers[host]
		if !s.IsWritable() || s.Hung || s.Log.Len >= modelserver.MaxLog-logReserve {
			continue
		}
		servers.Write(host)
		c.wroteAt = time.Now()
		c.waiting = append(c.waiting, commit{
			Entry: s.Log.Entries[s.Log.Len-1], offset: s.Log.Len, host: host, run: s.Run, began: c.wroteAt,
		})
	}
}

// collect takes the confirmations of a primary.
func (c *client) collect(host int, s *modelserver.Server) {
	var waiting []commit
	for _, w := range c.waiting {
		if w.host == host && w.run == s.Run && w.offset <= s.Confirmed {
			w.waited = time.Since(w.began)
			c.confirmed = append(c.confirmed, w)
		} else {
			waiting = append(waiting, w)
		}
	}
	c.waiting = waiting
}

// judge looks for each confirmed commit on each primary. A primary of an earlier timeline need not
// have it: that server was replaced, and only does not know it yet.
func (c *client) judge(servers *modelserver.Cluster) {
	for host, s := range servers.Servers {
		if !s.IsWritable() {
			delete(c.unpromoted, host)
		}
		if !s.IsWritable() || c.unpromoted[host] {
			continue
		}
		c.confirmed = slices.DeleteFunc(c.confirmed, func(w commit) bool {
			isLost := w.Timeline <= s.Log.Timeline() && !w.isIn(&s.Log)
			if isLost {
				c.lost = append(c.lost, fmt.Sprintf("the primary %v lacks the commit of %s that %v has confirmed",
					modelserver.Addr(host), w.began.Format("15:04:05.000"), modelserver.Addr(w.host)))
			}
			return isLost
		})
	}
}

// Confirmers returns the hosts that have confirmed a commit that the client began since a time.
func (d *Database) Confirmers(since time.Time) (hosts []netip.Addr) {
	d.mu.Lock()
	defer d.mu.Unlock()
	for _, w := range d.client.confirmed {
		if addr := modelserver.Addr(w.host); !w.began.Before(since) && !slices.Contains(hosts, addr) {
			hosts = append(hosts, addr)
		}
	}
	return hosts
}

// LongestWait returns the longest time that a confirmed commit has taken, of those that the client began since a time.
func (d *Database) LongestWait(since time.Time) (longest time.Duration) {
	d.mu.Lock()
	defer d.mu.Unlock()
	for _, w := range d.client.confirmed {
		if !w.began.Before(since) {
			longest = max(longest, w.waited)
		}
	}
	return longest
}

// TakeLost returns a line for each confirmed commit that a primary has lacked, and forgets them.
// A story calls it only where the manual allows a loss: after accept-loss, after promote with lost
// hosts, and with synchronous: 0.
func (d *Database) TakeLost() []string {
	d.mu.Lock()
	defer d.mu.Unlock()
	lost := d.client.lost
	d.client.lost = nil
	return lost
}
