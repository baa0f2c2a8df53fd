package httpcache

import (
	"net/http"
	"strconv"
	"strings"
	"time"
)

const (
	// defaultLifetime applies if a response says nothing about caching (RFC 9111 §4.2.2).
	defaultLifetime = time.Minute
	// maxLifetime limits how long a node may miss a change, such as a removed key.
	maxLifetime = time.Hour
)

// freshness is what the headers of a response allow a cache to do.
type freshness struct {
	lifetime time.Duration // how long the response may be used without a new request; 0 to maxLifetime
	noStore  bool
	noStale  bool // the response must not be used after its lifetime, even if its server is down
}

// readFreshness applies RFC 9111 §4.2 and §5.2.2 to the headers of a response that arrived at now. The cache
// is private: it serves only this server, which sends the same request for every user.
func readFreshness(header http.Header, now time.Time) freshness {
	var f freshness
	lifetime, stated, noCache := defaultLifetime, false, false
	for directive := range strings.SplitSeq(strings.Join(header.Values("Cache-Control"), ","), ",") {
		name, value, _ := strings.Cut(strings.ToLower(strings.TrimSpace(directive)), "=")
		switch name {
		case "no-store":
			f.noStore = true
		case "no-cache":
			noCache = true
		case "must-revalidate":
			f.noStale = true
		case "max-age":
			if !stated {
				lifetime, stated = parseSeconds(value), true
			}
		}
	}

	if f.noStore || noCache {
		f.noStale = true
		return f
	}

	if expires := header.Values("Expires"); !stated && len(expires) > 0 {
		date, err := http.ParseTime(header.Get("Date"))
		if err != nil {
			date = now
		}
		lifetime = 0 // an invalid date is in the past (RFC 9111 §5.3)
		if end, err := http.ParseTime(expires[0]); err == nil {
			lifetime = max(end.Sub(date), 0)
		}
	}

	age, _, _ := strings.Cut(header.Get("Age"), ",")
	f.lifetime = min(max(lifetime-parseSeconds(age), 0), maxLifetime)
	return f
}

// parseSeconds parses delta-seconds (RFC 9111 §1.2.2). Invalid text gives 0, and too many digits the maximum.
func parseSeconds(text string) time.Duration {
	n, _ := strconv.ParseUint(strings.Trim(text, `" `), 10, 31) // ParseUint returns exactly those values with its errors
	return time.Duration(n) * time.Second
}
