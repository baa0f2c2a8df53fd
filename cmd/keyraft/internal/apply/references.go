package apply

import (
	"cmp"
	"context"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"strings"

	"github.com/keyraft/keyraft/internal/mergepatch"
)

// namesIn returns the names that the reference has in the members of an object.
func (r reference) namesIn(members object) []string {
	if r.path == "key_managers" && members[r.path] == "all" {
		return nil
	}
	if managers, isList := members["key_managers"].([]any); isList && r.kind == kindScope && !slices.Contains(managers, any(residentManager)) {
		return nil // the scopes of such an API are those of other key managers
	}
	subscription := members["api"] != nil
	if subscription && r.kind == kindClient && !needsOwnClient(members) {
		return nil
	}
	if r.kind == kindUser && !isUser(textOf(members, r.path)) {
		return nil
	}
	return collectTexts(members, strings.Split(r.path, "."))
}

func collectTexts(v any, path []string) (texts []string) {
	switch v := v.(type) {
	case []any:
		for _, item := range v {
			texts = append(texts, collectTexts(item, path)...)
		}
	case object:
		if len(path) > 0 {
			return collectTexts(v[path[0]], path[1:])
		}
	case string:
		if len(path) == 0 && v != "" {
			return []string{v}
		}
	}
	return texts
}

// identify returns the object that an object of the tenant means by name.
func (r reference) identify(tenant, name string) identity {
	if r.kind == kindTenant {
		tenant = name
	}
	return identity{tenant, r.kind + "/" + name}
}

// sortSteps orders steps so that each object comes after those that it refers to. Clients may encrypt tokens for
// each other, and realms may trust each other: one of them then gets a second step. Any other circle of references
// is a problem.
func (p *Plan) sortSteps(steps []*Step) []*Step {
	slices.SortFunc(steps, func(a, b *Step) int {
		return cmp.Or(cmp.Compare(slices.Index(kinds, a.kind), slices.Index(kinds, b.kind)),
			strings.Compare(a.tenant, b.tenant), strings.Compare(a.name, b.name))
	})
	byIdentity := map[identity]*Step{}
	for _, s := range steps {
		byIdentity[s.identify()] = s
	}

	sorted := make([]*Step, 0, len(steps))
	done := map[*Step]bool{} // false while the step's references are being visited
	freed := listFreedContexts(steps)
	writes := listSubscriptionWrites(steps)
	var later []*Step
	var visit func(s *Step)
	visit = func(s *Step) {
		if _, seen := done[s]; seen {
			return
		}
		done[s] = false

		if s.awaitsOwner(byIdentity) {
			later = append(later, s.postpone("owner"))
		}
		for _, api := range slices.Concat(s.listEarlierAPIs(byIdentity), freed.neededBy(s)) {
			visit(api)
		}
		for _, other := range writes.neededBy(s, byIdentity, done) {
			visit(other)
		}

		for _, r := range s.kind.references {
			for _, name := range r.namesIn(s.finalMembers()) {
				other := byIdentity[r.identify(s.tenant, name)]
				if other == nil || r.kind == kindRealm && other.live != nil {
					continue
				}
				visit(other)
				mayBeMutual := r.kind == kindClient || r.kind == kindRealm && other != s
				createdLater := other != s && other.live == nil
				switch {
				case done[other] || s.doc == nil:
				case mayBeMutual && createdLater && s.canPostpone(r.path):
					later = append(later, s.postpone(r.path))
				case !mayBeMutual:
					p.problems.add(s.doc.locate(r.path), "%s: %s and %s depend on each other in a circle; remove one of the references", r.path, s.target, other.target)
				}
			}
		}

		done[s] = true
		sorted = append(sorted, s)
	}

	for _, s := range steps {
		visit(s)
	}
	return append(sorted, later...)
}

// postpone takes a member out of the step, and returns a second step that sets it.
func (s *Step) postpone(member string) *Step {
	s.postponed = member
	second := newStep(Update, s.target)
	second.doc = s.doc
	second.first = s
	second.Changes = []Change{{Member: member, To: s.doc.spec[member], top: member}}
	s.Changes = slices.DeleteFunc(s.Changes, func(c Change) bool { return c.top == member })
	if s.live != nil && len(s.Changes) == 0 {
		s.Action = Keep
	}
	return second
}

// finalMembers returns the members that the object has after the step, or before its deletion.
func (s *Step) finalMembers() object {
	var members object
	if s.live != nil {
		members = s.live.members
	}
	if s.doc == nil {
		return members
	}
	return mergepatch.Apply(members, s.doc.spec)
}

// checkSteps finds the mistakes that only the files as a whole reveal. Rehearse leaves the rest to the server.
func (p *Plan) checkSteps(ctx context.Context, _ *Folder) error {
	deleted := map[identity]bool{}
	for _, s := range p.Steps {
		deleted[s.identify()] = s.Action == Delete
		if s.Action == Delete && s.kind.name == kindApplication { // a subscription may know it by its ID or its new name
			deleted[target{s.kind, s.tenant, s.live.id}.identify()] = true
		}
	}

	p.pruned = deleted
	return p.inspect(p.Steps, func(p *Plan, s *Step) error {
		if s.doc == nil || s.first != nil {
			return nil
		}
		if err := p.checkStep(ctx, s, deleted); err != nil {
			return fmt.Errorf("%s: check %s: %w", s.doc.locate(""), s.target, err)
		}
		return nil
	})
}

func (p *Plan) checkStep(ctx context.Context, s *Step, deleted map[identity]bool) error {
	p.checkUnnamedMembers(s)
	p.checkAssertionClients(s, deleted)
	if err := p.checkAPIOfScope(ctx, s, deleted); err != nil {
		return err
	}
	if err := p.checkReferences(ctx, s, deleted); err != nil {
		return err
	}
	if !s.IsChange() {
		return nil
	}
	return p.checkChange(ctx, s)
}

// checkAssertionClients refuses to prune a client that a provider's file lists. That is no reference, since the client need not exist.
func (p *Plan) checkAssertionClients(s *Step, deleted map[identity]bool) {
	r := reference{path: "assertion_clients", kind: kindClient}
	for _, name := range r.namesIn(s.doc.spec) {
		if deleted[r.identify(s.tenant, name)] {
			p.refusePruned(s, r, name)
		}
	}
}

func (p *Plan) refusePruned(s *Step, r reference, name string) {
	p.problems.add(s.doc.locate(r.path), "%s: --prune would delete %s, which this %s still uses; remove it here too",
		r.path, formatValue(name), s.kind.noun)
}

// mayNameMissingObjects reports whether the server skips the check of an object's references. It does so for a
// disabled cross-app rule, so that a rule can always be turned off.
func mayNameMissingObjects(k *kind, members object) bool {
	return k.name == "CrossAppRule" && members["enabled"] == false
}

func (p *Plan) checkReferences(ctx context.Context, s *Step, deleted map[identity]bool) error {
	members := s.finalMembers()
	if mayNameMissingObjects(s.kind, members) {
		return nil
	}

	for _, r := range s.kind.references {
		for _, name := range r.namesIn(members) {
			id := r.identify(s.tenant, name)
			if r.kind == kindApplication && p.described[id] == nil { // another tenant may share it
				at, _ := p.cluster.locateApplication(ctx, s.tenant, name) // exists reports the error
				if found, _, _ := p.cluster.resolveApplication(ctx, s.tenant, name); found != "" && found != name {
					at.name = found
				}
				id = at.identify()
			}

			if deleted[id] {
				p.refusePruned(s, r, name)
				continue
			}
			if p.described[id] != nil || s.live != nil && slices.Contains(r.namesIn(s.live.members), name) {
				continue
			}

			isThere, err := p.exists(ctx, s.tenant, r.kind, name)
			if err == nil && !isThere {
				isThere, err = p.needsNoRecord(ctx, s.tenant, r, name)
			}
			switch {
			case hasStatus(err, http.StatusForbidden): // the caller may name the object, but not read it
			case err != nil:
				return err
			case !isThere && r.kind == kindUser:
				p.problems.add(s.doc.locate(r.path), "%s: there is no user %s; files do not describe users, so create or import the user first", r.path, formatValue(name))
			case !isThere && r.kind == kindApplication:
				p.problems.add(s.doc.locate(r.path), "%s: there is no application %s that files can name; for one of a developer, or of a tenant that you cannot read, write its ID", r.path, formatValue(name))
			case !isThere:
				p.problems.add(s.doc.locate(r.path), "%s: there is no %s %s in the files or in the cluster", r.path, findKind(r.kind).noun, formatValue(name))
			}
		}
	}
	return nil
}

// exists reports whether the cluster has an object that another one may refer to.
func (p *Plan) exists(ctx context.Context, tenant, kindName, name string) (bool, error) {
	if kindName == kindUser {
		var found struct{ Items []object }
		users := tenantPrefix(tenant) + "/admin/v1/users"
		if isThere, err := p.isFound(ctx, users+"?username="+url.QueryEscape(name), &found); !isThere || len(found.Items) > 0 {
			return isThere, err
		}
		return p.isFound(ctx, users+"/"+encodeName(name), new(object))
	}

	if kindName == kindApplication {
		_, isKnown, err := p.cluster.resolveApplication(ctx, tenant, name)
		return isKnown, err
	}

	if kindName == kindTenant { // only operators can tell a missing tenant from one that they may not see
		if err := p.cluster.get(ctx, findKind(kindTenant).path+"?limit=1", new(object)); err != nil {
			return true, ignoreStatus(err, http.StatusNotFound)
		}
	}

	if kindName == kindKeyManager {
		shared := p.described[identity{defaultTenant, kindName + "/" + name}]
		if name == residentManager || shared != nil && shared.finalMembers()["global"] == true {
			return true, nil
		}
		if p.newTenants[tenant] { // it will inherit the global key managers
			var found object
			isThere, err := p.isFound(ctx, findKind(kindName).path+"/"+encodeName(name), &found)
			return isThere && found["global"] == true, err
		}
	}

	return p.isFound(ctx, findKind(kindName).collectionPath(tenant)+"/"+encodeName(name), new(object))
}

func (p *Plan) isFound(ctx context.Context, path string, into any) (bool, error) {
	err := p.cluster.get(ctx, path, into)
	if hasStatus(err, http.StatusNotFound) {
		return false, nil
	}
	return err == nil, err
}

// checkChange applies the checks that only some kinds have.
func (p *Plan) checkChange(ctx context.Context, s *Step) error {
	for _, name := range p.cluster.schemas[s.kind.schema].Required {
		if name != s.kind.key && s.doc.spec[name] == nil {
			p.problems.add(s.doc.locate(""), "the %s needs the member %s", s.kind.noun, name)
		}
	}
	switch {
	case s.kind.name == kindApplication && s.live == nil && p.options.HasAccessToken:
		var err error
		s.declinesOwner, err = p.cluster.isAdmin(ctx, s.tenant)
		return err
	case s.kind.name == kindAgent && s.live == nil:
		isClient, err := p.exists(ctx, s.tenant, kindClient, s.name)
		if isClient {
			s.addNote("the client of this name becomes the agent, and its tokens are revoked")
		}
		return err
	}
	return nil
}

// canPostpone reports whether the document sets the member, and no other member is postponed yet.
func (s *Step) canPostpone(member string) bool { return s.postponed == "" && s.doc.spec[member] != nil }
