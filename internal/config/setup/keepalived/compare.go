package keepalived

import (
	"cmp"
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"
)

// This file compares a translation with what a running keepalived has understood. Both sides are put into the same words. A topic
// that one side lacks is not compared: versions of keepalived differ in what they write.

// topic is something that can differ, such as the priority of the instance web.
type topic struct{ subject, aspect string }

// fact is what the translation has made of a topic.
type fact struct {
	topic
	value string
	at    *Statement
}

func (t *translator) note(at *Statement, subject, aspect, value string) {
	t.facts = append(t.facts, fact{topic{subject, aspect}, value, at})
}

// watched is a script, process, file or interface in a list such as track_script.
type watched struct {
	kind, name string
	weight     int
	reverse    bool
}

func (w watched) String() string {
	text := w.kind + " " + w.name
	if w.weight != 0 {
		text += " weight " + strconv.Itoa(w.weight)
	}
	if w.reverse {
		text += " reverse"
	}
	return text
}

// isLink reports whether it is an interface that simply needs a link.
func (w watched) isLink() bool { return w.kind == "interface" && w.weight == 0 && !w.reverse }

// asSet returns texts without regard to their order.
func asSet(all []string) string {
	return cmp.Or(strings.Join(slices.Compact(slices.Sorted(slices.Values(all))), ", "), "nothing")
}

// The aspects of an instance that are lists.
const (
	addressesAspect = "addresses"
	devicesAspect   = "interfaces of the addresses"
	linksAspect     = "tracked links"
	trackedAspect   = "tracked scripts, files and weights"
	processesAspect = "tracked processes"
)

// notifyKeys has the words of a dump for each notify script.
var notifyKeys = [][2]string{{"notify_master", "Master"}, {"notify_backup", "Backup"}, {"notify_fault", "Fault"}, {"notify_stop", "Stop"}, {"notify", "Generic"}}

// noteAliases notes the facts of all instances and groups.
func (t *translator) noteAliases(aliases []*alias) {
	var names []string
	for _, a := range aliases {
		var members []string
		for _, i := range a.members {
			members = append(members, i.peek(1))
		}
		names = append(names, members...)
		for _, i := range a.members {
			t.noteInstance(i)
			t.note(i.Statement, "instance "+i.peek(1), "instances that move together", asSet(members))
			t.noteTracked(i, a)
		}
		if a.members[0].grouped {
			t.noteNotify(a.Statement, "group "+a.Statement.peek(1))
		}
	}
	if len(aliases) > 0 {
		t.note(aliases[0].members[0].Statement, "", "instances", asSet(names))
	}
}

func (t *translator) noteInstance(i *instance) {
	subject := "instance " + i.peek(1)
	t.note(cmp.Or(i.find("priority"), i.Statement), subject, "priority", strconv.Itoa(i.priority))
	if !i.takesBack {
		t.note(i.Statement, subject, "nopreempt", strconv.FormatBool(i.nopreempt))
	}
	var addresses, devices []string
	for _, v := range i.listed {
		addresses, devices = append(addresses, v.Prefix.String()), append(devices, v.Prefix.Addr().String()+" on "+v.Interface)
	}
	t.note(i.Statement, subject, addressesAspect, asSet(addresses))
	if i.link != "" {
		t.note(i.Statement, subject, devicesAspect, asSet(devices))
	}
	t.noteNotify(i.Statement, subject)
}

// noteTracked notes what decides about an instance. In a group, that is all that any member tracks.
func (t *translator) noteTracked(i *instance, a *alias) {
	subject := "instance " + i.peek(1)
	t.interfaces = slices.Concat(t.interfaces, a.trackedLinks(), []string{i.link})
	for _, v := range i.listed {
		t.interfaces = append(t.interfaces, v.Interface)
	}
	if !slices.ContainsFunc(a.members, func(i *instance) bool { return i.link == "" }) {
		t.note(i.Statement, subject, linksAspect, asSet(a.trackedLinks()))
	}
	others, processes := describeWatched(a.watched, a.trackedLinks())
	t.note(i.Statement, subject, trackedAspect, others)
	t.note(i.Statement, subject, processesAspect, processes)
}

// describeWatched returns the words for all but the interfaces that need a link, whose weights have no effect.
func describeWatched(all []watched, links []string) (others, processes string) {
	byKind := map[bool][]string{}
	for _, w := range all {
		if w.kind != "interface" || !slices.Contains(links, w.name) {
			byKind[w.kind == "process"] = append(byKind[w.kind == "process"], w.String())
		}
	}
	return asSet(byKind[false]), asSet(byKind[true])
}

func (t *translator) noteNotify(s *Statement, subject string) {
	for _, key := range notifyKeys {
		if all := s.all(key[0]); len(all) > 0 && all[0].peek(1) != "" {
			t.noteCommand(all[0], subject, key[0])
		} else {
			t.note(s, subject, key[0], "nothing")
		}
	}
}

// noteCommand notes the words of a script as a dump has them.
func (t *translator) noteCommand(s *Statement, subject, aspect string) {
	if argv := split(s.scriptText()); len(argv) > 0 {
		argv[0] = t.host.Resolve(t.path(argv[0]))
		t.note(s, subject, aspect, "'"+strings.Join(argv, "' '")+"'")
	}
}

func describeTimes(c check) string {
	return fmt.Sprintf("interval %v, timeout %v, rise %d, fall %d", c.interval, cmp.Or(c.timeout, c.interval), c.rise, c.fall)
}

// HasInstances reports whether the translation has anything that a dump is about.
func (tr Translation) HasInstances() bool { return tr.facts != nil }

// Differences returns a remark for each thing that keepalived has understood in another way. They block.
func (tr Translation) Differences(d *Dump, host Host) (all []Remark) {
	theirs := reading{Dump: d, host: host, interfaces: tr.interfaces, made: tr.made, values: map[topic]string{}}
	theirs.read()
	for _, f := range tr.facts {
		value, ok := theirs.values[f.topic]
		if !ok || value == f.value {
			continue
		}
		r := Remark{Place: f.at.At, Statement: f.at.Words[0], Blocks: true}
		r.Text = fmt.Sprintf("the running keepalived differs in the %s: it has %s, and the translation has %s", f.aspect, value, f.value)
		if f.aspect == processesAspect && d.processes == nil {
			r.Text, r.Blocks = "the running keepalived tracks no process, as in a container, where it cannot. Murakumo will track "+f.value, false
		}
		all = append(all, r)
	}
	return merged(all)
}

// reading puts a dump into the words of facts.
type reading struct {
	*Dump
	host       Host
	interfaces []string // that the file names
	made       madeInterfaces
	values     map[topic]string
}

func (r reading) read() {
	var names []string
	for _, i := range r.instances {
		names = append(names, i.name)
		r.instance(i)
		r.tracked(i)
	}
	r.values[topic{"", "instances"}] = asSet(names)
	for _, g := range r.groups {
		r.notify(g, "group "+g.name)
	}
	for _, s := range r.scripts {
		r.command(topic{"script " + s.name, "command"}, s.values["Command"])
		within := func(key string, b bounds) float64 { return min(max(s.number(key), b.least), b.most) } // init has named that
		r.values[topic{"script " + s.name, "times"}] = describeTimes(check{
			interval: within("Interval", checkTimes), timeout: min(s.number("Timeout"), checkTimes.most),
			rise: int(within("Rise", counts)), fall: int(within("Fall", counts)),
		})
	}
	for _, p := range r.processes {
		r.process(p)
	}
}

func (r reading) instance(i *section) {
	subject := "instance " + i.name
	if i.has("Priority") {
		r.values[topic{subject, "priority"}] = i.values["Priority"]
	}
	if i.has("Preempt") {
		r.values[topic{subject, "nopreempt"}] = strconv.FormatBool(i.values["Preempt"] == "disabled")
	}
	var addresses, devices []string
	for _, line := range addressLines(i) {
		word, _, _ := strings.Cut(line, " ")
		if prefix, ok := prefixOf(word); ok {
			addresses, devices = append(addresses, prefix.String()), append(devices, prefix.Addr().String()+" on "+r.device(line, "dev"))
		}
	}
	r.values[topic{subject, addressesAspect}], r.values[topic{subject, devicesAspect}] = asSet(addresses), asSet(devices)
	r.notify(i, subject)
}

func addressLines(i *section) []string {
	return slices.Concat(i.lists["Virtual IP"], i.lists["Virtual IP Excluded"])
}

// device returns the interface after a word of a line, "" if it has none.
func (r reading) device(line, word string) string {
	_, rest, _ := strings.Cut(line, " "+word+" ")
	both, _, _ := strings.Cut(rest, " ")
	name, base, _ := strings.Cut(both, "@")
	return r.inFile(name, base)
}

// inFile returns an interface, or the one below it if keepalived has made it for use_vmac.
func (r reading) inFile(name, base string) string {
	if base == "" || slices.Contains(r.interfaces, name) {
		return r.made.lasting(name)
	}
	return r.made.lasting(base)
}

var (
	ownInterface = regexp.MustCompile(`^([^,]*)(?:, \w+ on ([^,]*))?`)
	watchedLine  = regexp.MustCompile(`^(.*?),? weight (-?\d+)( reverse)?$`)
	watchedLists = map[string]string{
		"Tracked interfaces": "interface", "Tracked scripts": "script", "Tracked files": "file", "Tracked process": "process", "Tracked processes": "process",
	}
)

// tracked reads what decides about an instance, together with its group.
func (r reading) tracked(i *section) {
	members := []*section{i}
	if group := i.values["Sync group"]; group != "" {
		members = slices.DeleteFunc(slices.Clone(r.instances), func(other *section) bool { return other.values["Sync group"] != group })
	}
	var names, links []string
	all := r.watchedIn(named(r.groups, strings.TrimSuffix(i.values["Sync group"], "{")))
	for _, m := range members {
		names, links = append(names, m.name), append(links, r.links(m)...)
		all = append(all, r.watchedIn(m)...)
	}
	for _, w := range all {
		if w.isLink() {
			links = append(links, w.name)
		}
	}
	subject := "instance " + i.name
	r.values[topic{subject, "instances that move together"}], r.values[topic{subject, linksAspect}] = asSet(names), asSet(links)
	r.values[topic{subject, trackedAspect}], r.values[topic{subject, processesAspect}] = describeWatched(all, links)
}

func (r reading) watchedIn(s *section) (all []watched) {
	for key, kind := range watchedLists {
		for _, line := range s.lists[key] {
			if m := watchedLine.FindStringSubmatch(line); m != nil {
				weight, _ := strconv.Atoi(m[2])
				if kind == "interface" {
					m[1] = r.made.lasting(m[1])
				}
				all = append(all, watched{kind, m[1], weight, m[3] != ""})
			}
		}
	}
	return all
}

// links returns the interfaces that an instance tracks without a track_interface.
func (r reading) links(i *section) []string {
	in := func(lines []string, word string) (all []string) {
		for _, line := range lines {
			if name := r.device(line, word); name != "" && !strings.Contains(line, " no_track") {
				all = append(all, name)
			}
		}
		return all
	}
	m := ownInterface.FindStringSubmatch(i.values["Interface"])
	primary := cmp.Or(r.made.lasting(i.values["Configured interface"]), r.inFile(m[1], m[2]))
	all := append(in(addressLines(i), "dev"), primary)
	if i.has("VRRP interface tracking disabled") {
		all = slices.DeleteFunc(all, func(name string) bool { return name == primary })
	}
	return slices.Concat(all, in(i.lists["Virtual Routes"], "dev"), in(i.lists["Virtual Rules"], "iif"))
}

func (r reading) notify(s *section, subject string) {
	for _, key := range notifyKeys {
		text, ok := s.values[key[1]+" state transition script"]
		if !ok {
			r.values[topic{subject, key[0]}] = "nothing"
		} else if words, _, ok := strings.Cut(text, "', uid:gid "); ok && !strings.Contains(words, "', params = ") {
			r.command(topic{subject, key[0]}, words+"'")
		}
	}
}

// command reads words in quotes. A dump has none for a mere redirection, and for a very long command.
func (r reading) command(of topic, text string) {
	if words, ok := strings.CutPrefix(text, "'"); ok {
		program, rest, _ := strings.Cut(words, "'")
		r.values[of] = "'" + r.host.Resolve(program) + "'" + rest
	}
}

func (r reading) process(p *section) {
	if !p.has("Min processes") {
		return
	}
	match, most := p.values["Param match"], noQuorumMax
	if p.has("Param match") {
		match = cmp.Or(match, "exact")
	} else if p.values["Full command"] == "true" {
		match = "partial"
	}
	if p.has("Max processes") {
		most = int(p.number("Max processes"))
	}
	command := strings.TrimSpace(p.values["Process"] + " " + p.values["Parameters"])
	r.values[topic{"process " + p.name, "process"}] = describeProcess(command, match, int(p.number("Min processes")), most)
}
