// Package access holds code shared by the management APIs for operators and application developers. It covers
// caller authentication, Idempotency-Key handling, list cursors, entity tags and error mapping.
//
// Errors are either ready to send (problem documents, *oauth.Error) or left to the HTTP server. The package
// is safe for concurrent use.
package access

import (
	"cmp"
	"context"
	"slices"
	"strings"
	"time"

	"github.com/valyala/fasthttp"

	"github.com/keyraft/keyraft/clients"
	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/fsm/policy"
	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/grants"
	"github.com/keyraft/keyraft/httpapi"
	"github.com/keyraft/keyraft/internal/crypto/seal"
	"github.com/keyraft/keyraft/internal/oauth"
	"github.com/keyraft/keyraft/internal/refusals"
	"github.com/keyraft/keyraft/internal/verify"
	"github.com/keyraft/keyraft/tenants/audit"
	"github.com/keyraft/keyraft/tenants/authz"
	"github.com/keyraft/keyraft/tokens"
)

// Caller is the authenticated caller of a management API.
type Caller struct {
	// Kind is PrincipalOperator for an admin token, and otherwise the kind of the access token's subject.
	// Never assume that a name in Token is a user: check Kind or User.
	Kind     verify.Principal
	ID       string          // the admin token's ID, or the client and subject of an access token
	Tenant   string          // "": the whole cluster
	Operator bool            // true for an admin token that is not limited
	Token    *tokens.Subject // the access token's subject; nil for an admin token
	User     *state.User     // the user that the access token was issued for, or nil

	// Registrant is the user whose applications a client manages, because she has registered it in WSO2's way. It may be nil.
	Registrant *state.User

	name       string // of an admin token, or of a client that acts for itself
	hash       []byte // of an admin token
	backupOnly bool
	reads      bool // it has a read-only admin token or keyraft:read, at an endpoint that takes these
	revokes    bool // it has an admin token that only revokes, or keyraft:revoke, likewise
	isInDryRun bool
	// isPrivileged says that the token can administer or read all, even if this endpoint takes it for a developer's.
	isPrivileged bool

	presented *tokens.Presented
	scopes    []string // of which it needed one
}

// HasScope reports whether the caller's access token has scope and the client is still allowed it. Only
// scopes passed to AuthenticateCaller count. It returns false for admin tokens, which need no scopes.
func (c *Caller) HasScope(scope string) bool {
	return c.Token != nil && slices.Contains(strings.Fields(c.Token.Scope), scope)
}

// AsOwner returns the caller's name as the owner of an API, a scope or an application, or "" if it can own nothing.
func (c *Caller) AsOwner() string {
	if c.Registrant != nil {
		return c.Registrant.GetId()
	}
	if c.Kind == verify.PrincipalClient && c.Token.Subject == c.Token.ClientID {
		return state.ClientOwner + c.Token.ClientID
	}
	return c.User.GetId()
}

// IsAdmin reports whether a handler treats the caller as an administrator of its tenant, or of the cluster. That includes a reader,
// who reaches only the handlers that change nothing, and those of a dry run.
func (c *Caller) IsAdmin() bool { return c.reads || c.administers() }

// IsReader reports whether the caller is an administrator only for reading. It must get no secret.
func (c *Caller) IsReader() bool { return c.reads && !c.administers() }

// IsRevoker reports whether the caller may only end the tokens and logins of people.
func (c *Caller) IsRevoker() bool { return c.revokes && !c.administers() }

// WritesAsAdmin reports whether the caller's changes have an administrator's rights.
func (c *Caller) WritesAsAdmin() bool { return c.administers() || c.reads && c.isInDryRun }

func (c *Caller) administers() bool {
	return c.Operator || c.HasScope(oauth.ScopeAdmin) || c.HasScope(oauth.ScopeCluster)
}

// toPrincipal converts the caller to the principal that package authz checks.
func (c *Caller) toPrincipal(now time.Time) authz.Principal {
	if c.backupOnly {
		return authz.Principal{Power: authz.Backup}
	}
	p := authz.Principal{Power: authz.Read, Tenant: c.Tenant, Owner: c.AsOwner()}
	if c.reads {
		p.Power |= authz.Survey
	}
	if c.revokes {
		p.Power |= authz.Revoke
	}
	if c.WritesAsAdmin() {
		p.Power |= authz.Applications | authz.Tenant
		if c.Tenant == "" {
			p.Power |= authz.Cluster
		}
		if c.Kind == verify.PrincipalOperator || c.Tenant == "" {
			p.Power |= authz.Keys
		}
	}
	if c.HasScope(oauth.ScopeAPIs) {
		p.Power |= authz.APIs
	}
	if c.HasScope(oauth.ScopeApplications) {
		p.Power |= authz.Applications
	}
	if c.Kind != verify.PrincipalOperator && c.Kind != verify.PrincipalClient { // admin tokens and clients have no login time
		p.Person = true
		p.Recent = authz.IsRecent(c.Token.AuthTime, now.Unix())
	}
	return p
}

// WithCaller returns a context whose changes are authorized for the caller and attributed to the caller in
// the audit log. tenant is the tenant in the request path.
func (f *Authenticator) WithCaller(ctx context.Context, c *fasthttp.RequestCtx, tenant string, caller *Caller) context.Context {
	principal, host := caller.toPrincipal(f.Now()), httpapi.TenantHost(ctx)
	principal.Recheck = &authz.Recheck{Authenticate: func(v *state.View) error { return f.checkUnchanged(v.ForHost(host), caller) }}
	token := &state.CallerToken{AdminToken: caller.hash}
	if caller.Token != nil {
		token = caller.Token.AsCaller()
	}
	ctx = authz.WithPrincipal(command.WithCaller(ctx, token), principal)
	origin := audit.Origin{
		Tenant: tenant, Actor: caller.ID, Address: httpapi.ClientIP(c), Request: httpapi.RequestID(c),
		Method: string(c.Method()), Path: string(c.Path()),
		ActorName: caller.name, Message: string(c.Request.Header.Peek(audit.MessageHeader)),
	}
	if caller.Kind == verify.PrincipalUser && caller.User != nil {
		origin.Actor = "user " + caller.User.GetUsername()
		origin.ActorID = caller.User.GetId()
		origin.Client = caller.Token.ClientID
		if home := caller.User.GetTenant(); home != cmp.Or(tenant, state.GlobalTenant) { // the tenant may have a user of the same name
			origin.Actor += " (tenant " + home + ")"
		}
	}
	return audit.WithOrigin(ctx, origin)
}

var errEnded = oauth.InvalidToken.With("the token has ended, or has lost a scope, since the request began")

// checkUnchanged fails unless the caller has in v the power that it had when it was authenticated.
func (f *Authenticator) checkUnchanged(v *state.View, before *Caller) error {
	callers := *f
	callers.AdmitBackupTokens = before.backupOnly
	now, err := callers.RecheckCaller(v, before.presented, before.scopes...)
	if err != nil {
		return err
	}
	if now == nil || before.toPrincipal(f.Now()).Power&^now.toPrincipal(f.Now()).Power != 0 {
		return errEnded
	}
	if home := v.Tenant(now.Tenant); home.GetDisabled() {
		return ErrSuspended
	}
	return nil
}

// Authenticator identifies the callers of the management APIs. All fields but the last two are required.
type Authenticator struct {
	Shared       *tokens.ClusterKeys
	Introspector *tokens.Introspector
	Proofs       *tokens.DPoPVerifier
	Now          func() time.Time
	// AdmitBackupTokens also accepts the tokens that may only take backups.
	AdmitBackupTokens bool
	// IsInDryRun says that the state is a private copy, in which readers have an administrator's rights.
	IsInDryRun bool
}

// LookupAdminToken returns the stored record of an admin token, or nil if the token is unknown, expired or
// only for backups or revocations. The token may be read-only.
func (f *Authenticator) LookupAdminToken(v *state.View, token string) (*state.AdminToken, error) {
	found, _, err := f.lookupToken(v, token, v.AdminOrBackupToken)
	if found.GetBackupOnly() || found.GetRevokeOnly() {
		return nil, err
	}
	return found, err
}

// lookupToken returns the record of an unexpired token, and whether the token is stored at all.
func (f *Authenticator) lookupToken(
	v *state.View, token string, byHash func([32]byte) *state.AdminToken,
) (found *state.AdminToken, isStored bool, err error) {
	err = f.Shared.ForEachVersion(v, tokens.KeyHash, func(_ uint32, key *seal.Key) bool {
		t := byHash(seal.Hash(key, []byte(token)))
		if t != nil && (t.GetExpiresAt() == 0 || max(f.Now().UnixMilli(), v.Clock()) < t.GetExpiresAt()) {
			found = t
		}
		isStored = t != nil
		return !isStored
	})
	return found, isStored, err
}

// PresentedToken returns the request's access token with its scheme and DPoP proof.
func PresentedToken(c *fasthttp.RequestCtx) (*tokens.Presented, error) {
	auth, err := httpapi.AccessToken(c)
	if err != nil {
		return nil, err
	}
	return &tokens.Presented{Scheme: auth.Scheme, Token: auth.Token, Proof: httpapi.DPoP(c), Session: auth.Session}, nil
}

// AuthenticateCaller identifies the caller from an admin token, or from an access token that has one of the
// given scopes. A read-only admin token passes only if oauth.ScopeRead is among them. It returns nil, nil if the token is unknown or
// inactive. A wrong audience, scope or proof of possession gives an OAuth error that can be sent to the caller.
func (f *Authenticator) AuthenticateCaller(
	ctx context.Context, c *fasthttp.RequestCtx, v *state.View, presented *tokens.Presented, scopes ...string,
) (*Caller, error) {
	notes := refusals.NotesOf(ctx)
	caller, err := f.resolveCaller(v, presented, notes, func(s *tokens.Subject) error {
		if s.Tenant == httpapi.TenantID(c) {
			notes.Client = s.ClientID
		}
		return f.verifyBinding(ctx, c, v, s, presented)
	}, scopes...)
	if caller == nil {
		return nil, err
	}
	if err := caller.CheckNetwork(c); err != nil {
		return nil, err
	}
	if err := checkMessage(c); err != nil {
		return nil, err
	}
	httpapi.NoteCaller(ctx, caller.Tenant, caller.ID, true)
	return caller, nil
}

// CheckNetwork refuses an admin token, and the token of an administrator, an operator or a reader, from outside admin_allow.
func (c *Caller) CheckNetwork(request *fasthttp.RequestCtx) error {
	if !c.isPrivileged {
		return nil
	}
	return httpapi.CheckAdminNetwork(request)
}

// RecheckCaller checks that the caller's token is still valid during a stream or after a wait. It skips the DPoP
// or certificate check, which was done when the request began. A DPoP proof can be used only once.
func (f *Authenticator) RecheckCaller(v *state.View, presented *tokens.Presented, scopes ...string) (*Caller, error) {
	return f.resolveCaller(v, presented, new(refusals.Notes), func(*tokens.Subject) error { return nil }, scopes...)
}

func (f *Authenticator) resolveCaller(
	v *state.View, presented *tokens.Presented, notes *refusals.Notes, prove func(*tokens.Subject) error, scopes ...string,
) (*Caller, error) {
	if presented.Session != "" {
		if hasEnded, err := v.IsConsumed(state.GlobalTenant, httpapi.EndedSessionKind, presented.Session); hasEnded || err != nil {
			return nil, err
		}
	}

	var hash [32]byte
	t, isStored, err := f.lookupToken(v, presented.Token, func(tried [32]byte) *state.AdminToken {
		hash = tried
		return v.AdminOrBackupToken(hash)
	})
	if err != nil {
		return nil, err
	}

	if t != nil && !strings.EqualFold(presented.Scheme, "DPoP") { // admin tokens are never DPoP-bound
		if t.GetBackupOnly() && !f.AdmitBackupTokens {
			return nil, oauth.InsufficientScope.With("this token may only take backups")
		}
		if t.GetReadOnly() && !slices.Contains(scopes, oauth.ScopeRead) {
			return nil, errOnlyReads
		}
		if t.GetRevokeOnly() && !slices.Contains(scopes, oauth.ScopeRevoke) {
			return nil, oauth.InsufficientScope.With("this admin token may only revoke people, and read receipts")
		}
		return &Caller{
			Kind: verify.PrincipalOperator, ID: "token " + t.GetId(), Tenant: t.GetTenant(), Operator: !t.IsLimited(),
			name: t.GetName(), hash: hash[:], backupOnly: t.GetBackupOnly(), reads: t.GetReadOnly(), isInDryRun: f.IsInDryRun,
			revokes: t.GetRevokeOnly(), isPrivileged: true, presented: presented, scopes: scopes,
		}, nil
	}

	s, err := f.Introspector.SubjectOfBearer(v, presented.Token, notes)
	if isStored && t == nil {
		notes.Token = "the admin token has expired"
	}
	if err != nil || s == nil {
		return nil, err
	}
	if err := prove(s); err != nil {
		return nil, err
	}

	// An API that receives a token must not be able to use it here (RFC 9068 §4).
	isIssuer := func(a string) bool { issuerTenant, ok := tokens.TenantOf(v, a); return ok && issuerTenant == s.Tenant }
	if !slices.ContainsFunc(s.Audience, func(a string) bool { return isIssuer(a) || isIssuer(oauth.NormalizeAudience(a)) }) {
		return nil, oauth.InvalidToken.With("the token is not meant for this server; ask for one without resource and audience, or with the issuer as resource if the client has a default_audience")
	}

	tokenScopes := slices.DeleteFunc(strings.Fields(s.Scope), func(scope string) bool { return !slices.Contains(scopes, scope) })
	if len(tokenScopes) == 0 {
		return nil, oauth.InsufficientScope.Withf("the token needs the scope %s", strings.Join(scopes, " or "))
	}

	// Scopes removed from the client or user stop working here at once, before the token expires.
	client := v.Client(s.Tenant, s.ClientID)
	tenant := v.Tenant(s.Tenant)
	user, err := f.Introspector.UserOf(v, s)
	if err != nil {
		return nil, err
	}

	ofUser := s.Principal == verify.PrincipalUser
	if ofUser && (user == nil || user.GetDisabled()) {
		notes.Token = "the token's user is disabled or deleted"
		return nil, nil
	}

	tokenScopes = slices.DeleteFunc(tokenScopes, func(scope string) bool {
		if scope == oauth.ScopeRead && (!v.HasReadScope(s.Tenant) || !ofUser && !client.GetWasGivenReading()) {
			return true // the name is from before the scope was built in, and means something else
		}
		if scope == oauth.ScopeRevoke && !isRevoker(v, s, client) {
			return true
		}
		if ofUser {
			holder := policy.ForUser(v, tenant, client, user)
			return holder.CheckScope(scope) != nil || !grants.AdmitsUser(v, client, user)
		}
		if holder := policy.ForClient(v, tenant, client); s.Principal == verify.PrincipalClient && holder.CheckScope(scope) != nil {
			return true
		}
		return !slices.Contains(client.GetScopes(), scope) || scope == oauth.ScopeCluster // this scope requires a user
	})
	if len(tokenScopes) == 0 {
		return nil, oauth.InsufficientScope.Withf("the client or user is no longer allowed the scope %s", strings.Join(scopes, " or "))
	}

	isPrivileged := slices.ContainsFunc(strings.Fields(s.Scope), func(scope string) bool {
		return scope == oauth.ScopeAdmin || scope == oauth.ScopeCluster || v.IsReadScope(s.Tenant, scope) ||
			scope == oauth.ScopeRevoke && isRevoker(v, s, client)
	})
	s.Scope = strings.Join(tokenScopes, " ")
	caller := &Caller{
		Kind: s.Principal, ID: "client " + s.ClientID + " " + s.Subject, Tenant: s.Tenant, Token: s, User: user,
		reads: slices.Contains(tokenScopes, oauth.ScopeRead), revokes: slices.Contains(tokenScopes, oauth.ScopeRevoke),
		isInDryRun: f.IsInDryRun, isPrivileged: isPrivileged, presented: presented, scopes: scopes,
	}
	if s.Principal == verify.PrincipalClient {
		caller.name = client.GetName()
	}
	if caller.HasScope(oauth.ScopeCluster) {
		caller.Tenant = ""
	}
	if err := caller.findRegistrant(v, client); err != nil {
		return nil, err
	}
	return caller, nil
}

// isRevoker reports whether keyraft:revoke counts in the token s of a client. No role gives it, so that token must be the client's own.
func isRevoker(v *state.View, s *tokens.Subject, client *state.Client) bool {
	isOwn := s.Principal == verify.PrincipalClient && s.Subject == s.ClientID
	return isOwn && client.GetWasGivenRevoking() && v.IsRevokeScope(s.Tenant, oauth.ScopeRevoke)
}

// findRegistrant sets Registrant for a client's own token. It fails if she could no longer register the client.
func (c *Caller) findRegistrant(v *state.View, client *state.Client) error {
	id := client.GetApproval().GetRegistrant()
	ownToken := c.Kind == verify.PrincipalClient && c.Token.Subject == c.Token.ClientID
	if id == "" || !ownToken || c.Token.Scope != oauth.ScopeApplications {
		return nil
	}

	user, err := v.User(c.Token.Tenant, id)
	if err != nil {
		return err
	}
	if user == nil || !v.IsActive(user) || !v.HasRoleForScope(c.Token.Tenant, user, oauth.ScopeAdmin) {
		return oauth.InsufficientScope.With("the user who has registered this client is no administrator any more; register another")
	}

	c.Registrant = user
	return nil
}

// verifyBinding checks the DPoP proof or client certificate that a sender-constrained access token requires.
func (f *Authenticator) verifyBinding(
	ctx context.Context, c *fasthttp.RequestCtx, v *state.View, s *tokens.Subject, presented *tokens.Presented,
) error {
	cert, _ := httpapi.ClientCertificate(c)
	presented.X5T = clients.CertThumbprint(cert)
	cluster := v.Cluster()
	base := tokens.IssuerOf(cluster, tokens.DefaultTenant)
	if at := v.TenantHost(); at != nil {
		base = at.Issuer
	}
	path := string(c.URI().PathOriginal())
	if rest, ok := strings.CutPrefix(path, httpapi.BasePath(c)); ok && strings.HasSuffix(rest, httpapi.RelativePath(c)) {
		path = rest // the proxy has kept the issuer's path, which base contains too
	}
	presented.Method = string(c.Request.Header.Method())
	presented.URL = oauth.EndpointURL(base, path)
	nonce, err := f.Proofs.CheckPossession(ctx, v, s, presented)
	httpapi.SetDPoPNonce(c, nonce)
	return err
}
