package issuers

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/identity/saml"
	"github.com/keyraft/keyraft/identity/servertls"
	"github.com/keyraft/keyraft/internal/crypto/seal"
	"github.com/keyraft/keyraft/internal/net/outbound"
	"github.com/keyraft/keyraft/internal/validation"
	"github.com/keyraft/keyraft/internal/verify"
	"github.com/keyraft/keyraft/tokens/destination"
)

// Access fetches the documents of trusted issuers, each with its own CAs and credential. Token requests and
// checks both go through it. It is safe for concurrent use.
type Access struct {
	Outbound   *outbound.Client
	Secrets    destination.Secrets
	TokenFiles []outbound.TokenFile
	// Replacement, if set, stands in for the network in tests.
	Replacement Fetch
}

var errTokenFile = errors.New("this node may not send that file to that URL; an operator must list the tenant, the file and the exact URL of the keys in issuer_token_files")

// keysURL returns the URL of the issuer's key set or metadata, or "" if the record holds the keys.
func keysURL(i *state.TrustedIssuer) string { return cmp.Or(i.GetJwksUri(), i.GetMetadataUri()) }

func tokenLabel(i *state.TrustedIssuer) string {
	return "trusted issuer/" + i.GetTenant() + "/" + i.RecordName()
}

// tokenDestination returns where the issuer's token goes. The path counts, because the token may open more on that server.
func tokenDestination(i *state.TrustedIssuer) destination.Set {
	return append(servertls.Authorities(i.GetTls()), "GET "+destination.NormalizeURL(keysURL(i)))
}

func (a *Access) dialer() servertls.Dialer {
	return servertls.Dialer{Outbound: a.Outbound, Secrets: a.Secrets}
}

// accessVariant changes with the issuer's CAs and credential, so that keys which came another way are not used.
func accessVariant(i *state.TrustedIssuer) string {
	if !hasPrivateAccess(i) {
		return ""
	}
	return seal.Fingerprint(i.GetBearerToken(), i.GetBearerTokenFile(), servertls.Variant(i.GetTls()))
}

func hasPrivateAccess(i *state.TrustedIssuer) bool {
	return i.GetTls() != nil || i.GetBearerToken() != "" || i.GetBearerTokenFile() != ""
}

func (a *Access) findTokenFile(i *state.TrustedIssuer) (outbound.TokenFile, bool) {
	for _, file := range a.TokenFiles {
		if file.Tenant == i.GetTenant() && file.Path == i.GetBearerTokenFile() && file.URL == keysURL(i) {
			return file, true
		}
	}
	return outbound.TokenFile{}, false
}

// open returns the client and the token for the URL of the issuer's keys.
func (a *Access) open(v *state.View, i *state.TrustedIssuer) (client *outbound.Client, access outbound.Access, err error) {
	if client, err = a.dialer().Open(v, i.GetTls()); err != nil {
		return nil, access, err
	}
	switch {
	case i.GetBearerTokenFile() != "":
		file, ok := a.findTokenFile(i)
		if !ok {
			return nil, access, errTokenFile
		}
		access, err = file.Read()
	case i.GetBearerToken() != "":
		token, err := a.Secrets.Open(v, tokenLabel(i), tokenDestination(i), i.GetBearerToken())
		if err != nil {
			return nil, access, fmt.Errorf("send bearer_token again: %v", err)
		}
		access.BearerToken = string(token)
	}
	return client, access, err
}

// get fetches a document. Its error is only for administrators and the log.
func (a *Access) get(
	ctx context.Context, client *outbound.Client, format outbound.Format, url string, limit int64, access outbound.Access,
) (*outbound.Response, error) {
	if a.Replacement != nil {
		body, err := a.Replacement(ctx, url, limit)
		return &outbound.Response{Body: body}, err
	}
	resp, err := client.GetDocument(ctx, format, url, limit, access)
	return resp, outbound.Explain(url, err)
}

func (a *Access) fetchWith(client *outbound.Client, access outbound.Access) Fetch {
	return func(ctx context.Context, url string, limit int64) ([]byte, error) {
		return outbound.BodyOf(a.get(ctx, client, outbound.JSON, url, limit, access))
	}
}

// keySource returns the source for the jwks_uri of i. If a is nil, the source has no keys.
func (a *Access) keySource(v *state.View, i *state.TrustedIssuer) verify.Source {
	variant := accessVariant(i) + v.KeysVersion(i.GetTenant(), i.GetIssuer())
	source := verify.Source{Tenant: i.GetTenant(), URL: i.GetJwksUri(), Variant: variant}
	if a != nil {
		source.Fetch = func(ctx context.Context, url string, limit int64) ([]byte, error) {
			client, access, err := a.open(v, i)
			if err != nil {
				return nil, err
			}
			return a.fetchWith(client, access)(ctx, url, limit)
		}
	}
	return source
}

// FetchMetadata downloads the metadata of a SAML issuer, without the cache.
func (a *Access) FetchMetadata(ctx context.Context, v *state.View, i *state.TrustedIssuer) (*outbound.Response, error) {
	client, access, err := a.open(v, i)
	if err != nil {
		return nil, err
	}
	return a.get(ctx, client, outbound.XML, i.GetMetadataUri(), saml.MaxMetadata, access)
}

// LoadKeys returns the keys that verify a JWT issuer's tokens at now (Unix seconds), without the cache.
func (a *Access) LoadKeys(ctx context.Context, v *state.View, i *state.TrustedIssuer, now int64) (verify.JWKS, error) {
	if i.GetJwksUri() == "" {
		return storedKeys(i, now)
	}
	_, set, err := a.keySource(v, i).Download(ctx)
	return set, err
}

func storedKeys(i *state.TrustedIssuer, now int64) (set verify.JWKS, err error) {
	if len(i.GetJwks()) > 0 {
		return verify.ReadJWKS(i.GetJwks())
	}
	if set.Keys, err = namedKeys(i, "", now); err != nil {
		return set, err
	}
	if len(set.Keys) == 0 {
		return set, errors.New("none of its certificates is valid now")
	}
	return set, nil
}

// LoadPublishedKeys returns the keys that an issuer shows to everybody through its discovery document.
func (a *Access) LoadPublishedKeys(ctx context.Context, issuer string) ([]verify.Key, error) {
	fetch := a.fetchWith(a.Outbound, outbound.Access{})
	url, err := discoverKeys(ctx, fetch, issuer)
	if err != nil {
		return nil, err
	}
	_, set, err := verify.Source{URL: url, Fetch: fetch}.Download(ctx)
	return set.Keys, err
}

// Prepare completes a record that is about to be saved: it sets its TLS settings, seals the bearer token, and discovers
// jwks_uri if discover is true. A nil token keeps the stored one, and "" removes it.
// Bad input gives a *validation.FieldError.
func (a *Access) Prepare(
	ctx context.Context, v *state.View, i *state.TrustedIssuer, tls servertls.Settings, token *string, discover bool,
) (err error) {
	old := v.TrustedIssuer(i.GetTenant(), i.RecordName())
	moved := destination.OriginOf(keysURL(i)) != destination.OriginOf(keysURL(old))
	if i.Tls, err = a.dialer().Prepare(v, tls, old.GetTls(), moved); err != nil {
		return err
	}

	var newToken string
	if token == nil {
		i.BearerToken = old.GetBearerToken()
	} else if newToken = strings.TrimSpace(*token); *token != "" && !outbound.IsBearerToken(newToken) {
		return validation.Errorf("bearer_token", "give the token alone, as at most %d bytes of printable ASCII without spaces", outbound.MaxBearerToken)
	}

	if discover {
		if err := a.discover(ctx, v, i, newToken); err != nil {
			return err
		}
	}

	switch {
	case newToken != "":
		if i.BearerToken, err = a.Secrets.Seal(v, tokenLabel(i), tokenDestination(i), []byte(newToken)); err != nil {
			return err
		}
	case i.GetBearerToken() != "" && !tokenDestination(i).IsSubsetOf(tokenDestination(old)):
		return validation.Errorf("bearer_token", "the stored token is only for the URL and the CAs that it was saved with; send it again, or an empty one to remove it")
	}
	return a.checkAccess(old, i)
}

// discover sets the jwks_uri of i from its discovery document. token is a newly entered bearer token, or "".
func (a *Access) discover(ctx context.Context, v *state.View, i *state.TrustedIssuer, token string) (err error) {
	if i.GetBearerToken() != "" || i.GetBearerTokenFile() != "" {
		return validation.Errorf("jwks_uri", "a stored token or a token file is not sent for discovery; give jwks_uri")
	}

	client, err := a.dialer().Open(v, i.GetTls())
	if err != nil {
		return validation.Errorf("client_key", "%v", err)
	}

	i.JwksUri, err = discoverKeys(ctx, a.fetchWith(client, outbound.Access{BearerToken: token}), i.GetIssuer())
	if err != nil {
		return err
	}
	if token != "" && destination.OriginOf(i.GetJwksUri()) != destination.OriginOf(i.GetIssuer()) {
		return validation.Errorf("jwks_uri", "the issuer has its keys on another server, at %.200q; give that as jwks_uri if the token may go there", i.GetJwksUri())
	}
	return nil
}

// checkAccess validates how the CAs and credentials of i go together. old is the stored record, or nil.
func (a *Access) checkAccess(old, i *state.TrustedIssuer) error {
	_, allowed := a.findTokenFile(i)
	// A record must stay editable, above all to disable it, after the operator has withdrawn its file.
	unchanged := old.GetBearerTokenFile() == i.GetBearerTokenFile() && keysURL(old) == keysURL(i)
	switch {
	case keysURL(i) == "" && hasPrivateAccess(i):
		return validation.Errorf("jwks_uri", "ca_certificates, client_certificate, bearer_token and bearer_token_file serve to fetch keys; give a URL, or remove them")
	case i.GetBearerTokenFile() == "":
	case i.GetBearerToken() != "" || len(i.GetTls().GetCaCertificates()) > 0:
		return validation.Errorf("bearer_token_file", "remove bearer_token and ca_certificates; the operator names the CAs for a token file in issuer_token_files")
	case !allowed && !unchanged:
		return validation.Errorf("bearer_token_file", "%v", errTokenFile)
	}
	return nil
}
