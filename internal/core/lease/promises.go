package lease

import (
	"crypto/sha256"
	"encoding/binary"
	"maps"
	"math/rand/v2"
	"net/netip"
	"slices"
	"strings"
	"time"
)

// A holder asks each other candidate for all its promises with one message. That message asks for one lease, as every release
// understands it, and has a digest of all. If the candidate knows the same leases and versions of this holder, it promises them
// all. If it does not confirm that, the holder names the others: in a list if the answer allows it, or else one by one.

// Message asks another candidate for promises, or gives them.
type Message struct {
	Item
	From   ID   `json:"from"`
	Answer bool `json:"answer,omitempty"`
	// All is the digest of all leases that the holder asks for. An answer repeats it to promise them.
	All uint64 `json:"all,omitempty"`
	// Lists reports that the sender of an answer reads More.
	Lists bool   `json:"lists,omitempty"`
	More  []Item `json:"more,omitempty"`
}

// Item is an Ask for the lease of an alias, or the Promise that answers it.
type Item struct {
	Alias   string  `json:"alias"`
	Number  uint64  `json:"number"`
	Version Version `json:"version,omitempty"`
}

type received struct {
	from netip.Addr
	Message
}

// round is what a digest stands for, besides the item that its message names.
type round struct {
	digest uint64
	rest   []Item
	at     time.Time
}

// roundKey is a candidate, and the item with which it was asked.
type roundKey struct {
	peer   netip.Addr
	alias  string
	number uint64
}

func hashOf(alias string) uint64 {
	sum := sha256.Sum256([]byte(alias))
	return binary.BigEndian.Uint64(sum[:])
}

// digest returns the part of this lease in a digest, which is their sum. The mixing function is that of SplitMix64.
func (d *Driver) digest(v Version) uint64 {
	x := d.hash + uint64(v)
	x = (x ^ x>>30) * 0xbf58476d1ce4e5b9
	x = (x ^ x>>27) * 0x94d049bb133111eb
	return x ^ x>>31
}

// Receive takes a message of another node. It does not block.
func (k *Keeper) Receive(from netip.Addr, m Message) {
	k.mu.Lock()
	defer k.mu.Unlock()
	if len(k.messages) < maxMessages { // otherwise the holder asks again with its next Tick
		k.messages = append(k.messages, received{from, m})
		k.wake.Set()
	}
}

// ask sends one message to each other candidate of the leases that ask for promises.
func (k *Keeper) ask() {
	maps.DeleteFunc(k.rounds, func(_ roundKey, r round) bool { return k.clock.Sub(r.at) > maxAsks*Interval })
	rounds := map[netip.Addr]round{}
	for alias, a := range k.asks {
		if d := k.drivers[alias]; d != nil {
			for _, peer := range k.Others(alias) {
				r := rounds[peer]
				rounds[peer] = round{r.digest + d.digest(a.Version), append(r.rest, Item{alias, a.Number, a.Version}), k.clock}
			}
		}
	}
	clear(k.asks)
	for peer, r := range rounds {
		i := k.itemToName(peer, r.rest)
		m := Message{Item: r.rest[i], From: k.ID}
		if r.rest = slices.Delete(r.rest, i, i+1); len(r.rest) > 0 {
			m.All, k.rounds[roundKey{peer, m.Alias, m.Number}] = r.digest, r
		}
		k.Send(peer, m)
	}
}

// itemToName returns the index of the item that a message names. A node does not answer for an alias that it has just
// removed, and then all other leases miss their promises, too. So an alias that has lately had no answer comes last.
func (k *Keeper) itemToName(peer netip.Addr, items []Item) int {
	unanswered := map[string]bool{}
	for key := range k.rounds {
		if key.peer == peer {
			unanswered[key.alias] = true
		}
	}
	start := rand.IntN(len(items))
	for offset := range items {
		if i := (start + offset) % len(items); !unanswered[items[i].Alias] {
			return i
		}
	}
	return start
}

func (k *Keeper) handle(from netip.Addr, m Message) {
	if m.Answer {
		k.takePromises(from, m)
	} else {
		k.promise(from, m)
	}
}

// promise answers a holder.
func (k *Keeper) promise(holder netip.Addr, m Message) {
	var given []Item
	for _, i := range append(m.More, m.Item) {
		if d := k.drivers[i.Alias]; d != nil && k.step(d, Asked{m.From, i.Number, i.Version}) {
			given = append(given, Item{Alias: i.Alias, Number: i.Number})
		}
	}
	if len(given) == 0 {
		return // this node is no longer a candidate, and the holder does not know it yet
	}
	answer := Message{Item: given[0], More: given[1:], From: k.ID, Answer: true, Lists: m.All != 0}
	if m.All != 0 && k.promiseAll(m.From, m.All) {
		answer.All = m.All
	}
	k.Send(holder, answer)
}

// promiseAll gives a promise for each lease of a holder, if they have this digest. Otherwise it gives none: the holder may have lost one
// of them, and that one has to expire.
func (k *Keeper) promiseAll(holder ID, digest uint64) bool {
	var held []*Driver
	for _, d := range k.drivers {
		if d.state.holder() == holder {
			held, digest = append(held, d), digest-d.digest(d.state.Version)
		}
	}
	return digest == 0 && !slices.ContainsFunc(held, func(d *Driver) bool { return !k.step(d, Asked{From: holder}) })
}

// takePromises handles an answer, and asks for what it lacks.
func (k *Keeper) takePromises(peer netip.Addr, m Message) {
	key := roundKey{peer, m.Alias, m.Number}
	r, given := k.rounds[key], append(m.More, m.Item)
	delete(k.rounds, key)
	switch {
	case m.All == r.digest:
		given = append(given, r.rest...)
	case m.Lists && len(r.rest) > 0:
		slices.SortFunc(r.rest, func(a, b Item) int { return strings.Compare(a.Alias, b.Alias) }) // they compress better
		k.Send(peer, Message{Item: r.rest[0], More: r.rest[1:], From: k.ID})
	default:
		for _, i := range r.rest {
			k.Send(peer, Message{Item: i, From: k.ID})
		}
	}
	for _, i := range given {
		if d := k.drivers[i.Alias]; d != nil {
			k.step(d, Promised{m.From, i.Number})
		}
	}
}
