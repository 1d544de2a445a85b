package ec2

import (
	"bytes"
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"maps"
	"math/rand/v2"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	v4 "github.com/aws/aws-sdk-go-v2/aws/signer/v4"
)

// apiVersion is the version of the API that the requests are written for. It is the
// latest since 2016.
const apiVersion = "2016-11-15"

const (
	// requestTimeout bounds one request. EC2 answers within a second or two.
	requestTimeout = 10 * time.Second
	// maxReply bounds a reply, in bytes. A page of 100 instances has about 1 MB,
	// and 3 MB if every tag has the maximum length.
	maxReply = 16 << 20
	// pageSize is below EC2's maximum of 1000, so that a page arrives within
	// requestTimeout on a slow line.
	pageSize = "100"
	// minClockOffset is the difference of the clocks that is corrected. EC2
	// refuses signatures from 5 minutes on.
	minClockOffset = 4 * time.Minute
)

// HTTP is an HTTP client that does not follow redirects, since a signature is for one
// host.
type HTTP interface {
	Do(*http.Request) (*http.Response, error)
}

// Params are the parameters of an action.
type Params map[string]string

// A Client sends requests to EC2 in one region. Several goroutines may use it.
type Client struct {
	Endpoint    *url.URL
	Region      string
	Credentials aws.CredentialsProvider
	HTTP        HTTP
	UserAgent   string
	Trace       func(string) // receives each request and decision, for --verbose; may be nil
	Warn        func(string) // receives what the operator should repair; may be nil
	MaxAttempts int          // of a request; 0 means until the deadline

	clockOffset atomic.Int64 // what to add to this host's clock to get EC2's, in ns
}

// A Retry is the rule by which a failed request is sent again.
type Retry uint8

const (
	// Always is for requests that may be carried out twice: reads, dry runs, tags.
	Always Retry = iota + 1
	// IfNotDone repeats a request only if EC2 certainly did not carry it out.
	IfNotDone
	// Never is for callers that read the resource again before they retry.
	Never
)

// A Call is a request to EC2.
type Call struct {
	Action   string
	Params   Params
	Retry    Retry
	MaxReply int64 // in bytes; 0 means 16 MiB
}

// A Result is EC2's reply to a successful request.
type Result struct {
	Root      *Node
	XML       []byte // the unchanged reply
	RequestID string
}

// Do sends a request and repeats it as Retry allows, until ctx's deadline. The error is an
// [*APIError], a [*SendError], or the reason why there are no credentials.
func (c *Client) Do(ctx context.Context, call Call) (*Result, error) {
	began := time.Now()
	var previous error // of the attempt before
	for attempt := 0; ; attempt++ {
		result, err := c.sendWithClock(ctx, call)
		if err == nil {
			return result, nil
		}
		attempts := fmt.Sprintf("%d attempts in %s", attempt+1, time.Since(began).Round(time.Second/10))
		if ctx.Err() != nil {
			if send, ok := errors.AsType[*SendError](err); ok {
				send.Err = context.Cause(ctx) // the network's error is only a consequence
			}
			if previous != nil {
				// People need the reason of the retries. Callers need the effect of the last attempt.
				return nil, fmt.Errorf("%v (%s; the last one: %w)", previous, attempts, err)
			}
			return nil, err
		}
		pause, ok := retryPause(call.Retry, attempt, err)
		if !ok || attempt+1 == c.MaxAttempts {
			return nil, err
		}
		c.trace("ec2: %s: retry in %s: %v", call.Action, pause.Round(time.Millisecond), err)
		if end, ok := ctx.Deadline(); ok && time.Until(end) <= pause || sleep(ctx, pause) != nil {
			return nil, fmt.Errorf("%w (%s)", err, attempts)
		}
		previous = err
	}
}

// retryPause returns the pause before the next attempt, and false if there is no other attempt.
func retryPause(r Retry, attempt int, err error) (time.Duration, bool) {
	effect := effectOf(err)
	switch {
	case r == Never:
		return 0, false
	case effect == Busy && errorCode(err) != "": // throttled
		return backoff(500*time.Millisecond, 8*time.Second, attempt), true
	case effect == Busy, effect == Unsure && r == Always:
		return backoff(200*time.Millisecond, 3*time.Second, attempt), true
	}
	return 0, false
}

// backoff returns a pause that doubles with each attempt. Its random part spreads the retries of
// hosts that were refused at the same time.
func backoff(first, limit time.Duration, attempt int) time.Duration {
	d := min(first<<min(attempt, 10), limit)
	return d/2 + rand.N(d/2+1)
}

// sleep returns the error of ctx if that ends first.
func sleep(ctx context.Context, d time.Duration) error {
	t := time.NewTimer(d)
	defer t.Stop()
	select {
	case <-t.C:
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}

// sendWithClock sends the request. If EC2 refuses it because this host's clock is wrong,
// it sends it once more with EC2's time.
func (c *Client) sendWithClock(ctx context.Context, call Call) (*Result, error) {
	before := time.Duration(c.clockOffset.Load())
	result, date, err := c.send(ctx, call, before)
	e, ok := errors.AsType[*APIError](err)
	if !ok || !e.mayBeClock() || date.IsZero() {
		return result, err
	}
	offset := time.Until(date).Round(time.Second)
	if (offset - before).Abs() < minClockOffset {
		return nil, err
	}
	if c.clockOffset.Swap(int64(offset)) == 0 && c.Warn != nil {
		c.Warn(fmt.Sprintf("this host's clock differs from EC2's by %s: set the time (requests are signed with EC2's time)", offset.Abs()))
	}
	result, _, err = c.send(ctx, call, offset)
	return result, err
}

// send signs the request with the time of this host plus offset, and sends it. The time that
// it returns is that of EC2's reply, zero if there was none.
func (c *Client) send(ctx context.Context, call Call, offset time.Duration) (*Result, time.Time, error) {
	form := url.Values{"Action": {call.Action}, "Version": {apiVersion}}
	for k, v := range call.Params {
		form.Set(k, v)
	}
	body := form.Encode()
	credentials, err := c.Credentials.Retrieve(ctx)
	if err != nil {
		return nil, time.Time{}, noCredentials(err)
	}
	tryCtx, cancel := context.WithTimeoutCause(ctx, requestTimeout, fmt.Errorf("no reply within %s", requestTimeout))
	defer cancel()
	req, err := http.NewRequestWithContext(tryCtx, http.MethodPost, c.Endpoint.String(), strings.NewReader(body))
	if err != nil {
		return nil, time.Time{}, fmt.Errorf("%s: %w", call.Action, err)
	}
	req.Header.Set("Content-Type", "application/x-www-form-urlencoded; charset=utf-8")
	req.Header.Set("User-Agent", c.UserAgent)
	hash := sha256.Sum256([]byte(body))
	if err := v4.NewSigner().SignHTTP(ctx, credentials, req, hex.EncodeToString(hash[:]), "ec2", c.Region, time.Now().Add(offset)); err != nil {
		return nil, time.Time{}, fmt.Errorf("%s: sign: %w", call.Action, err)
	}

	began := time.Now()
	fail := func(err error, effect Effect) (*Result, time.Time, error) {
		if tryCtx.Err() != nil && ctx.Err() == nil {
			err = context.Cause(tryCtx)
		}
		if u, ok := errors.AsType[*url.Error](err); ok {
			err = u.Err // without the URL, which SendError has
		}
		send := &SendError{Action: call.Action, Endpoint: c.Endpoint.String(), Err: err, Effect: effect}
		c.trace("ec2: %s: %v", call, err)
		return nil, time.Time{}, send
	}
	resp, err := c.HTTP.Do(req)
	if err != nil {
		return fail(err, effectOfNetwork(err))
	}
	defer resp.Body.Close()
	limit := cmp.Or(call.MaxReply, maxReply)
	var raw bytes.Buffer
	limited := &io.LimitedReader{R: resp.Body, N: limit + 1}
	root, decodeErr := decode(io.TeeReader(limited, &raw))
	date, _ := http.ParseTime(resp.Header.Get("Date"))
	took := time.Since(began).Round(time.Millisecond)
	if limited.N <= 0 {
		return fail(fmt.Errorf("the reply is longer than %d bytes", limit), Unknown)
	}
	if resp.StatusCode == http.StatusOK {
		if decodeErr != nil {
			return fail(fmt.Errorf("the reply is incomplete, or not XML: %w", decodeErr), Unsure)
		}
		if root.Name != call.Action+"Response" {
			return fail(fmt.Errorf("the reply is <%s> and not <%sResponse>: is the endpoint that of EC2?", root.Name, call.Action), Unknown)
		}
		id := root.Str("requestId")
		c.trace("ec2: %s: ok in %s, request id %s", call, took, id)
		return &Result{Root: root, XML: raw.Bytes(), RequestID: id}, date, nil
	}
	e := root.Get("Errors", "Error")
	if e == nil || root.Name != "Response" {
		effect := Unsure // such as a load balancer whose backend died
		if resp.StatusCode < 500 {
			effect = Denied
		}
		return fail(fmt.Errorf("HTTP status %s without EC2's explanation: is there a proxy in between, or is the endpoint not that of EC2?", resp.Status), effect)
	}
	refusal := &APIError{
		Action: call.Action, Code: e.Str("Code"), Message: e.Str("Message"), RequestID: root.Str("RequestID"),
		Status: resp.StatusCode, Region: c.Region, Keys: describeCredentials(credentials),
	}
	c.trace("ec2: %s: %d %s in %s, request id %s: %s", call, refusal.Status, refusal.Code, took, refusal.RequestID, refusal.Message)
	return nil, date, refusal
}

// String returns the request for --verbose. None of its parameters is a secret.
func (call Call) String() string {
	var b strings.Builder
	b.WriteString(call.Action)
	for _, k := range slices.Sorted(maps.Keys(call.Params)) {
		fmt.Fprintf(&b, " %s=%s", k, call.Params[k])
	}
	return b.String()
}

func (c *Client) trace(format string, args ...any) {
	if c.Trace != nil {
		c.Trace(fmt.Sprintf(format, args...))
	}
}

// readOne reads a set that has one element.
func (c *Client) readOne(ctx context.Context, action, set string, p Params) (*Node, error) {
	r, err := c.Do(ctx, Call{Action: action, Params: p, Retry: Always})
	if err != nil {
		return nil, err
	}
	items := r.Root.Items(set)
	if len(items) != 1 {
		return nil, fmt.Errorf("%s: EC2 returned %d elements instead of 1", Call{Action: action, Params: p}, len(items))
	}
	return items[0], nil
}

// list reads all pages of a set and returns its elements.
func (c *Client) list(ctx context.Context, action, set string, p Params) ([]*Node, error) {
	p = maps.Clone(p)
	if p == nil {
		p = Params{}
	}
	p["MaxResults"] = pageSize
	var all []*Node
	seen := map[string]bool{}
	for {
		r, err := c.Do(ctx, Call{Action: action, Params: p, Retry: Always})
		if err != nil {
			return nil, err
		}
		all = append(all, r.Root.Items(set)...)
		next := r.Root.Str("nextToken")
		if next == "" {
			return all, nil
		}
		if seen[next] {
			return nil, fmt.Errorf("%s: EC2 returned the same page twice, after %d elements", action, len(all))
		}
		seen[next] = true
		p["NextToken"] = next
	}
}

// errNoDryRun means that EC2 knows no dry run of an action.
var errNoDryRun = errors.New("EC2 has no dry run for it")

// dryRun returns nil if EC2 would carry out the request, and errNoDryRun if it cannot be tested.
func (c *Client) dryRun(ctx context.Context, call Call) error {
	call.Params, call.Retry = maps.Clone(call.Params), Always
	call.Params["DryRun"] = "true"
	_, err := c.Do(ctx, call)
	switch errorCode(err) {
	case "DryRunOperation":
		return nil
	case "UnknownParameter":
		return errNoDryRun
	}
	if err == nil {
		return fmt.Errorf("%s: EC2 replied to a dry run as if it had carried out the request", call.Action)
	}
	return err
}
