package keepalived

import (
	"cmp"
	"net/netip"
	"slices"
	"strconv"
	"strings"

	"murakumo/internal/config"
	"murakumo/internal/config/iproute"
)

// ownerPriority is that of a host which always comes first. No weight changes it.
const ownerPriority = 255

// instance is a vrrp_instance.
type instance struct {
	*Statement
	link     string
	priority int
	// silence is after how many seconds without a message another host takes over.
	silence   float64
	takesBack bool // whatever nopreempt says
	nopreempt bool
	delay     float64
	vips      []config.VIP
	listed    []config.VIP // also those that are left out, because they are there twice
	links     []string     // the interfaces without whose link it has a fault
	routes    []string
	rules     []string
	grouped   bool // in a vrrp_sync_group
}

// interfaceOf returns the statement that names the interface of an instance, or nil.
func (t *translator) interfaceOf(s *Statement) *Statement {
	return cmp.Or(s.find("interface"), t.global.find("default_interface"))
}

func (t *translator) instance(s *Statement) *instance {
	i := &instance{Statement: s, link: t.lasting(s, t.interfaceOf(s).arg(1))}
	i.priority = int(t.number(s.find("priority"), 100, bounds{1, ownerPriority}))
	// keepalived ignores nopreempt and preempt_delay in these.
	i.takesBack = strings.EqualFold(s.find("state").peek(1), "MASTER") || i.priority == ownerPriority
	adverts := t.number(cmp.Or(s.find("down_timer_adverts"), t.global.find("vrrp_down_timer_adverts")), 3, bounds{1, 100})
	i.silence = adverts * t.number(s.find("advert_int"), 1, bounds{0.2 / adverts, 300 / adverts})
	if i.takesBack {
		for _, b := range s.all("nopreempt", "preempt_delay") {
			t.leave(b, "has no effect with state MASTER or priority 255, so it is left out, as in keepalived")
		}
	} else if i.nopreempt = s.find("nopreempt").use(); !i.nopreempt {
		i.delay = t.number(s.find("preempt_delay"), 0, bounds{0, 86400 - i.silence})
	}
	for _, v := range entries(s.all("virtual_ipaddress", "virtual_ipaddress_excluded")) {
		t.vip(i, v)
	}
	t.trackPrimary(i)
	for _, list := range s.all("virtual_routes", "virtual_rules") {
		if len(i.vips) == 0 && len(list.Block) > 0 {
			t.refuse(list, "needs a virtual IP in its instance: %s", byScripts)
		}
	}
	for _, r := range entries(s.all("virtual_routes")) {
		route, err := iproute.ParseRoute(plainWords(r))
		if route.To.Addr().Is4() && !route.Via.IsValid() {
			route.Scope = cmp.Or(route.Scope, "global") // unlike ip route, keepalived does not choose link
		}
		route.Dev = t.lasting(r, route.Dev)
		i.routes = t.withRoute(i.routes, r, route.String, err)
		i.needLink(route.Dev, r)
	}
	for _, r := range entries(s.all("virtual_rules")) {
		text := plainWords(r)
		if !strings.Contains(text, "iif") {
			text = strings.Replace(text, "dev ", "iif ", 1)
		}
		rule, err := iproute.ParseRule(text)
		rule.Iif = t.lasting(r, rule.Iif)
		i.rules = t.withRoute(i.rules, r, rule.String, err)
		i.needLink(rule.Iif, r)
	}
	return i
}

// entries uses statements that are lists, and returns their lines.
func entries(lists []*Statement) (all []*Statement) {
	for _, list := range lists {
		list.use()
		all = append(all, list.Block...)
	}
	return all
}

// chooseNetwork chooses the addresses at which the hosts reach each other. Instances can have peers
// in several networks. The first ones are enough, because those hosts know the others, but a private
// network is better than one that is open to the internet.
func (t *translator) chooseNetwork(instances []*instance) {
	// hosts calls found for each word of some statements that is an address.
	hosts := func(all []*Statement, found func(a netip.Addr, s *Statement, word int)) {
		for _, s := range all {
			for n, word := range s.Words {
				if a, ok := hostOf(word); ok {
					found(a, s, n)
				}
			}
		}
	}
	sourcesOf := func(i *instance) []*Statement { return i.all("unicast_src_ip", "mcast_src_ip") }
	withLines := func(list *Statement) []*Statement { return append([]*Statement{list}, list.Block...) }
	for _, i := range instances {
		var source netip.Addr
		var peers []netip.Addr
		hosts(sourcesOf(i), func(a netip.Addr, _ *Statement, _ int) { source = cmp.Or(source, a) })
		for _, list := range i.all("unicast_peer") {
			hosts(withLines(list), func(a netip.Addr, _ *Statement, _ int) { peers = append(peers, a) })
		}
		t.Interface = cmp.Or(t.Interface, i.link)
		if len(peers) > 0 && (len(t.Peers) == 0 || !t.Peers[0].IsPrivate() && peers[0].IsPrivate()) {
			t.Peers, t.Interface, t.Address = peers, i.link, source
		} else if len(t.Peers) == 0 {
			t.Address = cmp.Or(t.Address, source)
		}
	}
	for _, i := range instances {
		hosts(sourcesOf(i), func(a netip.Addr, s *Statement, word int) {
			if a == t.Address {
				s.arg(word)
			}
		})
		for _, list := range i.all("unicast_peer") {
			hosts(withLines(list), func(a netip.Addr, s *Statement, word int) {
				if slices.Contains(t.Peers, a) {
					list.use()
					s.arg(word)
				}
			})
		}
	}
}

// hostOf returns the address of a host. Some files have the length of the subnet after it.
func hostOf(text string) (netip.Addr, bool) {
	text, _, _ = strings.Cut(text, "/")
	a, err := netip.ParseAddr(text)
	return a, err == nil && a.Zone() == ""
}

// prefixOf returns an address with its subnet. keepalived takes one without a length for a subnet of its own.
func prefixOf(text string) (netip.Prefix, bool) {
	if prefix, err := netip.ParsePrefix(text); err == nil {
		return prefix, true
	}
	a, err := netip.ParseAddr(text)
	return netip.PrefixFrom(a, a.BitLen()), err == nil && a.Zone() == ""
}

// vip adds an address.
func (t *translator) vip(i *instance, s *Statement) {
	prefix, ok := prefixOf(s.Words[0])
	if !ok {
		t.refuse(s, "is no address: write it as 10.0.0.100/24")
		return
	}
	v := config.VIP{Prefix: prefix, Interface: cmp.Or(t.lasting(s, s.value("dev")), i.link)}
	i.listed = append(i.listed, v)
	i.needLink(v.Interface, s)
	if slices.Contains(t.VIPs, prefix.Addr()) {
		t.leave(s, "is there already: the second one is left out")
		return
	}
	s.use()
	if label := s.value("label"); label != "" {
		switch with, err := v.WithLabel(label); {
		case err != nil:
			t.advise(s, "has no label now, so see whether a program looks for it: %v", err)
		case with.Interface != cmp.Or(v.Interface, with.Interface):
			t.advise(s, "has no label now, so see whether a program looks for it: %s does not begin with %s:", label, v.Interface)
		default:
			v = with
		}
	}
	v = t.asInKernel(v, s)
	t.VIPs, i.vips = append(t.VIPs, prefix.Addr()), append(i.vips, v)
}

// synonyms are words of keepalived for those of `ip`.
var synonyms = map[string]string{"gw": "via", "0.0.0.0/0": "default", "order": "priority", "preference": "priority"}

// plainWords uses and returns the words of a route or rule, except those that concern only keepalived.
func plainWords(s *Statement) string {
	var words []string
	for n := 0; n < len(s.Words); n++ {
		switch word := s.Words[n]; word {
		case "no_track":
		case "track_group":
			n++
		default:
			words = append(words, cmp.Or(synonyms[s.arg(n)], word))
		}
	}
	return strings.Join(words, " ")
}

const byScripts = "let notify_master add it and notify_backup remove it, and remove it here"

// withRoute returns a list with a route or rule, unless it has a mistake.
func (t *translator) withRoute(all []string, s *Statement, text func() string, err error) []string {
	if err != nil {
		t.refuse(s, "is not translated (%v): %s", err, byScripts)
		return all
	}
	return append(all, text())
}

// alias is what the instances of a group become, or one without a group.
type alias struct {
	Statement *Statement
	name      string
	members   []*instance
	links     []string // of track_interface, without a weight
	watched   []watched
	checks    []check
	ranking   []check // those with a weight
	// scripts run when this host enters a state, by the key of their hook.
	scripts map[string][]command
}

// vips returns the virtual IPs of all members.
func (a *alias) vips() (all []config.VIP) {
	for _, i := range a.members {
		all = append(all, i.vips...)
	}
	return all
}

// addresses returns them without their subnets, in order.
func (a *alias) addresses() (all []netip.Addr) {
	for _, v := range a.vips() {
		all = append(all, v.Prefix.Addr())
	}
	slices.SortFunc(all, netip.Addr.Compare)
	return all
}

// preempts reports whether a better host takes the addresses back.
func (a *alias) preempts() bool {
	return !slices.ContainsFunc(a.members, func(i *instance) bool { return i.nopreempt })
}

// preempt returns the seconds after which this host takes the addresses from a worse one, 0 if it does not. keepalived ignores
// a worse host until it counts as silent.
func (a *alias) preempt() float64 {
	if !a.preempts() {
		return 0
	}
	silence, delay := 0.0, 0.0
	for _, i := range a.members {
		silence, delay = max(silence, i.silence), max(delay, i.delay)
	}
	return max(1, silence+delay)
}

// priorityOf returns the priority that a notify script gets. It includes the weights.
func (a *alias) priorityOf(i *instance) string {
	if len(a.ranking) > 0 {
		return presentRank
	}
	return strconv.Itoa(i.priority)
}

func (t *translator) single(i *instance) *alias {
	a := &alias{Statement: i.Statement, members: []*instance{i}, scripts: map[string][]command{}}
	t.track(a, i.Statement, i.link, i.priority != ownerPriority)
	t.hooks(a, i.Statement, "INSTANCE", a.priorityOf(i))
	return a
}

// group returns the alias of a vrrp_sync_group, whose addresses move together.
func (t *translator) group(s *Statement, instances map[string]*instance) *alias {
	a := &alias{Statement: s, scripts: map[string][]command{}}
	for _, b := range s.all("group") {
		for _, name := range b.list() {
			i := instances[name]
			if i == nil || i.grouped {
				t.advise(b, "there is no vrrp_instance %s for this group: it is left out", name)
				continue
			}
			i.grouped = true
			a.members = append(a.members, i)
		}
	}
	if len(a.members) == 0 {
		t.leave(s, "has no instance, so it is left out")
		return nil
	}
	weighs := a.members[0].priority != ownerPriority
	t.track(a, s, "", weighs)
	weighs = s.find("sync_group_tracking_weight").use() && weighs
	for _, i := range a.members {
		t.track(a, i.Statement, i.link, weighs)
	}
	for _, i := range a.members {
		if first := a.members[0]; i.priority != first.priority || i.nopreempt != first.nopreempt {
			t.advise(i.Statement, "differs from %s, and a group has one rank and one preempt: see those of the alias", first.peek(1))
		}
		t.hooks(a, i.Statement, "INSTANCE", a.priorityOf(i))
	}
	t.hooks(a, s, "GROUP", "0")
	return a
}
