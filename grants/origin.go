package grants

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"strings"

	"github.com/keyraft/keyraft/clients"
	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/identity"
	"github.com/keyraft/keyraft/identity/saml"
	"github.com/keyraft/keyraft/internal/limit/bounded"
	"github.com/keyraft/keyraft/internal/oauth"
	"github.com/keyraft/keyraft/internal/outside"
	"github.com/keyraft/keyraft/internal/verify"
	"github.com/keyraft/keyraft/tokens"
)

// usedIssuers remembers the Raft index from which a tenant's record of a used issuer is known to exist.
type usedIssuers = bounded.Map[usedIssuer, uint64]

type usedIssuer struct {
	tenant, record string
	tenantCreated  int64  // a new tenant of the same name lacks the record
	epoch          uint64 // a restore may have lost the record
}

var errLongChain = oauth.InvalidRequest.With("the chain of token exchanges is too long; exchange an earlier token")

// recordOrigin writes into d.DerivedFrom where the new token comes from, so that ending any of it ends the token
// (ADR 2). Every grant passes here, after checkAuthorization. It returns invalid_grant if a part of the origin
// has ended since the presented grant was made.
func recordOrigin(in *Input, d *Decision) error {
	if d.Authorization == nil && d.markers == nil {
		return nil
	}

	origin, err := findOrigin(in, d)
	if err != nil {
		return err
	}
	if in.View.HasEnded(in.Tenant.GetId(), &origin, d.head) || hasWithdrawnConsent(in, d) {
		return errUserDenied.Because("the session, consent or issuer from which the grant comes has ended")
	}
	origin.Markers = append(identity.FactorMarkers(d.Subject, d.Authorization.GetFactors()), d.markers...)

	next := verify.Claims{
		Subject: d.Subject, ClientID: in.Client.GetId(), Application: in.Client.GetApplication(),
		Grant: d.Grant, Root: d.Root, RootClient: d.RootClient,
	}
	for _, parent := range d.parents {
		next.InheritTargets(parent)
		inheritUnnamedSecret(in.View, &next, parent)
	}
	next.DerivedFrom = slices.DeleteFunc(next.DerivedFrom, identity.NamesFactor) // an actor's factors prove nothing for the subject
	for _, client := range d.outsideClients {
		next.AddTarget(verify.KindClient, client)
	}
	if x := d.outsideActor; x != nil {
		addPerson(in.View, &next, x.localSubject(), x.user)
	}
	for kind, target := range origin.Targets {
		next.AddTarget(kind, target)
	}

	if len(next.DerivedFrom) > verify.MaxDerivedFrom {
		return errLongChain
	}
	d.DerivedFrom = next.DerivedFrom
	return takeLoginClaims(in, d)
}

// hasWithdrawnConsent goes by the user's ID. The withdrawal cannot name a pairwise subject that has had no token yet.
func hasWithdrawnConsent(in *Input, d *Decision) bool {
	if d.user == nil || d.Subject == d.user.GetId() {
		return false
	}
	return in.View.HasEnded(in.Tenant.GetId(), &state.Origin{Consent: state.ConsentMarker(d.user.GetId(), in.Client.GetId())}, d.head)
}

// addPerson makes the token c end with somebody who is not its subject. user is nil if she has no account here.
func addPerson(v *state.View, c *verify.Claims, subject string, user *state.User) {
	c.AddTarget(verify.KindSubject, subject)
	if user.HasIdentitySource() {
		c.AddTarget(state.MarkerKind, state.ProviderMarker(v.IdentitySourceOf(user)))
	}
}

// findOrigin returns the parts of a token's origin that belong to its local user, if it has one.
func findOrigin(in *Input, d *Decision) (origin state.Origin, err error) {
	a := d.Authorization
	if d.user == nil {
		return origin, nil
	}
	origin.Store = in.View.IdentitySourceOf(d.user)
	origin.Provider = a.GetProvider()
	if origin.Login = a.GetProviderLogin(); origin.Login != "" { // its revocation lasts only as long as access tokens
		if d.login, err = in.View.ProviderLogin(in.Tenant.GetId(), a.GetUser(), origin.Login); d.login == nil {
			return origin, cmp.Or[error](err, errUserDenied.Because("the identity provider has ended the login"))
		}
	}
	if !d.outlivesSession(in.Client) {
		origin.Session = a.GetSession()
	}
	// Even if the client needs no consent, a user who withdraws hers expects its access to end.
	origin.Consent = state.ConsentMarker(d.Subject, in.Client.GetId())
	return origin, nil
}

// markOutsiders adds the markers of the other issuers' tokens in the request, whether they are its grant or
// authenticate its client. Revoking such a token, its client, its subject or its issuer then revokes the new
// token too. It returns command.Stale if the request must be decided again.
func (p *Pipeline) markOutsiders(ctx context.Context, in *Input, d *Decision, grant oauth.GrantType) error {
	code := oauth.InvalidGrant
	if grant == oauth.GrantTokenExchange {
		code = oauth.InvalidRequest
	}
	for _, x := range in.assertions {
		if err := x.checkNotEnded(p.cfg.ReadExternal, in, code); err != nil {
			return err
		}
	}

	presented := in.assertions
	if w := in.workload; w != nil { // VerifyWorkload has checked it
		presented = append(slices.Clip(presented), assertionOf(w))
		d.Until = d.limitExpiry(w.Expires) // the revocation of an issuer lasts only as long as its tokens
	}
	if len(presented) == 0 {
		return nil
	}

	var unknown []string // the issuers whose markers the state machine revokes only if it is told of them
	for _, x := range presented {
		issuer, markers := x.issuer.GetIssuer(), p.buildMarkers(in, x)
		if err := p.noteOutsideClient(in, x, d, code); err != nil {
			return err
		}
		d.markers = append(d.markers, markers...)
		if !in.View.HasTrustedIssuer(in.Tenant.GetId(), issuer) {
			unknown = append(unknown, issuer)
		}
	}
	return p.recordUsedIssuers(ctx, in, slices.Compact(unknown))
}

// assertionOf returns the assertion with which a client has authenticated.
func assertionOf(w *clients.Workload) *assertion {
	x := &assertion{
		issuer: w.Issuer, claims: w.Claims, fields: w.Fields, introspected: w.Introspected, issuedAt: w.Claims.IssuedAt, expires: w.Expires,
	}
	name := oauth.FindClaim(w.Fields, cmp.Or(w.Issuer.GetSubjectClaim(), "sub"))
	if json.Unmarshal(name, &x.subject) == nil && x.subject == w.Client.GetId() {
		x.client = x.subject
	}
	return x
}

// buildMarkers returns the markers for a third party's token. They name its own issuer, which no change of a key manager moves.
func (p *Pipeline) buildMarkers(in *Input, x *assertion) (markers []string) {
	issuer := x.issuer.GetIssuer()
	markers = []string{state.IssuerMarker(x.issuer.RecordName())}
	if x.user == nil && x.client == "" {
		markers = append(markers, x.nameMarkers(in.View)...)
	}
	if x.claims == nil { // a SAML assertion
		return markers
	}
	read := verify.Claims{JTI: x.claims.TokenID()} // only a key manager has revocations of clients and subjects
	if m := in.View.KeyManagerOf(in.Tenant.GetId(), issuer); m != nil && p.cfg.ReadExternal != nil {
		read = x.readBy(p.cfg.ReadExternal, m)
	}
	verify.ForEachTarget(&read, func(kind, target string) bool {
		switch kind {
		case verify.KindToken, verify.KindClient, verify.KindSubject, verify.KindSession:
			markers = append(markers, state.SourceMarker(issuer, kind, target))
		case verify.KindKeyManager:
			if target == outside.AllTokens {
				markers = append(markers, state.SourceMarker(issuer, kind, target))
			}
		}
		return true
	})
	return markers
}

// nameMarkers returns the markers by which the stop of a person finds a token that does not name her account.
func (x *assertion) nameMarkers(v *state.View) []string {
	issuer := x.issuer.GetIssuer()
	markers := []string{state.AssertedName{Issuer: issuer, Value: x.subject}.Marker(), state.AssertedName{Value: x.subject}.Marker()}
	for _, claim := range v.SubjectClaims(x.issuer.GetTenant(), issuer) {
		var name string
		if json.Unmarshal(oauth.FindClaim(x.fields, claim), &name) == nil && name != x.subject {
			markers = append(markers, state.AssertedName{Value: name}.Marker())
		}
	}
	return markers
}

// localSubject returns the name under which the tenant revokes the assertion's subject.
func (x *assertion) localSubject() string { return cmp.Or(x.user.GetId(), x.sub) }

// checkOutsideIssuer refuses an issuer that is a tenant of this cluster. Of all that a tenant signs, only an ID-JAG
// takes its origin along to another one. Anything else would yield tokens even after it was revoked.
func checkOutsideIssuer(v *state.View, issuer string, code oauth.Code) error {
	if id, isOwn := tokens.TenantOf(v, issuer); isOwn && v.HasTenant(id) {
		return code.With("its issuer is a tenant of this cluster; ask that tenant for an ID-JAG instead")
	}
	return nil
}

// checkNotEnded refuses, with code, a third party's token that was stopped, or whose application is suspended. It reads
// only the view and the tenant of in.
func (x *assertion) checkNotEnded(readClaims claimsReader, in *Input, code oauth.Code) error {
	if isStopped(in, x, x.issuer.GetIssuer()) {
		return code.With("the presented token, or its subject, was stopped; get a new token from its issuer")
	}
	if x.claims == nil || x.isIDJAG() { // neither belongs to another server's client
		return nil
	}
	_, _, err := findForeignKeys(readClaims, in, x, code)
	return err
}

// isStopped reports whether an administrator has stopped the tree of a third party's token, or has stopped its
// subject after it was issued. Without this check, an agent could simply exchange the token again.
func isStopped(in *Input, x *assertion, issuer string) bool {
	// A token without iat may be as old as its issuer's longest lifetime.
	issuedAt := cmp.Or(x.issuedAt, x.expires-firstPositive(x.issuer.GetMaxLife(), state.DefaultAssertionLifetime)-assertionSkew)
	isRevoked := func(marker string) bool { return isStoppedAt(in, marker, issuedAt) }
	isIssuerStopped := func(name string) bool {
		_, inAllTenants := in.View.IsRevoked(state.GlobalTenant, "", state.MarkerKind, state.StopGlobalIssuerMarker(name), 0, issuedAt)
		return inAllTenants || isRevoked(state.StopIssuerMarker(name))
	}

	var hasManager bool // whose revocations count in place of its issuer's stops
	if x.claims != nil {
		hasManager = in.View.KeyManagerOf(in.Tenant.GetId(), x.claims.Issuer) != nil
	}
	issuerStopped := !hasManager && isIssuerStopped(issuer) ||
		tokens.WasOwnIssuer(in.View, strings.TrimSuffix(issuer, saml.MetadataPath), issuedAt)

	oldest := cmp.Or(x.issuedAt, x.expires-state.MaxAssertionLifetime-assertionSkew) // the issuer's limit may have been higher
	oldest = x.dateOfLogin(oldest)
	personStopped := isStoppedAt(in, state.StopMarker(x.localSubject()), oldest) ||
		x.hasStoppedName(in, state.AssertedName.StopMarker, oldest)

	return issuerStopped || personStopped || isRevoked(state.StopAllMarker) ||
		x.claims != nil && isRevoked(state.SourceMarker(issuer, verify.KindToken, x.claims.TokenID()))
}

// dateOfLogin returns the assertion's AuthnInstant or auth_time if that is before issuedAt. What ends a person's access also ends her
// logins, from which another server may go on issuing. Both are Unix seconds.
func (x *assertion) dateOfLogin(issuedAt int64) int64 {
	loginAt := cmp.Or(x.samlLoginAt, verify.DateOf(x.fields["auth_time"]))
	return (&verify.Claims{IssuedAt: issuedAt, LoginAt: loginAt}).DateFor(verify.KindSubject)
}

// isStoppedAt reports whether the stop with this marker covers an assertion from issuedAt, in Unix seconds.
func isStoppedAt(in *Input, marker string, issuedAt int64) bool {
	_, revoked := in.View.IsRevoked(in.Tenant.GetId(), "", state.MarkerKind, marker, 0, issuedAt)
	return revoked
}

// hasStoppedName reports whether the assertion names a stopped person, as its subject or in the claim that was that at the stop.
func (x *assertion) hasStoppedName(in *Input, marker func(state.AssertedName) string, issuedAt int64) bool {
	if x.client != "" || !isStoppedAt(in, marker(state.AssertedName{}), issuedAt) {
		return false
	}
	isStoppedName := func(claim, value string) bool {
		return value != "" && slices.ContainsFunc([]string{"", x.issuer.GetIssuer()}, func(issuer string) bool {
			return isStoppedAt(in, marker(state.AssertedName{Issuer: issuer, Claim: claim, Value: value}), issuedAt)
		})
	}
	return isStoppedName("", x.subject) || containsText(x.fields, "", isStoppedName)
}

// containsText reports whether matches holds for a string in these claims, or in the objects among them.
func containsText(claims map[string]json.RawMessage, prefix string, matches func(path, value string) bool) bool {
	for name, raw := range claims {
		var text string
		if json.Unmarshal(raw, &text) == nil && matches(prefix+name, text) {
			return true
		}
		var inner map[string]json.RawMessage
		if json.Unmarshal(raw, &inner) == nil && containsText(inner, prefix+name+".", matches) {
			return true
		}
	}
	return false
}

// recordUsedIssuers tells the state machine that the tenant exchanges tokens of these issuers. Each node writes
// about once a month for each issuer.
//
// A revocation that is applied before the record revokes no markers. The request must therefore be decided on a
// view that includes the record, and so shows such a revocation. Otherwise the error is command.Stale.
func (p *Pipeline) recordUsedIssuers(ctx context.Context, in *Input, issuers []string) error {
	var needed uint64
	for _, issuer := range issuers {
		id, expires := state.UsedIssuerRecord(issuer, p.nowUnix(in.View))
		key := usedIssuer{in.Tenant.GetId(), id, in.Tenant.GetCreatedAt(), in.View.Epoch()}
		index, known := p.used.Load(key)
		if !known && in.inOutage { // revocations wait anyway, and the record will make them cover the token
			var err error
			if known, err = in.View.IsConsumed(key.tenant, state.UsedIssuerKind, id); err != nil {
				return err
			}
		}

		if !known {
			result, err := p.cfg.Propose(ctx, &command.Consume{Tenant: key.tenant, ValueKind: state.UsedIssuerKind, Id: id, ExpiresAt: expires})
			if err != nil {
				return fmt.Errorf("note an issuer whose tokens are exchanged: %w", err)
			}
			if err := result.Err(); err != nil && result.Reject != command.AlreadyUsed {
				return fmt.Errorf("note an issuer whose tokens are exchanged: %w", err)
			}
			index, _ = p.used.LoadOrStore(key, result.Index)
		}
		needed = max(needed, index)
	}

	if in.View.Index() < needed {
		return command.Stale
	}
	return nil
}

// IssuerOf returns the identifier under which a tenant trusts the issuer of a third party's JWT.
func IssuerOf(c *verify.Claims) string { return issuerOf(c) }
