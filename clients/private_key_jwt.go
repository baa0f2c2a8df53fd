package clients

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/internal/oauth"
	"github.com/keyraft/keyraft/internal/verify"
)

const (
	// maxAssertionLife is the maximum lifetime of a client assertion in seconds. It also limits how long the
	// jti is stored.
	maxAssertionLife = 3600
	// assertionSkew is the allowed client clock skew for exp, in seconds.
	assertionSkew = 60
	// maxJTI is the maximum length of an assertion's jti in bytes.
	maxJTI = 256

	// consumedAssertion is the kind under which used jti values are stored.
	consumedAssertion = "assertion"
)

// assertionCredentials reads a private_key_jwt or client_secret_jwt assertion (RFC 7523 §2.2, OpenID Connect
// Core §9). The algorithm determines the method. The client ID comes from sub and is untrusted until the
// signature is verified.
func (r *Request) assertionCredentials() (credentials, error) {
	if r.AssertionType != oauth.ClientAssertionJWT && r.AssertionType != oauth.ClientAssertionSPIFFE {
		return credentials{}, oauth.InvalidRequest.Withf("client_assertion_type must be %s", oauth.ClientAssertionJWT)
	}
	if r.Assertion == "" {
		return credentials{}, oauth.InvalidRequest.With("client_assertion is missing")
	}

	c := credentials{method: oauth.AuthPrivateKeyJWT}
	t, err := verify.Parse(r.Assertion)
	if err != nil {
		c.method = oauth.AuthSecretJWT
		t, err = verify.ParseMAC(r.Assertion)
	}
	if err != nil {
		c.malformed = true
		if claim := FindEmptyClaim(r.Assertion); claim != "" {
			c.fault = "the client assertion's claim " + claim + " is empty"
		}
		if alg := verify.UnsupportedAlg(err); alg != "" && !slices.Contains(AssertionAlgs(), alg) {
			c.fault = "the client assertion is signed with " + alg + ", which is not supported"
		}
		return c, nil
	}

	c.id = t.Claims.Subject
	c.assertion = t
	c.malformed = c.id == "" || r.AssertionType == oauth.ClientAssertionSPIFFE
	c.formID = r.ID
	return c, nil
}

// matchesKind reports whether a JWT's typ header or claims declare the given kind of token, or declare no
// kind at all. This stops a JWT issued for one purpose from being used for another (RFC 8725 §3.11).
func matchesKind(c *verify.Claims, kind verify.Kind) bool {
	stated := c.StatedKind()
	return stated == verify.Unknown || stated == kind
}

// verifyAssertion checks a client assertion. A wrong signature gets the general invalid_client error. Once the
// signature has proved the client, the error names the cause.
func (a *Authenticator) verifyAssertion(ctx context.Context, v *state.View, r *Request, client *state.Client, c *credentials) error {
	verifies := a.verifySignature
	if c.method == oauth.AuthSecretJWT {
		verifies = a.verifyMAC
	}
	ok, err := verifies(ctx, v, client, c)
	errCode := oauth.InvalidClient
	switch alg := client.GetAssertionAlg(); {
	case errors.Is(err, errCode) && !mayLearnCause(v, client):
		return errRefused
	case err != nil:
		return err
	case !ok || !mayLearnCause(v, client):
		return errRefused
	case client.GetAuthMethod() != string(c.method): // the registration's method counts
		return errOtherMethod(client, c.method)
	case alg != "" && !verify.SameAlg(alg, c.assertion.Header.Alg):
		return errCode.Withf("the client assertion must be signed with %s, the client's token_endpoint_auth_signing_alg", alg)
	case c.formID != "" && c.formID != c.id:
		return errCode.With("client_id differs from sub of the client assertion; send the client's id in both")
	}
	if err := a.checkAssertionClaims(v, r, client, c.assertion); err != nil {
		return err
	}
	return a.checkAgentRuns(v, client) // last, because an expired assertion must not reveal a stop
}

// checkAssertionClaims checks the claims of a client assertion whose signature is verified. The only audience
// must be the issuer (RFC 10070), or, where that is allowed, the token endpoint or the endpoint that is called
// (OpenID Connect Core §9, RFC 9126 §2, CIBA Core §7.1).
func (a *Authenticator) checkAssertionClaims(v *state.View, r *Request, client *state.Client, t *verify.Token) error {
	issuer, err := a.cfg.Issuer(v, client.GetTenant())
	if err != nil {
		return err
	}

	c, errCode := &t.Claims, oauth.InvalidClient
	isFor := func(audience string) bool { return len(c.Audience) == 1 && c.Audience[0] == audience }
	former := v.Tenant(client.GetTenant()).GetSettings().GetFormerTokenEndpoint()
	endpoint := "" // that aud names
	switch {
	case isFor(issuer):
	case isFor(oauth.EndpointURL(issuer, a.cfg.TokenPath)), former != "" && isFor(former):
		endpoint = "the token endpoint"
	case len(r.Endpoint) > 0 && isFor(oauth.EndpointURL(issuer, string(r.Endpoint))):
		endpoint = "the endpoint that is called"
	}

	misaddressed := endpoint == "" && !isFor(issuer)
	switch {
	case c.Issuer != client.GetId():
		return errCode.With("iss of the client assertion must be the client's id, like sub (RFC 7523 §3)")
	case !matchesKind(c, verify.ClientAssertion):
		return errCode.Withf("the client assertion was made for another use: it is marked as %s", c.StatedKind())
	case c.JTI == "" || len(c.JTI) > maxJTI:
		return errCode.Withf("the client assertion needs a unique jti of at most %d bytes", maxJTI)
	case endpoint != "" && !allowsEndpointAudience(v, client):
		return errCode.Withf("aud of the client assertion is %s, but must be the issuer %s; change aud, or ask the administrator for assertion_audience_token_endpoint", endpoint, issuer)
	case misaddressed && allowsEndpointAudience(v, client):
		return errCode.Withf("aud of the client assertion must be the issuer %s, the token endpoint or the endpoint that is called, and nothing else", issuer)
	case misaddressed:
		return errCode.Withf("aud of the client assertion must be the issuer %s and nothing else", issuer)
	case IssuedBeforeRestore(v, c.IssuedAt, maxAssertionLife):
		return errCode.With("the client assertion may have been used before the last restore of this cluster; sign a new one, with iat")
	}

	now := max(a.cfg.Now().Unix(), v.Clock()/1000)
	if err := t.Check(verify.Expect{Now: now, Skew: assertionSkew, MaxLife: maxAssertionLife}); err != nil {
		return errCode.Withf("the client assertion is not valid: %v", err)
	}
	return nil
}

// allowsEndpointAudience reports whether the client's assertions may name an endpoint as audience.
// The client's registration or its tenant's policy may allow that.
func allowsEndpointAudience(v *state.View, client *state.Client) bool {
	tenant := v.Tenant(client.GetTenant())
	return client.GetAssertionAudienceTokenEndpoint() || tenant.GetSettings().GetRegistration().GetAssertionAudienceTokenEndpoint()
}

// IssuedBeforeRestore reports whether a single-use JWT was issued before a recent restore from backup. Such a
// JWT must be rejected, because the restore may have erased the record of its use. issuedAt is in Unix
// seconds, and life is the maximum lifetime of such JWTs in seconds.
func IssuedBeforeRestore(v *state.View, issuedAt, life int64) bool {
	cluster := v.Cluster()
	restored := cluster.GetRestoredAt()
	return restored != 0 && issuedAt <= restored/1000 && v.Clock() < restored+(life+2*assertionSkew)*1000
}

// verifySignature reports whether the private_key_jwt assertion is signed with one of the client's keys. It
// returns false without an error if the client's JWKS cannot be fetched, and invalid_client if the right key has
// signed with the wrong algorithm.
func (a *Authenticator) verifySignature(ctx context.Context, _ *state.View, client *state.Client, c *credentials) (bool, error) {
	t := c.assertion
	set, err := a.KeySet(ctx, client, t.Header.KeyID)
	if errors.Is(err, verify.ErrNoSet) {
		c.fault = "the client's keys cannot be fetched from its jwks_uri"
		return false, nil
	}
	if err != nil {
		return false, err
	}

	if _, err = set.Verify(t, client.GetAssertionAlg()); err == nil {
		return true, nil
	}

	c.fault = "the signature of the client assertion matches no key of the client"
	if errors.Is(err, verify.ErrUnknownKey) {
		c.fault = "the client assertion is signed with an unknown key: the client has none with its kid"
	}
	if expected := set.ExpectedAlg(t, client.GetAssertionAlg()); expected != "" {
		return false, oauth.InvalidClient.Withf("the client assertion is signed with %s, but its key is registered for %s; sign with that, or change the key's alg, which defaults to token_endpoint_auth_signing_alg", t.Header.Alg, expected)
	}
	return false, nil
}

var errAssertionUsed = oauth.InvalidClient.With("the client assertion was used before; send a new one, with a new jti, in each request")

func assertionID(c *verify.Claims) string { return c.Issuer + "\x00" + c.JTI }

// checkUnspent refuses a used assertion, which may be nil, before its request has any effect, such as trying a user's password.
// Only consumeJTI is sure to see an earlier use.
func checkUnspent(v *state.View, tenant string, assertion *verify.Token) error {
	if assertion == nil {
		return nil
	}
	isUsed, err := v.IsConsumed(tenant, consumedAssertion, assertionID(&assertion.Claims))
	if isUsed {
		return errAssertionUsed
	}
	return err
}

// consumeJTI records the assertion's jti in the replicated state until the assertion expires. No node then
// accepts it again, even after a restart (I3). checked is the view against which the assertion was checked.
// The error wraps command.EpochChanged if a backup was restored since. The restore may have erased an earlier
// use, and only a new check with IssuedBeforeRestore can tell.
func (a *Authenticator) consumeJTI(ctx context.Context, checked *state.View, c *command.Consume) error {
	result, err := a.cfg.Propose(ctx, c)
	if err != nil {
		return fmt.Errorf("use a client assertion: %w", err)
	}

	if result.Reject == command.Accepted {
		now, err := a.cfg.View(ctx, state.Stale)
		if err != nil {
			return fmt.Errorf("use a client assertion: %w", err)
		}
		if now.Epoch() != checked.Epoch() {
			result.Reject = command.EpochChanged
		}
	}

	switch result.Reject {
	case command.Accepted:
		return nil
	case command.AlreadyUsed:
		return errAssertionUsed
	case command.AlreadyExpired:
		return oauth.InvalidClient.Withf("the client assertion is not valid: %v", verify.ErrExpired)
	}
	return fmt.Errorf("use a client assertion: %w", result.Reject)
}

// KeySet returns a client's signing keys from its jwks or jwks_uri. An unknown kid triggers a refetch. It
// returns verify.ErrNoSet if the client has no keys or they are unavailable.
func (a *Authenticator) KeySet(ctx context.Context, client *state.Client, kid string) (*verify.KeySet, error) {
	switch {
	case client.GetJwksUri() != "" && a.cfg.Remote != nil:
		return a.cfg.Remote.GetKeySet(ctx, keyFetchShare(client), client.GetJwksUri(), kid)
	case len(client.GetJwks()) == 0:
		return nil, verify.ErrNoSet
	}
	set, err := a.keys.ParseCached(client.GetJwks())
	if err != nil {
		return nil, fmt.Errorf("stored keys of client %q: %w", client.GetId(), err)
	}
	return set, nil
}

// EncryptionKeys returns the client's JWKS for encryption with alg, from its jwks or jwks_uri. It returns
// temporarily_unavailable if the jwks_uri currently provides no suitable key.
func (a *Authenticator) EncryptionKeys(ctx context.Context, client *state.Client, alg string) ([]byte, error) {
	if client.GetJwksUri() == "" {
		return client.GetJwks(), nil
	}
	holds := func(document []byte) bool {
		_, err := verify.FindEncryptionKey(document, alg)
		return err == nil
	}
	document, err := a.fetchJWKS(ctx, client, holds)
	if err != nil && !errors.Is(err, verify.ErrNoSet) {
		return nil, err
	}
	if err != nil || !holds(document) {
		return nil, oauth.TemporarilyUnavailable.Withf("no encryption key for %s is available from the client's jwks_uri; publish one there with use enc, or try again in a minute", alg).WithRetryAfter(30)
	}
	return document, nil
}

// fetchJWKS returns the raw key set at a client's jwks_uri. The callback reports whether a cached document
// has the needed key; if not, the document may be fetched again.
func (a *Authenticator) fetchJWKS(ctx context.Context, client *state.Client, holds func(document []byte) bool) ([]byte, error) {
	if a.cfg.Remote == nil {
		return nil, verify.ErrNoSet
	}
	return a.cfg.Remote.GetDocument(ctx, client.GetTenant(), client.GetJwksUri(), holds)
}
