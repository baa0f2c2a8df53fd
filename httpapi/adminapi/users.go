package adminapi

import (
	"encoding/json"
	"errors"
	"strings"

	"github.com/valyala/fasthttp"

	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/httpapi"
	"github.com/keyraft/keyraft/httpapi/access"
	"github.com/keyraft/keyraft/identity"
	"github.com/keyraft/keyraft/internal/oauth"
)

const usersPath = "/admin/v1/users"

// oldHashes is the query parameter that selects users who still have a password hash imported from another
// server.
const oldHashes = "old_password_hash"

// userEndpoints returns the endpoints that manage the users in a tenant's built-in store.
func (a *api) userEndpoints() []endpoint {
	return []endpoint{
		{
			method: "POST", path: usersPath, tenanted: true, idempotent: true, maxBody: maxUserBody, joinsDryRun: true, imported: true,
			serve: a.createUser,
		},
		{
			method: "GET", path: usersPath, tenanted: true, offersStale: true,
			query:       []string{"limit", "cursor", "search", "order", "username", "locked", "unapproved", "imported", oldHashes},
			joinsDryRun: true, serve: a.listUsers,
		},
		{method: "GET", path: usersPath + "/{id}", tenanted: true, offersStale: true, cost: httpapi.Cheap, joinsDryRun: true, serve: a.getUser},
		{
			method: "PUT", path: usersPath + "/{id}", tenanted: true, idempotent: true, query: []string{confirmLockout},
			maxBody: maxUserBody, joinsDryRun: true, serve: a.putUser,
		},
		{
			method: "PATCH", path: usersPath + "/{id}", tenanted: true, idempotent: true, query: []string{confirmLockout},
			maxBody: maxUserBody, joinsDryRun: true, serve: a.patchUser,
		},
		{
			method: "DELETE", path: usersPath + "/{id}", tenanted: true, idempotent: true, query: []string{confirmLockout, purgeParam},
			joinsDryRun: true, mayNeedYes: true, serve: a.deleteUser,
		},
		{method: "POST", path: usersPath + "/{id}/password", tenanted: true, idempotent: true, serve: a.setPassword},
		{method: "POST", path: usersPath + "/{id}/links", tenanted: true, timeout: 2 * a.WriteTimeout, serve: a.linkUser},
		{method: "DELETE", path: usersPath + "/{id}/logins", tenanted: true, timeout: 3*a.WriteTimeout + signOutTimeout, serve: a.endLogins},
		{method: "DELETE", path: usersPath + "/{id}/lockout", tenanted: true, serve: a.unlockUser},
		{method: "DELETE", path: "/admin/v1/lockouts/{id}", tenanted: true, serve: a.unlockName},
	}
}

// user is the JSON form of a user in responses.
type user struct {
	ID string `json:"id"`
	identity.Profile
	HasPassword bool   `json:"has_password"`
	OldHash     bool   `json:"old_password_hash,omitempty"` // the hash was imported, and the user has not signed in since
	UserStore   string `json:"user_store,omitempty"`        // the directory or realm that the user comes from
	SCIMSource  string `json:"scim_source,omitempty"`
	// IdentityProvider is her only way in, if it has created the account, or her SCIM source names it.
	IdentityProvider string      `json:"identity_provider,omitempty"`
	ProviderSubject  string      `json:"provider_subject,omitempty"` // set if it has created the account
	IsCutOff         bool        `json:"cut_off,omitempty"`          // see state.View.IsStranded
	GivenRoles       []givenRole `json:"given_roles,omitempty"`
	// ProviderRoles are the user's roles that come only from an identity provider.
	ProviderRoles []string `json:"provider_roles,omitempty"`
	// LapsedRoles are those that her provider or directory gave at her last login, and gives no longer.
	LapsedRoles []string `json:"lapsed_roles,omitempty"`
	// Warnings describes data that applications will reject or never see.
	Warnings    []string `json:"warnings,omitempty"`
	CreatedAt   int64    `json:"created_at"` // Unix seconds, like UpdatedAt
	UpdatedAt   int64    `json:"updated_at"`
	Generation  uint64   `json:"generation"`             // the ETag
	LockedUntil int64    `json:"locked_until,omitempty"` // Unix seconds; omitted unless failed logins have locked the account
}

func (a *api) userOf(r *request, u *state.User) *user {
	store := ""
	if u.GetStore() != "" {
		store, _, _ = strings.Cut(u.GetUsername(), "/")
	}
	out := &user{
		Warnings: identity.UserWarnings(r.view, u),
		ID:       u.GetId(), Profile: *identity.ProfileOf(u), HasPassword: u.GetPassword() != "",
		OldHash: a.Users.HasOldHash(u), UserStore: store, SCIMSource: u.GetScim().GetSource(),
		CreatedAt: u.GetCreatedAt() / 1000, UpdatedAt: u.GetUpdatedAt() / 1000, Generation: u.GetGeneration(),
	}
	out.describeProviders(r.view, u)
	return out
}

func (a *api) writeUser(r *request, status int, u *state.User) error {
	r.Response.Header.Set(fasthttp.HeaderETag, entityTag(u.GetGeneration()))
	return r.writeJSON(status, a.userOf(r, u))
}

// maxLocked limits the number of locked accounts that are listed.
const maxLocked = 10_000

func (a *api) createUser(r *request) error {
	in := new(newUser)
	if err := httpapi.DecodeJSON(r.RequestCtx, in); err != nil {
		return err
	}
	user, err := a.storeNewUser(r, in)
	if err != nil {
		return nameTaken(err)
	}
	r.Response.Header.Set(fasthttp.HeaderLocation, r.tenantURLPath(usersPath+"/"+escapeID(user.GetId())))
	return a.writeUser(r, fasthttp.StatusCreated, user)
}

// nameTaken converts the rejection of a duplicate username to a 409 error. It returns other errors unchanged.
func nameTaken(err error) error {
	if errors.Is(err, command.Conflict) || errors.Is(err, command.Exists) {
		return conflictError("exists", "username", "a user with this name, or a name that looks the same, already exists; choose another")
	}
	return err
}

func (a *api) listUsers(r *request) error {
	if name := r.query.Get("username"); name != "" {
		p := page[*user]{Items: []*user{}}
		u, err := a.userByName(r, name)
		if err != nil {
			return err
		}
		if u != nil {
			p.Items = append(p.Items, a.userOf(r, u))
		}
		return r.writeJSON(fasthttp.StatusOK, p)
	}

	locked, err := r.boolParam("locked")
	if err != nil {
		return err
	}
	old, err := r.boolParam(oldHashes)
	if err != nil {
		return err
	}
	unapproved, err := r.boolParam("unapproved")
	if err != nil {
		return err
	}

	imported, err := r.boolParam("imported")
	if err != nil {
		return err
	}

	var query state.UserQuery
	list := access.Listing[*state.User]{
		Read: func(q state.Query) ([]*state.User, string, error) {
			query.Query = q
			return r.view.FindUsers(r.tenant, query)
		},
		Cursor: (*state.User).GetId,
		Lookup: func(name string) (*state.User, bool, error) {
			u, err := a.userByName(r, name)
			return u, u != nil, err
		},
	}

	label := "users"
	switch r.query.Get("order") {
	case "", "id":
	case "name":
		label = "users by name" // a cursor of one order is not valid in the other
		list.Cursor = (*state.User).GetKey
		query.InNameOrder = true
	default:
		return invalidField("order", "must be id or name")
	}

	if old {
		list.Filter = a.Users.HasOldHash
		query.Password = func(hash []byte) bool { return a.Users.HasOldHash(&state.User{Password: string(hash)}) }
	}
	if unapproved {
		list.Filter = func(u *state.User) bool { return u.AwaitsApproval() && !u.GetDisabled() }
	}
	if imported {
		other := list.Filter
		list.Filter = func(u *state.User) bool { return (other == nil || other(u)) && r.wasImported(u) }
	}
	if locked {
		all, err := a.Users.AllLocked(r.view, r.tenant, maxLocked)
		if err != nil {
			return err
		}
		list.Read = access.SliceReader(all, list.Cursor)
		list.Lookup = nil
		list.Names = func(u *state.User) []string { return []string{u.GetId(), u.GetUsername(), u.GetName(), u.GetEmail()} }
	}

	return writeListPage(a, r, label, list, func(u *state.User) *user {
		line := a.userOf(r, u)
		until, _ := a.Users.LockedUntil(r.view, r.tenant, u.GetId()) // list the user even if the lockout record is unreadable
		line.LockedUntil = until / 1000
		return line
	})
}

// userByName looks up a user by normalized username. It returns nil if there is none.
func (a *api) userByName(r *request, name string) (*state.User, error) {
	key, err := identity.FoldName(name)
	if err != nil {
		return nil, nil // what can't be a name is nobody's
	}
	return r.view.UserByName(r.tenant, key)
}

// currentUser returns the user named by the {id} path segment, or a 404 error.
func (a *api) currentUser(r *request) (*state.User, error) {
	id := httpapi.PathParam(r.RequestCtx, "id")
	u, err := r.view.User(r.tenant, id)
	if err != nil {
		return nil, err
	}
	if u == nil {
		return nil, notFound("there is no such user%s", a.suggestUsers(r, id))
	}
	return u, nil
}

// suggestUsers returns a clause with the users of providers, stores and realms who have this name there, or an empty text.
func (a *api) suggestUsers(r *request, name string) oauth.Text {
	var sources, found []string
	for _, provider := range r.view.IdentityProviders(r.tenant) {
		sources = append(sources, provider.GetName())
	}
	for _, store := range r.view.UserStores(r.tenant) {
		sources = append(sources, store.GetName())
	}
	for _, realm := range r.view.KerberosRealms(r.tenant) {
		sources = append(sources, realm.GetName())
	}

	for _, source := range sources {
		if u, _ := a.userByName(r, source+"/"+name); u != nil { // advice may be missing
			found = append(found, u.GetUsername())
		}
	}
	if len(found) == 0 {
		return oauth.Text{}
	}
	return oauth.Textf("; did you mean %s?", strings.Join(found, " or "))
}

func (a *api) getUser(r *request) error {
	u, err := a.currentUser(r)
	if err != nil {
		return err
	}
	answer := a.userOf(r, u)
	until, err := a.Users.LockedUntil(r.view, r.tenant, u.GetId())
	if err != nil {
		return err
	}
	answer.LockedUntil = until / 1000
	r.Response.Header.Set(fasthttp.HeaderETag, entityTag(u.GetGeneration()))
	return r.writeJSON(fasthttp.StatusOK, answer)
}

// dropReadOnlyOfUser removes a user's read-only fields from the JSON request body, so that a caller can send
// back the result of a GET. It fails if the caller changed such a field.
func (a *api) dropReadOnlyOfUser(r *request) error {
	u, err := a.currentUser(r)
	if err != nil {
		return err
	}
	return access.DropReadOnly(r.RequestCtx, a.userOf(r, u), identity.Profile{})
}

func (a *api) putUser(r *request) error {
	if err := a.dropReadOnlyOfUser(r); err != nil {
		return err
	}
	p := new(identity.Profile)
	if err := httpapi.DecodeJSON(r.RequestCtx, p); err != nil {
		return err
	}
	return a.changeUser(r, func(*state.User) (*identity.Profile, error) { return p, nil })
}

// patchUser applies a JSON merge patch (RFC 7396) to a user.
func (a *api) patchUser(r *request) error {
	if err := a.dropReadOnlyOfUser(r); err != nil {
		return err
	}
	patch := map[string]json.RawMessage{}
	if err := httpapi.DecodeJSON(r.RequestCtx, &patch); err != nil {
		return err
	}

	return a.changeUser(r, func(u *state.User) (*identity.Profile, error) {
		old, p := identity.ProfileOf(u), new(identity.Profile)
		if patch["claims"] == nil { // she may have chosen values at her provider that no request can hold
			p.Claims = old.Claims
			old.Claims = nil
		}
		if err := r.decodePatched(old, patch, p); err != nil {
			return nil, err
		}
		p.KeepsStatus = patch["enabled"] == nil
		// A changed email address or phone number is unverified, unless the patch says otherwise.
		if _, ok := patch["email_verified"]; !ok && p.Email != u.GetEmail() {
			p.EmailVerified = false
		}
		if _, ok := patch["phone_number_verified"]; !ok && p.PhoneNumber != u.GetPhoneNumber() {
			p.PhoneVerified = false
		}
		return p, nil
	})
}

// setPassword sets a user's password, which ends all of the user's existing logins.
func (a *api) setPassword(r *request) error {
	var in struct {
		Password   string `json:"password"`
		MustChange bool   `json:"must_change_password"` // at the next login
	}
	if err := httpapi.DecodeJSON(r.RequestCtx, &in); err != nil {
		return err
	}
	if in.Password == "" {
		return invalidField("password", "it is missing; send the new password")
	}
	return a.changeUser(r, func(u *state.User) (*identity.Profile, error) {
		p := identity.ProfileOf(u)
		p.Password = in.Password
		p.MustChange = in.MustChange
		p.KeepsStatus = true
		return p, nil
	})
}

// changeUser applies change to the user named in the path. After a concurrent update it retries, unless
// If-Match names a version.
func (a *api) changeUser(r *request, change func(*state.User) (*identity.Profile, error)) error {
	var earlier *identity.Profile
	for attempt := 1; ; attempt++ {
		u, err := a.currentUser(r)
		if err != nil {
			return err
		}
		cond, err := r.ifMatch(u.GetGeneration())
		if err != nil {
			return err
		}

		p, err := change(u)
		if err != nil {
			return err
		}
		enabled := isTrue(p.Enabled, !u.GetDisabled())
		if err := a.checkUserLockout(r, u, &state.User{Tenant: r.tenant, Roles: p.Roles, Groups: p.Groups, Disabled: !enabled}); err != nil {
			return err
		}

		p.Retries(earlier)
		earlier = p
		changed, err := a.Users.Update(r.ctx, r.view, r.tenant, u.GetId(), p, cond.Expect)
		if err == nil && (u.GetDisabled() || changed.GetDisabled()) {
			err = a.SCIM.UpdateOtherAccounts(r.ctx, changed)
		}
		switch {
		case err == nil:
			return a.writeUser(r, fasthttp.StatusOK, changed)
		case !errors.Is(err, command.Stale):
			return nameTaken(err)
		}
		if err := a.prepareRetry(r, cond, attempt, err); err != nil {
			return err
		}
	}
}

// repeatIfOvertaken calls change again after a concurrent update, unless the request has If-Match.
func (a *api) repeatIfOvertaken(r *request, change func(*request) error) error {
	cond := access.Precondition{Named: len(r.Request.Header.Peek(fasthttp.HeaderIfMatch)) > 0}
	for attempt := 1; ; attempt++ {
		err := change(r)
		if !errors.Is(err, command.Stale) {
			return httpapi.NoContentOr(r.RequestCtx, err)
		}
		if err := a.prepareRetry(r, cond, attempt, err); err != nil {
			return err
		}
	}
}

func (a *api) deleteUser(r *request) error { return a.repeatIfOvertaken(r, a.tryToDeleteUser) }

func (a *api) tryToDeleteUser(r *request) error {
	id := httpapi.PathParam(r.RequestCtx, "id")
	purges, err := r.boolParam(purgeParam)
	if err != nil {
		return err
	}

	var expect uint64 // 0 matches any generation
	u, err := a.currentUser(r)
	if err == nil {
		cond, err := r.ifMatch(u.GetGeneration())
		if err != nil {
			return err
		}
		expect = cond.NamedGeneration()
		if err := a.checkUserLockout(r, u, &state.User{Disabled: true}); err != nil {
			return err
		}
		if u.GetScim() != nil {
			if expect, err = a.deactivateEverywhere(r, u); err != nil {
				return err
			}
		}
	} else if purges {
		return a.binOf(r).Purge(r.ctx, state.BinUser, id)
	} else if !command.HasKey(r.ctx) {
		return err
	}

	if purges {
		return a.Users.Purge(r.ctx, r.view, r.tenant, id, expect)
	}
	return a.Users.Delete(r.ctx, r.view, r.tenant, id, expect) // a retry gets the stored result
}

// deactivateEverywhere disables a SCIM user and her other accounts, which nothing would find if her deletion were interrupted.
// It returns her new generation. A user who was never joined takes no account along, since she may only be its duplicate.
func (a *api) deactivateEverywhere(r *request, u *state.User) (uint64, error) {
	if subjects, err := a.Federation.LinkedSubjects(r.view, u); err != nil || len(subjects) == 0 {
		return u.GetGeneration(), err
	}
	u, err := a.Users.SetDisabledBy(command.WithoutKey(r.ctx), u, state.ByScim+u.GetId(), true)
	if err != nil {
		return 0, err
	}
	return u.GetGeneration(), a.SCIM.UpdateOtherAccounts(r.ctx, u)
}

// endLogins ends every session, refresh token and access token of a user.
func (a *api) endLogins(r *request) error {
	return a.repeatIfOvertaken(r, func(r *request) error {
		u, err := a.currentUser(r)
		if err != nil {
			return err
		}
		people, err := r.findAccountsElsewhere(u)
		if err != nil {
			return err
		}

		if err := a.Users.EndLogins(r.ctx, r.view, r.tenant, u.GetId()); err != nil {
			return err
		}
		if err := a.revokeAtIssuers(r.ctx, r, u, 0, new(revokeResponse)); err != nil {
			return err
		}
		return a.revokePeople(command.WithoutKey(r.ctx), r, people, 0, new(revokeResponse))
	})
}

// maxUserBody is the size of a request that fits a user with all her groups, in bytes.
const maxUserBody = 1 << 20
