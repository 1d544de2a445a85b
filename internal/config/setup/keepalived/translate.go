package keepalived

import (
	"net/netip"
	"slices"
	"strconv"
	"strings"

	"murakumo/internal/lib/program"
)

// Host is what a translation has to know about this host.
type Host struct {
	// Find returns the full path of a program without one, "" if the host does not have it.
	Find func(program string) string
	// Resolve returns a path without symbolic links.
	Resolve func(path string) string
	// Group returns the main group of a user, "" if the host does not have the user.
	Group func(user string) string
	// Own reports whether an address is on this host now.
	Own func(netip.Addr) bool
	// Taken reports whether a program has the port of a listener.
	Taken func(listen netip.AddrPort, udp bool) bool
	// Scripts returns the scripts that a command runs.
	Scripts func(command []string) []program.Script
	// Examine returns an error if a command cannot start, or another user can change it.
	Examine func(command []string) error
	// Cluster is what the hosts have that changed over before this one.
	Cluster Cluster
	// Flags are those of keepalived.
	Flags Flags
}

// Translation is the configuration for a host that follows from its keepalived.conf.
type Translation struct {
	Text string // as YAML: what belongs to the services, not what belongs to the host
	// Address is unicast_src_ip, invalid if the file does not have it. Otherwise this host's address is that of Interface.
	Address   netip.Addr
	Interface string
	Peers     []netip.Addr // the other hosts, if the file names them
	VIPs      []netip.Addr
	Remarks   []Remark // what is not translated, or needs a look
	Unneeded  []string // the short form of remarks: statements without a meaning here
	// ScriptDifferences are what the scripts of the file can notice after the change-over.
	ScriptDifferences []string

	// For the comparison with a running keepalived:
	facts      []fact
	interfaces []string // that the instances name
	made       madeInterfaces
	sources    map[string][]watched // of each line of a check
}

// Blocked reports whether a remark prevents the change-over.
func (tr Translation) Blocked() bool {
	return slices.ContainsFunc(tr.Remarks, func(r Remark) bool { return r.Blocks })
}

// translator collects the translation.
type translator struct {
	Translation
	host    Host
	file    *Statement            // has the statements of the top level
	global  *Statement            // has those of global_defs
	defined map[string]*Statement // scripts, files, processes and groups of addresses, by keyword and name
	names   map[string]bool       // of aliases, in lower case
	tracked map[*Statement]bool   // the scripts, files and processes that an alias uses
	mails   *Statement            // an smtp_alert that is on, nil if there is none

	scriptChecks []string // the checks that run a script of the file
}

// Translate returns the configuration that replaces the statements.
func Translate(statements []*Statement, host Host) Translation {
	reset(statements)
	t := &translator{host: host, global: &Statement{}, defined: map[string]*Statement{}, names: map[string]bool{}, tracked: map[*Statement]bool{}}
	t.sources = map[string][]watched{}
	t.file = &Statement{Block: t.withFlags(statements)}
	for _, s := range t.file.all("global_defs") {
		s.use()
		t.global.Block = append(t.global.Block, s.Block...)
	}
	for _, s := range t.file.all("vrrp_script", "vrrp_track_process", "track_process", "vrrp_track_file", "track_file", "virtual_server_group") {
		t.defined[strings.TrimPrefix(strings.TrimPrefix(s.Words[0], "vrrp_"), "track_")+" "+s.peek(1)] = s
	}
	t.findPlaceholders(t.file.Block)
	t.made = t.findMade()

	var instances []*instance
	byName := map[string]*instance{}
	for _, s := range t.file.all("vrrp_instance") {
		if byName[s.peek(1)] == nil {
			i := t.instance(s)
			byName[s.arg(1)], instances = i, append(instances, i)
		}
	}
	t.chooseNetwork(instances)
	var aliases []*alias
	for _, s := range t.file.all("vrrp_sync_group") {
		if a := t.group(s, byName); a != nil {
			aliases = append(aliases, a)
		}
	}
	for _, i := range instances {
		if !i.grouped {
			aliases = append(aliases, t.single(i))
		}
	}
	t.noteAliases(aliases)
	t.join(aliases)
	servers := slices.DeleteFunc(t.file.all("virtual_server"), func(s *Statement) bool { return t.ownService(s, aliases) })

	var w writer
	t.aliases(&w, aliases)
	t.balancer(&w, servers)
	t.notification(&w, len(aliases) > 0)
	t.Text = w.String()

	t.report(statements)
	t.Remarks = merged(t.Remarks)
	slices.Sort(t.Unneeded)
	t.Unneeded = slices.Compact(t.Unneeded)
	return t.Translation
}

// definition uses and returns what has a name, such as a script; nil if nothing has.
func (t *translator) definition(kind, name string) *Statement {
	s := t.defined[kind+" "+name]
	s.arg(1)
	return s
}

// bounds are the least and the greatest value of a setting of Murakumo.
type bounds struct{ least, most float64 }

var (
	checkTimes = bounds{0.05, 300}
	counts     = bounds{1, 60}
)

// number uses and returns the number of a statement, or byDefault if the statement is nil.
func (t *translator) number(s *Statement, byDefault float64, b bounds) float64 {
	if s == nil {
		return byDefault
	}
	return t.parseNumber(s, s.arg(1), byDefault, b)
}

func (t *translator) parseNumber(s *Statement, text string, byDefault float64, b bounds) float64 {
	n, err := strconv.ParseFloat(text, 64)
	if err != nil || n != n {
		t.advise(s, "%q is no number: %v is used", text, byDefault)
		return byDefault
	}
	within := min(max(n, b.least), b.most)
	if within != n {
		t.advise(s, "%s is beyond the limits of Murakumo: %v is used", text, within)
	}
	return within
}
