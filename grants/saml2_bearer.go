package grants

import (
	"context"
	"encoding/base64"
	"errors"
	"slices"
	"strings"

	"github.com/keyraft/keyraft/clients"
	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/identity/issuers"
	"github.com/keyraft/keyraft/identity/saml"
	"github.com/keyraft/keyraft/internal/limit/fairshare"
	"github.com/keyraft/keyraft/internal/oauth"
	"github.com/keyraft/keyraft/sdk/verify"
)

// samlBearer implements the SAML 2.0 bearer grant (RFC 7522 §2.1). It accepts each assertion of a trusted
// identity provider once and issues no refresh token.
type samlBearer struct {
	*assertions
	certificates *issuers.Certificates
	cfg          *Config
	queue        *fairshare.Queue // limits concurrent assertion processing
}

const (
	// maxReading limits how many SAML assertions of one tenant are parsed, decrypted and verified
	// concurrently. waitingReading limits the queue.
	maxReading     = 32
	waitingReading = 1024
)

func newSAMLBearer(cfg *Config, trusted *assertions) samlBearer {
	certificates := &issuers.Certificates{Access: cfg.IssuerAccess, Remote: verify.RemoteSets{Now: cfg.Now, Failed: cfg.KeysFailed}}
	return samlBearer{trusted, certificates, cfg, fairshare.New(maxReading, waitingReading)}
}

func (samlBearer) Type() oauth.GrantType { return oauth.GrantSAML2Bearer }

// Freshness returns Linearizable, so that disabling an issuer takes effect immediately.
func (samlBearer) Freshness() state.Freshness { return state.Linearizable }

// Authorize validates the SAML assertion, which is marked as used when tokens are issued. It returns
// invalid_request if the assertion is missing, invalid_grant, invalid_scope, or temporarily_unavailable if
// the issuer's metadata cannot be fetched.
func (g samlBearer) Authorize(ctx context.Context, in *Input, out *Decision) error {
	x, err := g.verifyAssertion(ctx, in.View, in.Tenant.GetId(), in.Form.Get("assertion"))
	if err != nil {
		return err
	}
	if err := g.resolveSubject(in, x, oauth.InvalidGrant); err != nil {
		return err
	}
	return x.authorize(in, out, g.cfg.Subject)
}

func (g samlBearer) verifyWithoutClient(ctx context.Context, v *state.View, tenant string, form Form) (*assertion, error) {
	// Reading XML is costly. A caller without credentials may cause that work only where it can succeed.
	isSAMLWithClient := func(i *state.TrustedIssuer) bool { return i.GetKind() == issuers.KindSAML && namesClient(v, i) }
	if !slices.ContainsFunc(v.TrustedIssuers(tenant), isSAMLWithClient) {
		return nil, nil
	}
	return g.verifyAssertion(ctx, v, tenant, form.Get("assertion"))
}

// verifyAssertion decodes and validates a base64url SAML assertion (RFC 7522 §3). It leaves the checks that
// depend on the requesting OAuth client to the caller.
func (g samlBearer) verifyAssertion(ctx context.Context, v *state.View, tenant, text string) (*assertion, error) {
	if text == "" {
		return nil, oauth.InvalidRequest.With("assertion is missing")
	}
	data, err := base64.RawURLEncoding.Strict().DecodeString(text)
	if err != nil || len(text) != base64.RawURLEncoding.EncodedLen(len(data)) { // the decoder skips line ends
		return nil, oauth.InvalidGrant.With("the assertion must be base64url without padding and line ends (RFC 7522 §2.1)")
	}
	x, a, err := g.open(ctx, v, tenant, data)
	if err != nil {
		return nil, err
	}
	now := max(g.now().Unix(), v.Clock()/1000)
	life := firstPositive(x.issuer.GetMaxLife(), state.DefaultAssertionLifetime)
	ownIssuer, err := g.ownIssuer(v, tenant)
	if err != nil {
		return nil, err
	}
	endpoint := oauth.EndpointURL(ownIssuer, g.tokenPath)
	ends, err := a.Check(saml.Expect{
		Audience:  append([]string{ownIssuer, endpoint, oauth.EndpointURL(ownIssuer, saml.MetadataPath)}, x.issuer.GetAudiences()...),
		Recipient: endpoint, Now: now, Skew: assertionSkew, MaxLife: life,
	})
	if err != nil {
		return nil, oauth.InvalidGrant.With(err.Error())
	}
	if clients.IssuedBeforeRestore(v, a.IssuedAt, life) {
		return nil, oauth.InvalidGrant.With("it may have been used before the last restore of this cluster; get a new one")
	}
	if a.Subject.Value == "" && x.issuer.GetSubjectClaim() == "" {
		return nil, oauth.InvalidGrant.Withf("%s", saml.ErrNoSubject)
	}
	if ends <= now { // the new token ends with this assertion, so the allowed clock skew cannot help
		return nil, oauth.InvalidGrant.With("the grant has expired; start again")
	}
	x.fields = a.Claims()
	x.issuedAt = a.IssuedAt
	x.expires = ends
	x.use = OneTime{Kind: saml.ConsumedKind, ID: a.UsedID(), ExpiresAt: ends + assertionSkew}
	return x, x.checkBoundClaims(oauth.InvalidGrant)
}

// open parses a SAML assertion, finds its trusted issuer and verifies the signature. It returns a new
// internal assertion record with only the issuer filled in, and the verified SAML assertion.
func (g samlBearer) open(ctx context.Context, v *state.View, tenant string, data []byte) (*assertion, *saml.Assertion, error) {
	release, err := g.queue.AcquireSlot(ctx, tenant, 1)
	if err != nil {
		return nil, nil, err
	}
	defer release()
	m, err := saml.Read(data)
	if err != nil {
		return nil, nil, oauth.InvalidGrant.With(err.Error())
	}
	issuer, ok := v.TrustedIssuer(tenant, m.Issuer)
	if !ok || issuer.GetDisabled() || issuer.GetKind() != issuers.KindSAML {
		return nil, nil, oauth.InvalidGrant.With("its issuer is not trusted here; ask the tenant's administrator")
	}
	if err := checkOutsideIssuer(v, strings.TrimSuffix(m.Issuer, saml.MetadataPath), oauth.InvalidGrant); err != nil {
		return nil, nil, err
	}
	var decrypt *saml.Decrypter
	if m.Sealed && g.cfg.SAMLKeys != nil {
		keys, err := g.cfg.SAMLKeys(v, tenant)
		if err != nil {
			return nil, nil, err
		}
		decrypt = &saml.Decrypter{Keys: keys}
	}
	opened, err := g.certificates.Verify(ctx, v, issuer, m, decrypt)
	if _, ok := errors.AsType[*oauth.Error](err); ok {
		return nil, nil, err
	}
	if err != nil {
		return nil, nil, oauth.InvalidGrant.With(err.Error())
	}
	return &assertion{issuer: issuer}, opened.Assertion, nil
}
