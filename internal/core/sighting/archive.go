package sighting

import (
	"cmp"
	"maps"
	"net/netip"
	"slices"
	"sort"
	"time"

	"murakumo/internal/core/availability"
)

// Archive has the outages that are over, so that they need no logs. The zero value is empty.
type Archive struct {
	files map[availability.Subject]*File
	// news are the changes since [Archive.Changes]. hasLost reports that something was removed, too.
	news    []Item
	hasLost bool
}

// File is what an archive has of one subject.
type File struct {
	Cover
	Records []Record `json:"records,omitempty"` // the oldest first; they do not overlap
}

// Record is a stored outage.
type Record struct {
	Outage
	isOfEarlierBoot bool
}

// Cover says for which time a subject was judged:
//
//	From       Cut               Heard[b]         To = Heard[a]     Seen
//	|----------|-----------------|----------------|-----------------|
//	 records,   records, and up between them       Open, which is
//	 else                         b was away: its  judged again
//	 unknown                      log can refine   each time
type Cover struct {
	availability.Subject
	From time.Time `json:"from"`
	To   time.Time `json:"to"`
	Seen time.Time `json:"seen"`
	Open []Outage  `json:"open,omitempty"`
	// Cut is zero unless records were dropped for room, or left out of a copy.
	Cut time.Time `json:"cut,omitzero"`
	// Heard has the hosts that have the subject, and until when their logs were read. The time is zero
	// for a member that has been away since the first judgement: it may have the subject, also before From.
	Heard map[netip.Addr]time.Time `json:"heard,omitempty"`
	// Ended reports that no host has had the subject since To.
	Ended bool `json:"ended,omitempty"`

	isOfEarlierBoot bool
}

// Item is a part of an archive that is stored by itself. A later one replaces an earlier one of the same subject and time.
type Item struct {
	Outage *Outage `json:"outage,omitempty"`
	Cover  *Cover  `json:"cover,omitempty"`
	// IsOfEarlierBoot reports that no step of the present clock concerns it.
	IsOfEarlierBoot bool `json:"-"`
}

// Changes returns what is new since the last call. If isWhole, only [Archive.Items] describes the archive.
func (a *Archive) Changes() (news []Item, isWhole bool) {
	news, isWhole = a.news, a.hasLost
	a.news, a.hasLost = nil, false
	return news, isWhole
}

// Items returns all that it has. Later changes of the archive leave them as they are.
func (a *Archive) Items() (all []Item) {
	for _, f := range a.sorted() {
		for _, r := range f.Records {
			all = append(all, Item{Outage: &r.Outage, IsOfEarlierBoot: r.isOfEarlierBoot})
		}
		all = append(all, Item{Cover: new(f.Cover), IsOfEarlierBoot: f.isOfEarlierBoot})
	}
	return all
}

// Restore takes a stored item, whose times are behind by shift. It leaves out what is malformed, and a
// cover of a time that has not come: that would keep the present from being judged.
func (a *Archive) Restore(item Item, shift time.Duration, now time.Time) {
	if item.Outage != nil {
		if o, ok := item.Outage.checked(shift); ok {
			a.of(o.Subject).put(Record{o, item.IsOfEarlierBoot})
		}
	}
	if item.Cover != nil {
		if c, ok := item.Cover.checked(shift, now); ok {
			c.isOfEarlierBoot = item.IsOfEarlierBoot
			a.of(c.Subject).Cover = c
		}
	}
}

// Shifted returns the archive after a step of the wall clock.
func (a *Archive) Shifted(step time.Duration, now time.Time) *Archive {
	shifted := &Archive{hasLost: true}
	for _, item := range a.Items() {
		if item.IsOfEarlierBoot {
			shifted.Restore(item, 0, now)
		} else {
			shifted.Restore(item, step, now)
		}
	}
	return shifted
}

func (a *Archive) of(subject availability.Subject) *File {
	if a.files == nil {
		a.files = map[availability.Subject]*File{}
	}
	if a.files[subject] == nil {
		a.files[subject] = &File{Cover: Cover{Subject: subject}}
	}
	return a.files[subject]
}

func (a *Archive) sorted() []*File {
	return slices.SortedFunc(maps.Values(a.files), func(f, g *File) int { return f.Compare(g.Subject) })
}

// store adds an outage in place of those that it overlaps.
func (a *Archive) store(o Outage) {
	o.Lasts = false
	a.of(o.Subject).put(Record{Outage: o})
	a.news = append(a.news, Item{Outage: &o})
}

// cover replaces a cover. That is news only once in an hour while nothing else changes: the logs have the rest.
func (a *Archive) cover(c Cover, hasNewRecords bool) {
	f := a.of(c.Subject)
	isSameHour := func(t, u time.Time) bool { return t.Truncate(time.Hour).Equal(u.Truncate(time.Hour)) }
	isSame := isSameHour(c.Seen, f.Seen) && c.From.Equal(f.From) && c.Ended == f.Ended && len(c.Open) == len(f.Open) && maps.EqualFunc(c.Heard, f.Heard, isSameHour)
	c.isOfEarlierBoot = false
	if f.Cover = c; hasNewRecords || !isSame {
		a.news = append(a.news, Item{Cover: &c})
	}
}

func (f *File) put(r Record) {
	first := f.firstEndingAfter(r.From)
	end := first + sort.Search(len(f.Records)-first, func(i int) bool { return !f.Records[first+i].From.Before(r.To) })
	f.Records = slices.Replace(f.Records, first, end, r)
}

func (f *File) firstEndingAfter(when time.Time) int {
	return sort.Search(len(f.Records), func(i int) bool { return f.Records[i].To.After(when) })
}

// between returns the records that overlap a time.
func (f *File) between(from, to time.Time) []Record {
	rest := f.Records[f.firstEndingAfter(from):]
	return rest[:sort.Search(len(rest), func(i int) bool { return !rest[i].From.Before(to) })]
}

// Lack says which records a host asks another one for.
type Lack struct {
	// Since is until when it has them, and Oldest since when. A host that knows of an earlier time sends all.
	Since  time.Time `json:"since,omitzero"`
	Oldest time.Time `json:"oldest,omitzero"`
	// After is the last subject of the copy before.
	After availability.Subject `json:"after,omitzero"`
}

// Shifted returns it for a clock that is ahead.
func (l Lack) Shifted(ahead time.Duration) Lack {
	return Lack{shifted(l.Since, ahead), shifted(l.Oldest, ahead), l.After}
}

// Copy is a part of an archive. Its files are cut where they lack records.
type Copy struct {
	Files   []File `json:"files,omitempty"`
	HasMore bool   `json:"more,omitempty"`
}

// copyBytes is the size from which a copy takes no further file.
const copyBytes = 256 << 10

// Lack returns what to ask other hosts for, if these hosts can be asked.
func (a *Archive) Lack(hosts []netip.Addr) Lack {
	return Lack{Since: a.Window(hosts), Oldest: a.oldest()}
}

func (a *Archive) oldest() (oldest time.Time) {
	for _, f := range a.files {
		if !f.From.IsZero() && (oldest.IsZero() || f.From.Before(oldest)) {
			oldest = f.From
		}
	}
	return oldest
}

// Copy returns what another host lacks.
func (a *Archive) Copy(l Lack) (c Copy) {
	if a.oldest().Before(l.Oldest.Add(-margin)) {
		l.Since = time.Time{}
	}
	size := 0
	for _, f := range a.sorted() {
		if f.Compare(l.After) <= 0 || f.Seen.Before(l.Since) {
			continue
		}
		if c.HasMore = size >= copyBytes; c.HasMore {
			break
		}
		first := f.firstEndingAfter(l.Since)
		part := File{f.Cover, slices.Clone(f.Records[first:])}
		if first > 0 {
			part.Cut = latest(f.Cut, f.Records[first-1].To)
		}
		c.Files, size = append(c.Files, part), size+part.size()
	}
	return c
}

// Adopt takes from the copy of a host, whose clock is ahead, the times that this archive has not judged.
// So no other host can change what it has: only the log of a witness can, see [Archive.File].
func (a *Archive) Adopt(c Copy, ahead time.Duration, now time.Time) {
	for _, other := range c.Files {
		theirs, ok := other.checked(-ahead, now)
		if !ok {
			continue
		}
		own, hasNew := a.of(theirs.Subject).Cover, false
		for _, r := range other.Records {
			o, ok := r.checked(-ahead)
			isNew := o.To.After(own.To.Add(moment/2)) || o.To.Before(own.From)
			if ok && isNew && o.Subject == theirs.Subject && !o.To.After(theirs.Seen) {
				a.store(o)
				hasNew = true
			}
		}
		if joined, isChanged := own.with(theirs); isChanged {
			a.cover(joined, hasNew)
		}
	}
	a.makeRoom()
}

// with returns a cover with the times before and after it that another one has.
func (c Cover) with(other Cover) (joined Cover, isChanged bool) {
	if c.From.IsZero() {
		return other, true
	}
	joined = c
	if other.From.Before(c.From.Add(-moment)) {
		joined.From, isChanged = other.From, true
		if joined.Cut = latest(c.Cut, earliest(other.Cut, c.From)); other.To.Before(c.From) {
			joined.Cut = latest(c.Cut, c.From)
		}
	}
	if cmp.Or(other.To.Compare(c.To), other.Seen.Compare(c.Seen)) <= 0 {
		return joined, isChanged
	}
	if known := latest(other.From, other.Cut); known.After(c.To.Add(moment / 2)) {
		joined.Cut = known
	}
	joined.To, joined.Seen, joined.Open = other.To, other.Seen, other.Open
	joined.Heard, joined.Ended = other.Heard, other.Ended
	for host, until := range c.Heard {
		if theirs, has := other.Heard[host]; !has || until.Before(c.To) && until.Before(theirs) { // it is still to be heard here
			joined.Heard[host] = until
		}
	}
	return joined, true
}
