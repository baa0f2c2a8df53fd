package apply

import (
	"cmp"
	"context"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"strings"
)

// namesIn returns the names that the reference has in the members of an object.
func (r reference) namesIn(members object) []string {
	if r.path == "key_managers" && members[r.path] == "all" {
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

// sortSteps orders steps so that each object comes after those that it refers to. It reports a circle of
// references as a problem.
func (p *Plan) sortSteps(steps []*Step) []*Step {
	slices.SortFunc(steps, func(a, b *Step) int {
		return cmp.Or(cmp.Compare(slices.Index(kinds, a.kind), slices.Index(kinds, b.kind)), strings.Compare(a.tenant, b.tenant), strings.Compare(a.name, b.name))
	})
	byIdentity := map[identity]*Step{}
	for _, s := range steps {
		byIdentity[s.identify()] = s
	}
	sorted := make([]*Step, 0, len(steps))
	isSorted := map[*Step]bool{} // false while the step's references are being visited
	var visit func(s *Step)
	visit = func(s *Step) {
		if _, seen := isSorted[s]; seen {
			return
		}
		isSorted[s] = false
		for _, r := range s.kind.references {
			for _, name := range r.namesIn(s.finalMembers()) {
				other := byIdentity[identity{s.tenant, r.kind + "/" + name}]
				if other == nil {
					continue
				}
				visit(other)
				// Clients may encrypt tokens for themselves or for each other, once they exist.
				if !isSorted[other] && s.doc != nil && (r.kind != kindClient || other != s && other.live == nil && s.live == nil) {
					p.problems.add(s.doc.locate(r.path), "%s: %s and %s depend on each other in a circle; remove one of the references", r.path, s.target, other.target)
				}
			}
		}
		isSorted[s] = true
		sorted = append(sorted, s)
	}
	for _, s := range steps {
		visit(s)
	}
	return sorted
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
	return mergePatch(members, s.doc.spec)
}

// checkSteps finds, before anything is written, the requests that the server would refuse.
func (p *Plan) checkSteps(ctx context.Context, _ *Folder) error {
	deleted := map[identity]bool{}
	for _, s := range p.Steps {
		deleted[s.identify()] = s.Action == Delete
	}
	for _, s := range p.Steps {
		if s.doc == nil {
			continue
		}
		p.planLateApplications(s)
		err := p.checkReferences(ctx, s, deleted)
		if err == nil && s.IsChange() {
			err = p.checkChange(ctx, s)
		}
		if err != nil {
			return fmt.Errorf("%s: check %s: %w", s.doc.locate(""), s.target, err)
		}
	}
	return nil
}

func (p *Plan) checkReferences(ctx context.Context, s *Step, deleted map[identity]bool) error {
	members := s.finalMembers()
	if s.kind.name == "CrossAppRule" && members["enabled"] == false { // a disabled rule may name deleted objects
		return nil
	}
	for _, r := range s.kind.references {
		for _, name := range r.namesIn(members) {
			id := identity{s.tenant, r.kind + "/" + name}
			if deleted[id] {
				p.problems.add(s.doc.locate(r.path), "%s: --prune would delete %s, which this %s still uses; remove it here too", r.path, formatValue(name), s.kind.noun)
				continue
			}
			if p.described[id] != nil || s.live != nil && slices.Contains(r.namesIn(s.live.members), name) {
				continue
			}
			isThere, err := p.exists(ctx, s.tenant, r.kind, name)
			switch {
			case hasStatus(err, http.StatusForbidden): // the caller may name the object, but not read it
			case err != nil:
				return err
			case !isThere && r.kind == kindUser:
				p.problems.add(s.doc.locate(r.path), "%s: there is no user %s; files do not describe users, so create or import the user first", r.path, formatValue(name))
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
		if s.live == nil && name != s.kind.key && s.doc.spec[name] == nil {
			p.problems.add(s.doc.locate(""), "a new %s needs the member %s", s.kind.noun, name)
		}
	}
	switch {
	case s.kind.name == kindClient:
		return p.previewClient(ctx, s)
	case s.kind.name == kindAPI:
		return p.noteUnknownApplications(ctx, s)
	case s.kind.name == kindApplication && s.live == nil && p.options.HasAccessToken:
		p.problems.add(s.doc.locate(""), "an application that an access token creates gets an owner, so the next run would not find it; use an admin token")
	case s.kind.name == kindAgent && s.live == nil:
		isClient, err := p.exists(ctx, s.tenant, kindClient, s.name)
		if isClient {
			s.addNote("the client of this name becomes the agent, and its tokens are revoked")
		}
		return err
	}
	return nil
}

// previewClient asks the server to check a client without storing it. It skips a client whose validity may depend
// on an earlier step.
func (p *Plan) previewClient(ctx context.Context, s *Step) error {
	if tenant := p.described[identity{s.tenant, kindTenant + "/" + s.tenant}]; tenant != nil && tenant.Action == Create {
		return nil
	}
	r := Request{Method: http.MethodPost, Path: tenantPrefix(s.tenant) + "/admin/v1/registrations/preview", Body: s.buildCreation(nil)}
	if s.live != nil {
		r = Request{Method: http.MethodPost, Path: s.live.path + "/preview", Body: s.buildPatch(s.Changes, nil)}
	}
	answer, err := p.cluster.call(ctx, r)
	if err != nil {
		return err
	}
	var found struct {
		Problems, Warnings []struct{ Field, Detail string }
	}
	if err := decodeJSON(answer.Body, &found); err != nil {
		return err
	}
	for _, problem := range found.Problems {
		if !p.dependsOnEarlierStep(s, problem.Field) {
			p.problems.add(s.doc.locate(problem.Field), "%s: %s", formatPath(problem.Field), problem.Detail)
		}
	}
	for _, warning := range found.Warnings {
		s.addNote("%s: %s", warning.Field, strings.TrimPrefix(warning.Detail, warning.Field+": "))
	}
	return nil
}

// dependsOnEarlierStep reports whether the plan may make a client's member valid before it writes the client.
func (p *Plan) dependsOnEarlierStep(s *Step, member string) bool {
	needed := kindTenant + "/" + s.tenant
	members := s.finalMembers()
	if seconds, _ := parseSeconds(members[member]); seconds != -1 { // -1 needs the tenant's allow_never_expires
		recipient, _ := members["access_token_encrypted_for"].(string)
		if member != "access_token_encrypted_for" {
			return false
		}
		needed = kindClient + "/" + recipient
	}
	other := p.described[identity{s.tenant, needed}]
	return other != nil && other.IsChange()
}

// planLateApplications updates an API that was applied before an application that it admits existed. The server
// has then stored the application's name, which equals the file but admits nobody.
func (p *Plan) planLateApplications(s *Step) {
	const member = "audience_access.applications"
	if s.live == nil || slices.ContainsFunc(s.Changes, func(c Change) bool { return c.Member == member }) {
		return
	}
	for _, name := range admittedApplications(s.target, s.doc.spec) {
		if slices.Contains(s.live.admitted, name) && p.isApplicationName(s.tenant, name) {
			s.Action = Update
			s.Changes = append(s.Changes, Change{Member: member, From: name, To: fmt.Sprint("the ID of ", name), top: "audience_access"})
		}
	}
}

// isApplicationName reports whether the files or the cluster have one application of this name without an owner.
// It knows only the applications that the cluster has already listed.
func (p *Plan) isApplicationName(tenant string, name any) bool {
	return p.described[identity{tenant, fmt.Sprint(kindApplication, "/", name)}] != nil || len(selectApplications(p.cluster.applications[tenant], name)) == 1
}

// noteUnknownApplications warns if an API admits an application that does not exist. The server accepts any ID.
func (p *Plan) noteUnknownApplications(ctx context.Context, s *Step) error {
	for _, entry := range admittedApplications(s.target, s.doc.spec) {
		all, err := p.cluster.listApplications(ctx, s.tenant)
		if hasStatus(err, http.StatusForbidden) {
			s.addNote("audience_access.applications: your token cannot read applications, so only their IDs work here, and their names admit nobody")
			return nil
		}
		if err != nil {
			return err
		}
		isID := slices.ContainsFunc(all, func(app object) bool { return app["id"] == entry })
		if !isID && !p.isApplicationName(s.tenant, entry) {
			s.addNote("audience_access.applications: %s admits nobody, because it is no application's ID, and no name of an application without an owner", formatValue(entry))
		}
	}
	return nil
}
