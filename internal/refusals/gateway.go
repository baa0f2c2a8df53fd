package refusals

import (
	"slices"
	"strings"
	"sync"

	"github.com/keyraft/keyraft/internal/lazyregexp"
)

// plainSegment matches a segment of a path that has no room for a key or token.
var plainSegment = lazyregexp.New(`^\.?[a-z_.-]{0,16}[0-9]{0,10}$`)

// CleanAtGateway is Clean for a gateway's record. Before the call, Path may be a whole URL, APIKey is the ID of any
// well-formed key, and Client names the client of an authentic token or a known API key.
func (r *Record) CleanAtGateway() {
	const maxClient = 256 // the token of another key manager may name any client
	r.Method = KnownMethod(r.Method)
	r.Path = PlainPath(r.Path)
	r.Client = strings.ToValidUTF8(r.Client[:min(len(r.Client), maxClient)], "")
	r.IsRegistered = r.Client != ""
	if r.Client == r.APIKey {
		r.Client = ""
	} else if r.IsRegistered {
		r.APIKey = "" // the token has decided, and invented keys beside it must not earn more room
	}
	r.Clean()
}

// PlainPath leaves out the query, the fragment and the authority of a whole URL, because they may hold secrets.
// So may the path, of which it keeps the plain words at the beginning.
func PlainPath(target string) string {
	const maxPath = 256
	path, _, _ := strings.Cut(target, "?")
	path, _, _ = strings.Cut(path, "#")
	if scheme, rest, found := strings.Cut(path, "://"); found && !strings.Contains(scheme, "/") {
		_, path, _ = strings.Cut(rest, "/")
		path = "/" + path
	}
	segments := strings.Split(path[:min(len(path), maxPath)], "/")
	if i := slices.IndexFunc(segments, func(s string) bool { return !plainSegment.MatchString(s) }); i >= 0 {
		segments = append(segments[:i], Hidden) // a secret may have slashes in it
	}
	return strings.Join(segments, "/")
}

// KnownMethod returns a request's method if HTTP defines it, and else Hidden.
func KnownMethod(method string) string {
	switch method {
	case "", "GET", "HEAD", "POST", "PUT", "PATCH", "DELETE", "OPTIONS", "TRACE", "CONNECT", "QUERY":
		return method
	}
	return Hidden
}

// maxWaiting limits an Outbox to about a megabyte.
const maxWaiting = 2000

// Outbox holds the refusals that a gateway has not reported yet. The zero value is ready to use. It is safe for
// concurrent use.
type Outbox struct {
	mu      sync.Mutex
	waiting pools
}

// Add keeps a cleaned record, which the caller must not change afterwards.
func (o *Outbox) Add(r *Record) {
	o.mu.Lock()
	defer o.mu.Unlock()
	if o.waiting.of(r).add(r, keptPerGatewaySource); o.waiting.count() > maxWaiting {
		o.waiting.evict()
	}
}

// Take removes up to limit records and returns them. It begins with the newest records of the smallest sources, so
// that a flood delays only itself. more is true if some are left.
func (o *Outbox) Take(limit int) (taken []*Record, more bool) {
	o.mu.Lock()
	defer o.mu.Unlock()
	for len(taken) < limit && o.waiting.count() > 0 {
		for _, p := range [...]*pool{&o.waiting.registered, &o.waiting.unregistered} {
			if p.count > 0 && len(taken) < limit {
				taken = append(taken, p.takeRarest())
			}
		}
	}
	return taken, o.waiting.count() > 0
}

// takeRarest removes the newest record of the smallest source. The pool must not be empty.
func (p *pool) takeRarest() *Record {
	size := 1
	for p.bySize[size].Len() == 0 {
		size++
	}
	h := p.take(p.bySize[size].Back().Value.(*history).source)
	newest := h.records[size-1]
	h.records = slices.Delete(h.records, size-1, size)
	p.put(h)
	return newest
}
