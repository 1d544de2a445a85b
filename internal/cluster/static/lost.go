package static

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"murakumo/internal/config/hosts"
	"murakumo/internal/core/catalog"
	"murakumo/internal/core/problem"
)

// This file notices the names that a source no longer has or that have lost their domain, and the clients that still ask for them.
// Their addresses are not kept: the file of the operator decides.

const (
	// ownLines is the source of the names that stand in the configuration itself.
	ownLines        = "static"
	ownLinesInWords = "the key static"
	// rememberFor is how long after a loss it is a problem that clients ask for its names.
	rememberFor = 24 * time.Hour
	// missedFor is how long one such query is a problem. Clients remember that a name does not exist.
	missedFor = time.Minute
	// maxExamples is how many names the text of a loss has.
	maxExamples = 3
	// maxSingleNames is how many names of small losses a host reports: those that were lost last. Older ones are more likely to be intended.
	maxSingleNames = 10
	// maxName is the longest name in bytes (RFC 1035 §2.3.4).
	maxName = 255
)

// Loss is what one change took from a source. Names that have moved to another source do not count.
type Loss struct {
	Source string
	Names  []string
	Had    int
}

// String returns the loss for people.
func (l Loss) String() string {
	names := strings.Join(l.Names[:min(len(l.Names), maxExamples)], ", ")
	if more := len(l.Names) - maxExamples; more > 0 {
		names += fmt.Sprintf(" and %d more", more)
	}
	return fmt.Sprintf("%s has lost %d of %d names: %s", l.Source, len(l.Names), l.Had, names)
}

// losses returns the sources that have lost names, in their order.
func losses(before, after *Names) (all []Loss) {
	sameNames := func(a, b hosts.Line) bool { return slices.Equal(a.Names, b.Names) }
	if slices.Equal(before.Files, after.Files) && slices.EqualFunc(before.Lines, after.Lines, sameNames) {
		return nil
	}
	stays := make(map[string]bool, after.Len())
	for n := range after.All() {
		stays[n.Name] = true
	}
	counted := make(map[string]bool, before.Len())
	for n := range before.All() {
		if counted[n.Name] {
			continue
		}
		counted[n.Name] = true
		source := n.path
		if source == ownLines {
			source = ownLinesInWords
		}
		if len(all) == 0 || all[len(all)-1].Source != source {
			all = append(all, Loss{Source: source})
		}
		l := &all[len(all)-1]
		l.Had++
		if !stays[n.Name] {
			l.Names = append(l.Names, n.Name)
		}
	}
	return slices.DeleteFunc(all, func(l Loss) bool { return l.Names == nil })
}

// lostNames are those of the watched losses. The DNS server reads them without a lock, so they are replaced as a whole.
type lostNames struct {
	losses []*watchedLoss
	names  map[string]lostName
	// former has the names of the table with a domain that the file no longer has. See [Files.noteDomain].
	former map[string]lostName
}

// lostName is one of the names of a loss.
type lostName struct {
	loss  *watchedLoss
	index int32
}

// watchedLoss is the loss of more than half of the names of a source, of one of its names, of the domain, or of a service.
type watchedLoss struct {
	Loss
	at       time.Time
	isSingle bool // Names has one name, from a change that left at least half of the source
	isDomain bool // Source is the former domain, and Names are those of the table
	// asked is how long after the loss a client asked last, and askedFor the index of that name. 0: none has asked.
	asked    atomic.Int64
	askedFor atomic.Int32
	// firstAsked is like asked, for the first query after a pause of missedFor.
	firstAsked atomic.Int64
}

// watchIn adds the names of a loss to those that are watched. A large loss is one problem, and otherwise each name is one.
func (l Loss) watchIn(names map[string]lostName) {
	size, isSmall, now := len(l.Names), 2*len(l.Names) <= l.Had, time.Now()
	if isSmall {
		size = 1
	}
	for some := range slices.Chunk(l.Names, size) {
		watched := &watchedLoss{Loss: Loss{Source: l.Source, Names: some, Had: l.Had}, at: now, isSingle: isSmall}
		for i, name := range some {
			names[name] = lostName{watched, int32(i)}
		}
	}
}

// isMissed reports whether clients still ask for its names.
func (l *watchedLoss) isMissed() bool {
	asked, age := time.Duration(l.asked.Load()), time.Since(l.at)
	return asked > 0 && age-asked < missedFor && age < rememberFor
}

// missedSince returns when clients began to ask.
func (l *watchedLoss) missedSince() time.Time { return l.at.Add(time.Duration(l.firstAsked.Load())) }

// noteLosses tells what a change has taken away, and remembers it. domain is the one before it. Callers hold mu.
func (s *Files) noteLosses(before, after *Names, domain string) {
	s.inUse.Store(s.cfg)
	next := &lostNames{names: map[string]lostName{}, former: map[string]lostName{}}
	if earlier := s.lost.Load(); earlier != nil {
		next.names, next.former = maps.Clone(earlier.names), maps.Clone(earlier.former)
		for n := range after.All() {
			delete(next.names, n.Name)
		}
		maps.DeleteFunc(next.names, func(_ string, n lostName) bool { return time.Since(n.loss.at) >= rememberFor })
	}
	lost := losses(before, after)
	s.noteGone(lost, after)
	for _, l := range lost {
		if s.OnLoss != nil {
			s.OnLoss(l)
		}
		l.watchIn(next.names)
	}
	s.noteDomain(next.former, domain)
	watched := map[*watchedLoss]bool{}
	for _, names := range []map[string]lostName{next.names, next.former} {
		for _, n := range names {
			watched[n.loss] = true
		}
	}
	newestFirst := func(a, b *watchedLoss) int { return cmp.Or(b.at.Compare(a.at), cmp.Compare(a.Names[0], b.Names[0])) }
	if next.losses = slices.SortedFunc(maps.Keys(watched), newestFirst); next.losses == nil {
		next = nil
	}
	s.lost.Store(next)
}

// RecallDomain watches the names of the table in the domain of the previous daemon, if that was another one.
func (s *Files) RecallDomain(before string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if names := s.present.Load(); before != s.cfg.Domain {
		s.noteLosses(names, names, before)
	}
}

// noteDomain adds to former the names that were answered with the domain before a change, and drops those of the present one.
// Other names in that domain prove nothing: they had no answer before either. Callers hold mu.
func (s *Files) noteDomain(former map[string]lostName, before string) {
	maps.DeleteFunc(former, func(_ string, n lostName) bool {
		return n.loss.Source == s.cfg.Domain || time.Since(n.loss.at) >= rememberFor
	})
	if before == "" || before == s.cfg.Domain || s.Table == nil {
		return
	}
	loss := &watchedLoss{Loss: Loss{Source: before}, at: time.Now(), isDomain: true}
	for n := range s.Table().Names() {
		if name := n.Name(); s.cfg.Names.Match(name) {
			former[name+"."+before] = lostName{loss, int32(len(loss.Names))}
			loss.Names = append(loss.Names, name)
		}
	}
	loss.Had = len(loss.Names)
}

// NoteUnresolved takes a question in wire form for which a client got an error. It neither blocks nor allocates.
func (s *Files) NoteUnresolved(question []byte) {
	for _, lost := range [...]*lostNames{s.lost.Load(), s.services.Load()} {
		if lost != nil {
			lost.note(question, s.inUse.Load().Domain)
		}
	}
}

func (l *lostNames) note(question []byte, domain string) {
	var buf [maxName]byte
	name := textOf(question, &buf)
	if n, isLost := l.former[string(name)]; isLost {
		n.noteAsked()
	}
	if bare := len(name) - len(domain) - 1; bare > 0 && name[bare] == '.' && string(name[bare+1:]) == domain {
		name = name[:bare]
	}
	if n, isLost := l.names[string(name)]; isLost {
		n.noteAsked()
	}
}

func (n lostName) noteAsked() {
	n.loss.askedFor.Store(n.index)
	now := max(1, int64(time.Since(n.loss.at)))
	if last := n.loss.asked.Load(); last == 0 || now-last >= int64(missedFor) {
		n.loss.firstAsked.Store(now)
	}
	n.loss.asked.Store(now)
}

// textOf returns the name of a question in lower case and without the final dot; nil if it is malformed.
func textOf(question []byte, buf *[maxName]byte) []byte {
	end := 0
	for end < min(len(question), maxName) && question[end] != 0 {
		end += 1 + int(question[end])
	}
	if end == 0 || end >= min(len(question), maxName) {
		return nil
	}
	for i, c := range question[:end] {
		if 'A' <= c && c <= 'Z' {
			c += 'a' - 'A'
		}
		buf[i] = c
	}
	for at := 0; at < end; at += 1 + int(question[at]) {
		buf[at] = '.'
	}
	return buf[1:end]
}

// Missed returns the losses for whose names clients ask in vain. A name that the table has again does not count.
func (s *Files) Missed(table *catalog.View) (all []problem.Problem) {
	lost := s.lost.Load()
	if lost == nil {
		return nil
	}
	singles := 0
	for _, l := range lost.losses {
		if !l.isMissed() {
			continue
		}
		missed := problem.LostNames{Source: l.Source, Name: l.Names[l.askedFor.Load()], Lost: len(l.Names), Had: l.Had, Since: l.missedSince()}
		if l.isDomain {
			missed.Name += "." + l.Source
		}
		switch {
		case table.Name(missed.Name) != nil:
		case l.isDomain:
			all = append(all, problem.DomainLost.With(missed))
		case !l.isSingle:
			all = append(all, problem.NamesLost.With(missed))
		case singles < maxSingleNames:
			all, singles = append(all, problem.NameLost.With(missed)), singles+1
		}
	}
	return all
}
