package cloudtest

import (
	"fmt"
	"net/http"
	"net/netip"
	"slices"
	"strconv"
	"strings"
)

type droplet struct {
	id       int
	status   string
	region   string
	hidden   bool       // it belongs to another team
	reserved netip.Addr // a Droplet can have only one
}

// digitalOcean follows https://docs.digitalocean.com/reference/api/, for reserved IPv4 addresses.
type digitalOcean struct {
	*Fake
	droplets []*droplet // the machines, then one of another user
	actions  []object
	busy     bool // an action is in progress
}

const homeRegion = "fra1"

var otherReservedIP = netip.MustParseAddr("198.51.100.9")

func newDigitalOcean(f *Fake) cloud {
	d := &digitalOcean{Fake: f}
	for i := range len(f.Machines) + 1 {
		d.droplets = append(d.droplets, &droplet{id: FirstMachine + i, status: "active", region: homeRegion})
	}
	d.droplets[len(f.Machines)].reserved = otherReservedIP
	return d
}

func (d *digitalOcean) environment(url, tokenFile string) []string {
	return []string{"DIGITALOCEAN_API_URL=" + url, "DIGITALOCEAN_METADATA_URL=" + url, "DIGITALOCEAN_TOKEN_FILE=" + tokenFile}
}

func (d *digitalOcean) isRead(r *http.Request, _ []byte) bool { return r.Method == http.MethodGet }

func (d *digitalOcean) isInvalid(_ *http.Request, body []byte) bool {
	return !strings.Contains(string(body), "assign")
}

func (d *digitalOcean) serveMetadata(w http.ResponseWriter, r *http.Request, machine int) {
	self := d.droplets[machine]
	texts := map[string]string{"id": strconv.Itoa(self.id), "region": self.region, "reserved_ip/ipv4/active": strconv.FormatBool(self.reserved.IsValid())}
	if self.reserved.IsValid() {
		texts["reserved_ip/ipv4/ip_address"] = self.reserved.String()
	}
	serveText(w, r, "/metadata/v1/", texts)
}

func digitalOceanError(w http.ResponseWriter, status int, id, message string) {
	writeJSON(w, status, object{"id": id, "message": message})
}

func (d *digitalOcean) refuse(w http.ResponseWriter, why refusal) {
	switch why {
	case down:
		digitalOceanError(w, 503, "service_unavailable", "a fault of the test")
	case throttled:
		setRateLimit(w, 5000, 0, ThrottledFor)
		w.Header().Set("Retry-After", fmt.Sprint(ThrottledFor.Seconds()))
		digitalOceanError(w, 429, "too_many_requests", "too many requests")
	case locked:
		digitalOceanError(w, 422, "unprocessable_entity", "the Droplet has a pending event")
	case conflict:
		digitalOceanError(w, 409, "conflict", "the resource has changed")
	case expired:
		digitalOceanError(w, 401, "unauthorized", "unknown token")
	case readOnly:
		digitalOceanError(w, 403, "forbidden", "the token lacks the scope")
	}
}

// serveAPI checks the token before the input. That order is a guess.
func (d *digitalOcean) serveAPI(w http.ResponseWriter, r *http.Request, body []byte) {
	route := r.Method + " " + strings.Replace(r.URL.Path, "/reserved_ips/"+d.Address.String(), "/reserved_ips/IP", 1)
	folder, last := route[:strings.LastIndex(route, "/")], route[strings.LastIndex(route, "/")+1:]
	id, _ := strconv.Atoi(last)
	switch {
	case r.Header.Get("Authorization") != "Bearer "+Token:
		d.refuse(w, expired)
	case route == "GET /v2/reserved_ips/IP":
		ip := object{"ip": d.Address, "region": object{"slug": homeRegion}, "droplet": nil, "locked": d.busy}
		if holder := d.holder(d.Address); holder != Nobody {
			ip["droplet"] = d.droplets[holder].describe()
		}
		writeJSON(w, 200, object{"reserved_ip": ip})
	case folder == "GET /v2/droplets" && d.droplet(id) != nil:
		writeJSON(w, 200, object{"droplet": d.droplet(id).describe()})
	case folder == "GET /v2/reserved_ips/IP/actions" && id >= 1 && id <= len(d.actions):
		writeJSON(w, 200, object{"action": d.actions[id-1]})
	case route == "POST /v2/reserved_ips/IP/actions":
		d.assign(w, body)
	default:
		digitalOceanError(w, 404, "not_found", route+" was not found")
	}
}

func (d *digitalOcean) droplet(id int) *droplet {
	if i := slices.IndexFunc(d.droplets, func(m *droplet) bool { return m.id == id && !m.hidden }); i >= 0 {
		return d.droplets[i]
	}
	return nil
}

func (m *droplet) describe() object {
	return object{"id": m.id, "name": fmt.Sprint("droplet-", m.id), "status": m.status, "region": object{"slug": m.region}}
}

func (d *digitalOcean) assign(w http.ResponseWriter, body []byte) {
	var request struct {
		Type    string
		Droplet int `json:"droplet_id"`
	}
	valid := decodeStrictly(body, &request) && request.Type == "assign"
	switch to := d.droplet(request.Droplet); {
	case !valid:
		digitalOceanError(w, 422, "unprocessable_entity", "expected the type assign")
	case to == nil:
		digitalOceanError(w, 404, "not_found", "the Droplet was not found")
	case to.region != homeRegion || to.reserved.IsValid():
		digitalOceanError(w, 422, "unprocessable_entity", "the Droplet is in another region, or has a reserved IP")
	case d.busy:
		d.refuse(w, locked)
	default:
		action := object{"id": len(d.actions) + 1, "type": "assign_ip", "status": "in-progress", "resource_type": "reserved_ip", "region_slug": homeRegion}
		d.actions, d.busy = append(d.actions, action), true
		writeJSON(w, 201, object{"action": action})
		d.later(func() {
			d.busy, action["status"] = false, "completed"
			d.give(to.id - FirstMachine)
		})
	}
}

// holder relies on Nobody being -1.
func (d *digitalOcean) holder(addr netip.Addr) int {
	return slices.IndexFunc(d.droplets, func(m *droplet) bool { return m.reserved == addr })
}

func (d *digitalOcean) give(machine int) {
	if holder := d.holder(d.Address); holder != Nobody {
		d.droplets[holder].reserved = netip.Addr{}
	}
	if machine != Nobody {
		d.droplets[machine].reserved = d.Address
	}
}

func (d *digitalOcean) stop(machine int) { d.droplets[machine].status = "off" }

func (d *digitalOcean) others() string { return fmt.Sprint(d.holder(otherReservedIP)) }

func (d *digitalOcean) obstacles() map[Obstacle]func(int) {
	return map[Obstacle]func(int){
		OtherZone:    func(machine int) { d.droplets[machine].region = "nyc3" },
		OtherAccount: func(machine int) { d.droplets[machine].hidden = true },
		OtherAddress: func(machine int) { d.droplets[machine].reserved = otherReservedIP.Next() },
	}
}
