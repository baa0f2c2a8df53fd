package apply

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strings"
)

// admittedApplications returns the applications in the audience_access of an API.
func admittedApplications(t target, members object) []any {
	if t.kind.name != kindAPI {
		return nil
	}
	access, _ := members["audience_access"].(object)
	admitted, _ := access["applications"].([]any)
	return admitted
}

// nameEmptyAccess replaces an audience_access that names nobody with the word by which the server reports it.
func nameEmptyAccess(spec object) {
	access, isObject := spec["audience_access"].(object)
	for member, value := range access {
		list, isList := value.([]any)
		isEmpty := value == nil || isList && len(list) == 0
		if !isEmpty || member != "roles" && member != "applications" {
			return
		}
	}
	if isObject {
		spec["audience_access"] = "listed"
	}
}

// translateApplications changes the applications that an API admits from IDs to names, or back. from and to are
// "id" and "name". Applications that files cannot manage keep their IDs.
func (c *cluster) translateApplications(ctx context.Context, t target, members object, from, to string) error {
	admitted := admittedApplications(t, members)
	for i, entry := range admitted {
		at, all, err := c.locateApplication(ctx, t.tenant, entry)
		if err != nil && !hasStatus(err, http.StatusForbidden) { // a caller who manages only APIs keeps the IDs
			return err
		}
		for _, app := range all {
			if app[from] != at.name || !isManageable(app) || len(selectApplications(all, app["name"])) != 1 {
				continue
			}
			if at.tenant == t.tenant {
				admitted[i] = app[to]
			} else if other := fmt.Sprint(at.tenant, "/", app[to]); len(selectApplications(c.applications[t.tenant], other)) == 0 {
				admitted[i] = other
			}
		}
	}
	return nil
}

// locateApplication splits an entry of audience_access.applications into the application's tenant and its name or
// ID. It also returns the applications of that tenant. TENANT/NAME means an application that another tenant
// shares, unless the API's own tenant has an application of this whole name.
func (c *cluster) locateApplication(ctx context.Context, tenant string, entry any) (target, []object, error) {
	at := target{findKind(kindApplication), tenant, fmt.Sprint(entry)}
	all, err := c.listApplications(ctx, tenant)
	other, name, isShared := strings.Cut(at.name, "/")
	namesOtherTenant := isShared && other != tenant && tenantID.MatchString(other)
	if err != nil || !namesOtherTenant || len(selectApplications(all, at.name)) > 0 {
		return at, all, err
	}
	all, err = c.listApplications(ctx, other)
	return target{at.kind, other, name}, all, ignoreStatus(err, http.StatusUnauthorized, http.StatusForbidden) // the token is for one tenant
}

// isManageable reports whether a file may describe an application. Developers choose the names of their own
// applications, so they could take a name that an API admits.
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
	if err == nil {
		c.applications[tenant] = all
	}
	return all, err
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

// checkApplications checks the applications that an API admits. The server accepts any text there.
func (p *Plan) checkApplications(ctx context.Context, s *Step, deleted map[identity]bool) error {
	const member = "audience_access.applications"
	isChanged := slices.ContainsFunc(s.Changes, func(c Change) bool { return c.Member == member })
	for _, entry := range admittedApplications(s.target, s.doc.spec) {
		at, all, err := p.cluster.locateApplication(ctx, s.tenant, entry)
		if hasStatus(err, http.StatusForbidden) {
			if s.IsChange() {
				s.addNote("%s: your token cannot read applications, so %s works only if it is an ID", member, formatValue(entry))
			}
			continue
		}
		if err != nil {
			return err
		}
		own := target{at.kind, s.tenant, fmt.Sprint(entry)}
		isName := p.described[own.identify()] != nil || p.described[at.identify()] != nil || len(selectApplications(all, at.name)) == 1
		isID := slices.ContainsFunc(slices.Concat(all, p.cluster.applications[s.tenant]), func(app object) bool { return app["id"] == at.name })
		isShared := slices.ContainsFunc(p.cluster.applications[s.tenant],
			func(app object) bool { return app["owner_tenant"] == at.tenant && app["name"] == at.name })
		isStoredAsWritten := s.live != nil && slices.Contains(s.live.admitted, entry)
		isUnknown := !isName && !isID
		willBeSent := isChanged || s.live == nil
		switch {
		case deleted[at.identify()]:
			p.problems.add(s.doc.locate(member), "%s: --prune would delete %s, which this API still admits; remove it here too", member, formatValue(entry))
		case isName && !isChanged && isStoredAsWritten:
			// The API was applied before the application existed. So the server has the name, which admits nobody.
			s.Action = Update
			s.Changes = append(s.Changes, Change{Member: member, From: entry, To: fmt.Sprint("the ID of ", entry), top: "audience_access"})
		case isUnknown && isShared && willBeSent: // the name would lock the application out
			p.problems.add(s.doc.locate(member), "%s: only an operator can name %s, and only if it has no owner; write %s/ and its ID instead", member, formatValue(entry), at.tenant)
		case isUnknown && s.IsChange():
			s.addNote("%s: %s admits nobody, because it is no application's ID, and no name of an application without an owner", member, formatValue(entry))
		}
	}
	return nil
}
