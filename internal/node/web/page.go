package web

import (
	"bytes"
	"cmp"
	"context"
	"embed"
	"encoding/json"
	"fmt"
	"io/fs"
	"net/http"
	"net/netip"
	"time"

	"murakumo/internal/core/catalog"
	"murakumo/internal/lib/terminal"
	"murakumo/internal/report/control"
	"murakumo/internal/report/doctor"
	"murakumo/internal/report/why"
)

//go:embed page
var files embed.FS

// Node has the parts of a node that the page shows.
type Node struct {
	Daemon Daemon
	Survey Survey
	Past   Past
}

// Daemon is the running daemon. Its methods do not block.
type Daemon interface {
	View() *catalog.View
	Proxies() []control.Proxy
	Version() string
}

// Survey finds out what is the case in the cluster now.
type Survey interface {
	control.StatusSource
	// Survey makes all hosts measure, and asks no cloud.
	Survey(ctx context.Context) (doctor.Diagnosis, error)
}

// Past explains what happened.
type Past interface {
	Why(ctx context.Context, alias string) (why.Answer, error)
	Chronicle(ctx context.Context) why.Chronicle
}

const (
	// maxServices bounds the page. Those with a problem come first.
	maxServices = 1000
	// maxStreams is less than maxRequests, so that Prometheus always gets in.
	maxStreams = 16
	// pause is the least time between two results. refresh is the longest, even without a change:
	// so a page notices that it has lost this host.
	// settled is how long after a change the hosts know its reasons.
	pause, refresh, settled = 300 * time.Millisecond, 5 * time.Second, 1500 * time.Millisecond
	// readTimeout ends the stream of a browser that reads nothing.
	readTimeout = 10 * time.Second
	// diagnosisKept is how long a diagnosis counts, because each one makes all hosts work.
	diagnosisKept = 30 * time.Second
	// chronicleKept is the least time between two questions for the news of all journals. It is less than settled.
	chronicleKept = time.Second
)

// shared keeps a result for all pages, so that many of them cost little more than one.
type shared[T any] struct {
	lock    chan struct{} // has room for one: the request that makes the result
	made    time.Time
	subject string
	result  T
}

func newShared[T any]() shared[T] { return shared[T]{lock: make(chan struct{}, 1)} }

// get returns a result that was at most this old when get was called. It makes a new one if necessary,
// but not more often than pause.
func (s *shared[T]) get(age time.Duration, produce func() T) T {
	result, _ := s.about(context.Background(), "", age, produce)
	return result
}

// about is get for results with several subjects, of which only the latest is kept. It stops waiting for its turn when ctx is done.
func (s *shared[T]) about(ctx context.Context, subject string, age time.Duration, produce func() T) (none T, err error) {
	oldest := time.Now().Add(-age)
	select {
	case s.lock <- struct{}{}:
		defer func() { <-s.lock }()
	case <-ctx.Done():
		return none, ctx.Err()
	}
	if !s.made.After(oldest) || s.subject != subject {
		time.Sleep(pause - time.Since(s.made))
		s.made, s.subject = time.Now(), subject
		s.result = produce()
	}
	return s.result, nil
}

// pages serves the page to all browsers. All that asks other hosts is shared: these answer only a few
// questions at a time, among them those of a takeover.
type pages struct {
	node        Node
	streams     chan struct{} // one token per browser: its tabs share a stream
	state       shared[[]byte]
	chronicle   shared[document]
	diagnosis   shared[diagnosis]
	records     shared[string]
	explanation shared[explanation]
}

type explanation struct {
	text string
	err  error
}

// document is a chronicle as JSON.
type document struct {
	why.Chronicle
	json []byte
}

// diagnosis is a measurement of all hosts.
type diagnosis struct {
	doctor.Diagnosis
	Measured time.Time
	Error    string
}

// events sends the state whenever it changes. A browser that reads slowly delays only itself.
func (p *pages) events(w http.ResponseWriter, r *http.Request) {
	select {
	case p.streams <- struct{}{}:
		defer func() { <-p.streams }()
	default:
		http.Error(w, "too many pages are open", http.StatusServiceUnavailable)
		return
	}
	w.Header().Set("Content-Type", "text/event-stream")
	out := http.NewResponseController(w)
	for next := refresh; ; {
		view := p.node.Daemon.View()
		data := p.state.get(0, func() []byte { return encode(stateOf(context.WithoutCancel(r.Context()), p.node)) })
		_ = out.SetWriteDeadline(time.Now().Add(readTimeout))
		if _, err := fmt.Fprintf(w, "data: %s\n\n", data); err != nil || out.Flush() != nil {
			return
		}
		select {
		case <-view.Superseded():
			next = settled
		case <-time.After(next):
			next = refresh
		case <-r.Context().Done():
			return
		}
	}
}

// past returns what happened on all hosts.
func (p *pages) past(r *http.Request) document {
	return p.chronicle.get(chronicleKept, func() document {
		if c := p.node.Past.Chronicle(context.WithoutCancel(r.Context())); c.Made != p.chronicle.result.Made {
			return document{c, encode(c)}
		}
		return p.chronicle.result
	})
}

// story sends the events and the picture of one incident, or null if the timeline no longer has it.
func (p *pages) story(w http.ResponseWriter, r *http.Request) {
	begin, _ := time.Parse(time.RFC3339, r.FormValue("begin")) // no incident begins at zero
	w.Header().Set("Content-Type", "application/json")
	w.Write(encode(p.past(r).Story(begin, r.FormValue("title"))))
}

// timeline sends a line for each incident, and the lanes, unless the browser has them already.
func (p *pages) timeline(w http.ResponseWriter, r *http.Request) {
	d := p.past(r)
	w.Header().Set("Content-Type", "application/json")
	w.Header().Set("ETag", fmt.Sprintf(`"%d"`, d.Made.UnixNano()))
	http.ServeContent(w, r, "", time.Time{}, bytes.NewReader(d.json))
}

// encode returns JSON that a terminal can show, too.
func encode(v any) []byte {
	data, _ := json.Marshal(v) // it can always be encoded
	return []byte(terminal.Printable(string(data)))
}

// sendText sends a text for people. Reasons and errors in it come from elsewhere, and no browser may take it for anything else.
func sendText(w http.ResponseWriter, text string) {
	w.Header().Set("Content-Type", "text/plain; charset=utf-8")
	fmt.Fprint(w, terminal.Printable(text))
}

// table sends what mrkmctl list prints.
func (p *pages) table(w http.ResponseWriter, r *http.Request) {
	sendText(w, p.records.get(0, func() string {
		return control.TableText(control.WithDatabases(control.Table(p.node.Daemon.View()), p.node.Survey.Databases(context.WithoutCancel(r.Context()))))
	}))
}

// why sends what mrkmctl why prints.
func (p *pages) why(w http.ResponseWriter, r *http.Request) {
	name := r.FormValue("alias")
	e, err := p.explanation.about(r.Context(), name, 0, func() explanation {
		answer, err := p.node.Past.Why(context.WithoutCancel(r.Context()), name)
		return explanation{answer.Text(time.Now()), err}
	})
	if err = cmp.Or(err, e.err); err != nil {
		http.Error(w, err.Error(), http.StatusNotFound)
		return
	}
	sendText(w, e.text)
}

// measure makes all hosts measure, unless they have just done so.
func (p *pages) measure(ctx context.Context) diagnosis {
	return p.diagnosis.get(diagnosisKept, func() diagnosis {
		found, err := p.node.Survey.Survey(context.WithoutCancel(ctx))
		if err != nil {
			return diagnosis{Error: err.Error()}
		}
		return diagnosis{Diagnosis: found, Measured: time.Now()}
	})
}

// doctor sends what mrkmctl doctor prints, with the last results of clouds.
func (p *pages) doctor(w http.ResponseWriter, r *http.Request) {
	d := p.measure(r.Context())
	sendText(w, cmp.Or(d.Error, "Measured at "+d.Measured.Format("15:04:05")+". "+d.Text()))
}

// network sends the links that mrkmctl doctor measures, by the host at which they begin.
func (p *pages) network(w http.ResponseWriter, r *http.Request) {
	d := p.measure(r.Context())
	if d.Error != "" {
		http.Error(w, d.Error, http.StatusInternalServerError)
		return
	}
	links := map[netip.Addr][]doctor.Link{}
	for _, n := range d.Nodes {
		links[n.Address] = n.Links
	}
	w.Header().Set("Content-Type", "application/json")
	w.Write(encode(map[string]any{"measured": d.Measured, "links": links}))
}

func newPages(n Node) *pages {
	return &pages{n, make(chan struct{}, maxStreams), newShared[[]byte](), newShared[document](), newShared[diagnosis](), newShared[string](), newShared[explanation]()}
}

// handle adds the page to a mux.
func (p *pages) handle(mux *http.ServeMux) {
	root, _ := fs.Sub(files, "page") // it is there
	mux.Handle("GET /", http.FileServerFS(root))
	for path, f := range map[string]http.HandlerFunc{
		"events": p.events, "timeline": p.timeline, "story": p.story, "table": p.table, "why": p.why, "doctor": p.doctor, "network": p.network,
	} {
		mux.HandleFunc("GET /"+path, func(w http.ResponseWriter, r *http.Request) {
			if isForeign(r) && (path == "doctor" || path == "network" || r.Header.Get("Sec-Fetch-Mode") != "navigate") {
				http.Error(w, "other web pages may not use this host: open its own page", http.StatusForbidden)
				return
			}
			f(w, r)
		})
	}
}

// isForeign reports whether a page of another site made the browser send the request. It could not read the response, but
// most of them make all hosts work. A link may lead here, except to the measurements.
func isForeign(r *http.Request) bool { return r.Header.Get("Sec-Fetch-Site") == "cross-site" }
