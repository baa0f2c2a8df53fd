// Package httpcache fetches and caches small JSON documents whose URLs come from unauthenticated requests.
//
// The cache follows HTTP's rules (RFC 9111), and keeps a document for at most an hour without asking its
// server again. It never keeps an error or an invalid document. Concurrent callers share one fetch.
//
// Rate limits keep a stranger from flooding another server through this one. Tenants share neither entries
// nor limits, and documents that are already in use have their own limits. All state is local to one
// node. A Cache is safe for concurrent use.
package httpcache

import (
	"context"
	"errors"
	"net/http"
	"net/url"
	"strings"
	"time"

	"github.com/keyraft/keyraft/internal/limit/fairshare"
	"github.com/keyraft/keyraft/internal/limit/window"
	"github.com/keyraft/keyraft/internal/net/fetchcache"
	"github.com/keyraft/keyraft/internal/net/outbound"
)

const (
	// MaxSize is the largest document in bytes.
	MaxSize = 8 << 10

	maxEntries = 2048
	maxHeader  = 256 // bytes of a stored header
	// maxStale is how long after its lifetime a copy may be used while its server is down.
	maxStale = time.Hour

	// The most fetches in one rateWindow.
	rateWindow      = time.Minute
	maxPerURL       = 60
	maxPerAddress   = 120  // of unknown documents, in all tenants together
	maxPerHost      = 300  // of unknown documents, per tenant
	maxPerTenant    = 1200 // of unknown documents
	maxKnownPerHost = 1200 // per tenant

	maxRunning = 32  // concurrent fetches of one tenant
	maxWaiting = 256 // in all tenants
	maxWait    = 3 * time.Second
)

// The errors of Get. They say nothing about the response, so that a caller cannot probe servers.
var (
	// ErrUnavailable means that a later attempt may succeed: the server is down, slow or overloaded.
	ErrUnavailable = errors.New("the document's server does not answer")
	// ErrBusy means that a rate limit of this node was reached.
	ErrBusy = errors.New("too many documents are being fetched")
	// ErrRefused means that the address is not allowed, or that the response is not a JSON document with the
	// status 200 and at most MaxSize bytes.
	ErrRefused = errors.New("the URL does not lead to a document")
)

// Fetch sends one GET request. outbound.Client.GetCacheable implements it.
type Fetch func(ctx context.Context, url, etag string, limit int64) (*outbound.Response, error)

// Request asks for one document.
type Request struct {
	Tenant, URL string
	Address     string // IP address of the caller
	// Known means that the tenant already uses the document, so the limits for strangers do not apply.
	Known bool
	// AllowStale accepts an expired copy while the document's server is down, if that server permits it.
	AllowStale bool
	// NotBefore rejects a copy that was fetched earlier, because another node has seen a newer version.
	NotBefore time.Time
}

// Document is a valid document. The caller must not modify Body.
type Document struct {
	Body      []byte
	FetchedAt time.Time // when the request that fetched or confirmed it began
}

// Cache holds fetched documents. Create it with New.
type Cache struct {
	fetch    Fetch
	validate func(url string, body []byte) error
	now      func() time.Time

	// Known and unknown documents have separate queues and counters, so that strangers cannot use up both.
	known, unknown        limits
	perAddress, perTenant window.Window

	entries fetchcache.Cache[*entry]
}

type limits struct {
	queue           *fairshare.Queue
	perURL, perHost window.Window
}

// entry is an immutable copy of a document.
type entry struct {
	Document
	freshness
	header http.Header // the response's ETag and its headers about caching
}

// New returns an empty Cache. validate decides whether a fetched body may be used and cached.
func New(fetch Fetch, validate func(url string, body []byte) error, now func() time.Time) *Cache {
	c := &Cache{fetch: fetch, validate: validate, now: now}
	c.entries.Max = maxEntries
	c.perAddress.Duration = rateWindow
	c.perTenant.Duration = rateWindow
	for _, l := range []*limits{&c.known, &c.unknown} {
		l.queue = fairshare.New(maxRunning, maxWaiting)
		l.perURL.Duration = rateWindow
		l.perHost.Duration = rateWindow
	}
	return c
}

// Get returns the document from the cache, or fetches it. The error is ErrUnavailable, ErrBusy, ErrRefused or
// the error of the validate function.
func (c *Cache) Get(ctx context.Context, r Request) (Document, error) {
	key, now := fetchcache.Key{Tenant: r.Tenant, URL: r.URL}, c.now()
	var usable, fresh bool
	old, flight, isOwner := c.entries.Begin(key, func(old *entry, isRunning bool) bool {
		usable = old != nil && !old.FetchedAt.Before(r.NotBefore)
		fresh = usable && now.Sub(old.FetchedAt) < old.lifetime
		return !fresh && (isRunning || c.countFetch(r, now))
	})
	if fresh {
		return old.Document, nil
	}

	if isOwner {
		go c.run(key, r, old) // not in this request, because other callers may wait for the result
	}
	err := ErrBusy
	if flight != nil {
		select {
		case <-flight.Done:
			if err = flight.Err; err == nil {
				return flight.Value.Document, nil
			}
		case <-ctx.Done():
			err = ErrUnavailable
		}
	}

	if usable && old.mayReplaceFetch(r, now, err) {
		return old.Document, nil
	}
	return Document{}, err
}

// mayReplaceFetch reports whether the expired copy e may be used after a fetch failed with err. At a rate
// limit, a recent copy is always used. Otherwise anybody could lock out a client that forbids caching.
func (e *entry) mayReplaceFetch(r Request, now time.Time, err error) bool {
	age := now.Sub(e.FetchedAt)
	if errors.Is(err, ErrBusy) && age < rateWindow {
		return true
	}
	allowsStale := r.AllowStale && !e.noStale
	return isTemporary(err) && allowsStale && age < e.lifetime+maxStale
}

// countFetch counts one fetch and reports whether the rate limits allow it. A caller that is over its own
// limit uses up no other limit.
func (c *Cache) countFetch(r Request, now time.Time) bool {
	host := ""
	if u, err := url.Parse(r.URL); err == nil {
		host = strings.ToLower(u.Hostname())
	}
	if r.Known {
		return c.known.perURL.Add(now, r.Tenant, r.URL) <= maxPerURL && c.known.perHost.Add(now, r.Tenant, host) <= maxKnownPerHost
	}
	if c.perAddress.Add(now, "", r.Address) > maxPerAddress || c.perTenant.Add(now, r.Tenant, "") > maxPerTenant {
		return false
	}
	return c.unknown.perURL.Add(now, r.Tenant, r.URL) <= maxPerURL && c.unknown.perHost.Add(now, r.Tenant, host) <= maxPerHost
}

// run fetches a document and updates the cache. It ends within maxWait and the timeout of Fetch.
func (c *Cache) run(key fetchcache.Key, r Request, old *entry) {
	next, err := c.download(r, old)
	if err != nil && !isTemporary(err) {
		c.entries.Delete(key) // the server has withdrawn the document
	}
	c.entries.Finish(key, next, err)
}

func isTemporary(err error) bool { return errors.Is(err, ErrUnavailable) || errors.Is(err, ErrBusy) }

// download fetches and validates a document. If there is an old copy, it asks whether that is still current.
func (c *Cache) download(r Request, old *entry) (*entry, error) {
	queue := c.unknown.queue
	if r.Known {
		queue = c.known.queue
	}
	wait, cancel := context.WithTimeout(context.Background(), maxWait)
	defer cancel()
	release, err := queue.AcquireSlotFor(wait, r.Tenant, r.Address, 1)
	if err != nil {
		return nil, ErrBusy
	}
	defer release()

	etag := ""
	if old != nil && !old.noStore {
		etag = old.header.Get("Etag")
	}
	next := &entry{Document: Document{FetchedAt: c.now()}, header: http.Header{}}
	resp, err := c.fetch(context.Background(), r.URL, etag, MaxSize)
	switch {
	case errors.Is(err, outbound.ErrUnreachable), errors.Is(err, context.DeadlineExceeded):
		return nil, ErrUnavailable
	case err != nil:
		return nil, ErrRefused
	case resp.Status == http.StatusNotModified && etag != "":
		next.Body = old.Body
		for name, values := range old.header { // a 304 replaces only the headers that it has (RFC 9111 §3.2)
			if len(resp.Header[name]) == 0 {
				resp.Header[name] = values
			}
		}
	case resp.Status == http.StatusOK:
		if err := c.validate(r.URL, resp.Body); err != nil {
			return nil, err
		}
		next.Body = resp.Body
	case resp.Status >= http.StatusInternalServerError, resp.Status == http.StatusTooManyRequests, resp.Status == http.StatusRequestTimeout:
		return nil, ErrUnavailable
	default:
		return nil, ErrRefused
	}

	next.freshness = readFreshness(resp.Header, next.FetchedAt)
	for _, name := range []string{"Etag", "Cache-Control", "Expires"} {
		if value := strings.Join(resp.Header[name], ","); len(value) > maxHeader {
			clear(next.header) // without an ETag, the next request is not conditional
			break
		} else if value != "" {
			next.header.Set(name, value)
		}
	}
	return next, nil
}
