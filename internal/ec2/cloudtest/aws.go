package cloudtest

import (
	"bytes"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"time"

	"murakumo/internal/ec2/ec2test"
)

// AccessKey and Region are those of the fake AWS.
const (
	AccessKey = "AKIAFAKE"
	Region    = "ap-northeast-1"
)

// ElasticIP is associated with the IPv4 address of AWSPrivate when [Fake.Give] gives that to a machine.
var ElasticIP = netip.MustParseAddr("203.0.113.8")

// aws puts the fake of package ec2test behind the interface. Machine N is i-N with eni-N.
type aws struct {
	*Fake
	ec2 *ec2test.Fake
}

func eni(machine int) string { return "eni-" + strconv.Itoa(machine) }

func hostRoute(addr netip.Addr) string { return netip.PrefixFrom(addr, addr.BitLen()).String() }

func newAWS(f *Fake) cloud {
	const vpc = "vpc-1"
	wide, _ := f.Subnet.Addr().Prefix(f.Subnet.Bits() - 1) // the VPC has room for a second subnet
	other := f.Subnet.Masked().Addr().AsSlice()
	other[(f.Subnet.Bits()-1)/8] ^= 0x80 >> ((f.Subnet.Bits() - 1) % 8)
	otherAddr, _ := netip.AddrFromSlice(other)
	local := ec2test.Route{Prefix: wide.String(), Target: "local"}
	stranger := ec2test.Route{Prefix: hostRoute(f.Address.Next()), Interface: eni(0)}
	around, _ := f.Address.Prefix(f.Address.BitLen() - 8)
	w := ec2test.World{
		Region: Region, Keys: map[string]string{AccessKey: Token},
		Subnets:   map[string]string{"subnet-1": f.Subnet.Masked().String(), "subnet-2": netip.PrefixFrom(otherAddr, f.Subnet.Bits()).String()},
		Subnets6:  map[string]string{"subnet-1": "2001:db8:0:1::/64"},
		VPCs:      map[string][]string{vpc: {wide.String(), "2001:db8::/56"}},
		Addresses: []ec2test.Address{{Allocation: "eipalloc-2", Public: "198.51.100.9", Association: "eipassoc-2", Interface: eni(0), Private: f.host(240).String()}},
		RouteTables: []ec2test.RouteTable{
			{ID: "rtb-1", VPC: vpc, Routes: []ec2test.Route{local, {Prefix: "0.0.0.0/0", Interface: eni(0)}, stranger}},
			{ID: "rtb-2", VPC: vpc, Routes: []ec2test.Route{local}},
			{ID: "rtb-3", VPC: vpc, Routes: []ec2test.Route{local}},
		},
	}
	for i, addr := range f.Machines {
		id := "i-" + strconv.Itoa(i)
		w.Instances = append(w.Instances, ec2test.Instance{ID: id, VPC: vpc, Zone: Region + "a"})
		w.Interfaces = append(w.Interfaces, ec2test.Interface{
			ID: eni(i), Subnet: "subnet-1", VPC: vpc, Zone: Region + "a", MAC: fmt.Sprintf("02:00:00:00:00:%02x", i),
			Addresses: []string{addr.String(), f.host(240 + i).String()}, NoSourceDestCheck: f.Kind == AWSRoute,
			Attachment: &ec2test.Attachment{ID: "eni-attach-" + strconv.Itoa(i), Instance: id},
		})
	}
	switch f.Kind {
	case AWSPrivate:
		w.Addresses = append(w.Addresses, ec2test.Address{Allocation: "eipalloc-1", Public: ElasticIP.String()})
	case AWSElastic:
		w.Addresses = append(w.Addresses, ec2test.Address{Allocation: "eipalloc-1", Public: f.Address.String()})
	case AWSRoute:
		// The clients use rtb-1 and rtb-2. The other routes for the address are not the driver's.
		w.Interfaces = append(w.Interfaces, ec2test.Interface{ID: eni(Nobody), Subnet: "subnet-1", VPC: vpc, Addresses: []string{f.host(250).String()}})
		for i := range 2 {
			w.RouteTables[i].Routes = append(w.RouteTables[i].Routes, ec2test.Route{Prefix: hostRoute(f.Address), Interface: eni(Nobody)})
		}
		w.RouteTables[2].Routes = append(w.RouteTables[2].Routes, ec2test.Route{Prefix: around.String(), Interface: eni(0)})
		w.RouteTables = append(w.RouteTables,
			ec2test.RouteTable{ID: "rtb-4", VPC: vpc, Routes: []ec2test.Route{{Prefix: hostRoute(f.Address), Target: "vgw-1"}}},
			ec2test.RouteTable{ID: "rtb-5", VPC: "vpc-2", Routes: []ec2test.Route{{Prefix: hostRoute(f.Address), Interface: "eni-far"}}})
	}
	return &aws{f, ec2test.New(w, ec2test.Options{})}
}

func (a *aws) environment(url, _ string) []string {
	return []string{
		"AWS_ENDPOINT_URL_EC2=" + url, "AWS_EC2_METADATA_SERVICE_ENDPOINT=" + url,
		"AWS_ACCESS_KEY_ID=" + AccessKey, "AWS_SECRET_ACCESS_KEY=" + Token,
		"AWS_CONFIG_FILE=/dev/null", "AWS_SHARED_CREDENTIALS_FILE=/dev/null",
	}
}

func (a *aws) isRead(_ *http.Request, body []byte) bool {
	return bytes.Contains(body, []byte("Action=Describe"))
}

func (a *aws) isInvalid(_ *http.Request, body []byte) bool {
	form, _ := url.ParseQuery(string(body))
	return form.Get("PrivateIpAddress.1") == a.host(0).String() || strings.HasSuffix(form.Get("Ipv6Addresses.1"), "::")
}

// isPublic reports whether the primary address of a machine has an Elastic IP. Only a default subnet
// assigns public addresses by itself (Guide using-instance-addressing.html).
func (a *aws) isPublic(machine int) bool {
	return slices.ContainsFunc(a.ec2.World().Addresses, func(e ec2test.Address) bool { return e.Private == a.Machines[machine].String() })
}

func (a *aws) allow(actions []string) { a.ec2.Change(func(w *ec2test.World) { w.Allowed = actions }) }

func (a *aws) serveMetadata(w http.ResponseWriter, r *http.Request, machine int) {
	a.ec2.Metadata(func(*http.Request) string { return "i-" + strconv.Itoa(machine) }).ServeHTTP(w, r)
}

func (a *aws) serveAPI(w http.ResponseWriter, r *http.Request, body []byte) {
	var remap time.Duration
	if a.faults.Remap {
		remap = a.faults.Delay
	}
	serve := func(w http.ResponseWriter) {
		a.ec2.Set(ec2test.Options{PageSize: a.faults.PageSize, RemapDelay: remap, NoDryRun: []string{
			"AssignPrivateIpAddresses", "UnassignPrivateIpAddresses", "AssignIpv6Addresses", "UnassignIpv6Addresses",
		}})
		r := *r
		r.Body = io.NopCloser(bytes.NewReader(body))
		a.ec2.ServeHTTP(w, &r)
	}
	form, _ := url.ParseQuery(string(body))
	action := form.Get("Action")
	assigns := strings.HasPrefix(action, "Assign") && form.Get("PrivateIpAddress.1")+form.Get("Ipv6Addresses.1") == a.Address.String()
	delivers := assigns || action == "AssociateAddress" || action == "ReplaceRoute"
	if a.faults.Delay == 0 || !delivers || form.Has("DryRun") {
		serve(w)
		return
	}
	if a.faults.Remap {
		serve(w)
		a.later(func() {}) // reports the new holder
		return
	}
	// EC2 responds at once, and readings show the change later.
	fmt.Fprintf(w, "<%sResponse><return>true</return></%[1]sResponse>", action)
	a.later(func() { serve(httptest.NewRecorder()) })
}

func (a *aws) refuse(w http.ResponseWriter, why refusal) {
	e := map[refusal]struct {
		status int
		code   string
	}{
		down: {503, "Unavailable"}, throttled: {503, "RequestLimitExceeded"},
		locked: {400, "IncorrectState"}, conflict: {500, "InternalError"}, // EC2 has no code for a conflict
		expired: {401, "AuthFailure"}, readOnly: {403, "UnauthorizedOperation"},
	}[why]
	w.WriteHeader(e.status)
	fmt.Fprintf(w, "<Response><Errors><Error><Code>%s</Code><Message>a fault of the test</Message></Error></Errors><RequestID>1</RequestID></Response>", e.code)
}

// holder returns Nobody while the clients' two routes differ.
func (a *aws) holder(addr netip.Addr) int {
	w, id := a.ec2.World(), ""
	kind := a.Kind
	if addr == ElasticIP {
		kind = AWSElastic
	}
	switch kind {
	case AWSPrivate:
		for _, n := range w.Interfaces {
			if slices.Contains(w.Delivered(&n), addr.String()) || slices.Contains(n.IPv6, addr.String()) {
				id = n.ID
			}
		}
	case AWSElastic:
		for _, e := range w.Addresses {
			if e.Public == addr.String() {
				id = e.Interface
			}
		}
	case AWSRoute:
		if routes := clientRoutes(&w, addr); len(routes) == 2 && routes[0].Interface == routes[1].Interface {
			id = routes[0].Interface
		}
	}
	machine, err := strconv.Atoi(strings.TrimPrefix(id, "eni-"))
	if err != nil {
		return Nobody
	}
	return machine
}

func clientRoutes(w *ec2test.World, addr netip.Addr) (all []*ec2test.Route) {
	for _, t := range w.RouteTables[:2] {
		for i := range t.Routes {
			if t.Routes[i].Prefix == hostRoute(addr) {
				all = append(all, &t.Routes[i])
			}
		}
	}
	return all
}

func (a *aws) give(machine int) { a.ec2.Change(func(w *ec2test.World) { a.move(w, machine) }) }

func (a *aws) move(w *ec2test.World, machine int) {
	associate := func(private netip.Addr) {
		e := &w.Addresses[1]
		if *e = (ec2test.Address{Allocation: e.Allocation, Public: e.Public}); machine != Nobody {
			e.Association, e.Interface, e.Private = "eipassoc-by-hand-"+strconv.Itoa(machine), eni(machine), private.String()
		}
	}
	switch a.Kind {
	case AWSPrivate:
		for i := range w.Interfaces {
			list := &w.Interfaces[i].Addresses
			if a.Address.Is6() {
				list = &w.Interfaces[i].IPv6
			}
			if *list = slices.DeleteFunc(*list, func(s string) bool { return s == a.Address.String() }); i == machine {
				*list = append(*list, a.Address.String())
			}
		}
		if a.Address.Is4() {
			associate(a.Address)
		}
	case AWSElastic:
		associate(a.Machines[max(machine, 0)])
	case AWSRoute:
		for _, r := range clientRoutes(w, a.Address) {
			r.Interface = eni(machine)
		}
	}
}

func (a *aws) stop(machine int) {
	a.ec2.Change(func(w *ec2test.World) { w.Instances[machine].State = "stopped" })
}

func (a *aws) others() string {
	w := a.ec2.World()
	a.move(&w, Nobody)
	text := fmt.Sprint(w.Addresses, w.RouteTables)
	for _, n := range w.Interfaces {
		text += fmt.Sprint(n.Addresses, n.IPv6)
	}
	return text
}

func (a *aws) obstacles() map[Obstacle]func(int) {
	change := func(do func(w *ec2test.World, machine int)) func(int) {
		return func(machine int) { a.ec2.Change(func(w *ec2test.World) { do(w, machine) }) }
	}
	deny := func(actions ...string) func(int) {
		return change(func(w *ec2test.World, _ int) { w.Denied = actions })
	}
	all := map[Kind]map[Obstacle]func(int){
		AWSPrivate: {
			OtherSubnet: change(func(w *ec2test.World, machine int) { w.Interfaces[machine].Subnet = "subnet-2" }),
			MainAddress: change(func(w *ec2test.World, _ int) {
				a.move(w, Nobody)
				if n := &w.Interfaces[0]; a.Address.Is6() {
					n.IPv6, n.PrimaryIPv6 = []string{a.Address.String()}, true
				} else {
					n.Addresses[0] = a.Address.String()
				}
			}),
			NoAssign: deny("AssignPrivateIpAddresses", "AssignIpv6Addresses"),
		},
		AWSElastic: {
			OtherAddress: change(func(w *ec2test.World, machine int) {
				w.Addresses[0].Interface, w.Addresses[0].Private = eni(machine), a.Machines[machine].String()
			}),
			NoAssign:   deny("AssociateAddress"),
			NoUnassign: deny("DisassociateAddress"),
		},
		AWSRoute: {
			SourceCheck:  change(func(w *ec2test.World, machine int) { w.Interfaces[machine].NoSourceDestCheck = false }),
			OtherNetwork: change(func(w *ec2test.World, machine int) { w.Interfaces[machine].VPC = "vpc-3" }),
			NoAssign:     deny("ReplaceRoute"),
		},
	}[a.Kind]
	if a.Kind == AWSPrivate && a.Address.Is6() { // an IPv4 address is reassigned
		all[NoUnassign] = deny("UnassignIpv6Addresses")
	}
	return all
}
