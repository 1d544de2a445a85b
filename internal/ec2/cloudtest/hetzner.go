package cloudtest

import (
	"cmp"
	"fmt"
	"net/http"
	"net/netip"
	"slices"
	"strconv"
	"strings"
	"time"
)

// IDs in the fake Hetzner Cloud and DigitalOcean. Machine N is the server or Droplet FirstMachine+N.
const (
	FirstMachine   = 100
	HetznerNetwork = 7
)

type hetznerServer struct {
	id      int64
	off     bool
	zone    string
	hidden  bool // it is in another project
	network int64
	subnet  netip.Prefix
	ip      netip.Addr
	aliases []netip.Addr
	busy    bool // an action is running
}

type hetznerFloatingIP struct {
	id      int64
	ip      netip.Prefix
	server  int64
	blocked bool
	busy    bool
}

// hetzner follows https://docs.hetzner.cloud/reference/cloud.
type hetzner struct {
	*Fake
	servers  []*hetznerServer // one of another user, then the machines
	floating []*hetznerFloatingIP
	actions  []object
}

const homeZone = "eu-central"

func newHetzner(f *Fake) cloud {
	h := &hetzner{Fake: f}
	// Another network has the same addresses.
	h.servers = []*hetznerServer{{id: 1, zone: homeZone, network: HetznerNetwork + 1, subnet: f.Subnet, ip: f.host(250), aliases: []netip.Addr{f.host(100)}}}
	for i, addr := range f.Machines {
		h.servers = append(h.servers, &hetznerServer{
			id: int64(FirstMachine + i), zone: homeZone, network: HetznerNetwork, subnet: f.Subnet, ip: addr, aliases: []netip.Addr{f.host(240 + i)},
		})
	}
	h.floating = []*hetznerFloatingIP{
		{id: 1, ip: netip.MustParsePrefix("198.51.100.9/32"), server: FirstMachine},
		{id: 2, ip: netip.MustParsePrefix("2001:db8:9::/64"), server: 1},
	}
	if f.Kind == HetznerFloating {
		prefix, _ := f.Address.Prefix(min(64, f.Address.BitLen()))
		h.floating = append(h.floating, &hetznerFloatingIP{id: 3, ip: prefix})
	}
	return h
}

func (h *hetzner) environment(url, tokenFile string) []string {
	return []string{
		"MURAKUMO_HETZNER_ENDPOINT=" + url + "/v1", "MURAKUMO_HETZNER_METADATA=" + url + "/hetzner/v1/metadata",
		"MURAKUMO_HETZNER_TOKEN_FILE=" + tokenFile,
	}
}

func (h *hetzner) machine(n int) *hetznerServer { return h.servers[1+n] }

func (h *hetzner) isRead(r *http.Request, _ []byte) bool { return r.Method == http.MethodGet }

func (h *hetzner) isInvalid(r *http.Request, _ []byte) bool {
	return strings.HasSuffix(r.URL.Path, "/floating_ips")
}

func (h *hetzner) serveMetadata(w http.ResponseWriter, r *http.Request, machine int) {
	s, networks := h.machine(machine), "[]\n"
	if s.network != 0 {
		whole, _ := s.subnet.Addr().Prefix(16)
		networks = fmt.Sprintf("- ip: %s\n  alias_ips: %s\n  interface_num: 1\n  mac_address: 86:00:00:00:00:%02x\n  network_id: %d\n  network_name: private\n  network: %s\n  subnet: %s\n  gateway: %s\n",
			s.ip, strings.ReplaceAll(fmt.Sprint(s.aliases), " ", ", "), machine, s.network, whole, s.subnet, whole.Addr().Next())
	}
	serveText(w, r, "/hetzner/v1/metadata/", map[string]string{"instance-id": fmt.Sprint(s.id), "region": s.zone, "private-networks": networks})
}

func hetznerError(w http.ResponseWriter, status int, code, message string) {
	writeJSON(w, status, object{"error": object{"code": code, "message": message, "details": object{}}})
}

func setRateLimit(w http.ResponseWriter, limit, remaining int, reset time.Duration) {
	now := time.Now()
	w.Header().Set("Date", now.UTC().Format(http.TimeFormat))
	w.Header().Set("RateLimit-Limit", strconv.Itoa(limit))
	w.Header().Set("RateLimit-Remaining", strconv.Itoa(remaining))
	w.Header().Set("RateLimit-Reset", fmt.Sprint(now.Add(reset).Unix()))
}

func (h *hetzner) refuse(w http.ResponseWriter, why refusal) {
	switch why {
	case down:
		hetznerError(w, 503, "unavailable", "a fault of the test")
	case throttled:
		setRateLimit(w, 3600, 0, ThrottledFor)
		hetznerError(w, 429, "rate_limit_exceeded", "too many requests")
	case locked:
		hetznerError(w, 423, "locked", "an action is running")
	case conflict:
		hetznerError(w, 409, "conflict", "the resource has changed")
	case expired:
		hetznerError(w, 401, "unauthorized", "unknown token "+Token) // the real API does not quote it
	case readOnly:
		hetznerError(w, 403, "token_readonly", "the token may only read")
	}
}

// serveAPI checks the token before the input. That order is a guess.
func (h *hetzner) serveAPI(w http.ResponseWriter, r *http.Request, body []byte) {
	if r.Header.Get("Authorization") != "Bearer "+Token {
		h.refuse(w, expired)
		return
	}
	used := 1
	if h.faults.Scarce {
		used = 3500
	}
	setRateLimit(w, 3600, 3600-used, time.Duration(used)*time.Second)
	parts := strings.Split(strings.TrimPrefix(r.URL.Path, "/v1/"), "/")
	var id int64
	if len(parts) > 1 {
		id, _ = strconv.ParseInt(parts[1], 10, 64)
		parts[1] = "ID"
	}
	server, floating := h.server(id), h.floatingIP(id)
	switch route := r.Method + " " + strings.Join(parts, "/"); {
	case route == "GET servers":
		visible := slices.DeleteFunc(slices.Clone(h.servers), func(s *hetznerServer) bool { return s.hidden })
		writePage(w, r, "servers", visible, h.faults.PageSize)
	case route == "GET floating_ips":
		writePage(w, r, "floating_ips", h.floating, h.faults.PageSize)
	case route == "GET servers/ID" && server != nil:
		writeJSON(w, 200, object{"server": server.describe()})
	case route == "GET actions/ID" && id >= 1 && id <= int64(len(h.actions)):
		writeJSON(w, 200, object{"action": h.actions[id-1]})
	case route == "GET actions" && r.URL.Query().Has("id"):
		var all []object
		for _, a := range h.actions {
			if slices.Contains(r.URL.Query()["id"], fmt.Sprint(a["id"])) {
				all = append(all, a)
			}
		}
		writeJSON(w, 200, object{"actions": all})
	case route == "POST floating_ips":
		hetznerError(w, 422, "invalid_input", "the fake creates nothing, and type is required")
	case route == "POST floating_ips/ID/actions/assign" && floating != nil:
		h.assign(w, floating, body)
	case route == "POST floating_ips/ID/actions/unassign" && floating != nil:
		h.start(w, "unassign_floating_ip", &floating.busy, func() bool { floating.server = 0; return true })
	case route == "POST servers/ID/actions/change_alias_ips" && server != nil:
		h.changeAliases(w, server, body)
	default:
		hetznerError(w, 404, "not_found", route+" was not found")
	}
}

func (h *hetzner) server(id int64) *hetznerServer {
	if i := slices.IndexFunc(h.servers, func(s *hetznerServer) bool { return s.id == id && !s.hidden }); i >= 0 {
		return h.servers[i]
	}
	return nil
}

func (h *hetzner) floatingIP(id int64) *hetznerFloatingIP {
	if id < 1 || id > int64(len(h.floating)) {
		return nil
	}
	return h.floating[id-1]
}

func (s *hetznerServer) describe() object {
	status, networks := "running", []object{}
	if s.off {
		status = "off"
	}
	if s.network != 0 {
		networks = append(networks, object{"network": s.network, "ip": s.ip, "alias_ips": s.aliases, "mac_address": "86:00:00:00:00:01"})
	}
	return object{"id": s.id, "name": fmt.Sprint("server-", s.id), "status": status, "locked": s.busy, "private_net": networks, "location": object{"network_zone": s.zone}}
}

func (f *hetznerFloatingIP) describe() object {
	o := object{"id": f.id, "type": "ipv4", "ip": f.ip.Addr(), "server": nil, "blocked": f.blocked, "home_location": object{"name": "fsn1", "network_zone": homeZone}}
	if f.ip.Addr().Is6() {
		o["type"], o["ip"] = "ipv6", f.ip
	}
	if f.server != 0 {
		o["server"] = f.server
	}
	return o
}

func writePage[T interface{ describe() object }](w http.ResponseWriter, r *http.Request, name string, all []T, limit int) {
	page, _ := strconv.Atoi(r.URL.Query().Get("page"))
	size, _ := strconv.Atoi(r.URL.Query().Get("per_page"))
	page, size = max(page, 1), min(cmp.Or(size, 25), cmp.Or(limit, 50))
	items := []object{}
	for _, item := range all[min((page-1)*size, len(all)):min(page*size, len(all))] {
		items = append(items, item.describe())
	}
	pagination := object{"page": page, "per_page": size, "next_page": nil, "last_page": (len(all) + size - 1) / size, "total_entries": len(all)}
	if page*size < len(all) {
		pagination["next_page"] = page + 1
	}
	writeJSON(w, 200, object{name: items, "meta": object{"pagination": pagination}})
}

// start responds with an action. Its resource is locked until change has run, which reports success.
func (h *hetzner) start(w http.ResponseWriter, command string, busy *bool, change func() bool) {
	if *busy {
		h.refuse(w, locked)
		return
	}
	action := object{"id": len(h.actions) + 1, "command": command, "status": "running", "progress": 0, "started": time.Now(), "error": nil}
	h.actions, *busy = append(h.actions, action), true
	writeJSON(w, 201, object{"action": action})
	fails := h.faults.FailActions > 0
	if fails {
		h.faults.FailActions--
	}
	h.later(func() {
		*busy, action["status"], action["progress"] = false, "success", 100
		if fails || !change() {
			action["status"], action["error"] = "error", object{"code": "action_failed", "message": "the action failed"}
		}
	})
}

func (h *hetzner) assign(w http.ResponseWriter, f *hetznerFloatingIP, body []byte) {
	var request struct{ Server int64 }
	valid := decodeStrictly(body, &request)
	switch s := h.server(request.Server); {
	case !valid || s == nil || s.zone != homeZone:
		hetznerError(w, 422, "invalid_input", "expected a server in the network zone of the floating IP")
	case f.server == s.id, f.server != 0 && h.faults.NoReassign:
		hetznerError(w, 422, "floating_ip_assigned", "the floating IP is already assigned")
	default:
		h.start(w, "assign_floating_ip", &f.busy, func() bool { f.server = s.id; return true })
	}
}

// changeAliases replaces the whole list. The code for an address that is in use is a guess.
func (h *hetzner) changeAliases(w http.ResponseWriter, s *hetznerServer, body []byte) {
	var request struct {
		Network int64
		Aliases []netip.Addr `json:"alias_ips"`
	}
	available := func() bool {
		return !slices.ContainsFunc(request.Aliases, func(addr netip.Addr) bool {
			owner := h.ownerOf(addr)
			return !s.subnet.Contains(addr) || owner != nil && owner != s
		})
	}
	switch {
	case !decodeStrictly(body, &request) || request.Aliases == nil || request.Network != s.network:
		hetznerError(w, 422, "invalid_input", "expected alias_ips and a network of the server")
	case !available():
		hetznerError(w, 422, "ip_not_available", "an address is not available")
	default:
		h.start(w, "change_alias_ips", &s.busy, func() bool {
			ok := available()
			if ok {
				s.aliases = request.Aliases
			}
			return ok
		})
	}
}

// ownerOf returns the machine with this private address, nil if there is none.
func (h *hetzner) ownerOf(addr netip.Addr) *hetznerServer {
	for _, s := range h.servers[1:] {
		if s.ip == addr || slices.Contains(s.aliases, addr) {
			return s
		}
	}
	return nil
}

func (h *hetzner) holder(addr netip.Addr) int {
	if s := h.ownerOf(addr); s != nil {
		return int(s.id - FirstMachine)
	}
	for _, f := range h.floating {
		if f.ip.Contains(addr) && f.server >= FirstMachine {
			return int(f.server - FirstMachine)
		}
	}
	return Nobody
}

func (h *hetzner) withoutAddress(s *hetznerServer) []netip.Addr {
	return slices.DeleteFunc(slices.Clone(s.aliases), func(addr netip.Addr) bool { return addr == h.Address })
}

func (h *hetzner) give(machine int) {
	if h.Kind == HetznerFloating {
		if h.floating[2].server = 0; machine != Nobody {
			h.floating[2].server = h.machine(machine).id
		}
		return
	}
	for i, s := range h.servers[1:] {
		if s.aliases = h.withoutAddress(s); i == machine {
			s.aliases = append(s.aliases, h.Address)
		}
	}
}

func (h *hetzner) stop(machine int) { h.machine(machine).off = true }

func (h *hetzner) others() string {
	text := fmt.Sprint(h.floating[0].server, h.floating[1].server, h.servers[0].aliases)
	for _, s := range h.servers[1:] {
		text += fmt.Sprint(h.withoutAddress(s))
	}
	return text
}

func (h *hetzner) obstacles() map[Obstacle]func(int) {
	hide := func(machine int) { h.machine(machine).hidden = true }
	if h.Kind == HetznerFloating {
		return map[Obstacle]func(int){
			OtherAccount: hide,
			OtherZone:    func(machine int) { h.machine(machine).zone = "us-east" },
			Blocked:      func(int) { h.floating[2].blocked = true },
		}
	}
	return map[Obstacle]func(int){
		OtherAccount: hide,
		OtherNetwork: func(machine int) { h.machine(machine).network = 0 },
		OtherSubnet:  func(machine int) { h.machine(machine).subnet = netip.PrefixFrom(h.host(256), 24) },
		MainAddress:  func(int) { h.give(Nobody); h.machine(0).ip = h.Address },
	}
}
