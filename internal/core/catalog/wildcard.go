package catalog

import (
	"errors"
	"fmt"
	"strings"
)

// This file has the names of wildcards (RFC 4592), such as *.apps.
//
// Hosts of 0.12 refuse a whole set if one name has an asterisk. So a wildcard travels with
// another first label, and with a priority of its own. Each record still has exactly one encoding.

const (
	wildcardPrefix = "*."
	// wirePrefix stands for wildcardPrefix in messages, and wirePriority is flipped in the priority.
	wirePrefix   = "_wildcard_."
	wirePriority = 0x80
)

// IsWildcard reports whether a name stands for the names below its parent.
func IsWildcard(name string) bool { return strings.HasPrefix(name, wildcardPrefix) }

// WildcardOf returns the wildcard directly below a name.
func WildcardOf(parent string) string { return wildcardPrefix + parent }

// HasWildcards reports whether any name of the table is a wildcard.
func (v *View) HasWildcards() bool { return v.wildcards > 0 }

// WithoutDomain returns a name in the form of the table. The wildcard of the domain itself keeps
// the domain: a lone asterisk would seem to stand for all names, and shells expand it.
func WithoutDomain(name, domain string) string {
	if bare, under := strings.CutSuffix(name, "."+domain); under && domain != "" && bare != "*" {
		return bare
	}
	return name
}

// ValidRecordName is ValidName for the name of a record, which may be a wildcard.
func ValidRecordName(name string) error {
	parent, wildcard := strings.CutPrefix(name, wildcardPrefix)
	switch {
	case name == "*":
		return errors.New("the character * is not allowed alone: for all names of the domain, write *. and the domain")
	case strings.Contains(parent, "*"):
		return errors.New("the character * is not allowed there: a wildcard has it as its whole first label, as in *.apps")
	case strings.HasPrefix(name, wirePrefix):
		return fmt.Errorf("the first label %s is reserved: choose another name", strings.TrimSuffix(wirePrefix, "."))
	case wildcard && len(wirePrefix)+len(parent) > maxName:
		return fmt.Errorf("wildcard %q… has %d bytes: at most %d are allowed", name[:32], len(name), maxName-len(wirePrefix)+len(wildcardPrefix))
	case wildcard && strings.HasPrefix(parent, "-"):
		return ValidName(wireName(name)) // only the first label may not begin with a hyphen
	}
	return ValidName(parent)
}

// wireName returns the name of a record in messages.
func wireName(name string) string {
	if IsWildcard(name) {
		return wirePrefix + name[len(wildcardPrefix):]
	}
	return name
}

// nameFromWire is the reverse of wireName.
func nameFromWire(name string) (string, error) {
	if parent, wildcard := strings.CutPrefix(name, wirePrefix); wildcard {
		return WildcardOf(parent), nil
	}
	if IsWildcard(name) {
		return "", fmt.Errorf("name %q has an asterisk in a message", name)
	}
	return name, nil
}

// flipPriority turns the priority of a record into the one in messages, and back.
func flipPriority(name string, p Priority) Priority {
	if IsWildcard(name) {
		return p ^ wirePriority
	}
	return p
}

// compareNames is the order of names in messages.
func compareNames(a, b string) int { return strings.Compare(wireName(a), wireName(b)) }
