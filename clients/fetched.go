package clients

import (
	"context"
	"encoding/json"
	"net/url"
	"slices"

	"github.com/keyraft/keyraft/fsm/state"
)

const (
	// maxRequestURI is the maximum length of a request_uri in bytes (OpenID Connect Core §6.2).
	maxRequestURI = 512
	// maxSector is the maximum size of the document at a sector_identifier_uri, in bytes.
	maxSector = 64 << 10
)

// Fetch downloads the JSON document at url, reading at most limit bytes.
type Fetch func(ctx context.Context, url string, limit int64) ([]byte, error)

// checkFetched validates jwks_uri and request_uris without fetching them.
func (r *Registration) checkFetched() error {
	switch {
	case r.JWKSURI != "" && r.hasJWKS():
		return fieldErrorf("jwks_uri", "jwks and jwks_uri exclude each other (OpenID Connect Registration §2); send one of them")
	case len(r.RequestURIs) > maxItems:
		return fieldErrorf("request_uris", "at most %d", maxItems)
	}
	for _, s := range r.RequestURIs {
		if len(s) > maxRequestURI {
			return fieldErrorf("request_uris", "at most %d bytes each (OpenID Connect Core §6.2)", maxRequestURI)
		}
	}
	return nil
}

// hasSigningKeys reports whether the client has a jwks or jwks_uri to verify its signatures.
func (r *Registration) hasSigningKeys() bool { return r.hasJWKS() || r.JWKSURI != "" }

// checkOutboundURLs checks that the server may send requests to each URL newly added to client c.
func (r *Registry) checkOutboundURLs(c, old *state.Client) error {
	checkURL := func(field, uri string) error {
		if r.cfg.OutboundURL == nil {
			return fieldErrorf(field, "this server does not fetch URLs")
		}
		if err := r.cfg.OutboundURL(uri); err != nil {
			return fieldErrorf(field, "%v", err)
		}
		return nil
	}

	if uri := c.GetJwksUri(); uri != "" && uri != old.GetJwksUri() {
		if err := checkURL("jwks_uri", uri); err != nil {
			return err
		}
	}
	if uri := c.GetBackchannelLogoutUri(); uri != "" && uri != old.GetBackchannelLogoutUri() {
		if err := checkURL("backchannel_logout_uri", uri); err != nil {
			return err
		}
	}

	for _, uri := range c.GetRequestUris() {
		u, err := url.Parse(uri)
		if err != nil {
			return fieldErrorf("request_uris", "an https URL is needed")
		}
		u.Fragment = "" // it is a digest of the content
		u.RawFragment = ""
		if slices.Contains(old.GetRequestUris(), uri) {
			continue
		}
		if err := checkURL("request_uris", u.String()); err != nil {
			return err
		}
	}
	return nil
}

// maxSectorFetches limits one tenant's concurrent fetches of sector_identifier_uri documents (OpenID Connect
// Core §8.1).
const maxSectorFetches = 32

// verifySector fetches the list at sector_identifier_uri and requires it to contain every redirect URI.
// Otherwise a client could learn another sector's pairwise subjects (OpenID Connect Registration §5).
// It fetches only if the sector URI or the redirect URIs changed.
func (r *Registry) verifySector(ctx context.Context, c, old *state.Client) error {
	const field = "sector_identifier_uri"
	uri := c.GetSectorIdentifierUri()
	if uri == "" || uri == old.GetSectorIdentifierUri() && slices.Equal(c.GetRedirectUris(), old.GetRedirectUris()) {
		return nil
	}
	if r.cfg.Fetch == nil {
		return fieldErrorf(field, "this server does not fetch URLs, so the sector can't be verified; ask the operator")
	}

	release, err := r.sectorFetches.AcquireSlot(ctx, c.GetTenant(), 1)
	if err != nil {
		return fieldErrorf(field, "the document can't be read: %v", err)
	}
	defer release()
	list, err := r.cfg.Fetch(ctx, uri, maxSector)
	if err != nil {
		return fieldErrorf(field, "the document can't be read: %v", err)
	}

	var uris []string
	if json.Unmarshal(list, &uris) != nil {
		return fieldErrorf(field, "the document is not a JSON list of redirect URIs (OpenID Connect Registration §5)")
	}
	for _, s := range c.GetRedirectUris() {
		if !slices.Contains(uris, s) {
			return fieldErrorf(field, "the document does not list all of the redirect_uris (OpenID Connect Registration §5)")
		}
	}
	return nil
}
