package mysql

import (
	"cmp"
	"encoding/json"
	"net/netip"
	"path/filepath"
	"slices"
	"sync"

	"murakumo/internal/database"
	"murakumo/internal/database/datadir"
	"murakumo/internal/lib/textfile"
)

// promotion is a row of the table murakumo.promotion.
type promotion struct {
	Timeline uint64 `json:"timeline"`
	Offset   uint64 `json:"place"` // of the previous timeline, when this one began
	Host     string `json:"host"`  // "" if an earlier primary is unknown
}

// newest returns the last of ascending promotions, or zero.
func newest(rows []promotion) promotion {
	if len(rows) == 0 {
		return promotion{}
	}
	return rows[len(rows)-1]
}

// mergePromotions returns the rows of the table and of the file, in ascending order. Up to its newest
// timeline, the file decides which forks there were: the table can be from a dump with abandoned
// timelines. The table adds hosts, later timelines, and timeline 1, which begins at no fork.
func mergePromotions(table, file []promotion) []promotion {
	isForeign := func(row promotion) bool {
		isSameFork := func(p promotion) bool { return p.Timeline == row.Timeline && p.Offset == row.Offset }
		return row.Timeline > 1 && row.Timeline <= newest(file).Timeline && !slices.ContainsFunc(file, isSameFork)
	}
	all := append(slices.DeleteFunc(slices.Clone(table), isForeign), file...)
	slices.SortStableFunc(all, func(a, b promotion) int { return cmp.Compare(a.Timeline, b.Timeline) })
	return slices.CompactFunc(all, func(a, b promotion) bool { return a.Timeline == b.Timeline })
}

// promotionFile keeps the promotions that the local data have passed, where no SQL statement
// reaches them. A DROP is replicated, so all hosts lose the table at once. Without the file, a
// replica that has applied the DROP would seem older than a replica that has not.
type promotionFile struct {
	opts *Options
	dir  *datadir.Dir

	mu sync.Mutex // held while the file is compared and written
}

// passedPromotions is the content of the file.
type passedPromotions struct {
	Rows []promotion `json:"promotions"`
	// GTIDSet is what the data had when they had passed these promotions.
	GTIDSet string `json:"gtids"`
}

func (f *promotionFile) path() string { return filepath.Join(f.opts.DataDir, "murakumo.promotions") }

// read returns the promotions that data with this GTID set have passed. It returns none without
// proof: the file is missing or damaged, or the data have gone back since it was written.
func (f *promotionFile) read(gtidSet string) []promotion {
	var passed passedPromotions
	err := f.dir.Owner.Do(func() error {
		text, _, err := textfile.Read(f.path(), maxResult)
		if err != nil {
			return err
		}
		return json.Unmarshal(text, &passed)
	})
	if err != nil || !containsGTIDs(gtidSet, passed.GTIDSet) {
		return nil
	}
	return passed.Rows
}

// containsGTIDs reports whether set has all transactions of part, which is not empty.
func containsGTIDs(set, part string) bool {
	of := func(set string) database.History {
		return database.History{Position: database.Position{Timeline: 1}, GTIDSet: set}
	}
	return set != "" && part != "" && of(set).Contains(of(part))
}

// write records that data with this GTID set have passed the promotions of h. primary has made the
// last one.
func (f *promotionFile) write(gtidSet string, h database.History, primary netip.Addr) error {
	f.mu.Lock()
	defer f.mu.Unlock()
	last := promotion{Timeline: h.Timeline, Offset: h.LastFork().Offset, Host: primary.String()}
	known := f.read(gtidSet)
	if gtidSet == "" || newest(known) == last {
		return nil
	}
	rows := []promotion{last}
	for i := 1; i < len(h.Forks); i++ {
		row := promotion{Timeline: h.Forks[i].Timeline, Offset: h.Forks[i-1].Offset}
		if k := slices.IndexFunc(known, func(p promotion) bool { return p.Timeline == row.Timeline }); k >= 0 {
			row.Host = known[k].Host
		}
		rows = slices.Insert(rows, i-1, row)
	}
	text, err := json.Marshal(passedPromotions{Rows: rows, GTIDSet: gtidSet})
	if err != nil {
		return err
	}
	return f.dir.Write(f.path(), string(text)+"\n")
}
