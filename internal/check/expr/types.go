package expr

import (
	"errors"
	"fmt"
	"net/netip"
	"net/url"
	"regexp"
	"regexp/syntax"
	"slices"
	"strconv"
	"strings"
	"unicode"
)

// Type is what a parameter accepts.
type Type uint8

const (
	Text         Type = iota // any string
	Payload                  // bytes to send, or nil for none
	Host                     // a host name or an address
	Domain                   // a domain name, not an address
	RecordType               // a type of DNS records, such as 'SOA'
	Port                     // a port number
	PortOrSocket             // a port number, or the path of a Unix socket
	Path                     // an HTTP path with an optional query
	Statuses                 // at least one HTTP status, without 1xx, which is never final
	Regexp                   // an RE2 regular expression that does not match everything
	Bool                     // true or false
	Role                     // 'master' or 'replica'
	Seconds                  // at most thirty days
	Days                     // at most ten years
	Unit                     // the name of a systemd unit
	File                     // an absolute path
	Method                   // an HTTP method
	Headers                  // lines of an HTTP request, such as 'Accept: text/plain'
	Process                  // the name of a process, or the words of its command line
	Match                    // how command lines are compared
	Count                    // of processes
)

var types = [...]struct {
	description string
	min, max    int                 // for integers; the type has none if max is 0
	problem     func(string) string // for strings; the type has none if it is nil
}{
	Text:         {"a string in quotes", 0, 0, noProblem},
	Payload:      {"a string in quotes or nil", 0, 0, noProblem},
	Host:         {"a host name or address in quotes", 0, 0, hostProblem},
	Domain:       {"a domain name in quotes", 0, 0, domainProblem},
	RecordType:   {"a type of DNS records in quotes, such as 'SOA'", 0, 0, recordTypeProblem},
	Port:         {"an integer 1…65535", 1, 65535, nil},
	PortOrSocket: {"an integer 1…65535 or the path of a socket in quotes", 1, 65535, fileProblem},
	Path:         {"a path in quotes that begins with /", 0, 0, pathProblem},
	Statuses:     {"an array of integers 200…599 such as [200, 301] or [200..299]", 0, 0, nil},
	Regexp:       {"a regular expression (RE2) in quotes", 0, 0, regexpProblem},
	Bool:         {"true or false", 0, 0, nil},
	Role:         {"'master' or 'replica'", 0, 0, roleProblem},
	Seconds:      {"an integer of seconds 0…2592000", 0, 30 * 24 * 60 * 60, nil},
	Days:         {"an integer of days 0…3650", 0, 3650, nil},
	Unit:         {"the name of a unit in quotes, such as 'nginx.service'", 0, 0, unitProblem},
	File:         {"an absolute path in quotes", 0, 0, fileProblem},
	Method:       {"an HTTP method in quotes, such as 'HEAD'", 0, 0, methodProblem},
	Headers:      {"an array of headers such as ['Accept: text/plain']", 0, 0, nil},
	Process:      {"a name in quotes, or the words of a command line such as ['/usr/sbin/nginx', '-g']", 0, 0, processProblem},
	Match:        {"'exact', 'partial' or 'initial'", 0, 0, matchProblem},
	Count:        {"an integer 0…65535", 0, 65535, nil},
}

// String describes the type for error messages.
func (t Type) String() string { return types[t].description }

// problem returns what is wrong with a value, or "". The text can contain numbers but no
// strings, which may be passwords.
func (t Type) problem(v any) string {
	switch v := v.(type) {
	case nil:
		if t == Payload {
			return ""
		}
	case bool:
		if t == Bool {
			return ""
		}
	case int:
		if limits := types[t]; limits.max > 0 {
			return rangeProblem(v, limits.min, limits.max)
		}
	case string:
		if problem := types[t].problem; problem != nil {
			return problem(v)
		}
	case []any:
		if t == Statuses {
			return statusesProblem(v)
		}
		if t == Process {
			return wordsProblem(v)
		}
		if t == Headers {
			return headersProblem(v)
		}
	}
	return "got " + describe(v)
}

func describe(v any) string {
	switch v := v.(type) {
	case nil:
		return "nil"
	case bool:
		return strconv.FormatBool(v)
	case int:
		return "an integer"
	case string:
		return "a string"
	case Range:
		return "a range"
	}
	return "an array"
}

func rangeProblem(n, least, most int) string {
	if n < least || n > most {
		return fmt.Sprintf("%d is out of range", n)
	}
	return ""
}

func noProblem(string) string { return "" }

func hostProblem(v string) string {
	if !isHost(v) {
		return "this string is neither a name nor an address"
	}
	return ""
}

// isHost accepts addresses and the names that the configuration accepts, of any length.
func isHost(s string) bool {
	if _, err := netip.ParseAddr(s); err == nil {
		return true
	}
	return consistsOf(s, ".-_")
}

func roleProblem(v string) string {
	if v != "master" && v != "replica" {
		return "this string is neither"
	}
	return ""
}

func fileProblem(v string) string {
	if !strings.HasPrefix(v, "/") || strings.ContainsRune(v, 0) {
		return "this string is not an absolute path"
	}
	return ""
}

// pathProblem also rejects a #, because the part after it is never sent to a server.
func pathProblem(v string) string {
	if !strings.HasPrefix(v, "/") {
		return "this string does not begin with /"
	}
	if _, err := url.ParseRequestURI(v); err != nil || strings.ContainsRune(v, '#') || strings.ContainsFunc(v, unicode.IsSpace) {
		return "this string has a blank, a # or an invalid %-escape"
	}
	return ""
}

// regexpProblem also rejects an empty regular expression, which would match everything.
func regexpProblem(v string) string {
	if v == "" {
		return "an empty one matches everything"
	}
	_, err := regexp.Compile(v)
	e, ok := errors.AsType[*syntax.Error](err)
	switch {
	case err == nil:
		return ""
	case !ok:
		return "it is not valid"
	case strings.HasPrefix(e.Expr, "(?"):
		return e.Code.String() + ": lookahead and lookbehind are not supported"
	case e.Code == syntax.ErrMissingRepeatArgument:
		return e.Code.String() + ": \"anything\" is written .*"
	}
	return e.Code.String()
}

// domainProblem accepts names with and without a dot at the end.
func domainProblem(v string) string {
	if _, err := netip.ParseAddr(v); err == nil {
		return "this string is an address"
	}
	if v == "." {
		return "" // the root
	}
	name := strings.TrimSuffix(v, ".")
	if len(name) > 253 || !isHost(name) {
		return "this string is not a domain name"
	}
	for label := range strings.SplitSeq(name, ".") {
		if label == "" || len(label) > 63 {
			return "this string is not a domain name"
		}
	}
	return ""
}

func recordTypeProblem(v string) string {
	known := []string{"A", "AAAA", "CNAME", "DNSKEY", "MX", "NS", "PTR", "RRSIG", "SOA", "SRV", "TXT"}
	if !slices.Contains(known, v) {
		return "the types are " + strings.Join(known, ", ")
	}
	return ""
}

// unitProblem accepts only the characters that unit names can have. So it rejects * and ?,
// with which systemctl would search for other units.
func unitProblem(v string) string {
	if v == "" || len(v) > 255 {
		return "this string is not the name of a unit"
	}
	for _, r := range v {
		if (r < 'a' || r > 'z') && (r < 'A' || r > 'Z') && (r < '0' || r > '9') && !strings.ContainsRune(`:-_.\@`, r) {
			return "this string has a character that a unit name cannot have"
		}
	}
	return ""
}
