package adminapi

import (
	"slices"

	"github.com/valyala/fasthttp"

	"github.com/keyraft/keyraft/apis/accesschange"
	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/httpapi"
	"github.com/keyraft/keyraft/identity/federation"
	"github.com/keyraft/keyraft/tenants/authz"
)

// cutOffParam confirms an update of an identity provider that may part people from their accounts.
const cutOffParam = "cut_off_accounts"

// checkKeepsAccounts gives the provider in.record, which replaces old, its ID, and refuses it if that would cut accounts off unasked.
func (a *api) checkKeepsAccounts(r *request, old *state.IdentityProvider, in *providerBody) error {
	next := in.record
	next.EndsAtIssuers = r.view.FollowsPeople()
	if old == nil {
		return nil
	}
	if next.Id = old.GetId(); !in.KeepAccounts {
		next.Id = federation.IDAfter(old, next)
	}

	if _, err := r.boolParam(cutOffParam); err != nil {
		return err
	}
	cut, err := a.Federation.FindCutOff(r.ctx, r.view, old, next)
	if cut == nil {
		return err
	}
	if !cut.Moves || r.view.FollowsPeople() { // otherwise the gate says what is missing
		detail := cut.Consequence + "; to go on anyway, use the option " + cutOffParam
		counts := map[string]any{"accounts": cut.Accounts, "disabled_accounts": cut.Disabled}
		c := accesschange.Confirmation{
			Reason: accesschange.CutsOffAccounts, Kind: state.BinIdentityProvider, Name: old.GetName(), About: cut.Field, Count: cut.Accounts,
			Option: cutOffParam, Detail: cut.Consequence,
		}
		if err := r.requireOption(c, httpapi.NewProblemWith(fasthttp.StatusConflict, c.Reason, cut.Field, detail, counts)); err != nil {
			return err
		}
	}
	in.movesAccounts = cut.Moves
	r.warnings = []string{cut.Consequence}
	return nil
}

// linkUser handles POST /admin/v1/users/{id}/links.
func (a *api) linkUser(r *request) error {
	var in struct {
		Provider string `json:"provider"`
		Subject  string `json:"subject"`
	}
	if err := httpapi.DecodeJSON(r.RequestCtx, &in); err != nil {
		return err
	}
	// Whoever chooses the subject chooses who signs in as the user.
	if err := authz.CheckEffectsIn(r.ctx, r.tenant, authz.Factors|authz.Passwords|authz.Roles|authz.Accounts); err != nil {
		return err
	}

	return a.repeatIfOvertaken(r, func(r *request) error {
		u, err := a.currentUser(r)
		if err != nil {
			return err
		}
		return a.Federation.LinkForAdministrator(r.ctx, r.view, u, in.Provider, in.Subject)
	})
}

// givenRole names the identity provider whose rule gives a user one of her roles.
type givenRole struct {
	Role     string `json:"role"`
	Provider string `json:"provider"`
}

// describeProviders fills in what the user has from identity providers.
func (out *user) describeProviders(v *state.View, u *state.User) {
	if p := v.IdentityProviderByID(u.GetTenant(), v.IdentitySourceOf(u)); p != nil {
		out.IdentityProvider, out.ProviderSubject = p.GetName(), u.GetStoreUser()
	}
	out.IsCutOff = v.IsStranded(u)

	ofLinks := u.RolesOfLinks()
	for _, role := range u.GetRoles() {
		isOfLink, isOfStore := slices.Contains(ofLinks, role), slices.Contains(u.GetStoreRoles(), role)
		if !isOfLink && !isOfStore {
			continue
		}
		isHeld := v.HoldsRole(u, role)
		if !isHeld {
			out.LapsedRoles = append(out.LapsedRoles, role)
		}
		if isOfStore && !slices.Contains(u.GetMappedRoles(), role) || isOfLink && isHeld && !v.IsRoleGranted(u, role) {
			out.ProviderRoles = append(out.ProviderRoles, role)
		}
		if p := v.ProviderGiving(u, role); p != nil {
			out.GivenRoles = append(out.GivenRoles, givenRole{role, p.GetName()})
		}
	}
}
