package catalog

import (
	"errors"
	"fmt"
	"strings"
)

// maxText is the longest Text, in bytes. A response over UDP must have room for it.
const maxText = 1024

// Text is the data of a TXT record: strings of at most 255 bytes, each after a byte with its
// length (RFC 1035 §3.3.14), 1024 bytes in all. "" means no TXT record.
type Text string

// NewText returns the Text of some strings.
func NewText(parts ...string) (Text, error) {
	var b strings.Builder
	for _, s := range parts {
		if len(s) > 255 {
			return "", fmt.Errorf("a text of %d bytes: at most 255 are allowed", len(s))
		}
		b.WriteByte(byte(len(s)))
		b.WriteString(s)
	}
	t := Text(b.String())
	return t, t.check()
}

// Strings returns the strings of the text. It cuts off a last string that is incomplete, which
// no valid record has.
func (t Text) Strings() []string {
	var parts []string
	for len(t) > 0 {
		end := min(1+int(t[0]), len(t))
		parts = append(parts, string(t[1:end]))
		t = t[end:]
	}
	return parts
}

func (t Text) check() error {
	if len(t) > maxText {
		return fmt.Errorf("a text of %d bytes: at most %d are allowed", len(t), maxText)
	}
	for len(t) > 0 {
		end := 1 + int(t[0])
		if end > len(t) {
			return errors.New("a text that ends within a string")
		}
		t = t[end:]
	}
	return nil
}

// checkKind checks port, text and target.
func (r Record) checkKind() error {
	text, target := r.Text(), r.Target()
	if err := text.check(); err != nil {
		return fmt.Errorf("record %s: %w", r.Name, err)
	}
	switch {
	case target == "":
		if r.Priority == Origin && (r.Port != 0 || text != "") {
			return fmt.Errorf("record %s: an origin has neither a port nor a text", r.Name)
		}
		return nil
	case r.Priority == Origin, r.Static, r.Port != 0, text != "":
		return fmt.Errorf("record %s: a record with a target cannot have anything else (RFC 1034 §3.6.2)", r.Name)
	case target == wireName(r.Name):
		return fmt.Errorf("record %s: its target is the record itself", r.Name)
	}
	if err := ValidName(strings.TrimSuffix(target, ".")); err != nil {
		return fmt.Errorf("record %s: target: %w", r.Name, err)
	}
	return nil
}

// protocols are the protocols that service names exist for.
var protocols = []string{"_tcp", "_udp"}

// ServiceName returns the name of an alias's SRV record (RFC 2782): _web._tcp for web,
// _web._tcp.east for web.east. The protocol is _tcp or _udp.
func ServiceName(alias, protocol string) string {
	service, rest, found := strings.Cut(alias, ".")
	name := "_" + service + "." + protocol
	if found {
		name += "." + rest
	}
	return name
}

// ServiceOf returns the alias of a service name, the reverse of ServiceName. It returns false for
// other names.
func ServiceOf(name string) (alias string, ok bool) {
	if name == "" || name[0] != '_' { // most names
		return "", false
	}
	service, rest, _ := strings.Cut(name[1:], ".")
	protocol, rest, found := strings.Cut(rest, ".")
	if service == "" || protocol != "_tcp" && protocol != "_udp" {
		return "", false
	}
	if found {
		service += "." + rest
	}
	return service, true
}
