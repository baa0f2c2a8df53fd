package clients

import (
	"slices"
	"strings"
	"sync"

	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/internal/limit/bounded"
	"github.com/keyraft/keyraft/internal/oauth"
)

// CheckOrigins validates the field allowed_origins. Each item must be a web origin exactly as a browser sends
// it (RFC 6454 §6.2). The error is a *validation.FieldError.
func CheckOrigins(origins []string) error { return checkOrigins(origins, false) }

// CheckAPIOrigins is CheckOrigins for an API, which may also list * and origins with http.
func CheckAPIOrigins(origins []string) error { return checkOrigins(origins, true) }

func checkOrigins(origins []string, forAPI bool) error {
	const field = "allowed_origins"
	limit := maxURIs
	if forAPI { // gateways go through them for each call
		limit = maxItems
	}
	if len(origins) > limit {
		return fieldErrorf(field, "at most %d", limit)
	}
	for i, origin := range origins {
		u, ok := parseAbsoluteURI(origin)
		switch {
		case slices.Contains(origins[:i], origin):
			return fieldErrorf(field, "%.128q is listed twice", origin)
		case forAPI && origin == "*":
		case !ok || !plainAuthority(u):
			return fieldErrorf(field, "%.128q is not an origin; write the scheme and one exact host, such as https://app.example", origin)
		case !forAPI && u.Scheme == "http" && !isLoopbackHost(u.Hostname()):
			return fieldErrorf(field, "write https://; http is for 127.0.0.1, [::1] and localhost only (RFC 8252 §7.3)")
		case origin != serializeOrigin(origin):
			return fieldErrorf(field, "browsers send this origin as %.128q; write it in that form", serializeOrigin(origin))
		}
	}
	return nil
}

// serializeOrigin returns the origin of a valid absolute URI. Apps in a web view have origins with their own
// scheme, such as capacitor://localhost.
func serializeOrigin(uri string) string {
	if origin := oauth.Origin(uri); origin != "" {
		return origin
	}
	u, _ := parseAbsoluteURI(uri)
	return u.Scheme + "://" + strings.ToLower(u.Host)
}

// originsOf returns the origins whose pages may call the OAuth endpoints for client c. These are the origins
// of its redirect URIs and, if an administrator has approved the client, its allowed_origins.
func originsOf(c *state.Client) (origins []string) {
	if c.GetDisabled() {
		return nil
	}
	for _, uri := range c.GetRedirectUris() {
		if origin := oauth.Origin(uri); origin != "" {
			origins = append(origins, origin)
		}
	}
	if c.IsApproved() {
		origins = append(origins, c.GetAllowedOrigins()...)
	}
	return origins
}

// originPatterns returns the values to look for among the registered CORS origins, given a request's origin.
// They are the origin itself and, for a loopback origin, the same origin without its port.
func originPatterns(origin string) []string {
	if uri, ok := parseLoopback(origin); ok && uri.rest == "" {
		return []string{origin, "http://" + uri.host}
	}
	return []string{origin}
}

// MatchesOrigin reports whether the Origin header of a request matches one of the registered origins.
func MatchesOrigin(registered []string, origin string) bool {
	return slices.ContainsFunc(originPatterns(origin), func(p string) bool { return slices.Contains(registered, p) })
}

// AllowsOrigin reports whether pages of the origin may call the OAuth endpoints for client c (CORS).
func AllowsOrigin(c *state.Client, origin string) bool { return MatchesOrigin(originsOf(c), origin) }

// OriginIndex finds out whether any client of a tenant allows a web origin. A CORS preflight request needs
// this answer, because it does not identify a client.
//
// The index is in memory. It reads all clients of a tenant at the first question, and later only the clients
// that have changed. The zero value is ready to use. It is safe for concurrent use.
type OriginIndex struct {
	tenants bounded.Map[string, *tenantOrigins]
}

// tenantOrigins maps each browser origin (CORS) to the clients of one tenant that allow it. Entries may be
// outdated, so a lookup also checks the client's current record.
type tenantOrigins struct {
	mu      sync.Mutex
	view    *state.View                    // the index includes all clients of this view
	clients map[string]map[string]struct{} // origin → client IDs
	added   int                            // entries added since the last rebuild
	limit   int                            // value of added that causes a rebuild
}

const (
	// originsPage is the number of clients that a rebuild decodes at once.
	originsPage = 1000
	// minOriginsLimit keeps a small index from being rebuilt often.
	minOriginsLimit = 1024
)

// Allows reports whether an enabled client of the tenant allows the origin.
func (x *OriginIndex) Allows(v *state.View, tenant, origin string) bool {
	if v.Tenant(tenant) == nil {
		x.tenants.Delete(tenant)
		return false
	}
	t, known := x.tenants.LoadOrStore(tenant, &tenantOrigins{})
	if !known {
		x.tenants.Sweep(v.HasTenant) // the index of a deleted tenant keeps an old view in memory
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	t.update(v, tenant)
	for _, pattern := range originPatterns(origin) {
		for id := range t.clients[pattern] {
			if c := v.Client(tenant, id); slices.Contains(originsOf(c), pattern) {
				return true
			}
			delete(t.clients[pattern], id)
		}
	}
	return false
}

// update adds the clients that have changed since the last call. It rebuilds the index when the index has
// doubled in size, to free the entries of deleted clients.
func (t *tenantOrigins) update(v *state.View, tenant string) {
	if t.view != nil && t.added < t.limit {
		v.ClientsSince(t.view, tenant, t.add)
		t.view = v
		return
	}
	t.clients = map[string]map[string]struct{}{}
	t.added = 0
	for page := v.ListClients(tenant, "", originsPage); len(page) > 0; page = v.ListClients(tenant, page[len(page)-1].GetId(), originsPage) {
		for _, c := range page {
			t.add(c)
		}
	}
	t.limit = 2*t.added + minOriginsLimit
	t.view = v
}

func (t *tenantOrigins) add(c *state.Client) {
	for _, origin := range originsOf(c) {
		if t.clients[origin] == nil {
			t.clients[origin] = map[string]struct{}{}
		}
		if _, known := t.clients[origin][c.GetId()]; !known {
			t.clients[origin][c.GetId()] = struct{}{}
			t.added++
		}
	}
}
