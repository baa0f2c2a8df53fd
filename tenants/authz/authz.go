// Package authz decides who may change what. No other package makes this decision.
//
// Every command that a request proposes passes through Check. The schema declares the effects of a command and
// of its fields, such as a changed password, role or signing key, and Check compares the command's record with
// the stored one. The rules table lists the power that each effect requires, and whether it requires a recent
// login. The same rule therefore applies to every path, method and API.
//
// Actions that are not commands (removing a cluster member, taking a snapshot) call CheckEffects.
//
// The principal comes from the context. The HTTP server gives each request a principal with the power that
// its route declares. The API that authenticates the caller replaces it using WithPrincipal. A context
// without a principal is the server's own work, which is always permitted.
//
// Errors are of type *oauth.Error and can be sent to the caller. The package is safe for concurrent use.
package authz

import (
	"cmp"
	"context"
	"net/http"
	"strconv"

	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/internal/oauth"
)

// Power is a bit set of a caller's privileges, such as tenant administration.
type Power uint16

// The privileges that a principal can have.
const (
	// Read allows no changes. Gateways and callers that are not yet authenticated have it.
	Read Power = 1 << iota
	// Protocol belongs to participants in OAuth 2.0, OpenID Connect or SAML, and to users of the login and
	// account pages. The endpoint is responsible for authenticating them.
	Protocol
	// Applications lets developers manage their applications. applications.Service checks ownership.
	Applications
	// APIs lets API developers manage their own APIs, with their scopes and subscriptions.
	APIs
	// Tenant is the power of one tenant's administrators.
	Tenant
	// Cluster is the power of the cluster's operators.
	Cluster
	// Keys is the power to replace token signing keys. Admin tokens and operators have it.
	Keys
	// Notify lets a key manager's server report the tokens that it has revoked.
	Notify
	// Backup allows taking backups, and nothing else.
	Backup
	// Survey lets readers see what administrators see. It allows no changes.
	Survey
	// Revoke allows ending the tokens and logins of subjects, and nothing else.
	Revoke
)

// RecentLogin is how long after a login a user may make sensitive changes, in seconds.
const RecentLogin = 900

// Principal describes the caller that requests a change.
type Principal struct {
	Power  Power
	Tenant string // the only tenant that the principal may change; "" means every tenant
	// KeyManager names the key manager whose tokens a principal with the Notify power may revoke. "" means
	// the tenant's built-in key manager.
	KeyManager string
	// Owner is the name under which a user or a client owns applications, APIs and scopes; see state.Application.
	Owner string
	// ScimSource names the SCIM source whose users and groups the principal may change, whatever its Power.
	ScimSource string
	// Person means that a user is behind the request, and not a program with credentials of its
	// own. A person needs a recent login for sensitive changes.
	Person bool
	// Recent means that the person signed in at most RecentLogin seconds before the request.
	// An access token that does not say when its user signed in is not recent.
	Recent bool
	// Recheck is nil if the state machine checks the caller's credential, or if its changes can only end access.
	Recheck *Recheck
}

// Key is the context key of a *Principal. Only the HTTP server needs it; other code calls WithPrincipal.
type Key struct{}

// WithPrincipal returns a context that carries p. Changes proposed under it are authorized against p.
func WithPrincipal(ctx context.Context, p Principal) context.Context {
	return context.WithValue(ctx, Key{}, &p)
}

// AsServer returns a context without a principal, under which every change is permitted. Use it for the
// server's own work that a request merely triggers, such as creating a tenant's first signing key.
func AsServer(ctx context.Context) context.Context { return context.WithValue(ctx, Key{}, nil) }

// PrincipalFrom returns the caller's identity from ctx. ok is false if ctx has no caller, as in the server's
// background jobs.
func PrincipalFrom(ctx context.Context) (p Principal, ok bool) {
	if found, ok := ctx.Value(Key{}).(*Principal); ok {
		return *found, true
	}
	return Principal{}, false
}

// CopyPrincipal returns ctx with the principal of another context. Use it for work that outlives the request.
func CopyPrincipal(ctx, from context.Context) context.Context {
	if p, ok := PrincipalFrom(from); ok {
		return WithPrincipal(ctx, p)
	}
	return AsServer(ctx)
}

// Errors returned when a change is not authorized.
var (
	// errOldLogin asks the user to sign in again (RFC 9470 §3).
	errOldLogin = oauth.InsufficientUserAuthentication.With("this requires a login within the last 15 minutes: sign in again with max_age or prompt=login, then retry").
			WithStatus(http.StatusUnauthorized).
			WithChallenge(`Bearer realm="keyraft", error="insufficient_user_authentication", max_age="` + strconv.Itoa(RecentLogin) + `"`)
	errOtherTenant = oauth.Code("not_found").With("there is no such tenant").WithStatus(http.StatusNotFound)
	errCluster     = oauth.InsufficientScope.With("this call is for the whole cluster; use the cluster's admin token")
	errPower       = oauth.InsufficientScope.Withf("the credentials of this request do not allow this change; use an admin token, or an access token of the scope %s", oauth.ScopeAdmin)
	errUndeclared  = oauth.ServerError.With("no authorization rule covers this change")
)

// Check returns an error if the caller in ctx may not run command c. If ctx has no caller, c is allowed. view
// must return this node's latest state; it is called only for administrative changes. A concurrent update
// cannot bypass the check, because c fails at commit if the record that it modifies has changed.
func Check(ctx context.Context, view func() *state.View, c command.Command) error {
	p, ok := PrincipalFrom(ctx)
	if !ok {
		return nil
	}

	var first *state.View // of the oldest store that the rules have read
	refusal := p.checkCommand(ctx, c, func() *state.View {
		v := view()
		first = cmp.Or(first, v)
		return v
	})
	if first != nil && first.ReadErr() != nil { // the rules may have taken a record for missing
		return first.ReadErr()
	}
	return refusal
}

func (p Principal) checkCommand(ctx context.Context, c command.Command, view func() *state.View) error {
	change := changeOf(view, c)
	if p.Recheck.covers(change.effects) {
		if err := p.Recheck.Authenticate(view()); err != nil {
			return err
		}
	}
	if err := checkBin(ctx, view, c); err != nil {
		return err
	}
	if p.ScimSource != "" && change.tenant == p.Tenant && mayProvision(view(), p.ScimSource, c) {
		return nil
	}
	if p.Power&APIs != 0 && p.Power&administrators == 0 && change.tenant == p.Tenant {
		if isCovered, err := checkAPIDeveloper(view(), p.Tenant, p.Owner, c); isCovered {
			return err
		}
	}
	if change.effects&Withdraw != 0 && p.Power == Notify {
		r, isRevocation := c.(*command.Revoke)
		if !isRevocation || r.GetKeyManager() != p.KeyManager {
			return errPower
		}
	}
	if change.effects&Withdraw != 0 && p.Power&Revoke != 0 && p.Power&administrators == 0 && !revokesSubject(c) {
		return errPower
	}
	return p.checkEffects(change.effects, change.tenant)
}

// revokesSubject reports whether c is part of the revocation of a subject, which includes the markers of its names at other issuers.
func revokesSubject(c command.Command) bool {
	r, isRevocation := c.(*command.Revoke)
	return isRevocation && (r.GetTargetKind() == "subject" || r.GetTargetKind() == state.MarkerKind)
}

// CheckEffects returns an error unless the caller in ctx may make the given kinds of change cluster-wide. Use
// it for actions that have no Raft command to pass to Check.
func CheckEffects(ctx context.Context, effects Effect) error { return CheckEffectsIn(ctx, "", effects) }

// CheckEffectsIn returns an error unless the caller in ctx may make every kind of change in the bit set
// effects to the tenant. It returns nil if ctx has no caller.
func CheckEffectsIn(ctx context.Context, tenant string, effects Effect) error {
	p, ok := PrincipalFrom(ctx)
	if !ok {
		return nil
	}
	return p.checkEffects(effects, tenant)
}

// checkEffects returns an error unless p may make every kind of change in the bit set effects. tenant is the
// tenant being changed, or "" for a change to the whole cluster.
func (p Principal) checkEffects(effects Effect, tenant string) error {
	if effects == 0 {
		return errUndeclared
	}
	if tenant != "" && p.Tenant != "" && tenant != p.Tenant {
		return errOtherTenant
	}

	login, denied := false, error(nil)
	for left := effects; left != 0; left &= left - 1 {
		effect := left & -left // lowest set bit
		rule := rules[effect]
		switch {
		case rule.power&p.Power != 0:
		case rule.power&^Backup == Cluster:
			denied = errCluster
		default:
			denied = errPower
		}
		operatorChange := p.Power&Cluster != 0 && effect&(Upkeep|Step) == 0
		login = login || rule.login || operatorChange
	}

	// Cluster operators need a recent login for almost any change, because it could give them more power.
	if login && p.Person && !p.Recent {
		return errOldLogin
	}
	return denied
}

// IsRecent reports whether a login was at most RecentLogin seconds ago. Both times are Unix seconds. A login
// time of 0 means unknown and is never recent.
func IsRecent(login, now int64) bool { return login != 0 && now-login <= RecentLogin }
