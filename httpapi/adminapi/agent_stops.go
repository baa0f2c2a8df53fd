package adminapi

import (
	"context"
	"slices"
	"strings"
	"time"

	"github.com/valyala/fasthttp"

	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/grants"
	"github.com/keyraft/keyraft/httpapi"
	"github.com/keyraft/keyraft/identity"
	"github.com/keyraft/keyraft/internal/pasted"
	"github.com/keyraft/keyraft/internal/verify"
	"github.com/keyraft/keyraft/tokens"
)

// runStop runs a stop, and answers as POST /admin/v1/revocations does.
func (a *api) runStop(r *request, stop func(ctx context.Context) (tokens.Revoked, error)) error {
	timeout, err := r.receiptTimeout()
	if err != nil {
		return err
	}
	start := time.Now()
	ctx, cancel := context.WithDeadline(r.ctx, r.Time().Add(a.WriteTimeout)) // leave the remaining time for the receipt
	defer cancel()
	done, err := stop(ctx)
	if err != nil {
		return err
	}
	return a.writeReceipt(r, revokeResponse{Revoked: done}, start, timeout)
}

// commitStop proposes a command that revokes tokens, and returns the position of its last event.
func (a *api) commitStop(ctx context.Context, c command.Command) (tokens.Revoked, error) {
	result, err := a.Propose(ctx, c)
	done := tokens.Revoked{Epoch: result.Epoch, Seq: result.Seq, Head: result.Head}
	if err != nil {
		return done, err
	}
	return done, result.Err()
}

// stopAgent handles POST /admin/v1/agents/{id}/stop.
func (a *api) stopAgent(r *request) error {
	c, err := r.pathAgent()
	if err != nil {
		return err
	}
	return a.runStop(r, func(ctx context.Context) (tokens.Revoked, error) {
		return a.commitStop(ctx, &command.StopAgent{Tenant: r.tenant, Id: c.GetId()})
	})
}

// stopUserOrTree handles POST /admin/v1/stops. It stops everything that a person started, or a tree of tokens.
func (a *api) stopUserOrTree(r *request) error {
	var in struct {
		User  string `json:"user"`
		Root  string `json:"root"`
		Token string `json:"token"`
	}
	if err := httpapi.DecodeJSON(r.RequestCtx, &in); err != nil {
		return err
	}
	if targets := slices.DeleteFunc([]string{in.User, in.Root, in.Token}, func(s string) bool { return s == "" }); len(targets) != 1 {
		return invalidField("", "give exactly one of user, root and token, not empty")
	}
	return a.runStop(r, func(ctx context.Context) (tokens.Revoked, error) {
		switch {
		case in.User != "":
			return a.stopUser(ctx, r, in.User)
		case in.Root != "":
			return a.Revoker.RevokeTree(ctx, r.view, r.tenant, in.Root)
		}
		return a.stopTreeOf(ctx, r, pasted.Token(in.Token))
	})
}

// stopTreeOf revokes a token of any issuer, and all that were exchanged from it.
func (a *api) stopTreeOf(ctx context.Context, r *request, token string) (tokens.Revoked, error) {
	t, err := verify.Parse(token)
	if err != nil || !t.Claims.IsIDJAG() && a.Introspector.IsOwnIssuer(r.view, t.Claims.Issuer) {
		return a.Revoker.RevokeTarget(ctx, r.view, r.tenant, &tokens.Target{Token: token})
	}

	// An ID-JAG is a third party's token even if another tenant of this cluster issued it.
	if issuer, _ := tokens.TenantOf(r.view, t.Claims.Issuer); issuer != r.tenant {
		return a.stopExternalTree(ctx, r, token, &t.Claims)
	}
	isTenant := func(audience string) bool { return a.Introspector.IsOwnIssuer(r.view, audience) }
	if !slices.ContainsFunc(t.Claims.Audience, isTenant) {
		return tokens.Revoked{}, invalidField("token", "nothing was stopped: this ID-JAG is for a server outside the cluster, so only that server can end it")
	}
	return a.Revoker.RevokeTree(ctx, r.view, r.tenant, t.Claims.JTI)
}

var errNoPerson = httpapi.NewProblem(fasthttp.StatusNotFound, "not_found", "user",
	"nothing was stopped: the tenant has no user with this id or name, and issued no tokens to such a subject of another issuer")

// findPerson returns the user with the given ID, name or verified address, or nil. It returns an error if several
// users have the address, because stopping only one of them would look like a success.
func (r *request) findPerson(name string) (*state.User, error) {
	if user, err := r.findUser(name); user != nil || err != nil {
		return user, err
	}
	users, err := identity.UsersByAddress(r.view, r.tenant, name, 2)
	switch {
	case err != nil || len(users) == 0:
		return nil, err
	case len(users) > 1:
		return nil, invalidField("user", "nothing was stopped: several users have this address; give the id or name of one")
	}
	return users[0], nil
}

// stopUser stops the agents of a person, and revokes the person's tokens and sessions. name is a user's ID, name
// or verified address, or the subject of a person who has an account only at another issuer.
func (a *api) stopUser(ctx context.Context, r *request, name string) (tokens.Revoked, error) {
	user, err := r.findPerson(name)
	if user == nil && err == nil {
		atProvider := new(resolvedTarget)
		err = a.addAccountsOf(r, atProvider, new(tokens.Target), name)
		user = atProvider.user
	}
	if err != nil {
		return tokens.Revoked{}, err
	}

	c := &command.StopUserAgents{Tenant: r.tenant, User: user.GetId(), RevokeUntil: a.Revoker.TokensEnd(r.view, r.tenant)}
	if user == nil {
		c.User = name
		known, err := tokens.IsKnownExternalSubject(r.view, r.tenant, name)
		if err != nil {
			return tokens.Revoked{}, err
		}
		if !known {
			return tokens.Revoked{}, errNoPerson
		}
		return a.commitStop(ctx, c)
	}

	linked, err := a.Federation.LinkedSubjects(r.view, user)
	if err != nil {
		return tokens.Revoked{}, err
	}
	names := namesOfPerson(user, name)
	c.Names = slices.Compact(slices.Sorted(slices.Values(slices.Concat(linked, names))))
	if c.Subjects, err = findExternalSubjects(r, linked, names); err != nil {
		return tokens.Revoked{}, err
	}

	done, err := a.commitStop(ctx, c)
	if err != nil {
		return done, err
	}
	return done, a.Users.NotifyEndedSessions(ctx, user)
}

// namesOfPerson returns a user's name and verified address. typed is the administrator's spelling, because issuers differ in
// the case of letters.
func namesOfPerson(user *state.User, typed string) []string {
	names := []string{user.GetUsername(), typed}
	// A directory or a provider could give its users any address.
	if address := identity.VerifiedEmail(user); address != "" && user.GetStore() == "" {
		names = append(names, address, strings.ToLower(address))
	}
	return names
}

// findExternalSubjects returns the subjects under which a user may have tokens from other issuers. They are
// the subjects of her linked accounts, and those of her names that an issuer has asserted.
func findExternalSubjects(r *request, linked, names []string) ([]string, error) {
	candidates := slices.Clone(linked)
	for _, name := range names {
		asserted, err := tokens.IsKnownExternalSubject(r.view, r.tenant, name)
		if err != nil {
			return nil, err
		}
		if asserted {
			candidates = append(candidates, name)
		}
	}

	for _, name := range slices.Concat(candidates, names) { // a name that belongs to one issuer is qualified at the others
		for _, issuer := range r.view.OutsideIssuers(r.tenant) {
			qualified := r.view.QualifiedSubject(r.tenant, issuer, name)
			owner, err := r.view.IssuerOfSubject(r.tenant, qualified)
			if err != nil {
				return nil, err
			}
			if owner != "" {
				candidates = append(candidates, qualified)
			}
		}
	}

	var subjects []string
	for _, subject := range candidates {
		// A provider chooses these values. It must not be able to name another user, or a client.
		user, err := r.view.UserBySubject(r.tenant, subject)
		if err != nil {
			return nil, err
		}
		if user == nil && r.view.Client(r.tenant, subject) == nil && !slices.Contains(subjects, subject) {
			subjects = append(subjects, subject)
		}
	}
	return subjects, nil
}

// stopExternalTree revokes the tokens that were exchanged from a third party's JWT, and prevents further
// exchanges of it. If the JWT belongs to a key manager, the tenant's gateways refuse it too.
func (a *api) stopExternalTree(ctx context.Context, r *request, token string, claims *verify.Claims) (tokens.Revoked, error) {
	issuer := grants.IssuerOf(claims)
	m := r.view.KeyManagerOf(r.tenant, issuer)
	if m == nil && !r.view.HasTrustedIssuer(r.tenant, issuer) {
		return tokens.Revoked{}, invalidField("token", "its issuer is neither a key manager nor a trusted issuer of this tenant, so there is nothing to stop")
	}
	c := &command.Revoke{Tenant: r.tenant, ExpiresAt: tokenExpiry(token, a.Now())}
	if m != nil { // the state machine also revokes the marker
		c.KeyManager = m.GetName()
		c.TargetKind = verify.KindToken
		c.Target = claims.TokenID()
		c.ByAdmin = true
		c.OnlyHere = true
	} else {
		c.TargetKind = state.MarkerKind
		c.Target = state.SourceMarker(issuer, verify.KindToken, claims.TokenID())
	}
	return a.commitStop(ctx, c)
}
