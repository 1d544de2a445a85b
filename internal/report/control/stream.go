package control

import (
	"encoding/json"
	"fmt"
	"net/http"
	"time"

	"murakumo/internal/core/catalog"
)

const (
	// maxStreams keeps half of the connections free for commands. Forgotten streams must
	// not lock operators out.
	maxStreams = maxConns / 2
	// heartbeat is the interval of comment lines that show that the stream is alive. The
	// client gives up after three are missing.
	heartbeat = 15 * time.Second
	// streamTimeout ends a stream whose client has read nothing for this long.
	streamTimeout = time.Minute
)

// events sends every change of the table and every event of the feed, until the client
// disconnects or the server stops. The package comment describes the design.
func (h *handler) events(w http.ResponseWriter, r *http.Request) (any, error) {
	select {
	case h.streams <- struct{}{}:
		defer func() { <-h.streams }()
	default:
		return nil, Errorf(Unavailable, "%d event streams are open already; end some of them (mrkmctl watch)", maxStreams)
	}
	sent := h.node.Daemon.View()
	feed := h.node.Daemon.Feed().Subscribe()
	defer feed.Close()
	s := stream{w: w, rc: http.NewResponseController(w)}
	w.Header().Set("Content-Type", "text/event-stream")
	w.Header().Set("Cache-Control", "no-store")

	self := Member{Address: sent.Self(), Own: true}
	if m, ok := sent.Member(sent.Self()); ok {
		self = memberOf(sent, m)
	}
	err := s.send(Event{Kind: EventReady, Time: time.Now(), Member: &self})
	beat := time.NewTicker(heartbeat)
	defer beat.Stop()
	for err == nil {
		if err = s.rc.Flush(); err != nil {
			break
		}
		select {
		case <-r.Context().Done():
			return nil, nil
		case <-h.stopping:
			if s.send(Event{Kind: EventEnd, Time: time.Now()}) == nil {
				_ = s.rc.Flush()
			}
			return nil, nil
		case <-beat.C:
			err = s.write(": still here\n\n")
		case <-feed.Wake():
			// The change that started a hook is in the table before the hook ends. Send
			// it first.
			if sent, err = h.sendChanges(s, sent); err == nil {
				err = s.sendFeed(feed.Take())
			}
		case <-sent.Superseded():
			sent, err = h.sendChanges(s, sent)
		}
	}
	h.log.Debug("control event stream ended", append(requestAttrs(r), "error", err)...)
	return nil, nil
}

// sendChanges sends the difference between the last sent view and the current one,
// which it returns.
func (h *handler) sendChanges(s stream, sent *catalog.View) (*catalog.View, error) {
	current := h.node.Daemon.View()
	for _, e := range Changes(sent, current, time.Now()) {
		if err := s.send(e); err != nil {
			return sent, err
		}
	}
	return current, nil
}

// stream writes server-sent events.
type stream struct {
	w  http.ResponseWriter
	rc *http.ResponseController
}

// sendFeed sends events of the feed and then the number of those that were missed.
func (s stream) sendFeed(events []Event, missed int) error {
	for _, e := range events {
		if err := s.send(e); err != nil {
			return err
		}
	}
	if missed > 0 {
		return s.send(Event{Kind: EventMissed, Time: time.Now(), Missed: missed})
	}
	return nil
}

func (s stream) send(e Event) error {
	data, err := json.Marshal(e)
	if err != nil {
		return err
	}
	return s.write(fmt.Sprintf("event: %s\ndata: %s\n\n", e.Kind, data))
}

func (s stream) write(text string) error {
	// The server's write deadline is for short responses. (A test's recorder has no
	// deadline; the error does not matter.)
	_ = s.rc.SetWriteDeadline(time.Now().Add(streamTimeout))
	_, err := s.w.Write([]byte(text))
	return err
}
