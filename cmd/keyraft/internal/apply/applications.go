package apply

import (
	"cmp"
	"context"
	"errors"
	"net/http"
	"slices"
	"strings"
)

// locateApplication splits the application of a subscription into its tenant and its name. TENANT/NAME means an application
// that another tenant shares, unless the subscription's own tenant has an application of this whole name.
func (c *cluster) locateApplication(ctx context.Context, tenant, text string) (target, error) {
	at := target{findKind(kindApplication), tenant, text}
	all, err := c.listApplications(ctx, tenant)
	other, name, isShared := strings.Cut(at.name, "/")
	namesOtherTenant := isShared && other != tenant && tenantID.MatchString(other)
	if err != nil || !namesOtherTenant || len(selectApplications(all, at.name)) > 0 {
		return at, err
	}
	_, err = c.listApplications(ctx, other)
	return target{at.kind, other, name}, ignoreStatus(err, http.StatusUnauthorized, http.StatusForbidden) // the token is for one tenant
}

// isManageable reports whether a file may describe an application. Developers choose the names of their own
// applications, so they could take a name that a file subscribes.
func isManageable(app object) bool { return app["owner"] == nil && app["owner_tenant"] == nil }

func selectApplications(all []object, name any) []object {
	return slices.DeleteFunc(slices.Clone(all), func(app object) bool { return app["name"] != name || !isManageable(app) })
}

func (c *cluster) listApplications(ctx context.Context, tenant string) ([]object, error) {
	if all, ok := c.applications[tenant]; ok {
		return all, nil
	}
	all, err := listAll[object](ctx, c, findKind(kindApplication).collectionPath(tenant))
	if hasStatus(err, http.StatusNotFound) { // the tenant does not exist yet
		return nil, nil
	}
	if err != nil {
		return nil, err
	}
	isAdmin, err := c.isAdmin(ctx, tenant)
	if err != nil {
		return nil, err
	}
	for _, app := range all {
		if !isAdmin && app["own"] == true {
			delete(app, "owner")
		}
	}
	c.applications[tenant] = all
	return all, nil
}

// findApplication returns the ID of the application of this name that has no owner, or "".
func (c *cluster) findApplication(ctx context.Context, tenant, name string) (string, error) {
	all, err := c.listApplications(ctx, tenant)
	switch found := selectApplications(all, name); {
	case err != nil || len(found) == 0:
		return "", err
	case len(found) > 1:
		return "", errors.New("several applications have this name; rename all but one")
	default:
		id, _ := found[0]["id"].(string)
		return id, nil
	}
}

// resolveApplication returns the ID for the application of a subscription, which is an ID or a name. isKnown is false if
// the caller sees all applications, and it is none of them.
func (c *cluster) resolveApplication(ctx context.Context, tenant, text string) (id string, isKnown bool, err error) {
	at, err := c.locateApplication(ctx, tenant, text)
	if err != nil {
		return text, true, ignoreStatus(err, http.StatusForbidden) // an API developer has only IDs
	}
	if slices.ContainsFunc(c.applications[tenant], func(app object) bool { return app["id"] == text }) {
		return text, true, nil
	}
	id, err = c.findApplication(ctx, at.tenant, at.name)
	if err := ignoreStatus(err, http.StatusUnauthorized, http.StatusForbidden); err != nil || id != "" {
		return id, true, err
	}
	isAdmin, err := c.isAdmin(ctx, tenant)
	return text, !isAdmin, err
}

// nameApplication returns the name under which files know the application of a subscription, or "" if it has none.
func (c *cluster) nameApplication(ctx context.Context, tenant string, subscription object) (string, error) {
	name, home := textOf(subscription, "application_name"), textOf(subscription, "shared_by")
	all, err := c.listApplications(ctx, cmp.Or(home, tenant))
	if err != nil || len(selectApplications(all, name)) != 1 {
		return "", ignoreStatus(err, http.StatusUnauthorized, http.StatusForbidden)
	}
	if home != "" {
		name = home + "/" + name
	}
	if id, _, err := c.resolveApplication(ctx, tenant, name); id != subscription["application"] {
		return "", err
	}
	return name, nil
}
