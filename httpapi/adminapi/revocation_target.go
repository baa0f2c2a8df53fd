package adminapi

import (
	"strings"

	"github.com/valyala/fasthttp"

	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/httpapi"
	"github.com/keyraft/keyraft/identity"
	"github.com/keyraft/keyraft/internal/match"
	"github.com/keyraft/keyraft/internal/oauth"
	"github.com/keyraft/keyraft/internal/verify"
	"github.com/keyraft/keyraft/tenants/authz"
	"github.com/keyraft/keyraft/tokens"
)

// maxClientScan limits how many of a tenant's clients are scanned when an application is revoked. The scan
// finds the clients that carry the application's ID. It runs only if no application record has that ID.
const maxClientScan = 100_000

// resolvedTarget holds the user, clients and individual revocations that a revocation target refers to.
type resolvedTarget struct {
	targets   []tokens.Target // to be revoked, in order
	user      *state.User     // nil: none
	isByName  bool            // the subject is the name of user
	session   *state.Session
	clients   []string
	elsewhere []state.ExternalRevocation // at other key managers
	people    []person                   // the user at other key managers
	subjects  int                        // number of sub values that tokens may use for the user, client or external subject
	warnings  []string
}

// resolveTarget looks up the user, client, application or key that a revocation targets. An unknown target is
// probably a typo and returns 404. A deleted target is still found while its tokens may be valid. With force,
// an unknown subject is accepted.
func (a *api) resolveTarget(r *request, t *tokens.Target, force bool) (*resolvedTarget, error) {
	n := &resolvedTarget{targets: []tokens.Target{*t}}
	switch {
	case r.namesAPIKey(t):
		err := r.findAPIKey(t)
		return &resolvedTarget{targets: []tokens.Target{*t}}, err
	case t.KeyID != "":
		if err := authz.CheckEffectsIn(r.ctx, r.tenant, authz.SigningKeys); err != nil {
			return nil, err
		}
		if r.view.SigningKey(r.tenant, t.KeyID) == nil {
			return nil, httpapi.NewProblem(fasthttp.StatusNotFound, "not_found", "key_id", "the tenant has no such signing key")
		}
	case t.ClientID != "":
		if r.view.Client(r.tenant, t.ClientID) == nil && !r.revokedBefore(verify.KindClient, t.ClientID) {
			return nil, httpapi.NewProblem(fasthttp.StatusNotFound, "not_found", "client_id", "the tenant has no such client, so nothing was revoked")
		}
		descendants, err := r.view.DescendantIDs(r.tenant, t.ClientID)
		n.clients = append([]string{t.ClientID}, descendants...)
		return n, err
	case t.Application != "":
		return n, a.findApplication(r, n, t)
	case t.Subject != "":
		subject, err := r.view.SubjectInTokens(r.tenant, t.Subject)
		switch {
		case err != nil:
		case subject != t.Subject:
			n.targets[0].Subject = subject
			n.subjects = 1
			err = a.addAccountsOf(r, n, t, t.Subject)
		default:
			err = a.findSubject(r, n, t, force)
		}
		if err != nil || t.KeyManager != "" {
			return n, err
		}
		n.people, err = r.findAccountsElsewhere(n.user)
		return n, err
	case t.Session != "":
		return n, r.findSession(n, t)
	case t.All && t.KeyManager == "":
		n.elsewhere = r.view.ExternalRevocations(&state.Principal{Tenant: r.tenant, Kind: verify.KindKeyManager, ByAdmin: true})
	}
	return n, nil
}

// findSession adds the session t.Session and its clients to n. An ended session is still found while its tokens
// may be valid.
func (r *request) findSession(n *resolvedTarget, t *tokens.Target) (err error) {
	if t.IssuedBefore != 0 {
		return invalidField("issued_before", "a session can only be ended completely; give no time")
	}
	n.session, err = r.view.Session(r.tenant, t.Session)
	switch {
	case err != nil:
	case n.session != nil:
		n.clients, err = r.view.ClientsOfSession(r.tenant, t.Session, "", maxRevokeScan)
	case !r.revokedBefore(verify.KindSession, t.Session):
		err = httpapi.NewProblem(fasthttp.StatusNotFound, "not_found", "session", "the tenant has no such session, so nothing was revoked; if it has expired, revoke its subject")
	}
	return err
}

// revokedBefore reports whether a revocation is already stored for the target, such as a client or user.
// Callers use it to recognize a deleted target whose tokens may not have expired yet.
func (r *request) revokedBefore(kind, target string) bool {
	return r.view.Revocation(r.tenant, "", kind, target, 0).Seq != 0
}

// findSubject looks up whom a revocation of t.Subject affects, and adds the matches to n. A match is a user
// (by ID, pairwise subject or username), a client, or a subject of a trusted issuer or an identity provider.
// An unknown subject
// causes a 404 error, unless force is true or the subject was revoked before.
func (a *api) findSubject(r *request, n *resolvedTarget, t *tokens.Target, force bool) error {
	user, err := r.view.UserBySubject(r.tenant, t.Subject)
	byName := user == nil && err == nil
	if byName && !r.caller.IsRevoker() { // its subjects are another server's, and match a name here only by chance
		if key, parseErr := identity.FoldName(t.Subject); parseErr == nil {
			user, err = r.view.UserByName(r.tenant, key)
		}
	}
	if err != nil {
		return err
	}

	if user != nil {
		pairwise, err := r.view.PairwiseSubjects(r.tenant, user.GetId())
		if err != nil {
			return err
		}
		n.user, n.isByName = user, byName
		n.subjects = 1 + len(pairwise)
		if byName {
			n.targets[0].Subject = user.GetId()
		}
		if !byName {
			return nil
		}
	}

	client := r.view.Client(r.tenant, t.Subject) != nil
	if client {
		n.clients = []string{t.Subject}
		n.subjects++
	}
	vouched, err := tokens.IsKnownExternalSubject(r.view, r.tenant, t.Subject)
	if err != nil {
		return err
	}
	if vouched {
		n.subjects++
	}

	if user == nil && !client {
		if err := a.addAccountsOf(r, n, t, t.Subject); err != nil {
			return err
		}
	}

	switch literal := client || vouched || force || r.revokedBefore(verify.KindSubject, t.Subject); {
	case literal && user != nil: // the username is also the subject of a different principal
		n.targets = append(n.targets, *t)
	case !literal && user == nil && n.user != nil: // only her provider calls her that
		n.targets = n.targets[1:]
	case !literal && n.user == nil:
		return a.expectNewcomer(r, n, t.Subject)
	}
	return nil
}

// unknownSubject says where else the subject may be. Forcing the revocation would reach no token of another key manager.
func (a *api) unknownSubject(r *request, subject string) error {
	var others []string
	for _, m := range r.view.KeyManagers(r.tenant) {
		if m.GetName() != match.Resident {
			others = append(others, m.GetName())
		}
	}

	advice := oauth.Textf("to revoke it anyway, use the option force")
	if len(others) > 0 {
		advice = oauth.Textf("it may be a user of another key manager; to revoke it there, use the option key_manager %.300s; "+
			"to revoke only Keyraft's own tokens anyway, use the option force", strings.Join(others, " or "))
	}
	return httpapi.NewProblem(fasthttp.StatusNotFound, "not_found", "subject",
		"nothing was revoked: the tenant has no user with this id or name, no such client, no such subject at an identity provider, "+
			"and issued no tokens to such a subject of a trusted issuer%s; %s", a.suggestUsers(r, subject), advice)
}

// findApplication adds the client IDs of the application t.Application to n.clients. If the application has
// no stored record, it searches for clients that name the application. It then also adds each of those
// clients to n.targets, so that they are revoked individually.
func (a *api) findApplication(r *request, n *resolvedTarget, t *tokens.Target) error {
	owner := r.tenant
	app, err := r.view.Application(owner, t.Application)
	if err != nil {
		return err
	}
	if app == nil {
		if owner, err = r.sharingTenant(t.Application); err != nil {
			return err
		}
	}

	if owner != "" {
		keys, err := r.view.ApplicationKeys(owner, t.Application)
		for _, k := range keys {
			if r.view.Client(r.tenant, k.GetConsumerKey()) != nil && k.GetKeyManagerId() == 0 {
				n.clients = append(n.clients, k.GetConsumerKey())
			}
		}
		n.elsewhere = r.view.ExternalRevocations(state.PrincipalOf(r.tenant, keys))
		return err
	}

	for after, looked := "", 0; looked < maxClientScan; {
		page := r.view.ListClients(r.tenant, after, 1000)
		for _, c := range page {
			if c.GetApplication() == t.Application {
				n.clients = append(n.clients, c.GetId())
				n.targets = append(n.targets, tokens.Target{ClientID: c.GetId(), IssuedBefore: t.IssuedBefore})
			}
		}
		if len(page) < 1000 {
			break
		}
		looked, after = looked+len(page), page[len(page)-1].GetId()
	}

	deleted, err := r.view.BinEntry(r.tenant, state.BinApplication, t.Application) // its API keys could come back with it
	if err != nil {
		return err
	}
	if len(n.clients) == 0 && deleted == nil && !r.revokedBefore(verify.KindApplication, t.Application) {
		return httpapi.NewProblem(fasthttp.StatusNotFound, "not_found", "application", "the tenant has no such application, and no client of one, so nothing was revoked")
	}
	return nil
}

// sharingTenant returns the tenant that shares the application id with the request's tenant, or "" if there
// is none.
func (r *request) sharingTenant(id string) (string, error) {
	for after := ""; ; {
		page, err := r.view.SharedWith(r.tenant, after, 1000)
		if err != nil || len(page) == 0 {
			return "", err
		}
		for _, item := range page {
			if item.ID == id {
				return item.Owner, nil
			}
		}
		after = page[len(page)-1].String()
	}
}
