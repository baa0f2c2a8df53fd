package keymanagers

import (
	"cmp"
	"context"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"math/rand/v2"
	"net/http"
	"net/url"
	"strconv"
	"strings"
	"time"

	"github.com/failsafe-go/failsafe-go"
	"github.com/failsafe-go/failsafe-go/circuitbreaker"
	"github.com/failsafe-go/failsafe-go/retrypolicy"

	"github.com/keyraft/keyraft/internal/limit/fairshare"
	"github.com/keyraft/keyraft/internal/net/outbound"
	"github.com/keyraft/keyraft/internal/net/retryafter"
	"github.com/keyraft/keyraft/tenants/authz"
)

const (
	attemptTimeout     = 10 * time.Second // idle Java servers need seconds to respond
	responseLimit      = 1 << 20          // bytes; a page of a hundred clients is some 300 KB
	tries              = 3
	backoff            = 200 * time.Millisecond // before the second try, doubled before the third
	longestWait        = 5 * time.Second        // longest Retry-After to wait for; a longer one fails the call
	maxConcurrentCalls = 16                     // per key manager, purpose and tenant
	maxWaitingCalls    = 1024                   // calls that wait for a slot
	queueTimeout       = 2 * time.Second        // longest wait for a slot
	breakerDelay       = 10 * time.Second       // the breaker stays open this long after five of ten calls failed
	maxPages           = 10_000
)

// HTTP is the client that connectors use to call their server. Each key manager has its own, with retries,
// circuit breakers and per-tenant concurrency limits. It is safe for concurrent use.
type HTTP struct {
	name    string
	out     *outbound.Client
	attempt time.Duration
	lanes   [purposes]lane
}

// purpose says what a call is made for. Each has its own lane, so that managing a server never pauses its tokens.
type purpose int

const (
	forManagement purpose = iota
	forIntrospection
	forDiagnosis // an administrator wants to see what the server does now, and her calls must pause no others
	purposes
)

type purposeKey struct{}

// withPurpose returns a context whose calls are made for p, unless they have a purpose already.
func withPurpose(ctx context.Context, p purpose) context.Context {
	if purposeOf(ctx) != forManagement {
		return ctx
	}
	return context.WithValue(ctx, purposeKey{}, p)
}

// ForDiagnosis returns a context whose calls are made for a check, unless they have a purpose already.
func ForDiagnosis(ctx context.Context) context.Context { return withPurpose(ctx, forDiagnosis) }

func purposeOf(ctx context.Context) purpose {
	p, _ := ctx.Value(purposeKey{}).(purpose)
	return p
}

// lane limits the calls of one purpose.
type lane struct {
	queue   *fairshare.Queue
	breaker circuitbreaker.CircuitBreaker[*outbound.Response] // nil for a diagnosis
	// once retries only throttled calls; again also retries server failures.
	once, again failsafe.Executor[*outbound.Response]
}

// HTTPConfig configures an HTTP client. Name is the key manager's name, used in errors.
type HTTPConfig struct {
	Name     string
	Outbound *outbound.Client
	Attempt  time.Duration // timeout per attempt; 0: ten seconds
}

// NewHTTP returns the HTTP client for one key manager.
func NewHTTP(cfg HTTPConfig) *HTTP {
	h := &HTTP{name: cfg.Name, out: cfg.Outbound, attempt: cmp.Or(cfg.Attempt, attemptTimeout)}
	for p := range purposes {
		h.lanes[p] = newLane(p)
	}
	return h
}

func newLane(p purpose) lane {
	l := lane{queue: fairshare.New(maxConcurrentCalls, maxWaitingCalls)}
	if p != forDiagnosis {
		l.breaker = circuitbreaker.NewBuilder[*outbound.Response]().HandleIf(isServerFailure).
			WithFailureThresholdRatio(5, 10).WithSuccessThreshold(1).WithDelay(breakerDelay).WithJitterFactor(0.2).Build()
	}

	with := func(canRetry func(*outbound.Response, error) bool) failsafe.Executor[*outbound.Response] {
		retry := retrypolicy.NewBuilder[*outbound.Response]().HandleIf(canRetry).AbortIf(tooLong).
			WithMaxAttempts(tries).WithDelayFunc(retryDelay).ReturnLastFailure().Build()
		switch p {
		case forManagement: // one action counts once
			return failsafe.With[*outbound.Response](l.breaker, retry)
		case forIntrospection: // each attempt counts, since a gateway gives up before the last one has timed out
			return failsafe.With[*outbound.Response](retry, l.breaker)
		default:
			return failsafe.With[*outbound.Response](retry)
		}
	}
	l.once = with(func(resp *outbound.Response, _ error) bool { return isThrottled(resp) })
	l.again = with(func(resp *outbound.Response, err error) bool { return isThrottled(resp) || isServerFailure(resp, err) })
	return l
}

func (h *HTTP) laneOf(ctx context.Context) *lane { return &h.lanes[purposeOf(ctx)] }

func isThrottled(resp *outbound.Response) bool {
	return resp != nil && resp.Status == http.StatusTooManyRequests
}

// isServerFailure reports whether a call failed because of the server: unreachable, too slow, or a 5xx status
// other than 501.
func isServerFailure(resp *outbound.Response, err error) bool {
	if resp != nil {
		return resp.Status >= http.StatusInternalServerError && resp.Status != http.StatusNotImplemented
	}
	return errors.Is(err, outbound.ErrUnreachable) || errors.Is(err, errSlow)
}

// errSlow means that an attempt timed out.
var errSlow = errors.New("no answer in time")

// retryDelay returns the wait before the next attempt: the server's Retry-After or an exponential backoff,
// with jitter.
func retryDelay(e failsafe.ExecutionAttempt[*outbound.Response]) time.Duration {
	wait := backoff << max(0, e.Attempts()-1)
	if delay := retryAfter(e.LastResult()); delay > 0 {
		return delay + rand.N(backoff)
	}
	return wait/2 + rand.N(wait)
}

func tooLong(resp *outbound.Response, _ error) bool { return retryAfter(resp) > longestWait }

// retryAfter returns the wait from the Retry-After header (RFC 9110 §10.2.3), or from the rate limit headers
// of Okta and Auth0. It returns 0 if there is none.
func retryAfter(resp *outbound.Response) time.Duration {
	if resp == nil {
		return 0
	}
	if wait, ok := retryafter.Parse(resp.Header); ok {
		return wait
	}
	if isThrottled(resp) {
		reset := cmp.Or(resp.Header.Get("X-Rate-Limit-Reset"), resp.Header.Get("X-RateLimit-Reset"))
		if at, err := strconv.ParseInt(reset, 10, 64); err == nil {
			return max(0, time.Until(time.Unix(at, 0)))
		}
	}
	return 0
}

// Auth returns the credentials header value for a call. staleHeader is the value that the server just rejected,
// or "" on the first attempt. Return the same value if there is no alternative.
type Auth func(ctx context.Context, staleHeader string) (string, error)

// BasicAuth returns an Auth for HTTP Basic authentication (RFC 7617).
func BasicAuth(user, password string) Auth {
	return StaticAuth("Basic " + base64.StdEncoding.EncodeToString([]byte(user+":"+password)))
}

// BearerAuth returns an Auth for a fixed bearer token (RFC 6750).
func BearerAuth(token string) Auth { return StaticAuth("Bearer " + token) }

// StaticAuth returns an Auth that always sends the given header value.
func StaticAuth(value string) Auth {
	return func(context.Context, string) (string, error) { return value, nil }
}

// Call is one request. At most one of JSON and Form is set.
type Call struct {
	Method string
	URL    string
	Header map[string]string
	Auth   Auth // nil: none
	JSON   any
	Form   url.Values
	Limit  int64 // response size limit, for long lists; 0: 1 MiB
	// AuthHeader names the header for the value from Auth. The default is Authorization.
	AuthHeader string
	// Repeatable marks a POST or PATCH as safe to retry. Other methods always are (RFC 9110 §9.2.2).
	Repeatable bool
	// Once forbids a retry after a failure of the server, whatever the method.
	Once bool
	// Sign, if set, adds to Form what counts for only one attempt, such as a client assertion.
	Sign func(form url.Values) error
}

// Do sends a request and decodes the JSON response into out, unless out is nil. A failed call returns an
// *Error.
func (h *HTTP) Do(ctx context.Context, c Call, out any) error {
	answer, err := h.do(ctx, &c)
	if err != nil || out == nil {
		return err
	}
	if err := json.Unmarshal(answer.Body, out); err != nil {
		return h.error(&c, answer.Status, ErrBadResponse, "the response is not the expected JSON")
	}
	return nil
}

// ReadPages fetches a paginated list and calls read with each page's body. read returns the next URL, or ""
// to use the Link header (RFC 8288), if any. All pages must have the same origin. An error from read stops
// the loop; a JSON error is reported as ErrBadResponse.
func (h *HTTP) ReadPages(ctx context.Context, c Call, read func(body []byte) (next string, err error)) error {
	first := c.URL
	for range maxPages {
		answer, err := h.do(ctx, &c)
		if err != nil {
			return err
		}
		next, err := read(answer.Body)
		if wrongJSON(err) {
			return h.error(&c, answer.Status, ErrBadResponse, "the page does not have the expected format")
		}
		if err != nil {
			return err
		}
		if next == "" {
			next = nextLink(answer.Header)
		}
		switch {
		case next == "":
			return nil
		case next == c.URL || !SameOrigin(first, next):
			return h.error(&c, answer.Status, ErrBadResponse, "the next page link points to the same page or to another server")
		}
		c.URL = next
	}
	return h.error(&c, 0, ErrBadResponse, "the list has too many pages")
}

func wrongJSON(err error) bool {
	syntax, kind := new(json.SyntaxError), new(json.UnmarshalTypeError)
	return errors.As(err, &syntax) || errors.As(err, &kind)
}

// SameOrigin reports whether two URLs have the same scheme, host and port.
func SameOrigin(a, b string) bool {
	x, errX := url.Parse(a)
	y, errY := url.Parse(b)
	if errX != nil || errY != nil {
		return false
	}
	return x.Host != "" && strings.EqualFold(x.Scheme, y.Scheme) && strings.EqualFold(x.Host, y.Host)
}

// nextLink finds <url>; rel="next" among the Link headers.
func nextLink(h http.Header) string {
	for _, line := range h.Values("Link") {
		for _, link := range strings.Split(line, ",") {
			target, params, _ := strings.Cut(strings.TrimSpace(link), ">")
			if strings.Contains(strings.ReplaceAll(params, `"`, ""), "rel=next") && strings.HasPrefix(target, "<") {
				return target[1:]
			}
		}
	}
	return ""
}

// do sends a request and returns an error unless the status is 2xx. After a 401 it retries once with new
// credentials.
func (h *HTTP) do(ctx context.Context, c *Call) (*outbound.Response, error) {
	r, err := h.buildRequest(c)
	if err != nil {
		return nil, err
	}

	for staleHeader := ""; ; {
		header := ""
		if c.Auth != nil {
			if header, err = c.Auth(ctx, staleHeader); err != nil {
				return nil, err
			}
			r.Header.Set(cmp.Or(c.AuthHeader, "Authorization"), header)
		}

		answer, err := h.send(ctx, c, r)
		switch {
		case err != nil:
			return nil, h.transportError(ctx, c, err)
		case answer.Status == http.StatusUnauthorized && staleHeader == "" && header != "":
			if next, err := c.Auth(ctx, header); err == nil && next != header {
				staleHeader = header
				continue
			}
		}

		if answer.Status/100 == 2 {
			return answer, nil
		}
		return nil, h.statusError(c, r, answer)
	}
}

func (h *HTTP) buildRequest(c *Call) (*outbound.Request, error) {
	header := http.Header{"Accept": {"application/json"}}
	r := &outbound.Request{Method: c.Method, URL: c.URL, Header: header, Limit: max(c.Limit, responseLimit)}
	r.Repeatable = c.Repeatable || c.Method != http.MethodPost && c.Method != http.MethodPatch
	r.Repeatable = r.Repeatable && !c.Once
	for name, value := range c.Header {
		r.Header.Set(name, value)
	}
	switch {
	case c.Form != nil:
		r.Header.Set("Content-Type", "application/x-www-form-urlencoded")
		r.Body = []byte(c.Form.Encode())
	case c.JSON != nil:
		body, err := json.Marshal(c.JSON)
		if err != nil {
			return nil, fmt.Errorf("key manager %q: encode a call: %w", h.name, err)
		}
		r.Header.Set("Content-Type", "application/json")
		r.Body = body
	}
	return r, nil
}

func (h *HTTP) send(ctx context.Context, c *Call, r *outbound.Request) (*outbound.Response, error) {
	leave, err := h.acquireSlot(ctx)
	if err != nil {
		return nil, err
	}
	defer leave()
	by := h.laneOf(ctx).once
	if r.Repeatable {
		by = h.laneOf(ctx).again
	}
	return by.WithContext(ctx).Get(func() (*outbound.Response, error) {
		if c.Sign != nil {
			if err := c.Sign(c.Form); err != nil {
				return nil, err
			}
			r.Body = []byte(c.Form.Encode())
		}
		try, cancel := context.WithTimeout(ctx, h.attempt)
		defer cancel()
		answer, err := h.callOnce(try, c, r)
		if err != nil && try.Err() != nil && ctx.Err() == nil {
			return nil, errSlow
		}
		return answer, err
	})
}

// acquireSlot waits for a call slot in the calling tenant's quota. It returns fairshare.ErrFull or the
// context's error on failure.
func (h *HTTP) acquireSlot(ctx context.Context) (leave func(), err error) {
	wait, cancel := context.WithTimeout(ctx, queueTimeout)
	defer cancel()

	principal, _ := authz.PrincipalFrom(ctx)
	share, _ := ctx.Value(shareKey{}).(string)
	leave, err = h.laneOf(ctx).queue.AcquireSlot(wait, cmp.Or(share, principal.Tenant), 1)
	if err != nil {
		if ctx.Err() != nil {
			return nil, ctx.Err()
		}
		return nil, fairshare.ErrFull
	}
	return leave, nil
}
