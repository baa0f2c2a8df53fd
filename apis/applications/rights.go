package applications

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/internal/oauth"
	"github.com/keyraft/keyraft/internal/validation"
	"github.com/keyraft/keyraft/keymanagers"
	"github.com/keyraft/keyraft/tenants/audit"
	"github.com/keyraft/keyraft/tenants/authz"
)

// noteAuthor records in k who has asked for its present settings.
func noteAuthor(ctx context.Context, dev *Developer, k *state.ApplicationKey) {
	k.ApprovedBy = ""
	if dev.Admin {
		k.ApprovedBy = cmp.Or(audit.ActorOf(ctx), "administrator")
	}
}

// isOnlyForUsers reports whether a key with these grant types never acts for itself. With none, it gets client_credentials.
func isOnlyForUsers(grantTypes []string) bool {
	return len(grantTypes) > 0 && !slices.Contains(grantTypes, string(oauth.GrantClientCredentials))
}

// errPlacedByAdmin keeps a developer from taking a client out of her application. Its secret would then work without the
// application's limits, and after she has left.
func errPlacedByAdmin(client string) error {
	const text = "an administrator has put the client %q into this application, so ask one to take it out"
	return &Refused{CodeForbidden, fmt.Sprintf(text, client)}
}

func isMappedByAdmin(k *state.ApplicationKey) bool { return k.GetMapped() && k.EndsWithSuspension() }

// checkNotDisabled keeps a developer from deleting a key whose client is disabled, since she could then create it anew. k may be nil.
func checkNotDisabled(v *state.View, k *state.ApplicationKey) error {
	if k == nil || !builtInClient(v, k).GetDisabled() {
		return nil
	}
	const text = "an administrator has disabled the client %q, so only an administrator can delete or replace its key; ask one to enable it"
	return &Refused{CodeForbidden, fmt.Sprintf(text, k.GetConsumerKey())}
}

// checkNothingPlacedByAdmin returns an error if deleting the application would release such a client, or delete a disabled one.
func checkNothingPlacedByAdmin(v *state.View, app *state.Application) error {
	keys, err := v.ApplicationKeys(app.GetTenant(), app.GetId())
	if at := slices.IndexFunc(keys, isMappedByAdmin); at >= 0 {
		return errPlacedByAdmin(keys[at].GetConsumerKey())
	}
	if err != nil {
		return err
	}
	for _, k := range keys {
		if err := checkNotDisabled(v, k); err != nil {
			return err
		}
	}

	assigned, err := v.ClientsAssignedTo(app.GetTenant(), app.GetId())
	for _, id := range assigned {
		itsKey := func(k *state.ApplicationKey) bool { return k.IsOwnClient(id) || k.IsOwnClient("") } // or is about to be
		if !slices.ContainsFunc(keys, itsKey) {
			return errPlacedByAdmin(id)
		}
	}
	return err
}

// checkDeletion returns an error if the caller must leave the deletion of an application of her tenant to an administrator.
func checkDeletion(v *state.View, dev *Developer, app *state.Application) error {
	switch {
	case dev.Admin:
		return nil
	case app.GetOwner() == "": // their files would create it anew, without its suspension and blocks
		return &Refused{CodeForbidden, "an application without an owner belongs to the administrators; ask one to delete it"}
	}
	return checkNothingPlacedByAdmin(v, app)
}

// checkKeyDeletion is like checkDeletion, for a key. k may be nil.
func checkKeyDeletion(v *state.View, dev *Developer, k *state.ApplicationKey) error {
	switch {
	case dev.Admin:
		return nil
	case isMappedByAdmin(k):
		return errPlacedByAdmin(k.GetConsumerKey())
	}
	return checkNotDisabled(v, k)
}

// NeedsAdminToDelete reports whether the caller cannot delete an application because of its owner or its clients.
func NeedsAdminToDelete(v *state.View, dev *Developer, app *state.Application) bool {
	return app.GetTenant() == dev.Tenant && checkDeletion(v, dev, app) != nil
}

// NeedsAdminToDeleteKey reports whether the caller cannot delete a key because an administrator has placed or disabled its client.
func NeedsAdminToDeleteKey(v *state.View, dev *Developer, k *state.ApplicationKey) bool {
	return checkKeyDeletion(v, dev, k) != nil
}

// isAdminOf reports whether the caller administers all clients of a key manager. A global key manager
// requires a cluster operator.
func isAdminOf(dev *Developer, m *state.KeyManager) bool {
	return dev.Admin && (dev.Cluster || !m.GetGlobal())
}

// mayManage returns an error if the caller may not change k's OAuth client. Changing an imported client needs
// an administrator's permission: knowing the client's secret is not enough (RFC 7592).
func mayManage(dev *Developer, m *state.KeyManager, k *state.ApplicationKey) error {
	if !k.GetMapped() || k.GetManaged() || isAdminOf(dev, m) {
		return nil
	}
	return &Refused{CodeForbidden, "this key maps an existing client, so you can use the client but not change it; ask an administrator to change it, or to map it with managed"}
}

// mayObtainCredentials returns an error if the caller may not get a test token or a new secret for k's OAuth
// client. If that client has a scope for Keyraft's own APIs, the caller must be an administrator with a
// recent login. One that has power over its key manager is for that key manager's administrators.
func (s *Service) mayObtainCredentials(ctx context.Context, v *state.View, dev *Developer, r readyKey) error {
	k := r.key
	if vendor, _ := s.cfg.Registry.Vendor(r.manager.GetType()); !k.GetMapped() && !isAdminOf(dev, r.manager) {
		if err := vendor.CheckOpenToDevelopers(r.manager); err != nil {
			return err
		}
	}
	privileged := func(scope string) bool { return opensKeyraft(v, k.GetTenant(), scope) }
	client := v.Client(k.GetTenant(), k.GetConsumerKey())
	if k.GetKeyManagerId() != 0 || !slices.ContainsFunc(client.GetScopes(), privileged) {
		return nil
	}
	if !dev.Admin {
		return &Refused{CodeForbidden, "this client has a scope of this server's own APIs, so only an administrator can get a test token or a secret for it"}
	}
	return authz.CheckEffectsIn(ctx, k.GetTenant(), authz.Secrets)
}

// mayAdopt returns an error if the developer may not attach the existing OAuth client c to app. If c has a
// scope that is not allowed for app's owner, only an administrator may attach it.
func mayAdopt(
	ctx context.Context, v *state.View, dev *Developer, app *state.Application, connector keymanagers.Connector, c *keymanagers.Client,
) error {
	if _, adopts := connector.(keymanagers.Adopter); !adopts {
		return nil
	}
	if err := authz.CheckEffectsIn(ctx, dev.Tenant, authz.Register); err != nil {
		return err
	}
	if dev.Admin {
		return nil
	}
	if c.Application != "" { // or she could unmap it
		return &Refused{CodeForbidden, "the client already names an application; ask an administrator to map it"}
	}
	if app.GetDefaultAudience() != "" {
		return &Refused{CodeForbidden, "the application's default_audience would change the client's tokens; ask an administrator to map it"}
	}
	err := checkRoles(v, dev, app, &KeyInput{GrantTypes: c.GrantTypes, Scopes: c.Scopes})
	_, lacksRole := errors.AsType[*validation.FieldError](err)
	if lacksRole || slices.ContainsFunc(c.Scopes, func(scope string) bool { return opensKeyraft(v, dev.Tenant, scope) }) {
		return &Refused{CodeForbidden, "the client has scopes that the application's owner may not have, and would lose them; ask an administrator to map it"}
	}
	return err
}

// checkTokens checks that each item is a valid scope token, so it cannot split when the list is joined with
// spaces.
func checkTokens(field string, items []string) error {
	if len(items) > maxScopeItems {
		return validation.Errorf(field, "at most %d", maxScopeItems)
	}
	if slices.ContainsFunc(items, func(item string) bool { return !oauth.ValidScope(item) }) {
		return validation.Errorf(field, "names of printable ASCII without spaces, quotes and backslashes")
	}
	return nil
}

// maxScopeItems is the maximum number of scopes per client, as in a scope parameter.
const maxScopeItems = 256

// scopesOf returns all scopes of an application's OAuth client: those in `own`, plus the values of each
// setting that the vendor declares as a list of scopes.
func scopesOf(vendor *keymanagers.Vendor, own []string, settings keymanagers.Settings) []string {
	all := slices.Clone(own)
	for _, f := range vendor.Application {
		if f.Scopes {
			all = append(all, settings[f.Name]...)
		}
	}
	return all
}

// checkPrivileges returns a *validation.FieldError if the developer requests scopes or client settings that are reserved
// for administrators of key manager m, and is not one of them. The key manager cannot check this itself,
// because every request reaches it with Keyraft's credentials.
func checkPrivileges(
	v *state.View, dev *Developer, m *state.KeyManager, vendor *keymanagers.Vendor, scopes []string, settings keymanagers.Settings,
) error {
	if isAdminOf(dev, m) {
		return nil
	}

	if err := checkReserved(v, dev, m, scopes); err != nil {
		return err
	}
	if err := vendor.CheckOpenToDevelopers(m); err != nil {
		return err
	}
	return vendor.CheckUnprivileged(m, scopes, settings)
}

// checkReserved keeps other tenants' keys from the scopes that the owner of a global key manager has reserved. All share the
// names there, and a server may give any scope to a client that names none.
func checkReserved(v *state.View, dev *Developer, m *state.KeyManager, scopes []string) error {
	if m.GetTenant() == dev.Tenant || !m.GetGlobal() {
		return nil
	}
	for _, scope := range v.Scopes(m.GetTenant()) {
		switch {
		case !scope.GetAssignedOnly():
		case len(scopes) == 0:
			return validation.Errorf("scopes", "name at least one, because some scopes at this key manager are reserved")
		case slices.Contains(scopes, scope.GetName()):
			return validation.Errorf("scopes", "%s is for clients that an operator registers", scope.GetName())
		}
	}
	return nil
}
