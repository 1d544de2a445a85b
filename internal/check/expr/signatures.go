package expr

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"murakumo/internal/lib/suggest"
)

// Param is a parameter of a check.
type Param struct {
	Name string
	Type Type
	// Required parameters have no default. In the table they come first.
	Required bool
	// Default is nil, a bool, an int, a string or an []any of ints. A parameter with the
	// default nil also accepts nil.
	Default any
	// Secret values are logged as ***.
	Secret bool
	// Named parameters come last, and the canonical form has their names.
	Named bool
}

// Signature is the name of a check and its parameters in order.
type Signature struct {
	Name   string
	Params []Param
}

// String returns the signature in the form of the manual, for example
// tcp_check(port, host='127.0.0.1').
func (s Signature) String() string {
	var b strings.Builder
	b.WriteString(s.Name + "(")
	for i, p := range s.Params {
		if i > 0 {
			b.WriteString(", ")
		}
		b.WriteString(p.Name)
		if !p.Required {
			b.WriteString("=")
			writeValue(&b, p.Default)
		}
	}
	b.WriteString(")")
	return b.String()
}

const localhost = "127.0.0.1"

// The parameters that say what a check asks for, apart from where it connects.
var (
	nameParam    = Param{Name: "name", Type: Host, Named: true}
	methodParam  = Param{Name: "method", Type: Method, Default: "GET", Named: true}
	headersParam = Param{Name: "headers", Type: Headers, Named: true}
)

// insecureParam lets a check send its password to another host with any certificate.
// nil works like false, but nobody has chosen it: see [Script.VerifyingUnasked].
var insecureParam = Param{Name: "insecure", Type: Bool, Named: true}

// signatures has all checks, ordered by name. Parameters and defaults of the old checks are
// those of the Ruby helpers.
var signatures = []Signature{
	{"dns_check", []Param{
		{Name: "name", Type: Domain, Required: true},
		{Name: "server", Type: Host, Default: localhost},
		{Name: "port", Type: Port, Default: 53},
		{Name: "type", Type: RecordType, Named: true},
	}},
	{"file_check", []Param{
		{Name: "path", Type: File, Required: true},
	}},
	{"grpc_check", []Param{
		{Name: "service", Type: Text},
		{Name: "port", Type: Port, Default: 50051},
		{Name: "host", Type: Host, Default: localhost},
	}},
	{"http_get", []Param{
		{Name: "path", Type: Path, Required: true},
		{Name: "statuses", Type: Statuses, Default: []any{200}},
		{Name: "port", Type: Port, Default: 80},
		{Name: "host", Type: Host, Default: localhost},
		nameParam, methodParam, headersParam,
	}},
	{"http_match", []Param{
		{Name: "path", Type: Path, Required: true},
		{Name: "regex", Type: Regexp, Required: true},
		{Name: "port", Type: Port, Default: 80},
		{Name: "host", Type: Host, Default: localhost},
		nameParam, methodParam, headersParam,
	}},
	{"https_get", []Param{
		{Name: "path", Type: Path, Required: true},
		{Name: "statuses", Type: Statuses, Default: []any{200}},
		{Name: "port", Type: Port, Default: 443},
		{Name: "host", Type: Host, Default: localhost},
		{Name: "insecure", Type: Bool, Default: false},
		nameParam, methodParam, headersParam,
		{Name: "cert", Type: File, Named: true},
		{Name: "key", Type: File, Named: true},
	}},
	{"memcached_check", []Param{
		{Name: "port", Type: Port, Default: 11211},
		{Name: "host", Type: Host, Default: localhost},
		{Name: "tls", Type: Bool, Default: false},
	}},
	{"mysql_check", []Param{
		{Name: "user", Type: Text, Required: true},
		{Name: "password", Type: Text, Secret: true},
		{Name: "port_or_socket", Type: PortOrSocket, Default: 3306},
		{Name: "host", Type: Host, Default: localhost},
		{Name: "db", Type: Text},
		{Name: "plain", Type: Bool, Default: false, Named: true},
	}},
	{"mysql_role", []Param{
		{Name: "user", Type: Text, Required: true},
		{Name: "password", Type: Text, Secret: true},
		{Name: "port_or_socket", Type: PortOrSocket, Default: 3306},
		{Name: "host", Type: Host, Default: localhost},
		{Name: "role", Type: Role},
		{Name: "max_lag", Type: Seconds},
	}},
	{"ping_check", []Param{
		{Name: "host", Type: Host, Required: true},
	}},
	{"postgres_check", []Param{
		{Name: "user", Type: Text, Required: true},
		{Name: "password", Type: Text, Secret: true},
		{Name: "port_or_socket", Type: PortOrSocket, Default: 5432},
		{Name: "host", Type: Host, Default: localhost},
		{Name: "db", Type: Text},
		{Name: "plain", Type: Bool, Default: false, Named: true},
	}},
	{"postgres_role", []Param{
		{Name: "user", Type: Text, Required: true},
		{Name: "password", Type: Text, Secret: true},
		{Name: "port_or_socket", Type: PortOrSocket, Default: 5432},
		{Name: "host", Type: Host, Default: localhost},
		{Name: "role", Type: Role},
		{Name: "max_lag", Type: Seconds},
	}},
	{"process_check", []Param{
		{Name: "process", Type: Process, Required: true},
		{Name: "match", Type: Match, Default: "partial", Named: true},
		{Name: "min", Type: Count, Default: 1, Named: true},
		{Name: "max", Type: Count, Named: true},
	}},
	{"redis_check", []Param{
		{Name: "port", Type: Port, Default: 6379},
		{Name: "host", Type: Host, Default: localhost},
		{Name: "password", Type: Text, Secret: true},
		{Name: "role", Type: Role},
		{Name: "tls", Type: Bool, Default: false},
		{Name: "user", Type: Text, Named: true},
		nameParam, insecureParam,
	}},
	{"sentinel_check", []Param{
		{Name: "master", Type: Text, Required: true},
		{Name: "port", Type: Port, Default: 26379},
		{Name: "host", Type: Host, Default: localhost},
		{Name: "password", Type: Text, Secret: true},
		{Name: "tls", Type: Bool, Default: false},
		nameParam, insecureParam,
	}},
	{"smtp_check", []Param{
		{Name: "host", Type: Host, Required: true},
		{Name: "port", Type: Port, Default: 25},
		{Name: "helo", Type: Host},
		{Name: "user", Type: Text},
		{Name: "password", Type: Text, Secret: true},
		{Name: "tls", Type: Bool, Default: false},
		nameParam, insecureParam,
	}},
	{"tcp_check", []Param{
		{Name: "port", Type: Port, Required: true},
		{Name: "host", Type: Host, Default: localhost},
	}},
	{"tcp_match", []Param{
		{Name: "port", Type: Port, Required: true},
		{Name: "send", Type: Payload, Required: true, Secret: true},
		{Name: "regex", Type: Regexp, Required: true},
		{Name: "host", Type: Host, Default: localhost},
	}},
	{"tls_check", []Param{
		{Name: "port", Type: Port, Default: 443},
		{Name: "host", Type: Host, Default: localhost},
		{Name: "days_left", Type: Days, Default: 0},
		nameParam,
	}},
	{"udp_match", []Param{
		{Name: "port", Type: Port, Required: true},
		{Name: "send", Type: Text, Required: true, Secret: true},
		{Name: "regex", Type: Regexp, Required: true},
		{Name: "host", Type: Host, Default: localhost},
	}},
	{"unit_check", []Param{
		{Name: "unit", Type: Unit, Required: true},
	}},
}

// Signatures returns the signatures of all checks, ordered by name. Do not change them.
func Signatures() []Signature { return signatures }

func lookup(name string) *Signature {
	for i := range signatures {
		if signatures[i].Name == name {
			return &signatures[i]
		}
	}
	return nil
}

func (s *Signature) required() int {
	n := 0
	for _, p := range s.Params {
		if p.Required {
			n++
		}
	}
	return n
}

// count returns the number of arguments as text, such as "1 to 4 arguments".
func (s *Signature) count() string {
	least, most := s.required(), len(s.Params)
	switch {
	case most == 1 && least == 1:
		return "1 argument"
	case most == least:
		return fmt.Sprintf("%d arguments", most)
	case most == least+1:
		return fmt.Sprintf("%d or %d arguments", least, most)
	}
	return fmt.Sprintf("%d to %d arguments", least, most)
}

// unknown returns the error message for a name that is not a check.
func unknown(name string) string {
	var known []string
	for _, s := range signatures {
		known = append(known, s.Name)
	}
	best := suggest.Nearest(name, known)
	if kind, _, found := strings.Cut(strings.ToLower(name), "_"); found {
		same := slices.DeleteFunc(slices.Clone(known), func(k string) bool { return !strings.HasPrefix(k, kind+"_") })
		if len(same) > 0 { // http_check means http_get, not smtp_check
			best = cmp.Or(suggest.Nearest(name, same), same[0])
		}
	}
	if i := slices.IndexFunc(known, func(k string) bool { return strings.HasPrefix(k, strings.ToLower(name)) }); i >= 0 {
		best = known[i] // such as `mysql`
	}
	hint := " (known: " + strings.Join(known, ", ") + "); a program needs its full path"
	if best != "" {
		hint = "; did you mean " + best + "?"
	}
	if name == "system" || name == "exec" || name == "spawn" {
		hint = "; to run a program write its full path and its arguments, such as /usr/bin/killall -0 haproxy"
	}
	return "unknown check " + clip(name) + hint
}

// clip cuts a long word for an error message.
func clip(word string) string {
	if r := []rune(word); len(r) > 40 {
		return string(r[:40]) + "…"
	}
	return word
}
