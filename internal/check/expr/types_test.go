package expr

import (
	"errors"
	"fmt"
	"net/netip"
	"reflect"
	"strings"
	"testing"
)

// rejects parses scripts with one mistake each. The wanted error is "line:column part of the
// message".
func rejects(t *testing.T, scripts map[string]string) {
	t.Helper()
	for src, want := range scripts {
		_, err := Parse(src)
		var pe *ParseError
		if !errors.As(err, &pe) || len(pe.Errors) != 1 {
			t.Errorf("Parse(%q): %v, want one mistake", src, err)
			continue
		}
		place, part, _ := strings.Cut(want, " ")
		if e := pe.Errors[0]; place != fmt.Sprintf("%d:%d", e.Line, e.Column) || !strings.Contains(e.Msg, part) {
			t.Errorf("Parse(%q): %v, want %q", src, err, want)
		}
	}
}

func TestRegexp(t *testing.T) {
	for _, regex := range []string{`^\d+ ok$`, `(?i)alive`, `a{2,5}`, "[[:alpha:]]"} {
		s := mustParse(t, "http_match '/', '"+regex+"'")
		if got := s.lines[0].(Call).Regexp("regex").String(); got != regex {
			t.Errorf("got %s, want %s", got, regex)
		}
	}
	rejects(t, map[string]string{
		"http_match '/'":                 "1:1 takes 2 to 7 arguments, got 1: http_match(path, regex, port=80, host='127.0.0.1', name=nil,",
		"http_match '/', nil":            "1:17 regex: expected a regular expression (RE2) in quotes; got nil",
		"http_match '/', ''":             "1:17 matches everything",
		"http_match '/', 'a(hunter'":     "1:17 missing closing )",
		"http_match '/', 'a[b'":          "1:17 missing closing ]",
		"true and\n http_match '/', '*'": `2:18 missing argument to repetition operator: "anything" is written .*`,
		"http_match '/', '(?<!a)b'":      "1:17 lookahead and lookbehind are not supported",
		"http_match '/', '(?=a)b'":       "1:17 lookahead and lookbehind are not supported",
		`http_match '/', '\Z'`:           "1:17 invalid escape sequence",
		"http_match '/', 'a{1,9999}'":    "1:17 invalid repeat count",
		`http_match '/', "\xff"`:         "1:17 invalid UTF-8",
	})
	_, err := Parse("http_match '/', 'a(hunter'")
	if err == nil || strings.Contains(err.Error(), "hunter") {
		t.Errorf("the error contains the regular expression: %v", err)
	}
}

func TestBool(t *testing.T) {
	s := mustParse(t, "https_get '/x', [200, 301], 8443, 'www', true\nhttps_get '/'")
	full, short := s.lines[0].(Call), s.lines[1].(Call)
	if !full.Bool("insecure") || short.Bool("insecure") {
		t.Error("insecure")
	}
	if short.Int("port") != 443 || short.Text("host") != "127.0.0.1" || !reflect.DeepEqual(short.Ranges("statuses"), []Range{{200, 200}}) {
		t.Errorf("wrong defaults in %s", short)
	}
	if got, want := s.String(), "https_get '/x', [200, 301], 8443, 'www', true\nhttps_get '/'"; got != want {
		t.Errorf("got %q, want %q", got, want)
	}
	rejects(t, map[string]string{
		"https_get '/', [200], 443, 'a', 1":     "1:33 insecure: expected true or false; got an integer",
		"https_get '/', [200], 443, 'a', nil":   "1:33 got nil",
		"https_get '/', [200], 443, 'a', 'yes'": "1:33 got a string",
	})
}

func TestInvalidArguments(t *testing.T) {
	const domain, unit = "expected a domain name in quotes; ", "expected the name of a unit in quotes, such as 'nginx.service'; "
	rejects(t, map[string]string{
		"file_check":                                     "1:1 file_check takes 1 argument, got 0: file_check(path)",
		"file_check '/a', '/b'":                          "1:18 file_check takes 1 argument, got 2",
		"file_check 'etc/nologin'":                       "1:12 path: expected an absolute path in quotes; this string is not an absolute path",
		`file_check "/a\x00b"`:                           "1:12 not an absolute path",
		"file_check nil":                                 "1:12 got nil",
		"dns_check '10.0.0.1'":                           "1:11 name: " + domain + "this string is an address",
		"dns_check 'a..b'":                               "1:11 " + "name: " + domain + "this string is not a domain name",
		"dns_check '.', type='X'":                        "1:16 the types are A, AAAA,",
		"dns_check ''":                                   "1:11 not a domain name",
		"dns_check 'a b'":                                "1:11 not a domain name",
		"dns_check '" + strings.Repeat("a", 64) + ".b'":  "1:11 not a domain name",
		"dns_check '" + strings.Repeat("a.", 127) + "a'": "1:11 not a domain name",
		"dns_check 'a', 'b', 0":                          "1:21 0 is out of range",
		"tcp_match 1, 2, 'x'":                            "1:14 send: expected a string in quotes or nil; got an integer",
		"tcp_match 1, nil, nil":                          "1:19 regex: expected a regular expression (RE2) in quotes; got nil",
		"tcp_match 1, nil, '('":                          "1:19 missing closing )",
		"tcp_match 1, nil":                               "1:1 tcp_match takes 3 or 4 arguments, got 2: tcp_match(port, send, regex, host='127.0.0.1')",
		"udp_match 1, nil, 'x'":                          "1:14 send: expected a string in quotes; got nil",
		"udp_match 1, 'x', '['":                          "1:19 missing closing ]",
		"tls_check 443, 'a', -1":                         "1:21 days_left: expected an integer of days 0…3650; -1 is out of range",
		"tls_check 443, 'a', 3651":                       "1:21 3651 is out of range",
		"tls_check 443, 'a', '14'":                       "1:21 got a string",
		"unit_check ''":                                  "1:12 unit: " + unit + "this string is not the name of a unit",
		"unit_check 'ngin*'":                             "1:12 unit: " + unit + "this string has a character that a unit name cannot have",
		"unit_check 'a b.service'":                       "1:12 has a character",
		"unit_check '" + strings.Repeat("a", 256) + "'":  "1:12 not the name of a unit",
		"ping_check":                                     "1:1 ping_check takes 1 argument, got 0: ping_check(host)",
		"ping_check 'a b'":                               "1:12 neither a name nor an address",
		"grpc_check 5":                                   "1:12 service: expected a string in quotes or nil; got an integer",
	})
}

func TestDefaults(t *testing.T) {
	for src, want := range map[string]string{
		"dns_check 'a.'":                      "dns_check('a.', '127.0.0.1', 53, nil)",
		"file_check '/a b'":                   "file_check('/a b')",
		"tcp_match 1, nil, 'x'":               "tcp_match(1, nil, 'x', '127.0.0.1')",
		"tls_check":                           "tls_check(443, '127.0.0.1', 0, nil)",
		"tls_check 636, 'ldap', 3650":         "tls_check(636, 'ldap', 3650, nil)",
		"udp_match 1, '', 'x', 'h'":           "udp_match(1, '', 'x', 'h')",
		`unit_check 'a\x2d@b:c_d.mount'`:      `unit_check('a\\x2d@b:c_d.mount')`,
		"grpc_check":                          "grpc_check(nil, 50051, '127.0.0.1')",
		"grpc_check 'shop.Cart', 443, 'shop'": "grpc_check('shop.Cart', 443, 'shop')",
	} {
		c := mustParse(t, src).lines[0].(Call)
		var args []string
		for _, v := range c.args {
			var b strings.Builder
			writeValue(&b, v)
			args = append(args, b.String())
		}
		if got := c.Name + "(" + strings.Join(args, ", ") + ")"; got != want {
			t.Errorf("%s is %s, want %s", src, got, want)
		}
	}
}

// At replaces 127.0.0.1, given or by default, and no other address. The port is replaced if none is given.
func TestAt(t *testing.T) {
	for src, want := range map[string]string{
		"tcp_check 80":                   "tcp_check 80, '10.0.0.9'",
		"tcp_check 80, '127.0.0.1'":      "tcp_check 80, '10.0.0.9'",
		"tcp_check 80, '10.0.0.7'":       "tcp_check 80, '10.0.0.7'",
		"dns_check 'www.example.com'":    "dns_check 'www.example.com', '10.0.0.9', 8080",
		"dns_check 'a', '10.0.0.7'":      "dns_check 'a', '10.0.0.7'",
		"http_get '/'":                   "http_get '/', [200], 8080, '10.0.0.9'",
		"https_get '/', insecure=true":   "https_get '/', [200], 8080, '10.0.0.9', true",
		"http_get '/', name='www'":       "http_get '/', [200], 8080, '10.0.0.9', name='www'",
		"http_get '/', port=80":          "http_get '/', [200], 80, '10.0.0.9'",
		"http_get '/', [200], 80":        "http_get '/', [200], 80, '10.0.0.9'",
		"memcached_check":                "memcached_check 8080, '10.0.0.9'",
		"mysql_check 'a', nil, '/run/s'": "mysql_check 'a', nil, '/run/s', '10.0.0.9'",
		"dns_check 'a', '10.0.0.7', 54":  "dns_check 'a', '10.0.0.7', 54",
		"mysql_check '127.0.0.1'":        "mysql_check '127.0.0.1', nil, 8080, '10.0.0.9'",
		"file_check '/etc/x'":            "file_check '/etc/x'",
	} {
		c := mustParse(t, src).lines[0].(Call)
		before := c.String()
		if got := c.At(netip.MustParseAddrPort("10.0.0.9:8080")).String(); got != want {
			t.Errorf("%s at another host is %s, want %s", src, got, want)
		}
		if c.String() != before {
			t.Errorf("At changed the original call %s", src)
		}
	}
}

func TestOptionalArguments(t *testing.T) {
	for src, want := range map[string]string{
		"memcached_check":                                     "memcached_check",
		"memcached_check()":                                   "memcached_check",
		"memcached_check # the default\nredis_check":          "memcached_check\nredis_check",
		"memcached_check and not redis_check or tcp_check 80": "memcached_check and not redis_check or tcp_check 80",
		// Here && cannot be part of an argument.
		"memcached_check && !redis_check || tcp_check(80)":           "(memcached_check and not redis_check) or tcp_check 80",
		"memcached_check &&\n(redis_check)":                          "memcached_check and redis_check",
		"not memcached_check":                                        "not memcached_check",
		"redis_check 6379, '127.0.0.1', nil, nil":                    "redis_check 6379", // for a backend with another port
		"redis_check 6379, 'db', '', 'master'":                       "redis_check 6379, 'db', '', 'master'",
		"smtp_check 'localhost', 25":                                 "smtp_check 'localhost', 25",
		"smtp_check('mx', 587, nil, 'app', 'x')":                     "smtp_check 'mx', 587, nil, 'app', 'x'",
		"smtp_check 'mx', 25, 'me.example.com', nil":                 "smtp_check 'mx', 25, 'me.example.com'",
		"postgres_role 'u', nil, 5432, '127.0.0.1', 'replica', 0":    "postgres_role 'u', nil, 5432, '127.0.0.1', 'replica', 0",
		"postgres_role('u', 'p', '/run/postgresql', 'db', nil, nil)": "postgres_role 'u', 'p', '/run/postgresql', 'db'",
	} {
		if got := mustParse(t, src).String(); got != want {
			t.Errorf("Parse(%q) returned %q, want %q", src, got, want)
		}
	}
	rejects(t, map[string]string{
		"memcached_check 11211, 'a', true, 5":          "1:35 takes 0 to 3 arguments, got 4: memcached_check(port=11211, host='127.0.0.1', tls=false)",
		"memcached_check nil":                          "1:17 port: expected an integer 1…65535; got nil",
		"memcached_check (80) && redis_check":          "1:22 would belong to the argument of memcached_check",
		"memcached_check && redis_check 6379":          "1:20 after `&&` a check needs parentheses",
		"redis_check\n  redis_check 1, 'h', nil, 'm'":  "2:28 role: expected 'master' or 'replica' or nil; this string is neither",
		"postgres_role 'u', nil, 1, 'h', 'master', -1": "1:43 max_lag: expected an integer of seconds 0…2592000 or nil; -1 is out of range",
		"postgres_role 'u', nil, 1, 'h', nil, 2592001": "1:38 2592001 is out of range",
		"postgres_role 'u', nil, 1, 'h', nil, '5'":     "1:38 got a string",
		"postgres_role 'u', nil, 1, 'h', 'Master'":     "1:33 role: expected 'master' or 'replica' or nil",
		"postgres_check nil":                           "1:16 user: expected a string in quotes; got nil",
		"smtp_check":                                   "1:1 takes 1 to 8 arguments, got 0: smtp_check(host, port=25, helo=nil, user=nil, password=nil, tls=false, name=nil, insecure=nil)",
		`smtp_check 'mx', 25, "a\r\nQUIT"`:             "1:22 helo: expected a host name or address in quotes or nil; this string is neither",
		"smtp_check 25":                                "1:12 host: expected a host name",
		"redis_check 1, 'h', nil, true":                "1:26 got true",
		"redis_check 1, 'h', 5":                        "1:21 password: expected a string in quotes or nil; got an integer",
	})
}

func TestSecrets(t *testing.T) {
	for src, want := range map[string]bool{
		"redis_check 6379, 'h', 'hunter2'": true,
		"redis_check 6379, 'h', ''":        false,
		"redis_check":                      false,
		"mysql_check 'root', 'hunter2'":    true,
		"tcp_check 80":                     false,
	} {
		s := mustParse(t, src)
		if got := s.LogValue().String(); s.HasPassword() != want || strings.Contains(got, "***") != want || strings.Contains(got, "hunter2") {
			t.Errorf("%s: %q", src, got)
		}
	}
}

func TestNamedArguments(t *testing.T) {
	for src, want := range map[string]string{
		"http_get /up, 200..299, method = 'HEAD', name='www'": "http_get '/up', [200..299], name='www', method='HEAD'",
		"http_get(statuses=[200..204, 301], path=/up)":        "http_get '/up', [200..204, 301]",
		"http_get '/', port=80":                               "http_get '/', [200], 80",
		"https_get '/', insecure=true":                        "https_get '/', insecure=true", // still without a port
		"redis_check role='master' and tls_check name='a'":    "redis_check role='master' and tls_check name='a'",
		"http_get '/', headers=['A: #{x} $y', 'B:']":          "http_get '/', headers=['A: #{x} $y', 'B:']",
	} {
		if got := mustParse(t, src).String(); got != want || mustParse(t, got).String() != want {
			t.Errorf("Parse(%q) returned %q, want %q", src, got, want)
		}
	}
	rejects(t, map[string]string{
		"http_get '/', sni='a'":                       "1:15 no parameter of this name: http_get(path,",
		"http_get '/', port=80, 'a'":                  "1:24 each argument needs its name",
		"http_get '/', path='/a'":                     "1:15 path is given twice",
		"http_get port=80":                            "1:1 path is missing",
		"http_get '/', [200, a=200]":                  "1:21 expected a value",
		"http_get '/', 299..200":                      "1:15 299..200 matches no response",
		"http_get '/', [200..600]":                    "1:15 600 is out of range",
		"tcp_check 80..81":                            "1:11 got a range",
		"http_get '/', method='head'":                 "1:15 only capital letters",
		"http_get '/', headers='A: b'":                "1:15 expected an array of headers",
		"http_get '/', headers=['A: b', 'Bearer x']":  "1:15 header 2 does not begin with a name and a colon",
		`http_get '/', headers=["A: b\r\nC: d"]`:      "1:15 header 1 has a line break",
		"http_get '/', headers=['Host: a/b']":         "1:15 header 1 is Host",
		"http_get '/', headers=['Content-Length: 5']": "1:15 a check sends none",
	})
}

func TestHeadersAreSecret(t *testing.T) {
	s := mustParse(t, "http_get '/', headers=['Host: www:81', 'Authorization: Bearer hunter2']")
	if got, want := s.LogValue().String(), "http_get '/', headers=['Host: www:81', 'Authorization: ***']"; got != want {
		t.Errorf("got %s, want %s", got, want)
	}
	if !s.HasPassword() {
		t.Error("a header does not count as a password")
	}
	if mustParse(t, "http_get '/', headers=['Host: www']").HasPassword() {
		t.Error("Host counts as a password")
	}
	if _, err := Parse("mysql_check 'a', hunter='2' hunter=2"); err == nil || strings.Contains(err.Error(), "hunter") {
		t.Errorf("got %v", err)
	}
}

// A check of backends that names no port connects to that of each one.
func TestForBackends(t *testing.T) {
	for src, want := range map[string]string{
		"tcp_check":                     "tcp_check 8080, '10.0.0.9'",
		"tcp_check 81":                  "tcp_check 81, '10.0.0.9'",
		"udp_match send='a', regex='b'": "udp_match 8080, '***', 'b', '10.0.0.9'",
		"udp_match send='a'":            "",
		"tcp_check host='10.0.0.7'":     "",
	} {
		s, err := ParseForBackends(src)
		if (err != nil) != (want == "") {
			t.Errorf("%s: %v", src, err)
		} else if err == nil {
			if got := s.lines[0].(Call).At(netip.MustParseAddrPort("10.0.0.9:8080")).String(); got != want || s.String() != src {
				t.Errorf("%s is written as %s, and at a backend as %s; want %s", src, s, got, want)
			}
		}
	}
}
