package apply

import (
	"cmp"
	"context"
	"errors"
	"net/http"
	"strings"
)

// locateApplication splits the application of a subscription into its tenant and its name. TENANT/NAME means an application
// that another tenant shares, unless the subscription's own tenant has an application of this whole name.
func (c *cluster) locateApplication(ctx context.Context, tenant, text string) (target, error) {
	at := target{findKind(kindApplication), tenant, text}
	list, err := c.listApplications(ctx, tenant)
	other, name, isShared := strings.Cut(at.name, "/")
	namesOtherTenant := isShared && other != tenant && tenantID.MatchString(other)
	if err != nil || !namesOtherTenant || len(list.idsOf[at.name]) > 0 {
		return at, err
	}
	_, err = c.listApplications(ctx, other)
	return target{at.kind, other, name}, ignoreStatus(err, http.StatusUnauthorized, http.StatusForbidden) // the token is for one tenant
}

// isManageable reports whether a file may describe an application. Developers choose the names of their own
// applications, so they could take a name that a file subscribes.
func isManageable(app object) bool { return app["owner"] == nil && app["owner_tenant"] == nil }

// applicationList holds the applications that the caller sees in one tenant.
type applicationList struct {
	all   []object
	hasID map[string]bool
	idsOf map[string][]string // of the manageable ones, by name
}

func (c *cluster) listApplications(ctx context.Context, tenant string) (applicationList, error) {
	list, err := c.applications.get(tenant, func() (applicationList, error) { return c.readApplications(ctx, tenant) })
	return list, ignoreStatus(err, http.StatusNotFound) // the tenant does not exist yet
}

func (c *cluster) forgetApplications() { c.applications = new(memo[applicationList]) }

func (c *cluster) readApplications(ctx context.Context, tenant string) (applicationList, error) {
	all, err := listAll[object](ctx, c, findKind(kindApplication).collectionPath(tenant))
	if err != nil {
		return applicationList{}, err
	}
	isAdmin, err := c.isAdmin(ctx, tenant)
	if err != nil {
		return applicationList{}, err
	}
	list := applicationList{all: all, hasID: map[string]bool{}, idsOf: map[string][]string{}}
	for _, app := range all {
		if !isAdmin && app["own"] == true {
			delete(app, "owner")
		}
		id, name := textOf(app, "id"), textOf(app, "name")
		if list.hasID[id] = true; isManageable(app) {
			list.idsOf[name] = append(list.idsOf[name], id)
		}
	}
	return list, nil
}

// findApplication returns the ID of the application of this name that has no owner, or "".
func (c *cluster) findApplication(ctx context.Context, tenant, name string) (string, error) {
	list, err := c.listApplications(ctx, tenant)
	switch found := list.idsOf[name]; {
	case err != nil || len(found) == 0:
		return "", err
	case len(found) > 1:
		return "", errors.New("several applications have this name; rename all but one")
	default:
		return found[0], nil
	}
}

// resolveApplication returns the ID for the application of a subscription, which is an ID or a name. isKnown is false if
// the caller sees all applications, and it is none of them.
func (c *cluster) resolveApplication(ctx context.Context, tenant, text string) (id string, isKnown bool, err error) {
	at, err := c.locateApplication(ctx, tenant, text)
	if err != nil {
		return text, true, ignoreStatus(err, http.StatusForbidden) // an API developer has only IDs
	}
	if c.applications.peek(tenant).hasID[text] {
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
	list, err := c.listApplications(ctx, cmp.Or(home, tenant))
	if err != nil || len(list.idsOf[name]) != 1 {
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
