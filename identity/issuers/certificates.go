package issuers

import (
	"context"
	"crypto"
	"crypto/x509"
	"errors"
	"fmt"
	"strconv"
	"strings"
	"time"

	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/identity/saml"
	"github.com/keyraft/keyraft/internal/crypto/seal"
	"github.com/keyraft/keyraft/internal/validation"
	"github.com/keyraft/keyraft/internal/verify"
	"github.com/keyraft/keyraft/tokens"
)

// Certificates provides the signing keys of trusted SAML issuers, from their records or from their metadata
// URLs. It is safe for concurrent use.
type Certificates struct {
	Access *Access
	Remote verify.RemoteSets
}

// metadataSource converts the fetched metadata of i to a JWK set, so the JWKS caching rules apply to it too.
func (c *Certificates) metadataSource(v *state.View, i *state.TrustedIssuer) verify.Source {
	source := verify.Source{Tenant: i.GetTenant(), URL: i.GetMetadataUri(), Variant: seal.Fingerprint(i.GetIssuer(), accessVariant(i))}
	if c.Access != nil {
		source.Fetch = func(ctx context.Context, _ string, _ int64) ([]byte, error) {
			resp, err := c.Access.FetchMetadata(ctx, v, i)
			if err != nil {
				return nil, err
			}
			return metadataToJWKS(resp.Body, i.GetIssuer(), c.Remote.Now())
		}
	}
	return source
}

// metadataToJWKS returns the signing keys in SAML metadata as a JWK set: those of issuer, or else of the only entity.
func metadataToJWKS(metadata []byte, issuer string, now time.Time) ([]byte, error) {
	entity, err := saml.ReadMetadata(metadata, issuer, now.Unix())
	if err != nil {
		entity, err = saml.ReadMetadata(metadata, "", now.Unix())
	}
	if err != nil {
		return nil, err
	}
	if entity.IDP == nil {
		return nil, errors.New("the metadata is not an identity provider's")
	}

	var keys []verify.Key
	for n, der := range entity.IDP.Signing {
		if key, err := verify.KeyOf(der); err == nil {
			key.ID = strconv.Itoa(n)
			keys = append(keys, key.Key)
		}
	}
	return verify.AppendJWKS(nil, keys), nil
}

// Verify verifies and decrypts a SAML message with its issuer's keys. If the signature does not match, it
// refetches the metadata, subject to a rate limit, in case the certificate has changed.
func (c *Certificates) Verify(ctx context.Context, v *state.View, i *state.TrustedIssuer, m *saml.Message) (*saml.Opened, error) {
	if i.GetMetadataUri() == "" {
		return m.Open(saml.PublicKeys(i.GetCertificates()))
	}
	for isRetry := false; ; isRetry = true {
		keys, err := c.fetchKeys(ctx, c.metadataSource(v, i), isRetry)
		if err != nil {
			return nil, err
		}
		opened, err := m.Open(keys)
		if !errors.Is(err, saml.ErrSignature) || isRetry {
			return opened, err
		}
	}
}

func (c *Certificates) fetchKeys(ctx context.Context, source verify.Source, isRetry bool) ([]crypto.PublicKey, error) {
	document, err := c.Remote.GetDocumentFrom(ctx, source, func([]byte) bool { return !isRetry })
	if errors.Is(err, verify.ErrNoSet) {
		return nil, errFetch
	}
	if err != nil {
		return nil, err
	}
	keys, err := verify.ParseJWKS(document)
	if err != nil {
		return nil, fmt.Errorf("read the keys of fetched metadata: %w", err)
	}
	var out []crypto.PublicKey
	for _, k := range keys {
		out = append(out, k.Public)
	}
	return out, nil
}

// ProviderTenant returns the tenant of this cluster whose SAML entity ID the record names, or "".
func ProviderTenant(v *state.View, i *state.TrustedIssuer) string {
	issuer, isEntityID := strings.CutSuffix(i.GetIssuer(), saml.MetadataPath)
	if tenant, isOurs := tokens.TenantOf(v, issuer); isEntityID && isOurs && i.GetKind() == KindSAML {
		return tenant
	}
	return ""
}

// IsOwnProvider reports whether the record stands for the SAML identity provider of its own tenant. The tenant's
// keys and users then count, whatever the record says about keys and subjects.
func IsOwnProvider(v *state.View, i *state.TrustedIssuer) bool {
	return ProviderTenant(v, i) == i.GetTenant()
}

// CheckTenant refuses an enabled record for the SAML identity provider of another tenant, whose revocations would not
// reach the tokens. The error is a *validation.FieldError.
func CheckTenant(v *state.View, i *state.TrustedIssuer) error {
	if other := ProviderTenant(v, i); other != i.GetTenant() && v.HasTenant(other) && !i.GetDisabled() {
		return validation.Errorf("issuer", "it is another tenant of this cluster, and only that tenant takes its assertions; use the grant there, or an ID-JAG")
	}
	return nil
}

// ParseMetadata returns the signing certificates from SAML metadata, which must describe issuer. now is in
// Unix seconds. The error is a *validation.FieldError.
func ParseMetadata(metadata, issuer string, now int64) ([][]byte, error) {
	entity, err := saml.ReadMetadata([]byte(metadata), issuer, now)
	switch {
	case err != nil:
		return nil, validation.Errorf("metadata", "%v", err)
	case entity.IDP == nil:
		return nil, validation.Errorf("metadata", "it describes no identity provider (IDPSSODescriptor)")
	case len(entity.IDP.Signing) == 0:
		return nil, validation.Errorf("metadata", "it names no certificate for signing")
	}
	return entity.IDP.Signing, nil
}

// checkCertificates requires a SAML issuer to have either valid certificates or a metadata URL, but not both.
// The url function validates the metadata URL.
func checkCertificates(i *state.TrustedIssuer, url func(string) error) error {
	switch {
	case i.GetJwksUri() != "" || len(i.GetJwks()) > 0:
		return validation.Errorf("jwks", "a SAML issuer uses certificates or metadata instead")
	case (i.GetMetadataUri() != "") == (len(i.GetCertificates()) > 0):
		return validation.Errorf("certificates", "give the issuer's certificates, or its metadata: the document, or its https address")
	case i.GetMetadataUri() != "":
		if err := url(i.GetMetadataUri()); err != nil {
			return validation.Errorf("metadata", "%v", err)
		}
		return nil
	}
	for _, der := range i.GetCertificates() {
		if _, err := x509.ParseCertificate(der); err != nil {
			return validation.Errorf("certificates", "a PEM block is not a certificate")
		}
	}
	return checkPEM(i.GetCertificates())
}
