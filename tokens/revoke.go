package tokens

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"time"
	"unicode/utf8"

	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/internal/gateway/wire"
	"github.com/keyraft/keyraft/internal/limit/window"
	"github.com/keyraft/keyraft/internal/oauth"
	"github.com/keyraft/keyraft/internal/outside"
	"github.com/keyraft/keyraft/internal/verify"
)

// Revoker revokes tokens and grants.
type Revoker struct {
	// PartnerLimit is how many single tokens a partner's applications may revoke in an hour at this node, for themselves and for
	// each user. 0 is no limit. Set it before the first use.
	PartnerLimit int
	byPartners   window.Window

	tokens  *Introspector
	view    state.ViewFunc
	propose command.Propose
	now     func() time.Time
}

// NewRevoker returns a Revoker that uses the introspector to identify tokens.
func NewRevoker(tokens *Introspector, view state.ViewFunc, propose command.Propose) (*Revoker, error) {
	if tokens == nil || view == nil || propose == nil {
		return nil, errors.New("tokens: the revoker needs an introspector, views and a way to propose")
	}
	return &Revoker{tokens: tokens, view: view, propose: propose, now: tokens.cfg.Now, byPartners: window.Window{Duration: time.Hour}}, nil
}

var errOtherClient = oauth.UnauthorizedClient.With("the token was issued to another client; only that client or an operator can revoke it")

// IsRevocable reports whether a gateway may still accept a token with this expiry, even if its clock is somewhat slow.
// Both times are in Unix seconds.
func IsRevocable(expires, now int64) bool { return now-revocableFor < expires }

const revocableFor = wire.MaxClockSkew + state.RevocationGrace // seconds after the expiry

// RevocationEnd returns when the revocation of one token may be deleted. All times are in Unix seconds.
func RevocationEnd(expires, now int64) int64 { return max(expires, now) + state.RevocationGrace }

// RevokeToken revokes a client's own token (RFC 7009) and waits for the commit. Revoking a refresh token
// revokes its whole grant. An unknown, malformed or expired token is not an error (§2.2), but another
// client's token is. v must be linearizable, or a new token may look unknown.
func (r *Revoker) RevokeToken(ctx context.Context, v *state.View, client *state.Client, token string) error {
	if IsRefresh(token) {
		return r.endGrant(ctx, v, client, token)
	}
	found, err := r.findRevocable(v, client.GetTenant(), token)
	switch now := nowUnix(r.now, v); {
	case found == nil:
	case found.client == client.GetId():
		if err := r.countForPartner(v, client, found.user); err != nil {
			return err
		}
		_, err = r.proposeRevocation(ctx, found.revocation(0, now))
	case now < found.expires:
		err = errOtherClient
	}
	return err
}

// revocable is one access token or ID token, under the name by which it is revoked.
type revocable struct {
	tenant, kind, target string
	client               string
	expires              int64  // Unix seconds
	user                 string // its subject, or "" if that is no user
}

func (t *revocable) revocation(issuedBefore, now int64) *command.Revoke {
	return &command.Revoke{
		Tenant: t.tenant, TargetKind: t.kind, Target: t.target, IssuedBefore: issuedBefore, ExpiresAt: RevocationEnd(t.expires, now),
	}
}

// findRevocable returns an access token or ID token of the tenant that IsRevocable, or nil.
func (r *Revoker) findRevocable(v *state.View, tenant, token string) (*revocable, error) {
	h, err := r.tokens.findToRevoke(v, tenant, token)
	if err != nil || h != nil && h.tenant != tenant {
		return nil, err
	}
	if h != nil {
		found := &revocable{tenant: tenant, kind: verify.KindToken, target: h.claims.JTI, client: h.claims.ClientID, expires: h.claims.Expires}
		if h.claims.Principal() == verify.PrincipalUser {
			found.user = h.claims.Subject
		}
		return found, nil
	}
	id, err := r.tokens.findIDToken(v, tenant, token, nowUnix(r.now, v)-revocableFor)
	if id == nil {
		return nil, err
	}
	return &revocable{tenant, verify.KindGrant, grantOfIDToken(id.JTI), id.Audience[0], id.Expires, id.Subject}, nil
}

// endGrant revokes a refresh token and all other tokens of its grant. The token must belong to client.
func (r *Revoker) endGrant(ctx context.Context, v *state.View, client *state.Client, token string) error {
	f, err := r.FindFamily(v, client.GetTenant(), token)
	if err != nil || f == nil {
		return err
	}
	if f.GetAuthorization().GetClientId() != client.GetId() {
		return errOtherClient
	}
	_, err = r.EndFamily(ctx, f)
	return err
}

// FindFamily returns the grant record (family) of a current or already rotated refresh token. It returns nil
// if the token is forged or its grant has ended.
func (r *Revoker) FindFamily(v *state.View, tenant, token string) (*state.RefreshFamily, error) {
	id, err := NewRefreshTokens(r.tokens.cfg.Shared).FamilyID(v, token)
	if err != nil || id == "" {
		return nil, err
	}
	return v.RefreshFamily(tenant, id)
}

// EndFamily deletes a grant's refresh token record and revokes all tokens of the grant (RFC 7009 §2.1).
func (r *Revoker) EndFamily(ctx context.Context, f *state.RefreshFamily) (Revoked, error) {
	a := f.GetAuthorization()
	c := &command.EndGrant{Tenant: a.GetTenant(), ClientId: a.GetClientId(), Grant: f.GetId()}
	result, err := r.propose(ctx, c)
	if err == nil && result.Reject == command.EpochChanged {
		result, err = r.propose(ctx, c) // also revoke a grant that the restore brought back
	}
	if err != nil {
		return Revoked{}, fmt.Errorf("end a grant: %w", err)
	}
	if err := rejectError(result.Reject); err != nil {
		return Revoked{}, fmt.Errorf("end a grant: %w", err)
	}
	return Revoked{Epoch: result.Epoch, Seq: result.Seq, Head: result.Head}, nil
}

// Target selects the tokens that an operator revokes. Exactly one of Token, ClientID, Subject, Session,
// Application, APIKey, KeyID, Root and All must be set.
type Target struct {
	Token        string `json:"token,omitempty"`         // an access or ID token, or a refresh token to revoke its grant
	ClientID     string `json:"client_id,omitempty"`     // all tokens of a client
	Subject      string `json:"subject,omitempty"`       // all tokens of a user or another subject
	Session      string `json:"session,omitempty"`       // a login session by its sid; end it with identity.Sessions
	Application  string `json:"application,omitempty"`   // all tokens of an application's clients
	APIKey       string `json:"api_key,omitempty"`       // the ID of one API key
	KeyID        string `json:"key_id,omitempty"`        // every token that a signing key signed
	Root         string `json:"root,omitempty"`          // every token of a delegation tree
	All          bool   `json:"all,omitempty"`           // all tokens of the tenant
	IssuedBefore int64  `json:"issued_before,omitempty"` // revoke only tokens with iat up to this second; 0: all so far
	// KeyManager is the key manager that issued the tokens. Without it, Application and All mean every key manager,
	// and the other targets mean the built-in one.
	KeyManager string `json:"key_manager,omitempty"`
}

// Revoked is the result of a revocation. It holds the revocation's position in the cluster's event log, which
// gateways poll to learn about revoked tokens.
type Revoked struct {
	Epoch uint64 `json:"-"`
	Seq   uint64 `json:"seq"`  // covers tokens whose head is lower
	Head  uint64 `json:"head"` // head after the revocation
}

// RevokeTarget revokes the tokens that t selects and waits for the commit. An invalid target yields
// invalid_request with the name of the field.
func (r *Revoker) RevokeTarget(ctx context.Context, v *state.View, tenant string, t *Target) (Revoked, error) {
	kind, target, err := t.kindAndValue()
	if err != nil {
		return Revoked{}, err
	}

	if kind == verify.KindRoot {
		if done, isIDToken, err := r.revokeIDToken(ctx, v, tenant, target, t.IssuedBefore); isIDToken || err != nil {
			return done, err
		}
		// The root token has no root claim, so revoke it by its id as well.
		if _, err := r.revokeAll(ctx, v, tenant, verify.KindToken, target, t.IssuedBefore); err != nil {
			return Revoked{}, err
		}
		ctx = withDerivedKey(ctx, maxExtensions)
	}
	if kind != verify.KindToken {
		return r.revokeAll(ctx, v, tenant, kind, target, t.IssuedBefore)
	}

	if IsRefresh(target) {
		f, err := r.FindFamily(v, tenant, target)
		if err != nil {
			return Revoked{}, err
		}
		if f == nil {
			return Revoked{}, oauth.InvalidRequest.With("the refresh token is unknown here, or its grant has ended, so there is nothing to revoke").WithField("token")
		}
		return r.EndFamily(ctx, f)
	}

	found, err := r.findRevocable(v, tenant, target)
	if err != nil {
		return Revoked{}, err
	}
	if found == nil {
		return Revoked{}, oauth.InvalidRequest.With("it is not a live access token of this tenant; if another key manager has issued it, name that key manager").WithField("token")
	}
	return r.proposeRevocation(ctx, found.revocation(t.IssuedBefore, nowUnix(r.now, v)))
}

// revokeIDToken revokes the ID token with this jti, and what was exchanged from it. It does nothing for any other jti.
func (r *Revoker) revokeIDToken(
	ctx context.Context, v *state.View, tenant, jti string, before int64,
) (done Revoked, isIDToken bool, err error) {
	login, err := r.tokens.openLogin(v, tenant, jti)
	if login == nil {
		return Revoked{}, false, err
	}
	id := &revocable{tenant: tenant, kind: verify.KindGrant, target: grantOfIDToken(jti), expires: login.Expires}
	done, err = r.proposeRevocation(ctx, id.revocation(before, nowUnix(r.now, v)))
	return done, true, err
}

// RevokeTree revokes the token with the given jti, whoever has issued it, and every token that was derived from it
// (ADR 2). JWTs are not stored, so it cannot check that the token exists.
func (r *Revoker) RevokeTree(ctx context.Context, v *state.View, tenant, id string) (Revoked, error) {
	if done, isIDToken, err := r.revokeIDToken(ctx, v, tenant, id, 0); isIDToken || err != nil {
		return done, err
	}
	if err := (&Target{Root: id}).Check(); err != nil {
		return Revoked{}, err
	}
	return r.revokeAll(ctx, v, tenant, verify.KindToken, id, 0)
}

// maxExtensions limits how often one revocation is written. It is rewritten with a later expiry if a token
// lifetime was raised concurrently.
const maxExtensions = 4

// revokeAll revokes the tokens that match kind and target and were issued up to `before` (0 means now). The
// revocation is stored until they all expire, even if a token lifetime is raised meanwhile.
func (r *Revoker) revokeAll(ctx context.Context, v *state.View, tenant, kind, target string, before int64) (done Revoked, err error) {
	longest := r.longestOf(v, tenant, kind, target)
	stored := target
	if kind == verify.KindKeyManager {
		stored = ResidentKeyManager
	}

	for n := range maxExtensions {
		end := state.RevocationExpiry(nowUnix(r.now, v), longest)
		c := &command.Revoke{Tenant: tenant, TargetKind: kind, Target: target, IssuedBefore: before, ExpiresAt: end}
		c.ByAdmin = kind == verify.KindToken // a bare jti does not say who has issued it
		if done, err = r.proposeRevocation(withDerivedKey(ctx, n), c); err != nil {
			return Revoked{}, err
		}

		now, err := r.view(ctx, state.Stale) // includes the revocation just committed
		if err != nil {
			return Revoked{}, err
		}
		t := now.Tenant(tenant)
		longest = max(longest, state.LongestLifetime(t, nil))
		now.ClientsSince(v, tenant, func(c *state.Client) {
			if kind != verify.KindClient || c.GetId() == target {
				longest = max(longest, state.LongestLifetime(t, c))
			}
		})
		v = now

		row := v.Revocation(tenant, "", kind, stored, before)
		if row.Seq == 0 || row.ExpiresAt >= v.Clock()/1000+longest+state.RevocationGrace/2 {
			return done, nil
		}
	}
	return done, nil
}

// RevokeTargets revokes the tokens of each target in order and returns the last result. It stops at the first
// error. If ctx has an idempotency key, each revocation gets a distinct key based on it.
func (r *Revoker) RevokeTargets(ctx context.Context, v *state.View, tenant string, all []Target) (done Revoked, err error) {
	for i := range all {
		at := ctx
		if idem, ok := command.KeyFrom(ctx); ok && i > 0 {
			sum := sha256.Sum256(fmt.Appendf(idem.Key[:], "%d", i))
			at = command.WithKey(ctx, command.Key(sum[:len(idem.Key)]), idem.Body)
		}
		if done, err = r.RevokeTarget(at, v, tenant, &all[i]); err != nil {
			return Revoked{}, err
		}
	}
	return done, nil
}

// withDerivedKey returns a context with a distinct idempotency key for the n-th extra write of a request.
func withDerivedKey(ctx context.Context, n int) context.Context {
	idem, ok := command.KeyFrom(ctx)
	if !ok || n == 0 {
		return ctx
	}
	idem.Key[len(idem.Key)-1] ^= byte(n)
	return command.WithKey(ctx, idem.Key, idem.Body)
}

// TokensEnd returns the Unix time by which all tokens that the tenant has issued so far will have expired,
// allowing for clock skew.
func (r *Revoker) TokensEnd(v *state.View, tenant string) int64 {
	return state.RevocationExpiry(nowUnix(r.now, v), v.LongestTenantLifetime(tenant))
}

// longestOf returns the maximum lifetime, in seconds, of the tokens that a revocation covers. If kind is
// verify.KindClient and target is a known client ID, it uses that client's maximum. Otherwise it uses the
// tenant's maximum.
func (r *Revoker) longestOf(v *state.View, tenant, kind, target string) int64 {
	if client := v.Client(tenant, target); client != nil && kind == verify.KindClient {
		t := v.Tenant(tenant)
		return state.LongestLifetime(t, client)
	}
	return v.LongestTenantLifetime(tenant)
}

// maxTarget is the maximum length in bytes of the value that names what to revoke, such as a client ID or a
// subject. It does not apply when the value is a token.
const maxTarget = 1024

// Check returns invalid_request unless exactly one valid target is set.
func (t *Target) Check() error {
	_, _, err := t.kindAndValue()
	return err
}

// kindAndValue validates the target and returns the revocation kind and value of its only set field.
func (t *Target) kindAndValue() (kind, target string, err error) {
	count := 0
	member := ""
	wildcard := ""
	if t.All {
		wildcard = outside.AllTokens
		if t.KeyManager == ResidentKeyManager {
			wildcard = ResidentKeyManager
		}
	}

	for _, m := range [...]struct{ kind, member, value string }{
		{verify.KindToken, "token", t.Token}, {verify.KindClient, "client_id", t.ClientID}, {verify.KindSubject, "subject", t.Subject},
		{verify.KindApplication, "application", t.Application}, {verify.KindKey, "key_id", t.KeyID}, {verify.KindRoot, "root", t.Root},
		{verify.KindKeyManager, "all", wildcard},
		{verify.KindAPIKey, "api_key", t.APIKey}, {verify.KindSession, "session", t.Session},
	} {
		if m.value != "" {
			kind = m.kind
			member = m.member
			target = m.value
			count++
		}
	}

	switch {
	case count != 1:
		return "", "", oauth.InvalidRequest.With("give exactly one of token, client_id, subject, session, application, api_key, key_id, root and all, not empty")
	case !utf8.ValidString(target) || kind != verify.KindToken && len(target) > maxTarget:
		return "", "", oauth.InvalidRequest.Withf("the value must be UTF-8 of at most %d bytes", maxTarget).WithField(member)
	case t.IssuedBefore < 0:
		return "", "", oauth.InvalidRequest.With("must be seconds since 1970, or omitted").WithField("issued_before")
	}
	return kind, target, nil
}

func (r *Revoker) proposeRevocation(ctx context.Context, c *command.Revoke) (Revoked, error) {
	kind := c.GetTargetKind()
	result, err := r.propose(ctx, c)
	if err == nil && result.Reject == command.EpochChanged {
		result, err = r.propose(ctx, c) // safe to retry: the command does not depend on rows from before the restore
	}
	if err != nil {
		return Revoked{}, fmt.Errorf("revoke by %s: %w", kind, err)
	}
	if err := rejectError(result.Reject); err != nil {
		return Revoked{}, fmt.Errorf("revoke by %s: %w", kind, err)
	}
	return Revoked{Epoch: result.Epoch, Seq: result.Seq, Head: result.Head}, nil
}
