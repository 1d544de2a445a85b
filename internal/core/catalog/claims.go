package catalog

import (
	"maps"
	"slices"

	"murakumo/internal/lib/proof"
)

// A database can have a key that only its data hosts have. Each of them proves that in its records of
// the alias. On a node that requires the key, a record that claims a part in the duty without that proof
// is in no index. So nothing that reads a Name takes its owner for a data host. The record stays in its
// set, and is passed on.

// maxProof is the longest proof of a record, in bytes.
const maxProof = 64 * proof.Size

// Claim is what a record says about the key of its database. It is zero if there is no such key.
type Claim struct {
	// Proof is valid only for the owner of the record, so a copy is of no use to another node.
	Proof string
	// Required reports that the owner works only with nodes that have the key.
	Required bool
}

// NewClaim returns the claim of a node with these keys.
func NewClaim(keys proof.Keyring, owner Owner) Claim {
	return Claim{Proof: keys.Prove(claimOf(owner)...), Required: keys.Required}
}

func claimOf(owner Owner) []string { return []string{"data host", owner.String()} }

// Claim returns what the record says about the key of its database.
func (r Record) Claim() Claim { return r.extras().claim }

// WithClaim returns a copy of the record with this Claim.
func (r Record) WithClaim(c Claim) Record {
	e := r.extras()
	e.claim = c
	return r.withExtras(e)
}

// WorksWith reports whether the owner of the entry and a node with these keys accept each other.
func (e Entry) WorksWith(keys proof.Keyring) bool {
	c := e.Claim()
	return !c.Required && !keys.Required || keys.Verifies(c.Proof, claimOf(e.Owner)...)
}

// SetKeys sets the keys of this node's databases, by alias.
func (c *Catalog) SetKeys(keys map[string]proof.Keyring) {
	required := maps.Clone(keys)
	maps.DeleteFunc(required, func(_ string, k proof.Keyring) bool { return !k.Required })
	c.mu.Lock()
	defer c.mu.Unlock()
	old := c.view.Load()
	if maps.EqualFunc(old.keys, required, proof.Keyring.Equal) {
		return
	}
	next := *old
	var others []memberUpdate
	for m := range old.Members() {
		if m.Owner != old.self {
			others = append(others, memberUpdate{m.Owner, &m})
			next.replaceMember(m.Owner, nil)
		}
	}
	next.keys = required
	c.publishFrom(next, others...)
}

// Unproven returns the entries of a name that this node leaves out because their owners, alive or not,
// lack the key.
func (v *View) Unproven(name string) (all []Entry) {
	for _, it := range v.unproven {
		if it.entry[0].Name == name {
			all = append(all, it.entry[0])
		}
	}
	return all
}

// isUnproven reports whether a record claims a part in a duty without the key that this node requires.
func (v *View) isUnproven(it *item) bool {
	if it == nil {
		return false
	}
	e := &it.entry[0]
	keys, required := v.keys[e.Name]
	isCandidate := e.HasDuty() || e.Candidate().Lease != 0
	return required && isCandidate && e.Owner != v.self && !e.WorksWith(keys)
}

// withoutUnproven returns the changes for the indexes, and applies the rest to View.unproven.
func (v *View) withoutUnproven(changes []itemChange) []itemChange {
	if len(v.keys) == 0 {
		return changes
	}
	for i := range changes {
		c := &changes[i]
		if v.isUnproven(c.was) {
			gone := c.was.entry[0]
			v.unproven = slices.DeleteFunc(slices.Clone(v.unproven), func(it *item) bool { return it.entry[0] == gone })
			c.was = nil
		}
		if v.isUnproven(c.is) {
			v.unproven = append(slices.Clip(v.unproven), c.is)
			c.is = nil
		}
	}
	return slices.DeleteFunc(changes, func(c itemChange) bool { return c == itemChange{} })
}
