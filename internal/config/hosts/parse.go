// Package hosts parses the names and addresses of machines, and hosts(5) files.
package hosts

import (
	"cmp"
	"encoding/binary"
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"strings"

	"murakumo/internal/config/tree"
	"murakumo/internal/core/catalog"
	"murakumo/internal/lib/textfile"
)

// ParseRecordName returns the name of an alias or a static name in the form of the table: in lower case, and without
// domain and final dot. It may be a wildcard.
func ParseRecordName(text, domain string) (string, error) {
	name := catalog.WithoutDomain(strings.TrimSuffix(catalog.LowerName(strings.TrimSpace(text)), "."), domain)
	if err := catalog.ValidRecordName(name); err != nil {
		return "", err
	}
	return name, nil
}

// ParseName is ParseRecordName where one name is needed, such as that of a host.
func ParseName(text, domain string) (string, error) {
	name, err := ParseRecordName(text, domain)
	if catalog.IsWildcard(name) {
		return "", fmt.Errorf("%s is a wildcard, which only alias and static can have: write one name", name)
	}
	return name, err
}

// ParseAddr parses the address of a machine.
func ParseAddr(text string) (netip.Addr, error) {
	a, err := netip.ParseAddr(text)
	if err != nil || a.Zone() != "" {
		return a, errors.New(tree.Quote(text))
	}
	a = a.Unmap() // ::ffff:0.0.0.0 is 0.0.0.0
	if a.IsUnspecified() || a.IsMulticast() || a == netip.AddrFrom4([4]byte{255, 255, 255, 255}) {
		return a, fmt.Errorf("%s, which is not the address of a host", tree.Quote(text))
	}
	return a, nil
}

// ErrSecondAddress is the mistake of an address among the names of a line. The other names are used.
var ErrSecondAddress = errors.New("is a second address, and each line has one: write a line for each address")

// LineForm is the form of a line.
const LineForm = "an address and its names"

// Line is an address with at least one name. Names are in lower case and without domain.
type Line struct {
	Addr  netip.Addr
	Names []string
}

// Parse reads a line into h and calls wrong for each mistake, with its offset in the text. ok is
// false if the line has no valid address or no valid name. at is the offset of the address.
func (h *Line) Parse(text, domain string, wrong func(offset int, err error)) (at int, ok bool) {
	*h = Line{Names: h.Names[:0]}
	text, _, _ = strings.Cut(text, "#")
	words, offset := 0, 0
	for word := range strings.FieldsSeq(text) {
		here := offset + strings.Index(text[offset:], word)
		offset = here + len(word)
		if words++; words == 1 {
			var err error
			if h.Addr, err = ParseAddr(word); err != nil {
				wrong(here, fmt.Errorf("expected %s, found %w", LineForm, err))
				return here, false
			}
			at = here
			continue
		}
		name, err := ParseRecordName(word, domain)
		if err != nil {
			wrong(here, err)
			continue
		}
		if _, err := netip.ParseAddr(name); err == nil {
			wrong(here, fmt.Errorf("%s %w", name, ErrSecondAddress))
			continue
		}
		h.Names = append(h.Names, name)
	}
	if words == 1 {
		wrong(at, fmt.Errorf("expected %s, found no name after %s", LineForm, tree.Quote(text[at:offset])))
	}
	if len(h.Names) > 1 {
		seen := map[string]bool{}
		h.Names = slices.DeleteFunc(h.Names, func(name string) bool {
			again := seen[name]
			seen[name] = true
			return again
		})
	}
	return at, len(h.Names) > 0
}

// maxBadLines is the maximum number of mistakes in a hosts(5) file that are reported one by one. A
// file with more is probably something else, such as a block list.
const maxBadLines = 20

// Rules are what names and addresses depend on.
type Rules struct {
	Domain string                 // is removed from names
	Check  func(netip.Addr) error // refuses addresses; nil accepts all
}

// isUseless reports whether the address of a line is well-formed, but not that of another machine.
func (h *Line) isUseless(rules Rules) bool {
	if !h.Addr.IsValid() {
		return false
	}
	_, err := ParseAddr(h.Addr.String())
	return err != nil || rules.Check != nil && rules.Check(h.Addr) != nil
}

// Parse parses a hosts(5) file. Each line has an address and its names, separated by blanks, and perhaps
// a comment after #. Parse skips mistakes and uses the rest. bad has the first mistakes, more is the
// number of others. path is for messages.
func Parse(path string, data []byte, rules Rules) (hosts Names, bad []tree.Problem, more int) {
	data = textfile.Decode(data)
	text, coded := string(data), make([]byte, 0, len(data)) // a length replaces each blank, so it is not longer
	before, h := 0, Line{}
	for number := 1; text != ""; number++ {
		var line string
		line, text, _ = strings.Cut(text, "\n")
		wrong := func(offset int, err error) {
			if !h.isUseless(rules) {
				hosts.Typos, hosts.FirstTypo = hosts.Typos+1, cmp.Or(hosts.FirstTypo, number)
			}
			if len(bad) == maxBadLines {
				more++
				return
			}
			if zero := strings.IndexByte(line, 0); zero >= 0 {
				offset, err = zero, textfile.ErrZeroByte
			}
			at := len([]rune(line[:offset])) + 1
			bad = append(bad, tree.Problem{File: path, Line: number, Column: at, Message: tree.Printable(textfile.Explain(err.Error()))})
		}
		at, ok := h.Parse(line, rules.Domain, wrong)
		if !ok {
			continue
		}
		if rules.Check != nil {
			if err := rules.Check(h.Addr); err != nil {
				wrong(at, err)
				continue
			}
		}
		hosts.lines++
		hosts.count += len(h.Names)
		coded = binary.AppendUvarint(coded, uint64(number-before))
		before = number
		coded = append(coded, byte(h.Addr.BitLen()/8))
		coded = append(coded, h.Addr.AsSlice()...)
		coded = binary.AppendUvarint(coded, uint64(len(h.Names)))
		for _, name := range h.Names {
			coded = append(append(coded, byte(len(name))), name...)
		}
	}
	hosts.coded = string(coded)
	return hosts, bad, more
}
