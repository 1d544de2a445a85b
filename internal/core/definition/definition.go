// Package definition compares how hosts define a service. A definition has keyed hashes in place of
// values, so it can travel, and a host needs no key to compare two of them. Package config makes
// definitions from its tables of keys.
package definition

import (
	"encoding/base64"
	"maps"
	"slices"
	"strings"

	"murakumo/internal/lib/proof"
)

// Definition has the settings of one service on one host. The zero value differs from nothing.
type Definition struct {
	// Keys identifies the secrets under which the hashes were made. During a change of the keys there are
	// several. Definitions without a common one cannot be compared.
	Keys Hashes `json:"keys"`
	// Settings lacks those that have their default.
	Settings map[Name]Setting `json:"settings,omitempty"`
	// MayDiffer has the keys that this host exempts. An entry also covers the keys below it.
	MayDiffer []string `json:"may_differ,omitempty"`
}

// Name is a key, such as check. It can be followed by @ and a part of the service, such as a listener.
// The keys of a part are compared only between hosts that have that part.
type Name string

// In returns the name of a key of a part. With an empty key, it is the setting that shows that a host has the part.
func In(part, key string) Name { return Name(key + "@" + part) }

// Split returns the key and the part, which is "" for the service itself.
func (n Name) Split() (key, part string) {
	key, part, _ = strings.Cut(string(n), "@")
	return key, part
}

// Setting is the value of a key.
type Setting struct {
	Hashes Hashes `json:"hashes,omitempty"`
	// Shown is the value as a log has it, without secrets.
	Shown string `json:"shown,omitempty"`
	// Usual reports that the value is only usually equal, so a difference is harmless.
	Usual bool `json:"usual,omitempty"`
}

// Hashes has a hash of each spelling of a value under each key, without separators.
type Hashes string

// A hash has 36 bits. Changing what is hashed needs another scheme, so that releases do not seem to differ.
const (
	hashLength = 6
	scheme     = "definition 1"
)

// Hash returns the hashes of the spellings of a value.
func Hash(secrets []string, name Name, spellings ...string) (all Hashes) {
	spellings = slices.Compact(slices.Clone(spellings))
	for _, secret := range secrets {
		for _, text := range spellings {
			sum := proof.Keyring{Keys: []string{secret}}.Prove(scheme, string(name), text)
			all += Hashes(base64.RawURLEncoding.EncodeToString([]byte(sum))[:hashLength])
		}
	}
	return all
}

// New returns a definition without settings.
func New(secrets []string) Definition {
	return Definition{Keys: Hash(secrets, "", ""), Settings: map[Name]Setting{}}
}

// meet reports whether two lists have a hash in common.
func (h Hashes) meet(other Hashes) bool {
	for ; len(h) >= hashLength; h = h[hashLength:] {
		for rest := other; len(rest) >= hashLength; rest = rest[hashLength:] {
			if h[:hashLength] == rest[:hashLength] {
				return true
			}
		}
	}
	return false
}

// Compares reports whether a key counts on this host: it has the part, and does not exempt the key.
func (d Definition) Compares(name Name) bool {
	key, part := name.Split()
	_, hasPart := d.Settings[In(part, "")]
	exempts := func(entry string) bool { return key == entry || strings.HasPrefix(key, entry+".") }
	return (part == "" || hasPart) && !slices.ContainsFunc(d.MayDiffer, exempts)
}

// Differs reports whether two hosts are known to have different values for a key that counts on both.
func (d Definition) Differs(other Definition, name Name) bool {
	return d.Keys.meet(other.Keys) && d.Compares(name) && other.Compares(name) && !d.HasSame(other, name)
}

// HasSame reports whether two definitions have the same value for a key, or both lack it.
func (d Definition) HasSame(other Definition, name Name) bool {
	own, theirs := d.Settings[name].Hashes, other.Settings[name].Hashes
	return own == theirs || own.meet(theirs)
}

// ProvesEqual reports whether two hosts are known to have the same values for some keys, whatever they exempt.
func (d Definition) ProvesEqual(other Definition, names ...Name) bool {
	differs := func(name Name) bool { return !d.Settings[name].Hashes.meet(other.Settings[name].Hashes) }
	return !slices.ContainsFunc(names, differs)
}

// Names returns the settings that any of the definitions has, sorted.
func Names(definitions ...Definition) (all []Name) {
	for _, d := range definitions {
		all = slices.AppendSeq(all, maps.Keys(d.Settings))
	}
	slices.Sort(all)
	return slices.Compact(all)
}

// Differences returns the settings in which two hosts differ, sorted.
func (d Definition) Differences(other Definition) []Name {
	return slices.DeleteFunc(Names(d, other), func(name Name) bool { return !d.Differs(other, name) })
}

// Brief returns what must be equal as one line, for the record of the service.
func (d Definition) Brief() string {
	words := []string{string(d.Keys)}
	for _, name := range Names(d) {
		if s := d.Settings[name]; !s.Usual {
			words = append(words, string(name)+"="+string(s.Hashes))
		}
	}
	return strings.Join(append(words, d.MayDiffer...), " ")
}

// Parse is the inverse of Brief. Any text is some definition.
func Parse(brief string) Definition {
	keys, rest, _ := strings.Cut(brief, " ")
	d := Definition{Keys: Hashes(keys), Settings: map[Name]Setting{}}
	for word := range strings.FieldsSeq(rest) {
		if name, hashes, isSetting := strings.Cut(word, "="); isSetting {
			d.Settings[Name(name)] = Setting{Hashes: Hashes(hashes)}
		} else {
			d.MayDiffer = append(d.MayDiffer, word)
		}
	}
	return d
}
