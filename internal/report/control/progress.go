package control

import (
	"context"
	"encoding/json"
	"net/http"
	"net/http/httptrace"
	"net/textproto"
	"sync"
)

// This file shows what an order waits for. The steps travel in responses with the status 102
// before the result, and only to a client that asks for them.

// progressHeader asks for steps in a request, and has one as JSON in such a response.
const progressHeader = "Murakumo-Progress"

type progressKey struct{}

// WithProgress returns a context whose orders pass what they wait for to a function.
func WithProgress(ctx context.Context, show func(Step)) context.Context {
	return context.WithValue(ctx, progressKey{}, show)
}

// Tell tells the caller of an order what it does or waits for, if the caller wants to know.
func Tell(ctx context.Context, s Step) {
	if show, ok := ctx.Value(progressKey{}).(func(Step)); ok {
		show(s)
	}
}

// askForProgress returns a request whose steps reach the function of its context.
func askForProgress(r *http.Request) *http.Request {
	ctx := r.Context()
	if ctx.Value(progressKey{}) == nil {
		return r
	}
	r.Header.Set(progressHeader, "1")
	return r.WithContext(httptrace.WithClientTrace(ctx, &httptrace.ClientTrace{
		Got1xxResponse: func(_ int, h textproto.MIMEHeader) error {
			var s Step
			if json.Unmarshal([]byte(h.Get(progressHeader)), &s) == nil {
				Tell(ctx, s)
			}
			return nil
		},
	}))
}

// sendProgress returns a context whose steps go to the client of a request.
func sendProgress(ctx context.Context, w http.ResponseWriter, r *http.Request) context.Context {
	if r.Header.Get(progressHeader) == "" {
		return ctx
	}
	var sending sync.Mutex
	return WithProgress(ctx, func(s Step) {
		sending.Lock()
		defer sending.Unlock()
		text, _ := json.Marshal(s) // it can always be encoded
		w.Header().Set(progressHeader, string(text))
		w.WriteHeader(http.StatusProcessing)
		w.Header().Del(progressHeader)
	})
}
