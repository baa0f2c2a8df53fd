package httpcache

import (
	"context"
	"crypto/x509"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"

	"github.com/keyraft/keyraft/internal/net/fetchcache"
	"github.com/keyraft/keyraft/internal/net/outbound"
	"github.com/keyraft/keyraft/test/testutil/faketime"
)

var errInvalid = errors.New("invalid")

func rejectInvalid(_ string, body []byte) error {
	if string(body) == "invalid" {
		return errInvalid
	}
	return nil
}

func headerOf(lines string) http.Header {
	h := http.Header{}
	for line := range strings.SplitSeq(lines, "\n") {
		if name, value, ok := strings.Cut(line, ": "); ok {
			h.Add(name, value)
		}
	}
	return h
}

// origin is a document server and a cache in front of it, with a clock that the test moves.
type origin struct {
	*Cache
	now          time.Time
	status       int
	header, body string
	fetches      int
	etag         string // of the last request
}

func newOrigin(header string) *origin {
	o := &origin{now: time.Unix(1e9, 0), status: 200, header: header, body: "one"}
	o.Cache = New(func(_ context.Context, _, etag string, _ int64) (*outbound.Response, error) {
		o.fetches++
		o.etag = etag
		return &outbound.Response{Status: o.status, Header: headerOf(o.header), Body: []byte(o.body)}, nil
	}, rejectInvalid, func() time.Time { return o.now })
	return o
}

// expect asks for a document and requires a result, a body or an error, and the total number of fetches.
func (o *origin) expect(t *testing.T, r Request, want any, fetches int) {
	t.Helper()
	d, err := o.Get(t.Context(), r)
	var got any = string(d.Body)
	if err != nil {
		got = err
	}
	assert.Equal(t, want, got)
	assert.Equal(t, fetches, o.fetches)
}

const date = "Date: Mon, 01 Jan 2024 00:00:00 GMT\n"

var lifetimes = map[string]time.Duration{
	"":                                                    time.Minute,
	"Cache-Control: public, Max-Age=300":                  300 * time.Second,
	`Cache-Control: max-age="30"`:                         30 * time.Second,
	"Cache-Control: max-age=300\nAge: 290":                10 * time.Second,
	"Cache-Control: max-age=300\nAge: 999":                0,
	"Cache-Control: max-age=-1":                           0,
	"Cache-Control: max-age=99999999999999999999999":      time.Hour,
	"Cache-Control: max-age=300\nCache-Control: no-store": 0,
	"Cache-Control: no-cache, max-age=300":                0,
	date + "Expires: Mon, 01 Jan 2024 00:10:00 GMT":       10 * time.Minute,
	date + "Expires: Mon, 01 Jan 2024 00:10:00 GMT\nCache-Control: max-age=120": 2 * time.Minute,
	"Expires: 0": 0,
}

func TestLifetimeFollowsCacheHeaders(t *testing.T) {
	for header, want := range lifetimes {
		assert.Equal(t, want, readFreshness(headerOf(header), time.Now()).lifetime, "%q", header)
	}
}

func FuzzReadFreshness(f *testing.F) {
	for header := range lifetimes {
		f.Add(header)
	}
	f.Fuzz(func(t *testing.T, header string) {
		got := readFreshness(headerOf(header), time.Now())
		assert.GreaterOrEqual(t, got.lifetime, time.Duration(0))
		assert.LessOrEqual(t, got.lifetime, maxLifetime)
		if got.noStore {
			assert.Zero(t, got.lifetime)
		}
	})
}

func TestCopiesExpireAndAreRevalidated(t *testing.T) {
	o, r := newOrigin("Cache-Control: max-age=300\nEtag: \"1\""), Request{Tenant: "a", URL: "https://app.example/c"}
	o.expect(t, r, "one", 1)
	o.now = o.now.Add(299 * time.Second)
	o.expect(t, r, "one", 1)
	o.now = o.now.Add(time.Second)
	o.status = 304
	o.header = ""
	o.body = ""
	o.expect(t, r, "one", 2)
	assert.Equal(t, `"1"`, o.etag, "If-None-Match")
	o.now = o.now.Add(299 * time.Second) // the 304 has kept max-age
	o.expect(t, r, "one", 2)
	o.expect(t, Request{Tenant: "b", URL: r.URL}, ErrRefused, 3) // a 304 that nobody asked for

	o.status = 200
	o.header = "Cache-Control: no-store\nEtag: \"2\""
	o.body = "two"
	r.NotBefore = o.now
	o.expect(t, r, "two", 4)
	o.expect(t, r, "two", 5)
	assert.Empty(t, o.etag, "a no-store response was revalidated with %s", o.etag)
}

func TestErrorsAreNotCached(t *testing.T) {
	o, r := newOrigin("Cache-Control: max-age=60"), Request{URL: "https://app.example/c", AllowStale: true}
	o.body = "invalid"
	o.expect(t, r, errInvalid, 1)
	o.body = "one"
	o.expect(t, r, "one", 2)

	o.now = o.now.Add(time.Minute)
	o.status = 503
	o.expect(t, r, "one", 3)
	o.expect(t, Request{URL: r.URL}, ErrUnavailable, 4)
	o.now = o.now.Add(maxStale)
	o.expect(t, r, ErrUnavailable, 5)

	o.status = 200
	o.expect(t, r, "one", 6)
	o.now = o.now.Add(time.Minute)
	o.status = 404
	o.expect(t, r, ErrRefused, 7)
	o.status = 503
	o.expect(t, r, ErrUnavailable, 8) // the withdrawn copy does not come back

	o.status = 200
	o.header = "Cache-Control: max-age=0, must-revalidate"
	o.expect(t, r, "one", 9)
	o.status = 503
	o.expect(t, r, ErrUnavailable, 10)
}

// TestStrangersAreLimited checks the rate limits, and that they spare other tenants and known documents.
func TestStrangersAreLimited(t *testing.T) {
	for name, tt := range map[string]struct {
		url, address string // formats
		want         int
	}{
		"one address": {"https://h%d.example/c", "one%.0s", maxPerAddress},
		"one URL":     {"https://h.example/c%.0s", "%d", maxPerURL},
		"one host":    {"https://h.example:%d/c", "%d", maxPerHost},
		"one tenant":  {"https://h%d.example/c", "%d", maxPerTenant},
	} {
		t.Run(name, func(t *testing.T) {
			o := newOrigin("")
			o.status = 404
			fill := func(format string, i int) string {
				if fixed, ok := strings.CutSuffix(format, "%.0s"); ok {
					return fixed
				}
				return fmt.Sprintf(format, i)
			}
			nth := func(i int) Request { return Request{Tenant: "a", URL: fill(tt.url, i), Address: fill(tt.address, i)} }

			for i := range tt.want {
				o.expect(t, nth(i+1), ErrRefused, i+1)
			}

			r := nth(tt.want + 1)
			o.expect(t, r, ErrBusy, tt.want)
			o.expect(t, Request{Tenant: "b", URL: r.URL, Address: "other"}, ErrRefused, tt.want+1)
			r.Known = true
			o.expect(t, r, ErrRefused, tt.want+2)
		})
	}

	o := newOrigin("Cache-Control: no-store")
	for i := range maxPerURL + 5 {
		o.expect(t, Request{URL: "https://app.example/c", Known: true}, "one", min(i+1, maxPerURL))
	}
}

func TestMemoryIsBounded(t *testing.T) {
	o, quiet := newOrigin("Cache-Control: max-age=60"), Request{Tenant: "quiet", URL: "https://app.example/c"}
	o.expect(t, quiet, "one", 1)
	o.now = o.now.Add(time.Second)
	for i := range maxEntries + 10 {
		o.expect(t, Request{Tenant: "loud", URL: fmt.Sprintf("https://h%d.example/c", i), Known: true}, "one", i+2)
	}
	o.expect(t, quiet, "one", maxEntries+11)
	entries := 0
	o.entries.Sweep(func(fetchcache.Key, **entry) bool { entries++; return true })
	assert.Equal(t, maxEntries, entries)
}

func TestSlowDocumentsShareAFetchAndDelayNoOtherTenant(t *testing.T) {
	faketime.RunInProcess(t, func(t *testing.T) {
		var running atomic.Int32
		answer := make(chan struct{})
		c := New(func(_ context.Context, url, _ string, _ int64) (*outbound.Response, error) {
			if strings.Contains(url, "slow") {
				running.Add(1)
				<-answer
			}
			return &outbound.Response{Status: 200, Header: http.Header{}}, nil
		}, rejectInvalid, time.Now)

		var callers sync.WaitGroup
		get := func(r Request) {
			_, err := c.Get(t.Context(), r)
			assert.NoError(t, err, "%+v", r)
		}

		for range 50 {
			callers.Go(func() { get(Request{Tenant: "a", URL: "https://slow.example/c"}) })
		}
		synctest.Wait()
		assert.EqualValues(t, 1, running.Load())

		for i := range 100 {
			callers.Go(func() { get(Request{Tenant: "a", URL: fmt.Sprint("https://slow.example/", i)}) })
		}
		synctest.Wait()
		assert.EqualValues(t, maxRunning, running.Load())
		get(Request{Tenant: "b", URL: "https://app.example/c"})
		get(Request{Tenant: "a", URL: "https://app.example/c", Known: true})

		close(answer)
		callers.Wait()
	})
}

// TestDeadlineCoversAnEndlessBody checks that the deadline also covers a body that has begun.
func TestDeadlineCoversAnEndlessBody(t *testing.T) {
	site := httptest.NewTLSServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		_, _ = w.Write([]byte(`{"client_id":`))
		w.(http.Flusher).Flush()
		<-r.Context().Done()
	}))
	defer site.Close()
	roots := x509.NewCertPool()
	roots.AddCert(site.Certificate())
	out := outbound.New(outbound.Config{Allow: []netip.Prefix{netip.MustParsePrefix("127.0.0.0/8")}, RootCAs: roots})
	c := New(func(ctx context.Context, url, etag string, limit int64) (*outbound.Response, error) {
		ctx, cancel := context.WithTimeout(ctx, 300*time.Millisecond) // instead of five seconds
		defer cancel()
		return out.GetCacheable(ctx, url, etag, limit)
	}, rejectInvalid, time.Now)
	_, err := c.Get(t.Context(), Request{URL: site.URL + "/c"})
	assert.ErrorIs(t, err, ErrUnavailable)
	assert.NoError(t, out.Check("https://localhost/c"), "outbound_allow does not open localhost")
	closed := New(outbound.New(outbound.Config{RootCAs: roots}).GetCacheable, rejectInvalid, time.Now)
	for _, url := range []string{site.URL + "/c", "https://localhost/c", "https://0.0.0.0:0/c"} {
		_, err := closed.Get(t.Context(), Request{URL: url})
		assert.ErrorIs(t, err, ErrRefused, url)
	}
}
