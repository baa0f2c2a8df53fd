// Package grants implements the token endpoint's grant types, one per file, and the policy for scopes and
// audiences.
//
// Every token request passes through one pipeline. It authenticates the client, checks that tenant and client
// allow the grant type, calls the grant, mints the tokens and consumes one-time values. A grant therefore
// cannot skip a check or mint tokens itself.
//
// Each grant declares how fresh its view of the state must be. If a row changes between decision and commit,
// the pipeline decides again on a linearizable view.
//
// Lifetimes and timestamps are in seconds. Rejections are *oauth.Error; errors from views and proposals are
// wrapped. Pipeline is safe for concurrent use.
//
// Sources: RFC 6749 §3.3, §4.4, §5; RFC 8707; RFC 9068 §2.2.
package grants

import (
	"context"
	"crypto/rsa"
	"errors"
	"time"

	"github.com/keyraft/keyraft/clients"
	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/fsm/policy"
	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/grants/pending"
	"github.com/keyraft/keyraft/identity"
	"github.com/keyraft/keyraft/identity/federation"
	"github.com/keyraft/keyraft/identity/issuers"
	"github.com/keyraft/keyraft/identity/saml"
	"github.com/keyraft/keyraft/internal/oauth"
	"github.com/keyraft/keyraft/internal/verify"
	"github.com/keyraft/keyraft/tenants/audit"
	"github.com/keyraft/keyraft/tokens"
)

// Grant implements one grant type. Implementations must be safe for concurrent use.
type Grant interface {
	// Type returns the grant_type value that the grant handles.
	Type() oauth.GrantType
	// Freshness returns how fresh the view must be. Local is enough for a grant that reads only the client:
	// writes check the client's generation, and its revocations cover tokens with an older head.
	Freshness() state.Freshness
	// Authorize fills in out, or rejects the request with an *oauth.Error. It must narrow the requested scope
	// and audience, and must not retain in or out.
	Authorize(ctx context.Context, in *Input, out *Decision) error
}

// Form gives access to the request parameters. Get returns "" for a missing parameter.
type Form interface {
	Get(name string) string
	All(name string) []string
}

// Input is the input of Grant.Authorize. The client is already authenticated and allowed to use the grant
// type.
type Input struct {
	View     *state.View
	Tenant   *state.Tenant
	Client   *state.Client
	Issuer   string   // the tenant's issuer identifier
	Scope    string   // as requested; may be empty
	Audience []string // as requested, and allowed for the client; nil if the request names none
	Form     Form     // for the grant's own parameters
	Binding  Binding  // keys whose possession the request proved

	assertedUser  *state.User       // the subject of a trusted issuer's assertion, with its roles
	workload      *clients.Workload // set if a workload's JWT authenticated the client
	withoutClient bool              // the client was not authenticated, but derived from the grant's assertion
	namedBy       *assertion        // that assertion, as verified on View
	inOutage      bool              // the request is decided in outage mode
	isAdmitted    bool              // the APIs in Audience admit the client by its own subscriptions, on View
	notRegistered error             // set if the client may use the grant type only for login assertions, or by a hop
	subjectToken  *tokens.TokenInfo // of an exchange, if it has been found active on View

	sunsets    policy.Sunsets // nil where no token is made
	assertions []*assertion   // the third parties' tokens that the grant has accepted
}

// isPublic reports whether the request came without client authentication.
func (in *Input) isPublic() bool {
	return in.withoutClient || in.Client.GetAuthMethod() == string(oauth.AuthNone)
}

// Binding identifies the DPoP key and the TLS client certificate that a token request used, so that tokens
// can be bound to them. A field is empty if the request used no such key.
type Binding struct {
	JKT string // thumbprint of a DPoP key (RFC 9449 §6.1)
	X5T string // thumbprint of a client certificate, x5t#S256 (RFC 8705 §3.1)
}

// OneTime is a single-use value, such as an authorization code. It is consumed in the same commit that
// creates the grant.
type OneTime struct {
	Kind, ID      string
	ExpiresAt     int64 // seconds
	RevokeOnReuse bool  // a second use revokes the tokens from the first use
}

// Decision describes the tokens to issue for a request, such as their subject, scope and audience. Each grant
// type fills it in its Authorize method. Before that call, Audience is set to the audience that the request
// names. If Audience stays empty, the token gets the default audience.
type Decision struct {
	Subject     string
	Scope       string
	Audience    []string
	Grant, Root string   // the gid and root claims; if empty, the token gets its own
	RootClient  string   // client of the root token, if it is another client
	DerivedFrom []string // see verify.Claims.DerivedFrom; set by recordOrigin
	// outsideClients names the other clients whose tokens from other key managers the request presents, in the form of RootClient.
	outsideClients []string

	// Authorization records who authorized the grant. It is nil if the client acts for itself. The pipeline
	// validates and completes it.
	Authorization    *state.Authorization
	Refresh, Offline bool // allow a refresh token; let it outlive the session
	Use              OneTime
	AssertedBy       *state.TrustedIssuer // the trusted issuer that asserted the subject
	Nonce            string               // of the ID token
	Details          []byte               // authorization_details of the token, JSON
	Code, State      string               // hashed into the ID token
	Only             Front                // set at the authorization endpoint; zero means all tokens
	IssuedTokenType  oauth.TokenType      // RFC 8693 §2.2.1
	// SubjectClient is set if the token derives from a client's own token or assertion. It is that client's id.
	SubjectClient string
	// PreAuthenticated means that the subject authenticated earlier or elsewhere. No login page was shown,
	// and a password lockout does not apply.
	PreAuthenticated bool
	Until            int64 // latest token expiry in Unix seconds; 0 means no extra limit
	// Rotated is the refresh token family to continue. Only the refresh grant sets it.
	Rotated *rotation

	// head is the latest event number when the presented code, token or approval was made. Its origin must not
	// have ended since. It starts as the current number.
	head    uint64
	markers []string         // of the tokens of other issuers; see state.Origin
	parents []*verify.Claims // the tenant's own tokens that are exchanged
	// accessOrigin is DerivedFrom with what the access token has by a role; set by markRoles.
	accessOrigin  []string
	crossAppRules []*state.CrossAppRule // that allow an ID-JAG
	// outsideActor is the actor token of an exchange, if another issuer made it.
	outsideActor *assertion
	actingPerson *audit.Party // the actor of an exchange, if that is a person and not its subject
	hops         []*state.Hop // by which the token is exchanged

	skipsConsent     bool // an administrator decided in place of the user, or an agent continues a delegation
	passesOn         bool // an exchange to which token_exchange_audiences applies
	choosesAudience  bool // an exchange of a token that has no audience to pass on; an ID token's are only a limit
	isHandedOver     bool // an exchange of a token that was issued to another client
	isLimited        bool // the assertion's issuer, its own scopes or its client's key allow only certain scopes
	fromIDJAG        bool // the grant is an ID-JAG
	reportsResources bool // the response lists the audience as resource

	apiKey *state.APIKey // the subject token of an exchange, if it is one

	consentedClaims    []string    // names of the claims that the user consented to; set by checkConsent
	consentedResources []string    // set by checkConsent
	user               *state.User // the local user, if any; set by checkAuthorization

	login *state.ProviderLogin // on which the grant rests, if any; set by recordOrigin, which also gives user its claims

	agent       *state.Client // the agent that gets the token, or else an agent that passed it on
	exchangedID string        // jti of the subject token, if an agent takes part
}

// limitExpiry returns the earlier of expires and d.Until, in Unix seconds.
func (d *Decision) limitExpiry(expires int64) int64 {
	if d.Until != 0 {
		return min(expires, d.Until)
	}
	return expires
}

// Request is one token request.
type Request struct {
	Credentials clients.Request
	GrantType   string
	Scope       string
	Form        Form
	Proof       string // value of the DPoP header, if any
	Caller      Caller // nil: it always waits for the answer
}

// Response is a successful token response. The caller owns the Token buffer and may reuse it. Scope shares
// memory with the request or the client's record.
type Response struct {
	Token     []byte // the access token
	ExpiresIn int64  // seconds
	Scope     string

	Refresh, ID     []byte // refresh and ID token; may be empty
	DPoP            bool   // token_type is DPoP
	IssuedTokenType oauth.TokenType
	Details         []byte // authorization_details, JSON

	Resources []string // the granted resources; set only when an ID-JAG is issued or accepted

	// Final is true if the request has used up a code, an assertion or a refresh token. The client must then get
	// this response, since its retry would count as reuse.
	Final bool
}

// Config configures the processing of token requests. Observe, Locked, Subject, IssuerAccess,
// SAMLKeys, KeysFailed and Grants are optional.
type Config struct {
	Clients *clients.Authenticator
	Keys    *tokens.SigningKeys
	Minter  *tokens.Minter
	Opaque  *tokens.Opaque
	View    state.ViewFunc
	Now     func() time.Time
	Grants  []Grant // defaults to DefaultGrants
	Propose command.Propose
	Refresh *tokens.RefreshTokens
	Sealer  *tokens.Sealer // must use tokens.KeyCode
	Proofs  *tokens.DPoPVerifier
	Pending *pending.Requests
	// TokenPath is the path of the token endpoint relative to the issuer. DPoP proofs must match it.
	TokenPath string
	// Locked reports whether the account is locked after too many wrong passwords. It does not apply to
	// grants that began in a browser.
	Locked func(v *state.View, tenant, user string) (bool, error)
	// Check authenticates a user by name and password. browser is the id of a browser known for the user, or
	// "".
	Check func(ctx context.Context, v *state.View, tenant, username, password, browser string) (*state.User, error)
	// Ticket authenticates a user by a ticket from one of the tenant's Kerberos realms.
	Ticket func(ctx context.Context, v *state.View, tenant, realm string, token []byte) (*identity.TicketLogin, error)
	// NTLM authenticates a user by an NTLM message. For the first message, it returns the challenge as an
	// error.
	NTLM func(ctx context.Context, v *state.View, client *state.Client, issuer string, message []byte) (*identity.TicketLogin, error)
	// RefreshUser reloads a user from their directory. It fails if the user may no longer sign in there.
	RefreshUser func(ctx context.Context, v *state.View, user *state.User) (*state.User, error)
	// Recheck asks a user's identity provider about the login behind a refresh, if that is due; see federation.Logins.Recheck.
	Recheck func(ctx context.Context, v *state.View, g federation.Grant) (lifetime int64, err error)
	// Logins, if set, verifies and admits the login assertions of identity providers.
	Logins *federation.Logins
	// Subject returns a user's subject identifier and its sector for a client. If nil, the user id is used.
	Subject SubjectFunc
	// Introspector validates this server's tokens for token exchange.
	Introspector *tokens.Introspector
	// CheckExternal, if set, refuses a token of one of the tenant's key managers that is revoked or lives too long.
	CheckExternal func(v *state.View, tenant string, claims *verify.Claims, now int64) error
	// IntrospectExternal asks a key manager whose JWTs are introspected about one, and returns its mapped claims. It returns nil if
	// the token is not active or is revoked, and an error if there was no answer. Without it, such a token cannot be exchanged.
	IntrospectExternal func(ctx context.Context, v *state.View, tenant string, m *state.KeyManager, token string) (*verify.Claims, error)
	// ReadExternal, if set, returns the mapped claims of a key manager's token.
	ReadExternal func(m *state.KeyManager, claims *verify.Claims) verify.Claims
	// Activity, if set, remembers the latest tokens of agents.
	Activity *Activity
	// IssuerAccess downloads the key sets and SAML metadata of trusted issuers. If nil, only stored keys work.
	IssuerAccess *issuers.Access
	// SAMLKeys returns a tenant's keys for decrypting SAML assertions.
	SAMLKeys func(v *state.View, tenant string) ([]*rsa.PrivateKey, error)
	// OpenOwnAssertion verifies a SAML assertion that the tenant itself has issued. If nil, these are refused.
	OpenOwnAssertion func(v *state.View, tenant string, m *saml.Message) (*federation.OwnAssertion, error)
	// OnOpenIssuer, if set, is called on each use of a multi-customer issuer that is not restricted by
	// bound_claims.
	OnOpenIssuer func(tenant, issuer string)
	// KeysFailed, if set, receives the reason why fetching keys failed, for logging. The client does not see
	// the reason.
	KeysFailed func(url string, err error)
	// KeyArchive, if set, stands in for the servers of trusted issuers during an outage.
	KeyArchive verify.SetArchive
	// KeySkipped, if set, is told once about each key of a trusted issuer that cannot be used, for logging.
	KeySkipped func(url string, key verify.SkippedKey)
	// Issued, if set, is called for each successful request. isProven means that the client has proved its identity in
	// this request. It must not block.
	Issued func(tenant *state.Tenant, client *state.Client, isProven bool)
	// Observe is called for each request with the grant type ("" if unknown) and "ok" or the error code. It
	// must not block.
	Observe func(grant oauth.GrantType, result string)

	trusted *assertions // shared by the grants and by client authentication; see trustedIssuers
}

// trustedIssuers returns the validator for assertions signed by external issuers that a tenant trusts. It
// creates the validator on the first call.
func (c *Config) trustedIssuers() *assertions {
	if c.trusted == nil {
		c.trusted = newAssertions(c)
	}
	return c.trusted
}

func (c *Config) check() error {
	canIssue := c.Clients != nil && c.Keys != nil && c.Minter != nil &&
		c.Opaque != nil && c.View != nil && c.Now != nil
	if !canIssue {
		return errors.New("grants: Config needs Clients, Keys, Minter, Opaque, View and Now")
	}
	canRedeem := c.Propose != nil && c.Refresh != nil && c.Sealer != nil &&
		c.Proofs != nil && c.Pending != nil && c.TokenPath != ""
	if !canRedeem {
		return errors.New("grants: Config needs Propose, Refresh, Boxes, Proofs, Pending and TokenPath")
	}
	canAuthenticate := c.Check != nil && c.Ticket != nil && c.NTLM != nil
	canRecheck := c.RefreshUser != nil && c.Recheck != nil
	if !canAuthenticate || !canRecheck || c.Introspector == nil {
		return errors.New("grants: Config needs Check, RefreshUser, Recheck, Ticket, NTLM and Introspector")
	}
	return nil
}

// SubjectFunc returns the identifier under which a client knows a user.
type SubjectFunc func(v *state.View, client *state.Client, user string) (tokens.SubjectID, error)

// setSubject sets a.Subject to the user's sub value for the requesting client. For a pairwise sub, it also
// sets a.Sector (OpenID Connect Core §8.1). If f is nil, sub is the user ID.
func (f SubjectFunc) setSubject(a *state.Authorization, in *Input, user string) (err error) {
	id := tokens.SubjectID{Subject: user}
	if f != nil {
		id, err = f(in.View, in.Client, user)
	}
	a.Subject = id.Subject
	a.Sector = id.Sector
	return err
}

// nowUnix returns the current time in Unix seconds. It is the later of this node's clock and the time
// recorded in the replicated state v.
func (c *Config) nowUnix(v *state.View) int64 { return max(c.Now().Unix(), v.Clock()/1000) }
