// Package cloudtest has fakes of AWS, Hetzner Cloud and DigitalOcean behind one interface. A fake
// has a few machines, one address that moves between them, and addresses of other users.
//
//	f := cloudtest.New(cloudtest.Config{Kind: cloudtest.HetznerAlias, OnDeliver: setRoute})
//	defer f.Close()
//	server := httptest.NewServer(f.Handler(0)) // the API and the metadata service, for machine 0
//	program, err := f.Program(t.TempDir(), server.URL, "/usr/bin/murakumo-cloud")
//
// The fakes follow the vendors' references, and test/sdk uses each through its vendor's SDK.
// A comment calls it a guess where a reference is silent.
package cloudtest

import (
	"bytes"
	"cmp"
	"encoding/json"
	"fmt"
	"io"
	"maps"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"syscall"
	"time"
)

// A Kind is a cloud and the way in which it delivers the address.
type Kind string

// The kinds.
const (
	AWSPrivate      Kind = "aws-private"
	AWSElastic      Kind = "aws-elastic"
	AWSRoute        Kind = "aws-route"
	HetznerFloating Kind = "hetzner-floating"
	HetznerAlias    Kind = "hetzner-alias"
	DigitalOcean    Kind = "digitalocean"
)

// Kinds are all kinds.
var Kinds = []Kind{AWSPrivate, AWSElastic, AWSRoute, HetznerFloating, HetznerAlias, DigitalOcean}

// Cloud returns the name of the cloud: aws, hetzner or digitalocean.
func (k Kind) Cloud() string {
	name, _, _ := strings.Cut(string(k), "-")
	return name
}

// Token is the API token of the fakes, and the secret key for AWS.
const Token = "the-secret-of-the-fake-cloud"

// Nobody is the holder of an address that no machine has.
const Nobody = -1

// Config describes a fake. Only Kind is required. Machines are numbered from 0.
type Config struct {
	Kind     Kind
	Subnet   netip.Prefix // IPv4; the default is 10.0.0.0/24. Other users have .240 to .250.
	Machines []netip.Addr // their addresses; the default is .11, .12 and .13 of the subnet
	// Address is free at first. The default is .100 of the subnet, 192.168.255.1 for a route, and
	// 203.0.113.7 for a public address.
	Address netip.Addr
	// OnDeliver is called when the cloud begins to deliver the address to another machine, or to
	// Nobody. It runs before any response shows the change, and must not call the fake.
	OnDeliver func(machine int)
}

// host returns the address with this number in the subnet.
func (c Config) host(n int) netip.Addr {
	addr := c.Subnet.Masked().Addr()
	for range n {
		addr = addr.Next()
	}
	return addr
}

// Faults are what goes wrong with the API. The metadata service is not affected.
type Faults struct {
	Delay    time.Duration // until an accepted change takes effect
	PageSize int           // 0 means the cloud's own limit
	Down     bool          // each request gets 503
	Outage   int           // so many further requests get 503
	Throttle int           // so many further requests are throttled, for ThrottledFor
	Locked   bool          // the first attempt of each change is refused as locked
	Conflict bool          // the first attempt of each change is refused as a conflict
	Lose     bool          // each change is carried out, and its response is lost
	Expired  bool          // the token is refused
	ReadOnly bool          // the token may only read
	// GiveInstead is a machine that gets the address just before the first attempt of each change,
	// which is then refused as locked.
	GiveInstead *int
	// InputFirst makes the cloud check the input of a request before ReadOnly. No reference says
	// which comes first.
	InputFirst bool

	// Only for AWS:
	Remap bool // the API shows a reassignment at once. The packets and the metadata follow after Delay
	// NoNAT leaves only machines with a public address a way to the API. The fake closes the
	// connections of the other machines, where a real network drops their packets.
	NoNAT bool

	// Only for Hetzner Cloud:
	FailActions int  // so many further actions are accepted, and then fail
	NoReassign  bool // a floating IP has to be unassigned first
	Scarce      bool // little is left of the limit of requests
}

// ThrottledFor is the pause that a throttled response asks for, in clouds that name one.
const ThrottledFor = 2 * time.Second

// A refusal is a failure that each cloud reports in its own way.
type refusal uint8

const (
	down refusal = iota + 1
	throttled
	locked
	conflict
	expired
	readOnly
)

// A cloud is the part of a fake that differs. Its methods run with the lock of the fake held.
type cloud interface {
	serveAPI(w http.ResponseWriter, r *http.Request, body []byte)
	serveMetadata(w http.ResponseWriter, r *http.Request, machine int)
	refuse(w http.ResponseWriter, why refusal)
	isRead(r *http.Request, body []byte) bool
	isInvalid(r *http.Request, body []byte) bool // it knows only the requests that test a permission
	environment(url, tokenFile string) []string

	holder(addr netip.Addr) int
	give(machine int)
	stop(machine int)
	others() string
	obstacles() map[Obstacle]func(machine int)
}

// A Request has reached the API.
type Request struct {
	At     time.Time
	Change bool // the cloud has accepted it as a change
	// DuringChange is true if an earlier change had not taken effect, unless it asks for an action.
	DuringChange bool
}

// A Fake is a fake cloud. Several goroutines may use it.
type Fake struct {
	Config

	mu        sync.Mutex // guards what follows
	cloud     cloud
	faults    Faults
	tried     map[string]bool // changes that were refused once
	requests  []Request
	delivered int
	timers    []*time.Timer
	pending   int // changes that have not taken effect
	closed    bool
}

// New returns a fake. It panics on an unknown kind.
func New(c Config) *Fake {
	c.Subnet = cmp.Or(c.Subnet, netip.MustParsePrefix("10.0.0.0/24"))
	if c.Machines == nil {
		c.Machines = []netip.Addr{c.host(11), c.host(12), c.host(13)}
	}
	c.Address = cmp.Or(c.Address, map[Kind]netip.Addr{
		AWSPrivate: c.host(100), HetznerAlias: c.host(100), AWSRoute: netip.MustParseAddr("192.168.255.1"),
	}[c.Kind], netip.MustParseAddr("203.0.113.7"))
	f := &Fake{Config: c, tried: map[string]bool{}, delivered: Nobody}
	f.cloud = map[string]func(*Fake) cloud{"aws": newAWS, "hetzner": newHetzner, "digitalocean": newDigitalOcean}[c.Kind.Cloud()](f)
	return f
}

// Close drops the changes that have not taken effect. OnDeliver is not called afterwards.
func (f *Fake) Close() {
	f.locked(func() {
		f.closed = true
		for _, t := range f.timers {
			t.Stop()
		}
	})
}

// locked runs do with the lock held, and reports a new holder.
func (f *Fake) locked(do func()) {
	f.mu.Lock()
	defer f.mu.Unlock()
	do()
	if holder := f.cloud.holder(f.Address); holder != f.delivered && !f.closed {
		if f.delivered = holder; f.OnDeliver != nil {
			f.OnDeliver(holder)
		}
	}
}

// later carries out an accepted change after the delay. The caller holds the lock.
func (f *Fake) later(change func()) {
	if f.faults.Delay == 0 {
		change()
		return
	}
	f.pending++
	f.timers = append(f.timers, time.AfterFunc(f.faults.Delay, func() { f.locked(func() { f.pending--; change() }) }))
}

// Set replaces the faults.
func (f *Fake) Set(faults Faults) { f.locked(func() { f.faults = faults; clear(f.tried) }) }

// Give moves the address to a machine or to Nobody, as a person could.
func (f *Fake) Give(machine int) { f.locked(func() { f.cloud.give(machine) }) }

// Stop makes the API show a machine as stopped.
func (f *Fake) Stop(machine int) { f.locked(func() { f.cloud.stop(machine) }) }

// Holder returns the machine that gets the packets for the address, or Nobody.
func (f *Fake) Holder() int { return f.HolderOf(f.Address) }

// HolderOf is Holder for any address of the same kind.
func (f *Fake) HolderOf(addr netip.Addr) (machine int) {
	f.locked(func() { machine = f.cloud.holder(addr) })
	return machine
}

// Others describes the addresses and routes of other users. No driver may change them.
func (f *Fake) Others() (text string) {
	f.locked(func() { text = f.cloud.others() })
	return text
}

// Requests returns all requests to the API so far.
func (f *Fake) Requests() (all []Request) {
	f.locked(func() { all = slices.Clone(f.requests) })
	return all
}

// An Obstacle keeps a machine from taking the address.
type Obstacle string

// The obstacles. Each kind has some of them.
const (
	OtherZone    Obstacle = "other zone"
	OtherSubnet  Obstacle = "other subnet"
	OtherNetwork Obstacle = "other network"
	OtherAccount Obstacle = "other account"
	OtherAddress Obstacle = "other public address" // the machine can have only one
	SourceCheck  Obstacle = "source check"
	MainAddress  Obstacle = "main address" // the address is another machine's own
	Blocked      Obstacle = "blocked"
	NoAssign     Obstacle = "may not assign"
	NoUnassign   Obstacle = "may not unassign"
)

// Allow gives the machines of AWS a policy with only these actions, such as DescribeInstances.
func (f *Fake) Allow(actions []string) { f.locked(func() { f.cloud.(*aws).allow(actions) }) }

// Obstacles returns those that this kind has.
func (f *Fake) Obstacles() []Obstacle { return slices.Sorted(maps.Keys(f.cloud.obstacles())) }

// Obstruct puts one of [Fake.Obstacles] in the way of a machine. Some affect all machines.
func (f *Fake) Obstruct(machine int, o Obstacle) {
	f.locked(func() { f.cloud.obstacles()[o](machine) })
}

// Handler returns the API and the metadata service, as one machine sees them. The drivers accept
// http:// only on loopback, so a machine in a network namespace needs a listener there.
func (f *Fake) Handler(machine int) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		body, err := io.ReadAll(r.Body)
		if err != nil {
			return
		}
		response, lost := httptest.NewRecorder(), false
		f.locked(func() {
			switch {
			case strings.HasPrefix(r.URL.Path, "/latest/") || strings.Contains(r.URL.Path, "/metadata"):
				f.cloud.serveMetadata(response, r, machine)
			case f.faults.NoNAT && !f.cloud.(*aws).isPublic(machine):
				lost = true
			default:
				lost = f.serveAPI(response, r, body)
			}
		})
		if lost {
			panic(http.ErrAbortHandler) // closes the connection
		}
		maps.Copy(w.Header(), response.Header())
		w.WriteHeader(response.Code)
		w.Write(response.Body.Bytes())
	})
}

// serveAPI applies the faults to a request, and reports whether its response is lost.
func (f *Fake) serveAPI(w *httptest.ResponseRecorder, r *http.Request, body []byte) (lost bool) {
	isRead := f.cloud.isRead(r, body)
	duringChange := f.pending > 0 && !(isRead && strings.Contains(r.URL.Path, "/actions"))
	why := f.refusalOf(isRead, r.URL.Path+string(body))
	if why == readOnly && f.faults.InputFirst && f.cloud.isInvalid(r, body) {
		why = 0
	}
	if why != 0 {
		f.cloud.refuse(w, why)
	} else {
		f.cloud.serveAPI(w, r, body)
	}
	change := !isRead && w.Code < 300
	f.requests = append(f.requests, Request{time.Now(), change, duringChange})
	return change && f.faults.Lose
}

func (f *Fake) refusalOf(isRead bool, request string) refusal {
	switch {
	case f.faults.Down:
		return down
	case f.faults.Outage > 0:
		f.faults.Outage--
		return down
	case f.faults.Throttle > 0:
		f.faults.Throttle--
		return throttled
	case f.faults.Expired:
		return expired
	case isRead:
		return 0
	case f.faults.ReadOnly:
		return readOnly
	case f.tried[request]:
		return 0
	}
	f.tried[request] = true
	switch {
	case f.faults.GiveInstead != nil:
		f.cloud.give(*f.faults.GiveInstead)
		return locked
	case f.faults.Locked:
		return locked
	case f.faults.Conflict:
		return conflict
	}
	return 0
}

// TokenFile is the name of the token in the folder of [Fake.Program].
const TokenFile = "token"

// Program writes the token and a script to a folder, and returns the path of the script. The script
// takes VERB ADDRESS. It runs the driver with the [Fake.Handler] at url in place of the real API and
// metadata service. The driver is the path of murakumo-cloud, or of the example for DigitalOcean.
//
// The daemon passes no environment to its programs, so it needs this script as the key cloud.
func (f *Fake) Program(dir, url, driver string) (string, error) {
	token, script := filepath.Join(dir, TokenFile), filepath.Join(dir, "cloud")
	words := append(f.cloud.environment(url, token), driver)
	if f.Kind != DigitalOcean {
		words = append(words, f.Kind.Cloud())
	}
	text := fmt.Sprintf("#!/bin/sh\nexec env -i PATH=/usr/bin:/bin GORACE=\"$GORACE\" MURAKUMO_MUTANT=\"$MURAKUMO_MUTANT\" '%s' \"$@\"\n", strings.Join(words, "' '"))
	if err := os.WriteFile(token, []byte(Token+"\n"), 0o600); err != nil {
		return "", err
	}
	// A process that another goroutine starts meanwhile would keep the script busy (ETXTBSY).
	syscall.ForkLock.RLock()
	defer syscall.ForkLock.RUnlock()
	return script, os.WriteFile(script, []byte(text), 0o755)
}

type object = map[string]any

func writeJSON(w http.ResponseWriter, status int, value any) {
	w.Header().Set("Content-Type", "application/json")
	w.WriteHeader(status)
	json.NewEncoder(w).Encode(value)
}

// decodeStrictly reports whether the body is JSON with only the fields of value.
func decodeStrictly(body []byte, value any) bool {
	d := json.NewDecoder(bytes.NewReader(body))
	d.DisallowUnknownFields()
	return d.Decode(value) == nil
}

// serveText responds with the text for the path below a prefix, as metadata services do.
func serveText(w http.ResponseWriter, r *http.Request, prefix string, texts map[string]string) {
	text, ok := texts[strings.TrimPrefix(r.URL.Path, prefix)]
	if !ok {
		http.NotFound(w, r)
		return
	}
	io.WriteString(w, text)
}
