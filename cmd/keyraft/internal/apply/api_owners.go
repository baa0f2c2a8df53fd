package apply

import (
	"context"
	"fmt"
	"net/http"
	"net/url"
	"strings"
)

// These start the owner of an API if that is a client or a group.
const (
	clientOwner = "client "
	groupOwner  = "group "
)

func isUser(owner string) bool {
	return owner != "" && !strings.HasPrefix(owner, clientOwner) && !strings.HasPrefix(owner, groupOwner)
}

func (k *kind) hasAPIDeveloper() bool { return k.name == kindAPI }

// nameOwner returns the name of the user who owns an API. It returns "" for a client or a group, and for a user who is
// deleted or whom the caller cannot read.
func (c *cluster) nameOwner(ctx context.Context, tenant, owner string) (string, error) {
	if !isUser(owner) {
		return "", nil
	}
	var user struct{ Username string }
	err := c.get(ctx, tenantPrefix(tenant)+"/admin/v1/users/"+userSegment(owner), &user)
	if user.Username != "" && !isUser(user.Username) { // the server would take it for a client or a group
		return "", nil
	}
	return user.Username, ignoreStatus(err, http.StatusForbidden, http.StatusNotFound)
}

// isDeletedUser reports whether an owner in the form of files, which is an ID if there is no name, is a user who is gone.
func (c *cluster) isDeletedUser(ctx context.Context, tenant, owner string) bool {
	users := tenantPrefix(tenant) + "/admin/v1/users"
	var named struct{ Items []object }
	err := c.get(ctx, users+"?username="+url.QueryEscape(owner), &named)
	if err != nil || len(named.Items) > 0 || !isUser(owner) {
		return false
	}
	return hasStatus(c.get(ctx, users+"/"+encodeName(owner), new(object)), http.StatusNotFound)
}

// skipDeletedOwner leaves an API with its deleted developer if the file names a user who does not exist, as an export from before
// her deletion does. checkDeveloper then adds a note.
func (p *Plan) skipDeletedOwner(ctx context.Context, s *Step) {
	if !s.kind.hasAPIDeveloper() || s.live == nil {
		return
	}
	present, named := textOf(s.live.members, "owner"), textOf(s.doc.spec, "owner")
	if !isUser(present) || !isUser(named) || present == named {
		return
	}
	if p.cluster.isDeletedUser(ctx, s.tenant, present) && p.cluster.isDeletedUser(ctx, s.tenant, named) {
		delete(s.doc.spec, "owner")
	}
}

// noteWaiting says of an API that the step leaves as it is that not all of it is in force. After a write, the server says so.
func (s *Step) noteWaiting() {
	if s.live.isUnconfirmed {
		s.addException("what its developer has written waits for an administrator, who must run 'keyraft api confirm'")
	}
}

// checkShared keeps a client's settings from going to another tenant's client of that ID, whose secrets that tenant has.
func (p *Plan) checkShared(s *Step) {
	if s.kind.name == kindClient && s.live != nil && s.live.sharedBy != "" {
		p.problems.add(s.doc.locate(""), "%s belongs to the tenant %s, which shares it; end that share, or choose another ID",
			s.target, formatValue(s.live.sharedBy))
	}
}

// checkHandover keeps an administrator's files from moving an API or an agent from one user to another by a name,
// which may have passed to somebody else since they were written.
func (p *Plan) checkHandover(ctx context.Context, s *Step) error {
	if !s.kind.hasAPIDeveloper() && s.kind.name != kindAgent || s.live == nil || p.options.TakeOver {
		return nil
	}

	present, named := textOf(s.live.members, "owner"), textOf(s.doc.spec, "owner")
	if !isUser(present) || !isUser(named) || strings.EqualFold(present, named) {
		return nil
	}
	isAdmin, err := p.cluster.isAdmin(ctx, s.tenant)
	if !isAdmin || err != nil {
		return err
	}

	var byID struct{ ID string }
	if err = p.cluster.get(ctx, tenantPrefix(s.tenant)+"/admin/v1/users/"+userSegment(named), &byID); byID.ID != named {
		p.problems.add(s.doc.locate(""), "owner: %s belongs to %s, and %s is somebody else; "+
			"if that is right, write her ID, or add --take-over", s.target, formatValue(present), formatValue(named))
	}
	return ignoreStatus(err, http.StatusNotFound)
}

// checkDeveloper keeps an administrator's files from adopting or changing a developer's API unawares. She may have
// created it to wait for them, and would go on deciding who gets access. If she has got it after the folder did, she loses it again.
func (p *Plan) checkDeveloper(ctx context.Context, s *Step) error {
	if s.kind.name == kindScope && s.live != nil {
		return p.checkScopeOfDeveloper(ctx, s)
	}
	if !s.kind.hasAPIDeveloper() || s.live == nil {
		return nil
	}
	developer := textOf(s.live.members, "owner")
	if _, isNamed := s.doc.spec["owner"]; isNamed || developer == "" {
		return nil
	}
	isAdmin, err := p.cluster.isAdmin(ctx, s.tenant)
	switch {
	case !isAdmin || err != nil:
		s.staying = append(s.staying, "owner")
	case p.cluster.isDeletedUser(ctx, s.tenant, developer): // an export cannot name her
		s.staying = append(s.staying, "owner")
		s.addNote("it has the settings and subscriptions of the developer %s, who is deleted", formatValue(developer))
	case !p.hasAdopted(s):
		p.problems.add(s.doc.locate(""), "owner: %s belongs to the developer %s, who can change and delete it; "+
			"if that is right, add this owner to the file; if not, delete it first, or write null to keep her settings and subscriptions", s.target, formatValue(developer))
	}
	return err
}

// checkScopeOfDeveloper is checkDeveloper for a scope that belongs to a developer's API, unless the file names that API.
func (p *Plan) checkScopeOfDeveloper(ctx context.Context, s *Step) error {
	name := textOf(s.live.members, "api")
	named, isNamed := s.doc.spec["api"]
	if makesShared := isNamed && named == nil; name == "" || named == name || makesShared {
		return nil
	}
	isAdmin, err := p.cluster.isAdmin(ctx, s.tenant)
	if !isAdmin || err != nil {
		s.staying = append(s.staying, "api") // only administrators make a scope shared
		return err
	}
	var api struct{ Owner string }
	err = p.cluster.get(ctx, tenantPrefix(s.tenant)+"/admin/v1/apis/"+encodeName(name), &api)
	if api.Owner != "" && !p.hasAdopted(s) {
		p.problems.add(s.doc.locate(""), "api: %s belongs to a developer's API %s, whose subscriptions give it; "+
			"if that is right, add this api to the file; if not, delete it first, or write null to make it shared", s.target, formatValue(name))
	}
	return ignoreStatus(err, http.StatusNotFound)
}

// dropUnknownOwners removes and names the owners of APIs that another cluster could not find. Only administrators
// can change such an object there.
func (s *selection) dropUnknownOwners(ctx context.Context, all []*candidate) error {
	for _, c := range all {
		owner := textOf(c.raw, "owner")
		if owner == "" || !c.kind.hasAPIDeveloper() {
			continue
		}

		name, err := s.export.cluster.nameOwner(ctx, s.tenant, owner)
		id, isClient := strings.CutPrefix(owner, clientOwner)
		if isClient {
			err = ignoreStatus(s.selectClients(ctx), http.StatusForbidden)
		}
		if err != nil {
			return err
		}
		if name != "" || isClient && s.clients[id] || s.hasGroup(ctx, owner) {
			continue
		}

		delete(c.raw, "owner")
		line := fmt.Sprintf("the owner %s of %s, who is deleted, left out, or hidden from you", formatValue(owner), c.target)
		s.export.Restrictions = append(s.export.Restrictions, line)
	}
	return nil
}

// hasGroup reports whether the owner is a group that the caller can export.
func (s *selection) hasGroup(ctx context.Context, owner string) bool {
	name, isGroup := strings.CutPrefix(owner, groupOwner)
	return isGroup && s.export.cluster.get(ctx, findKind(kindGroup).collectionPath(s.tenant)+"/"+encodeName(name), new(object)) == nil
}

// awaitsOwner reports whether the step gives an API to a client that one of the steps has yet to create.
func (s *Step) awaitsOwner(steps map[identity]*Step) bool {
	if s.doc == nil || !s.kind.hasAPIDeveloper() {
		return false
	}
	id, isClient := strings.CutPrefix(textOf(s.doc.spec, "owner"), clientOwner)
	client := steps[identity{s.tenant, kindClient + "/" + id}]
	return isClient && client != nil && client.live == nil
}

// listEarlierAPIs returns the steps of an API's earlier version, and of the APIs to which its scopes belong. They must
// come first, because the server compares their owners.
func (s *Step) listEarlierAPIs(steps map[identity]*Step) (apis []*Step) {
	if s.kind.name != kindAPI {
		return nil
	}
	if earlier := steps[identity{s.tenant, kindAPI + "/" + textOf(s.finalMembers(), "succeeds")}]; earlier != nil {
		apis = append(apis, earlier)
	}
	if s.doc == nil { // deletions run in reverse, so a version goes before the deletion of its predecessor can change it
		return apis
	}
	for _, r := range s.kind.references {
		for _, name := range collectTexts(s.finalMembers(), strings.Split(r.path, ".")) {
			scope := steps[r.identify(s.tenant, name)]
			if scope == nil || r.kind != kindScope {
				continue
			}
			if api := steps[identity{s.tenant, kindAPI + "/" + textOf(scope.finalMembers(), "api")}]; api != nil && !api.isNewVersionOf(s, steps) {
				apis = append(apis, api)
			}
		}
	}
	return apis
}

// userSegment returns as a path segment what may be a user's ID. A name that cannot be one is encoded, and finds nobody.
func userSegment(text string) string {
	if strings.ContainsAny(text, `/\%`) || strings.Trim(text, ".") == "" {
		return encodeName(text)
	}
	return url.PathEscape(text)
}
