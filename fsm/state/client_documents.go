package state

import (
	"slices"
	"strings"

	"github.com/keyraft/keyraft/storage"
)

const (
	// AnyDocumentHost is the entry of TenantSettings.DocumentHosts that allows every host.
	AnyDocumentHost = "*"
	// MaxDocumentClients is the most clients by document that a tenant can have. It limits the work of a
	// command that revokes all of them.
	MaxDocumentClients = 10_000
)

// HasDocument reports whether the client's record was made from a Client ID Metadata Document.
func (c *Client) HasDocument() bool { return c.GetDocument() != nil }

// IsCountedAsRegistered reports whether the client counts toward the tenant's limit of dynamic registration.
// Clients by document have their own limit, so that neither kind can crowd out the other.
func (c *Client) IsCountedAsRegistered() bool { return c.GetSelfRegistered() && !c.HasDocument() }

// DocumentHost returns the host of a client ID that is an https URL, in lower case and with its port if it
// has one. It returns "" for any other ID.
func DocumentHost(id string) string {
	rest, ok := strings.CutPrefix(id, "https://")
	if !ok {
		return ""
	}
	host, _, _ := strings.Cut(rest, "/")
	return strings.ToLower(host)
}

// AllowsDocument reports whether the tenant's policy allows the client by document with this ID. An entry
// without a port matches every port. The entry "*.example.com" matches all names below example.com.
func (t *Tenant) AllowsDocument(id string) bool {
	host := DocumentHost(id)
	name, port := host, "443"
	if at := strings.LastIndexByte(host, ':'); at >= 0 && !strings.HasSuffix(host, "]") {
		name, port = host[:at], host[at+1:]
	}
	return host != "" && slices.ContainsFunc(t.GetSettings().GetDocumentHosts(), func(entry string) bool {
		if suffix, wild := strings.CutPrefix(entry, "*"); wild {
			return strings.HasSuffix(name, suffix) || strings.HasSuffix(name+":"+port, suffix)
		}
		return entry == name || entry == name+":"+port
	})
}

// ClientOf returns the client of an authorization request, or nil if there is none. A client by document has
// no row until a user consents. Until then, the result is the copy in the request, whose generation is 0.
func (v *View) ClientOf(r *AuthorizationRequest) *Client {
	if c := v.Client(r.GetTenant(), r.GetClientId()); c != nil {
		return c
	}
	return r.GetUnstoredClient()
}

// DocumentClients returns the IDs of a tenant's clients by document.
func (b *Batch) DocumentClients(tenant string) []string {
	return must(lastParts(b.w.Scan, tableDocumentClients, "", MaxDocumentClients, tenant))
}

// indexDocument updates the index of clients by document when a client changes from old to next. Either may
// be nil.
func (b *Batch) indexDocument(tenant, id string, old, next *Client) {
	switch {
	case next.HasDocument() && !old.HasDocument():
		b.set(storage.Key(tableDocumentClients, tenant, id), nil, nil)
	case old.HasDocument() && !next.HasDocument():
		b.delete(storage.Key(tableDocumentClients, tenant, id))
	}
}
