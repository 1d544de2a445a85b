package keepalived

import (
	"slices"
	"strings"
)

// Flags are the arguments with which keepalived starts on this host.
type Flags struct {
	Source string // where they are from, for remarks
	// values has each flag that is given, by its long name.
	values map[string]string
}

// flag is a flag of keepalived.
type flag struct {
	letter byte
	name   string
	value  valueKind
}

type valueKind int

const (
	noValue       valueKind = iota
	needsValue              // in the same word, or in the next one
	optionalValue           // only in the same word
)

// knownFlags are those that change the translation, and those whose value could be taken for a flag.
var knownFlags = []flag{
	{'f', "use-file", needsValue}, {'i', "config-id", needsValue}, {'s', "namespace", needsValue}, {'u', "umask", needsValue},
	{'P', "vrrp", noValue}, {'C', "check", noValue}, {0, "all", noValue}, {'x', "snmp", noValue},
	{'V', "dont-release-vrrp", noValue}, {'I', "dont-release-ipvs", noValue},
	{'S', "log-facility", needsValue}, {'p', "pid", needsValue}, {'r', "vrrp_pid", needsValue}, {'c', "checkers_pid", needsValue},
	{'b', "bfd_pid", needsValue}, {'A', "snmp-agent-socket", needsValue}, {'e', "all-config", noValue},
	{'g', "log-file", optionalValue}, {'M', "core-dump-pattern", optionalValue}, {'t', "config-test", optionalValue},
}

// ParseFlags reads arguments as getopt_long does.
func ParseFlags(source string, args []string) Flags {
	f := Flags{Source: source, values: map[string]string{}}
	for len(args) > 0 && args[0] != "--" {
		known, value := f.readWord(args[0])
		if args = args[1:]; known.value == needsValue && value == "" && len(args) > 0 {
			value, args = args[0], args[1:]
		}
		if known.value != noValue {
			f.values[known.name] = value
		}
	}
	return f
}

// readWord sets the flags of a word that have no value. It returns the one that has, with the rest of the word.
func (f Flags) readWord(word string) (flag, string) {
	if long, ok := strings.CutPrefix(word, "--"); ok {
		name, value, _ := strings.Cut(long, "=")
		known := longFlag(name)
		f.set(known)
		return known, value
	}
	for n := 1; n < len(word) && word[0] == '-'; n++ {
		if i := slices.IndexFunc(knownFlags, func(k flag) bool { return k.letter == word[n] }); i >= 0 {
			if f.set(knownFlags[i]); knownFlags[i].value != noValue {
				return knownFlags[i], word[n+1:]
			}
		}
	}
	return flag{}, ""
}

// longFlag returns the flag with a name or its abbreviation, the zero value if it is not known.
func longFlag(name string) (found flag) {
	for _, k := range knownFlags {
		if k.name == name {
			return k
		}
		if strings.HasPrefix(k.name, name) {
			found = k
		}
	}
	return found
}

func (f Flags) set(k flag) {
	if f.values[k.name] = ""; k.name == "all" {
		delete(f.values, "vrrp")
		delete(f.values, "check")
	}
}

func (f Flags) has(name string) bool {
	_, ok := f.values[name]
	return ok
}

// ID returns the word for lines that begin with @, "" if that is the name of the host.
func (f Flags) ID() string { return f.values["config-id"] }

// File returns the configuration file, "" if it is the default one.
func (f Flags) File() string { return f.values["use-file"] }

// ignoredWith has the statements that keepalived ignores with a flag.
var ignoredWith = map[string][]string{
	"vrrp":  {"virtual_server", "virtual_server_group"},
	"check": {"vrrp_instance", "vrrp_sync_group", "vrrp_script", "vrrp_track_process", "static_ipaddress", "static_routes", "static_rules"},
}

// withFlags returns the statements that count with the flags of keepalived, and remarks on the flags that are not translated.
func (t *translator) withFlags(statements []*Statement) []*Statement {
	flags := t.host.Flags
	statements = slices.DeleteFunc(slices.Clone(statements), func(s *Statement) bool {
		for name, keys := range ignoredWith {
			if flags.has(name) && slices.Contains(keys, s.Words[0]) {
				t.leave(s, "is left out, as in keepalived, which starts with --%s", name)
			}
		}
		return s.explained
	})
	remark := func(name string, blocks bool, text string) {
		if flags.has(name) {
			t.Remarks = append(t.Remarks, Remark{Place: Place{File: flags.Source}, Statement: "--" + name, Text: text, Blocks: blocks})
		}
	}
	remark("namespace", true, "is not translated: add NetworkNamespacePath= to the service (systemctl edit murakumo), stop keepalived, remove this flag, and run init in that namespace")
	remark("snmp", false, advice["enable_traps"])
	remark("dont-release-vrrp", true, "keepalived would leave its addresses on this host when it stops: remove the flag, and restart keepalived. The key on-stop: keep has its effect")
	if slices.ContainsFunc(statements, func(s *Statement) bool { return s.Words[0] == "virtual_server" }) {
		remark("dont-release-ipvs", true, "the kernel would go on to send clients to the real servers, without checks: remove the flag, and restart keepalived")
	}
	return statements
}
