package ec2test

import (
	"cmp"
	"crypto/rand"
	"encoding/hex"
	"fmt"
	"io"
	mrand "math/rand/v2"
	"net/http"
	"net/http/httptest"
	"net/url"
	"slices"
	"strings"
	"sync"
	"time"
)

// Options are the behaviour that is not documented, and faults.
type Options struct {
	// How long attaching and detaching take. Jitter is the maximum of a random part.
	AttachDelay, DetachDelay, Jitter time.Duration
	// RemapDelay is how long a reassigned address takes to arrive, see [World.Delivered].
	RemapDelay time.Duration
	// Lag is the maximum age of a reading. Later readings can show an older state than
	// earlier ones (API query-api-troubleshooting.html, eventual consistency).
	Lag time.Duration
	// The token bucket of all requests (API throttling.html); Burst 0 means no limit.
	Burst int
	Rate  float64 // tokens a second
	// NoDryRun lists actions that do not know the parameter DryRun. It is among the common parameters
	// (API CommonParameters.html), but the pages of some actions do not have it.
	NoDryRun []string
	// Fault is called before each request is carried out, and may block.
	Fault func(Request) Fault
	// OnChange is called after each change. See Settle.
	OnChange func(Change)
	// PageSize limits the pages further than the request does; 0 means no limit.
	PageSize int
	// ClockOff is the difference between the fake's clock and this machine's.
	ClockOff time.Duration
	// Skew is the maximum error of a signature's time; the default is 5 minutes.
	Skew time.Duration
	// HopLimit makes the metadata service lose its replies with a token. A hop limit of 1
	// has this effect in a container.
	HopLimit bool
	// MetadataOff disables the metadata service (HttpEndpoint disabled).
	MetadataOff bool
}

// A Request is about to be carried out.
type Request struct {
	Action string
	Params map[string]string
	Key    string // access key id of the caller
	N      int    // number of earlier requests of the caller for this action
}

// A Fault is what happens to a request. The zero value means no fault.
type Fault struct {
	Delay   time.Duration // before anything else
	Code    string        // return this error and do nothing
	Status  int           // of HTTP with Code; default: 503
	Lose    bool          // carry it out and lose the answer
	Cut     bool          // carry it out and cut the answer in half
	Instead string        // carry it out and return this answer
}

// An Entry is a request in the journal, with the code of its error, "" if it succeeded.
type Entry struct {
	At     time.Time
	Key    string
	Action string
	Params map[string]string
	Code   string
	DryRun bool
}

// A Fake is a fake EC2. It is an [http.Handler] of the Query API.
type Fake struct {
	opts   Options
	notify sync.Mutex // held during OnChange, so that replies that show a change come after it

	mu      sync.Mutex // guards what follows
	now     *World
	past    []moment // in order
	journal []Entry
	count   map[string]int
	tokens  map[string]time.Time // of the metadata service
	session map[string]string    // session token of an access key
	bucket  float64
	filled  time.Time
	pages   map[string]page
	ids     int
	due     []Change // for OnChange
}

type moment struct {
	at    time.Time
	world *World
}

// New returns a fake of this world.
func New(w World, o Options) *Fake {
	w.Region = cmp.Or(w.Region, "ap-northeast-1")
	f := &Fake{
		now: w.clone(), count: map[string]int{}, tokens: map[string]time.Time{}, session: map[string]string{}, pages: map[string]page{},
	}
	f.Set(o)
	if f.now.Keys == nil {
		f.now.Keys = map[string]string{}
	}
	for i := range f.now.Instances {
		in := &f.now.Instances[i]
		in.State = cmp.Or(in.State, "running")
		in.MaxInterfaces = cmp.Or(in.MaxInterfaces, 4)
		in.MaxAddresses = cmp.Or(in.MaxAddresses, 10)
		in.Cards = cmp.Or(in.Cards, 1)
	}
	for i := range f.now.Interfaces {
		if a := f.now.Interfaces[i].Attachment; a != nil {
			a.Status = cmp.Or(a.Status, "attached")
			if a.Since.IsZero() {
				a.Since = time.Now().Add(-time.Hour)
			}
		}
	}
	f.past = []moment{{time.Time{}, f.now.clone()}}
	return f
}

// Set replaces the options.
func (f *Fake) Set(o Options) {
	f.mu.Lock()
	defer f.mu.Unlock()
	o.Skew = cmp.Or(o.Skew, 5*time.Minute)
	f.opts = o
	f.bucket, f.filled = float64(o.Burst), time.Now()
}

func (f *Fake) options() Options {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.opts
}

// World returns a copy of the current state.
func (f *Fake) World() World {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.pass()
	return *f.now.clone()
}

// Change changes the state as another operator could.
func (f *Fake) Change(change func(*World)) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.pass()
	change(f.now)
	f.remember()
}

// Journal returns all requests so far.
func (f *Fake) Journal() []Entry {
	f.mu.Lock()
	defer f.mu.Unlock()
	return slices.Clone(f.journal)
}

// Settle applies the changes that are due and calls OnChange. Each request does so, too. A program
// that moves real interfaces has to call it often.
func (f *Fake) Settle() {
	f.notify.Lock()
	defer f.notify.Unlock()
	f.mu.Lock()
	f.pass()
	changes, onChange := f.due, f.opts.OnChange
	f.due = nil
	f.mu.Unlock()
	if onChange != nil {
		for _, c := range changes {
			onChange(c)
		}
	}
}

// pass applies the changes that are due. The caller holds the lock.
func (f *Fake) pass() { f.due = append(f.due, f.now.settle(time.Now())...) }

// remember keeps the current state for old readings. The caller holds the lock.
func (f *Fake) remember() {
	now := time.Now()
	f.past = append(f.past, moment{now, f.now.clone()})
	for len(f.past) > 1 && now.Sub(f.past[1].at) > f.opts.Lag {
		f.past = f.past[1:]
	}
}

// reading returns the state of a random moment within Lag.
func (f *Fake) reading() *World {
	f.mu.Lock()
	defer f.mu.Unlock()
	at := time.Now()
	if f.opts.Lag > 0 {
		at = at.Add(-mrand.N(f.opts.Lag))
	}
	w := f.past[0].world
	for _, m := range f.past {
		if m.at.After(at) {
			break
		}
		w = m.world
	}
	w = w.clone()
	w.settle(at)
	return w
}

// id returns a new id.
func (f *Fake) id(prefix string) string {
	f.ids++
	return fmt.Sprintf("%s%017x", prefix, f.ids)
}

// later returns the time after a delay and its jitter.
func (f *Fake) later(d time.Duration) time.Time {
	if f.opts.Jitter > 0 {
		d += mrand.N(f.opts.Jitter)
	}
	return time.Now().Add(d)
}

// failure is an error of the API.
type failure struct {
	status        int
	code, message string
}

func fail(code, format string, args ...any) *failure {
	return &failure{http.StatusBadRequest, code, fmt.Sprintf(format, args...)}
}

// ServeHTTP implements the Query API.
func (f *Fake) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	id := requestID()
	w.Header().Set("Date", time.Now().Add(f.options().ClockOff).UTC().Format(http.TimeFormat))
	w.Header().Set("Content-Type", "text/xml;charset=UTF-8")
	body, err := io.ReadAll(io.LimitReader(r.Body, 1<<20))
	if err != nil || r.URL.Path != "/" {
		writeFailure(w, fail("InvalidRequest", "the path is %s", r.URL.Path), id)
		return
	}
	form, err := url.ParseQuery(string(body))
	if err != nil {
		writeFailure(w, fail("MalformedQueryString", "the body is not a form"), id)
		return
	}
	params := map[string]string{}
	for k, v := range form {
		params[k] = v[0]
	}
	key, bad := f.verify(r, body)
	if bad != nil {
		f.note(Entry{Key: key, Action: params["Action"], Params: params, Code: bad.code})
		writeFailure(w, bad, id)
		return
	}
	fault := f.fault(key, params)
	if fault.Delay > 0 {
		t := time.NewTimer(fault.Delay)
		defer t.Stop()
		select {
		case <-t.C:
		case <-r.Context().Done():
			// The client has gone. EC2 carries the request out nevertheless.
		}
	}
	if fault.Code != "" {
		f.note(Entry{Key: key, Action: params["Action"], Params: params, Code: fault.Code})
		writeFailure(w, &failure{cmp.Or(fault.Status, http.StatusServiceUnavailable), fault.Code, "a fault of the test"}, id)
		return
	}
	answer, bad := f.carryOut(key, params)
	e := Entry{Key: key, Action: params["Action"], Params: params, DryRun: params["DryRun"] == "true"}
	if bad != nil {
		e.Code = bad.code
	}
	f.note(e)
	f.Settle()
	switch {
	case fault.Lose:
		panic(http.ErrAbortHandler)
	case fault.Instead != "":
		io.WriteString(w, fault.Instead)
	case bad != nil:
		writeFailure(w, bad, id)
	default:
		text := render(params["Action"], answer, id)
		if fault.Cut {
			text = text[:len(text)/2]
		}
		io.WriteString(w, text)
	}
}

func (f *Fake) note(e Entry) {
	f.mu.Lock()
	defer f.mu.Unlock()
	e.At = time.Now()
	f.journal = append(f.journal, e)
}

func (f *Fake) fault(key string, params map[string]string) Fault {
	f.mu.Lock()
	n := f.count[key+params["Action"]]
	f.count[key+params["Action"]]++
	fault := f.opts.Fault
	f.mu.Unlock()
	if fault == nil {
		return Fault{}
	}
	return fault(Request{params["Action"], params, key, n})
}

// throttled takes a token from the bucket and reports whether it was empty (API throttling.html: one
// bucket per account and region).
func (f *Fake) throttled() bool {
	if f.opts.Burst == 0 {
		return false
	}
	now := time.Now()
	f.bucket = min(float64(f.opts.Burst), f.bucket+now.Sub(f.filled).Seconds()*f.opts.Rate)
	f.filled = now
	if f.bucket < 1 {
		return true
	}
	f.bucket--
	return false
}

// Client returns an HTTP client that calls the fake without a network.
func (f *Fake) Client() *http.Client { return &http.Client{Transport: direct{f}} }

type direct struct{ http.Handler }

// RoundTrip calls the handler. A lost answer is the error of a closed connection.
func (d direct) RoundTrip(r *http.Request) (resp *http.Response, err error) {
	rec := httptest.NewRecorder()
	defer func() {
		if p := recover(); p != nil {
			if p != http.ErrAbortHandler {
				panic(p)
			}
			resp, err = nil, io.ErrUnexpectedEOF
		}
	}()
	in := r.Clone(r.Context())
	in.Host = cmp.Or(r.Host, r.URL.Host)
	d.ServeHTTP(rec, in)
	if err := r.Context().Err(); err != nil {
		return nil, err
	}
	return rec.Result(), nil
}

func requestID() string {
	b := make([]byte, 16)
	rand.Read(b)
	h := hex.EncodeToString(b)
	return strings.Join([]string{h[:8], h[8:12], h[12:16], h[16:20], h[20:]}, "-")
}
