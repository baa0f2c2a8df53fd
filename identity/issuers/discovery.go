package issuers

import (
	"context"
	"encoding/json"
	"net/url"
	"strings"

	"github.com/keyraft/keyraft/internal/validation"
)

// maxDiscovery is the maximum size of an issuer's discovery document, in bytes.
const maxDiscovery = 256 << 10

// discoverKeys returns the jwks_uri that an issuer publishes in its discovery document. It tries the location
// of OpenID Connect Discovery §4, then the location of RFC 8414 §3.1. The document must name exactly this
// issuer (RFC 8414 §3.3). The error is a *validation.FieldError.
func discoverKeys(ctx context.Context, fetch Fetch, issuer string) (string, error) {
	u, err := url.Parse(issuer)
	if err != nil {
		return "", validation.Errorf("jwks_uri", "give the issuer's keys in exactly one of jwks, jwks_uri and pem")
	}
	at := strings.TrimSuffix(issuer, "/") + "/.well-known/openid-configuration"
	data, err := fetch(ctx, at, maxDiscovery)
	if err != nil {
		other := u.Scheme + "://" + u.Host + "/.well-known/oauth-authorization-server" + strings.TrimSuffix(u.EscapedPath(), "/")
		var otherErr error
		if data, otherErr = fetch(ctx, other, maxDiscovery); otherErr != nil {
			return "", validation.Errorf("jwks_uri", "the issuer's keys are not given, and its discovery document cannot be read: %v; give jwks_uri, jwks or pem", err)
		}
		at = other
	}
	var document struct {
		Issuer  string `json:"issuer"`
		JWKSURI string `json:"jwks_uri"`
	}
	switch {
	case json.Unmarshal(data, &document) != nil || document.JWKSURI == "":
		return "", validation.Errorf("jwks_uri", "%s is no discovery document with a jwks_uri; give jwks_uri, jwks or pem", at)
	case document.Issuer != issuer:
		return "", validation.Errorf("issuer", "%s names the issuer %.200q; use exactly the iss of its tokens", at, document.Issuer)
	}
	return document.JWKSURI, nil
}
