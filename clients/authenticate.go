package clients

import (
	"cmp"
	"context"
	"crypto/x509"
	"errors"
	"time"

	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/internal/oauth"
	"github.com/keyraft/keyraft/internal/verify"
)

// Request holds the client credentials of an HTTP request. A zero field means that the value was not sent.
type Request struct {
	Tenant        string
	Authorization []byte // the whole header; it is not retained
	ID            string // client_id; this field and the next three come from the form
	Secret        string // client_secret
	Assertion     string // client_assertion
	AssertionType string // client_assertion_type
	Endpoint      []byte // the path that is called, relative to the issuer; it is not retained

	// Certificate is the TLS client certificate, from the connection or from a trusted proxy. Only possession
	// of its key has been checked. Intermediates is the chain sent with it.
	Certificate   *x509.Certificate
	Intermediates []*x509.Certificate

	// Linearizable means that the view passed with the request is linearizable, so a rejection is not
	// rechecked.
	Linearizable bool
	// EndsAccess marks a revocation request. A client by document may send it even if its document is gone.
	EndsAccess bool
	// IsPortal marks a request from the portal inside this process. Only it can use its client, which no rule of the tenant binds.
	IsPortal bool
}

// HasCredential reports whether the request carries a secret or an assertion. Call it after Authenticate, which
// removes a header without a secret.
func (r *Request) HasCredential() bool {
	return oauth.AuthenticatesClient(r.Authorization) || r.Secret != "" ||
		r.Assertion != "" || r.AssertionType != ""
}

// String returns a text that is safe to log because it omits the credentials.
func (r Request) String() string { return "credentials of client " + r.ID + " " + hiddenSecret }

// AuthenticatorConfig configures OAuth client authentication. Only ClientCAs, Remote, OnEndpointAudience, Proven,
// Used, Refused and VerifySlowHash are optional.
type AuthenticatorConfig struct {
	Propose command.Propose
	View    state.ViewFunc
	Keys    Keys
	Now     func() time.Time
	// Issuer is the tenant's issuer identifier: the audience of assertions.
	Issuer func(v *state.View, tenant string) (string, error)
	// TokenPath is appended to the issuer for clients that may use the token endpoint as assertion audience.
	TokenPath string
	// ClientCAs returns the CAs trusted for tls_client_auth and is called for every request. A nil function
	// or result trusts none.
	ClientCAs func() *x509.CertPool
	// Remote fetches the key sets of clients that have a jwks_uri. Nil disables fetching.
	Remote *verify.RemoteSets
	// OnEndpointAudience, if set, is called for each accepted assertion whose audience is an endpoint, not the issuer.
	OnEndpointAudience func(ctx context.Context, client *state.Client)
	// Proven, if set, is called for each client that has presented a valid secret or assertion.
	Proven func(ctx context.Context, client *state.Client, bySecret bool)
	// Used, if set, is called for each client that has proved its identity. secretID is "" unless a secret did that.
	Used func(client *state.Client, secretID string)
	// Refused, if set, is called when a stored client is refused although it has proved its secret or key.
	Refused func(ctx context.Context, client *state.Client, cause string)
	// VerifySlowHash checks a secret against an imported bcrypt or PBKDF2 hash. If nil, no such hash matches.
	VerifySlowHash func(ctx context.Context, tenant, stored, secret string) (bool, error)
}

// Authenticator checks client credentials.
type Authenticator struct {
	cfg  AuthenticatorConfig
	keys verify.KeySets

	workloads WorkloadVerifier // nil: no workload's JWT authenticates a client
	documents *Documents       // nil: there are no clients by document
}

// NewAuthenticator returns an Authenticator, or an error if cfg lacks a required field.
func NewAuthenticator(cfg AuthenticatorConfig) (*Authenticator, error) {
	if cfg.Propose == nil || cfg.View == nil || !cfg.Keys.isConfigured() || cfg.Now == nil || cfg.Issuer == nil || cfg.TokenPath == "" {
		return nil, errors.New("clients: AuthenticatorConfig needs Propose, View, Keys, Now, Issuer and TokenPath")
	}
	return &Authenticator{cfg: cfg}, nil
}

// errRefused is the single error for an unknown client, wrong secret, wrong signature, or disabled client or
// tenant. It does not reveal the cause. Only a caller that has proved the client's secret or key gets a more
// specific error.
var errRefused = oauth.InvalidClient.With("client authentication failed; check the client's id, its registered authentication method " +
	"and its credentials; a key from another key manager works only at that server's token endpoint")

var errSeveralMethods = oauth.InvalidRequest.With("use one way of client authentication only: the Authorization header, client_secret or client_assertion")

var errOtherID = oauth.InvalidClient.With("client_id differs from the id in the Authorization header; send the same id in both")

func errOtherMethod(client *state.Client, used oauth.AuthMethod) error {
	return oauth.InvalidClient.Withf("the client is registered for %s, not for %s; use that method, or change token_endpoint_auth_method", client.GetAuthMethod(), used)
}

// credentials holds the unverified client ID and credential that a request presents.
type credentials struct {
	method    oauth.AuthMethod // the mechanism; checked against the registration
	id        string
	formID    string // client_id in the form, beside an assertion or a Basic header
	secret    string
	rawSecret string // the Basic secret without form decoding, if that differs from secret
	assertion *verify.Token
	sentTwice bool // the secret is in both header and form
	malformed bool // the method is known, but the credential is malformed

	// The verification sets these.
	secretID string // of the secret that matched
	fault    string // what is wrong with the credential, for administrators only
}

// Authenticated is the result of client authentication. A client assertion is single-use, so the result is
// final only after ConsumeAssertion succeeds.
type Authenticated struct {
	Client *state.Client
	View   *state.View // the view used to authenticate
	// Workload is set if the JWT of a workload authenticated the client.
	Workload *Workload
	// SecretID is set if a secret authenticated the client.
	SecretID string

	tenant    string
	assertion *verify.Token // still to be consumed; nil if there is none
	consumed  bool          // the workload's JWT has been marked as used
}

// Authenticate verifies the request's client credentials against the state v. On failure it retries with the
// cluster's latest state, so a newly created client works on every node. It does not mark a client assertion
// as used; see ConsumeAssertion. Errors: invalid_request if the request uses several authentication methods,
// invalid_client, or a failure to read the state.
func (a *Authenticator) Authenticate(ctx context.Context, v *state.View, r *Request) (Authenticated, error) {
	auth, err := a.identify(ctx, v, r)
	if err != nil {
		return Authenticated{}, err
	}
	if err := checkUnspent(auth.View, auth.tenant, auth.assertion); err != nil {
		return Authenticated{}, err
	}
	return auth, nil
}

// identify is Authenticate for an assertion that may be spent.
func (a *Authenticator) identify(ctx context.Context, v *state.View, r *Request) (Authenticated, error) {
	claimed, err := r.parseCredentials()
	if err != nil {
		return Authenticated{}, err
	}
	if a.mayBeWorkload(&claimed) {
		if auth, found, err := a.authenticateWorkload(ctx, v, r, claimed.assertion); found || err != nil {
			return auth, err
		}
	}

	if claimed.malformed || len(claimed.id) > maxURLID {
		return Authenticated{}, explainMalformed(&claimed) // invalid in any state
	}
	if claimed.id == oauth.PortalClient && !r.IsPortal {
		return Authenticated{}, oauth.InvalidClient.With("this client is only for the built-in portal; register one of your own")
	}

	client := v.Client(r.Tenant, claimed.id)
	if (client == nil || client.HasDocument()) && a.mayHaveDocument(&claimed) {
		return a.authenticateByURL(ctx, v, r, &claimed)
	}

	err = a.verifyCredentials(ctx, v, r, client, &claimed)
	refused := errors.Is(err, oauth.InvalidClient) || errors.Is(err, errSeveralMethods)
	if refused && !r.Linearizable {
		fresh, viewErr := a.cfg.View(ctx, state.Linearizable)
		if viewErr != nil {
			return Authenticated{}, WrapViewError(viewErr)
		}
		if recordsDiffer(v, fresh, r.Tenant, claimed.id, client, client != nil) {
			v = fresh
			client = v.Client(r.Tenant, claimed.id)
			err = a.verifyCredentials(ctx, v, r, client, &claimed)
		}
	}
	if err != nil {
		return Authenticated{}, err
	}

	if a.cfg.Proven != nil && claimed.method != oauth.AuthNone { // anybody can name a public client
		a.cfg.Proven(ctx, client, sendsSecret(claimed.method))
	}
	return Authenticated{Client: client, View: v, SecretID: claimed.secretID, tenant: r.Tenant, assertion: claimed.assertion}, nil
}

// Reauthenticate checks a client's credentials again, so that just-revoked credentials cannot obtain a token.
// v must be the latest state. On success it updates p, the result of the first authentication. It returns
// invalid_client if the credentials are no longer valid.
func (a *Authenticator) Reauthenticate(ctx context.Context, v *state.View, r *Request, p *Authenticated) error {
	claimed, err := r.parseCredentials()
	if err != nil {
		return err
	}
	if p.Workload != nil {
		verified, err := a.verifyWorkload(ctx, v, r, claimed.assertion)
		if err != nil {
			return err
		}
		p.Client = verified.Client
		p.View = v
		p.Workload = verified.Workload
		return nil
	}
	client := v.Client(r.Tenant, claimed.id)
	if err := a.verifyCredentials(ctx, v, r, client, &claimed); err != nil {
		return err
	}
	p.Client = client
	p.View = v
	p.SecretID = claimed.secretID
	return nil
}

// CatchUp calls Reauthenticate if latest has an event, such as a revocation, or a change of the client or its tenant
// that p.View lacks. Other writes are no reason to check a signature or a slow hash again.
func (a *Authenticator) CatchUp(ctx context.Context, latest *state.View, r *Request, p *Authenticated) error {
	if latest.Head() == p.View.Head() && !recordsDiffer(p.View, latest, r.Tenant, p.Client.GetId(), p.Client, true) {
		return nil
	}
	return a.Reauthenticate(ctx, latest, r, p)
}

// ConsumeAssertion marks the client assertion in p, if any, as used on all nodes. Call it after all other
// checks and before acting on the request. After a success, further calls with p do nothing. It returns
// invalid_client for a replayed assertion, or the error of the Raft write.
func (a *Authenticator) ConsumeAssertion(ctx context.Context, p *Authenticated) error {
	if p.Workload != nil {
		return a.consumeWorkload(ctx, p)
	}
	if p.assertion == nil {
		return nil
	}
	claims := &p.assertion.Claims
	use := &command.Consume{Tenant: p.tenant, ValueKind: consumedAssertion, Id: assertionID(claims), ExpiresAt: claims.Expires + assertionSkew}
	if err := a.consumeJTI(ctx, p.View, use); err != nil {
		return err
	}
	if a.cfg.OnEndpointAudience != nil && allowsEndpointAudience(p.View, p.Client) {
		issuer, err := a.cfg.Issuer(p.View, p.tenant)
		if err != nil {
			return err
		}
		if p.assertion.Claims.Audience[0] != issuer {
			a.cfg.OnEndpointAudience(ctx, p.Client)
		}
	}
	p.assertion = nil
	return nil
}

// recordsDiffer reports whether the client, tenant or cluster record changed, or a backup was restored,
// between the state views old and fresh. client and known must be the results of old.Client(tenant, id).
func recordsDiffer(old, fresh *state.View, tenant, id string, client *state.Client, known bool) bool {
	if old == fresh {
		return false
	}
	c := fresh.Client(tenant, id)
	if (c != nil) != known || c.GetGeneration() != client.GetGeneration() || old.Epoch() != fresh.Epoch() {
		return true
	}
	oldTenant := old.Tenant(tenant)
	freshTenant := fresh.Tenant(tenant)
	oldCluster := old.Cluster()
	freshCluster := fresh.Cluster()
	return oldTenant != freshTenant || oldCluster != freshCluster
}

// parseCredentials extracts the credentials of the request's single authentication method. A malformed credential
// never falls back to another method.
//
// An empty secret is no secret (RFC 6749 §2.3.1), so a header that has one only names the client. parseCredentials
// moves that name to r.ID.
func (r *Request) parseCredentials() (credentials, error) {
	var header credentials
	basic := oauth.AuthenticatesClient(r.Authorization)
	if basic {
		header = r.basicCredentials()
	}
	if basic && !header.malformed && header.secret == "" {
		if header.id != "" && r.ID != "" && r.ID != header.id {
			return credentials{}, errOtherID
		}
		r.ID = cmp.Or(header.id, r.ID)
		r.Authorization = nil
		basic = false
	}

	secret, assertion := r.Secret != "", r.Assertion != "" || r.AssertionType != ""
	switch {
	case assertion && (basic || secret):
		return credentials{}, errSeveralMethods
	case basic && secret:
		return r.repeatedCredentials(&header)
	case basic:
		return header, nil
	case secret:
		return r.postCredentials(), nil
	case assertion:
		return r.assertionCredentials()
	default:
		return r.publicCredentials(), nil
	}
}

// verifyCredentials returns invalid_client unless the credentials c are valid for the client. client is nil
// for an unknown ID; the check then takes equally long, so timing does not reveal which IDs exist.
func (a *Authenticator) verifyCredentials(ctx context.Context, v *state.View, r *Request, client *state.Client, c *credentials) error {
	var err error
	switch {
	case sendsSecret(c.method):
		err = a.verifySecret(ctx, v, client, c)
	case c.assertion != nil:
		err = a.verifyAssertion(ctx, v, r, client, c)
	default:
		err = a.verifyNamedClient(ctx, v, r, client, c)
	}
	if errors.Is(err, errRefused) {
		return explainRefusal(v, r.Tenant, client, c)
	}
	if err != nil {
		a.reportCause(ctx, client, err)
		return err
	}
	a.reportUse(client, c.secretID)
	return nil
}

func (a *Authenticator) reportUse(client *state.Client, secretID string) {
	if a.cfg.Used != nil && client.GetAuthMethod() != string(oauth.AuthNone) { // anybody can name a public client
		a.cfg.Used(client, secretID)
	}
}

// reportCause passes on the cause of a refusal, because many programs show their user only the status.
func (a *Authenticator) reportCause(ctx context.Context, client *state.Client, err error) {
	refusal, ok := errors.AsType[*oauth.Error](err)
	namesCause := ok && refusal.Code() == oauth.InvalidClient
	if namesCause && a.cfg.Refused != nil && client.GetGeneration() != 0 {
		a.cfg.Refused(ctx, client, refusal.Description())
	}
}

// verifyNamedClient checks a request that has only the client's ID, and perhaps a certificate.
func (a *Authenticator) verifyNamedClient(
	ctx context.Context, v *state.View, r *Request, client *state.Client, c *credentials,
) (err error) {
	method := oauth.AuthMethod(client.GetAuthMethod())
	ok := method == oauth.AuthNone
	// A certificate is ignored unless the client uses an mTLS method.
	if method == oauth.AuthTLS || method == oauth.AuthSelfSignedTLS {
		if c.fault, err = a.findCertificateFault(ctx, v, client, r); err != nil {
			return err
		}
		ok = c.fault == ""
	}
	if !ok || !mayLearnCause(v, client) {
		return errRefused
	}
	err = a.checkAgentRuns(v, client)
	if err != nil && method == oauth.AuthNone { // anybody can name a public client
		c.fault = "the agent has ended"
		return errRefused
	}
	return err
}

// isEnabled reports whether the client and its tenant are enabled, and the tenant allows the client's document.
func isEnabled(v *state.View, client *state.Client) bool {
	tenant := v.Tenant(client.GetTenant())
	return tenant != nil && !tenant.GetDisabled() && !client.GetDisabled() &&
		(!client.HasDocument() || tenant.AllowsDocument(client.GetId()))
}

// mayLearnCause reports whether a client with the right credentials gets more than the general refusal.
func mayLearnCause(v *state.View, client *state.Client) bool {
	return isEnabled(v, client) || isStoppedAgent(v, client)
}
