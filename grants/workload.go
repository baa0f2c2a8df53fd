package grants

import (
	"context"
	"errors"
	"slices"
	"strings"

	"github.com/keyraft/keyraft/clients"
	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/identity/issuers"
	"github.com/keyraft/keyraft/internal/oauth"
	"github.com/keyraft/keyraft/internal/refusals"
	"github.com/keyraft/keyraft/internal/verify"
)

// A trusted issuer's record can say which client its tokens belong to. Such a token needs no client credentials
// beside it, and a JWT can also authenticate that client (ADR 34).

// assertionGrant is a grant for which client authentication is optional (RFC 7521 §4.1, RFC 8693 §2.1).
type assertionGrant interface {
	// verifyWithoutClient validates the request's assertion as far as no client is involved. It may return nil
	// without an error if no client could be derived from the assertion.
	verifyWithoutClient(ctx context.Context, v *state.View, tenant string, form Form) (*assertion, error)
}

var errNoClient = oauth.InvalidClient.With("the request names no client; authenticate a client, or ask the tenant's administrator to trust the assertion's issuer and to set its client_id")

// errNeedsClient is errNoClient for a token that no trusted issuer could assign to a client.
var errNeedsClient = oauth.InvalidClient.With("the request names no client; authenticate one")

// findClientOfAssertion identifies the client from a grant's assertion after client authentication has failed
// with authErr. On success it sets x.auth and returns nil. It returns authErr if the request has client
// credentials or the grant type takes no assertion. For grants with assertions, v must be linearizable.
func findClientOfAssertion(ctx context.Context, v *state.View, grant Grant, req *Request, x *tokenRequest, authErr error) error {
	g, ok := grant.(assertionGrant)
	r := &req.Credentials
	if !ok || r.HasCredential() || !errors.Is(authErr, oauth.InvalidClient) {
		return authErr
	}
	if t := v.Tenant(r.Tenant); t == nil || t.GetDisabled() {
		return authErr
	}

	verified, err := g.verifyWithoutClient(ctx, v, r.Tenant, req.Form)
	namesNone := verified == nil && err == nil || errors.Is(err, errNeedsClient)
	switch {
	case r.ID != "" && namesNone:
		return authErr
	case err != nil:
		return err
	case verified == nil:
		return errNoClient
	}

	client, err := verified.findOwner(v, r.ID)
	if err != nil {
		return err
	}
	if client == nil && r.ID == "" {
		client = findOnlyPublicClient(v, verified.issuer)
	}
	if client == nil {
		return errNotOwned
	}

	x.auth = clients.Authenticated{Client: client, View: v}
	x.withoutClient = true
	x.namedBy = verified
	refusals.NotesOf(ctx).Client = client.GetId()
	return nil
}

// verifyIfClientNamed validates a JWT assertion from a request that identifies no client. It does so only if
// the JWT's issuer is trusted and its settings say which client to use. For any other outside issuer, it returns nil, nil.
func (a *assertions) verifyIfClientNamed(ctx context.Context, v *state.View, tenant, text string, use jwtUse) (*assertion, error) {
	if strings.Count(text, ".") != 2 { // it is missing, or of another kind
		return nil, errNeedsClient
	}
	t, err := parseJWT(text, use.code)
	if err != nil {
		return nil, err
	}
	name := issuerOf(&t.Claims)
	if name == "" {
		return nil, errNoIssuer(use.code)
	}
	if checkOutsideIssuer(v, name, use.code) != nil {
		return nil, errNeedsClient
	}
	if !slices.ContainsFunc(v.TrustedIssuersOf(tenant, name), func(i *state.TrustedIssuer) bool { return namesClient(v, i) }) {
		return nil, nil
	}
	x, err := a.verifyJWT(ctx, v, tenant, t, use)
	if err != nil {
		return nil, err
	}
	x.text = text
	return x, nil
}

// namesClient reports whether an assertion from the trusted issuer i can identify the OAuth client when the
// request names none. That requires a client ID or mapping rules on i, or that i allows only one client,
// which is public.
func namesClient(v *state.View, i *state.TrustedIssuer) bool {
	return i.GetClientId() != "" || len(i.GetClientMapping()) > 0 || findOnlyPublicClient(v, i) != nil
}

// findOnlyPublicClient returns the client that may use the trusted issuer i, if i lists exactly one client
// and that client is public. Otherwise it returns nil. A request without client_id may safely default to this
// client, because anybody can send a public client's ID.
func findOnlyPublicClient(v *state.View, i *state.TrustedIssuer) *state.Client {
	if len(i.GetClients()) != 1 {
		return nil
	}
	client := v.Client(i.GetTenant(), i.GetClients()[0])
	if client == nil || client.GetAuthMethod() != string(oauth.AuthNone) {
		return nil
	}
	return client
}

// listOwners returns the IDs of the clients that the assertion maps to. They come from the issuer's
// client_mapping rules that match the assertion's claims. If none matches, it uses the issuer's client_id
// setting, if any, unless that client has rules.
func (x *assertion) listOwners() (ids []string) {
	for _, rule := range x.issuer.GetClientMapping() {
		if clients.UnmetClaim(rule.GetBoundClaims(), x.fields) == "" {
			ids = append(ids, rule.GetClientId())
		}
	}
	if id := x.issuer.GetClientId(); ids == nil && id != "" && !x.issuer.HasRuleFor(id) {
		return []string{id}
	}
	return ids
}

// allowsClient reports whether the client with this ID may present the assertion as a grant. A trusted
// issuer's client_mapping assigns assertions to clients by their claims. A client listed there may present
// only the assertions assigned to it, so that no other workload gets a token in its name.
func (x *assertion) allowsClient(id string) bool {
	switch {
	case slices.Contains(x.listOwners(), id):
		return true
	case x.issuer.HasRuleFor(id), x.issuer.HasRuleFor(state.DeletedClientID(id)): // it may be back from a backup
		return false
	}
	return len(x.issuer.GetClients()) == 0 || slices.Contains(x.issuer.GetClients(), id)
}

// mayNameClient reports whether the assertion may have the client with this ID as its subject, and so get the
// client's own token (RFC 7521 §6.2). It may if it belongs to that client, since it could authenticate it too.
func (x *assertion) mayNameClient(v *state.View, id string) bool {
	if x.issuer.GetMapToUser() || x.isLogin || x.isIDJAG() || issuers.OpenIssuer(x.issuer) != nil {
		return false
	}
	owner, err := x.findOwner(v, id)
	return err == nil && owner != nil
}

func (x *assertion) isIDJAG() bool { return x.claims != nil && x.claims.IsIDJAG() }

// checkNotClientAssertion refuses a JWT whose iss and sub are a client's ID, unless it belongs to that client.
func (x *assertion) checkNotClientAssertion(v *state.View, code oauth.Code) error {
	id := x.claims.Subject
	if v.Client(x.issuer.GetTenant(), id) == nil || id != issuerOf(x.claims) || x.mayNameClient(v, id) {
		return nil
	}
	return code.With("it is a client authentication assertion (RFC 7523 §3); send it as client_assertion, or ask the tenant's administrator to set that client as the issuer's client_id")
}

var errNotOwned = oauth.InvalidClient.With("the token belongs to no client, or not to this client_id; ask the tenant's administrator to look at the issuer's client_id and client_mapping")

// findOwner returns the client that the trusted issuer's settings assign to a verified assertion, or nil. If
// several match, it picks the one with the ID `wanted`, or the first if wanted is empty. It fails unless an
// administrator approved the client, so that nobody gains access by registering a client with that ID (ADR
// 24).
func (x *assertion) findOwner(v *state.View, wanted string) (*state.Client, error) {
	for _, id := range x.listOwners() {
		if wanted != "" && wanted != id {
			continue
		}
		client := v.Client(x.issuer.GetTenant(), id)
		if client == nil || !client.IsApproved() {
			return nil, oauth.InvalidClient.Withf("the token belongs to the client %s, which is deleted or not approved; ask the tenant's administrator", id)
		}
		return client, nil
	}
	return nil, nil
}

// asClientAssertion holds the validation rules for a trusted issuer's JWT that authenticates a client (RFC
// 7521 §4.2).
var asClientAssertion = jwtUse{
	findIssuer: (*state.View).TrustedIssuersOf, code: oauth.InvalidClient,
	fits: func(c *verify.Claims) (verify.Kind, bool) {
		kind := c.StatedKind()
		return kind, kind == verify.Unknown || kind == verify.ClientAssertion
	},
}

// IsTrusted implements clients.WorkloadVerifier.
func (*assertions) IsTrusted(v *state.View, tenant string, t *verify.Token) bool {
	return slices.ContainsFunc(v.TrustedIssuersOf(tenant, issuerOf(&t.Claims)), func(i *state.TrustedIssuer) bool {
		return i.GetClientId() != "" || len(i.GetClientMapping()) > 0
	})
}

// VerifyWorkload authenticates a client by a JWT from a trusted issuer, such as a Kubernetes service account
// token. It returns the client that the JWT is assigned to, which must have the ID r.ID unless that is
// empty. It implements clients.WorkloadVerifier.
func (a *assertions) VerifyWorkload(ctx context.Context, v *state.View, r *clients.Request, t *verify.Token) (*clients.Workload, error) {
	const code = oauth.InvalidClient
	x, err := a.verifyJWT(ctx, v, r.Tenant, t, asClientAssertion)
	if err != nil {
		return nil, err
	}
	if err := a.askKeyManager(ctx, v, r.Tenant, r.Assertion, x, code); err != nil {
		return nil, err
	}

	switch {
	case issuers.OpenIssuer(x.issuer) != nil:
		return nil, errOpenIssuer(code)
	case x.issuer.GetMapToUser():
		return nil, code.With("its issuer's tokens stand for users (map_to_user), and a user's token authenticates no client")
	case t.Claims.Bound || x.introspected != nil && x.introspected.Bound:
		return nil, code.With("it is bound to a key (cnf), and client authentication cannot check that key; present it as a grant")
	case x.namesActors():
		return nil, code.With("it has the claim act or may_act, which client authentication would drop; present it in a token exchange")
	}

	client, err := x.findOwner(v, r.ID)
	if err != nil {
		return nil, err
	}
	if client == nil {
		return nil, errNotOwned
	}

	w := &clients.Workload{
		Client: client, Scopes: x.issuer.GetScopes(), Expires: x.expires, Issuer: x.issuer,
		Claims: x.claims, Fields: x.fields, Introspected: x.introspected,
	}
	tenant := v.Tenant(r.Tenant)
	if err := assertionOf(w).checkNotEnded(a.readClaims, &Input{View: v, Tenant: tenant}, code); err != nil {
		return nil, err
	}
	if x.use.Kind != "" {
		w.Use = &command.Consume{Tenant: r.Tenant, ValueKind: x.use.Kind, Id: x.use.ID, ExpiresAt: x.use.ExpiresAt}
	}
	return w, nil
}
