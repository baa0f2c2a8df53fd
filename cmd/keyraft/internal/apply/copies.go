package apply

import (
	"context"
	"fmt"
	"maps"
	"net/http"
	"path"
	"slices"
	"strings"
)

// planCopiedSubscriptions gives a new version the subscriptions and blocks that this run writes at its predecessor. The server
// copies only those that exist before the version, so one run would otherwise end differently than two.
func (p *Plan) planCopiedSubscriptions(ctx context.Context, f *Folder) error {
	for _, api := range slices.Clone(p.Steps) {
		if !api.becomesNewVersion() {
			continue
		}
		if !p.newTenants[api.tenant] {
			isAdmin, err := p.cluster.isAdmin(ctx, api.tenant)
			if err != nil {
				return err
			}
			if !isAdmin { // hers gets its copies later, when it is confirmed
				for _, t := range f.listKeptAt(api) {
					api.addNote("a Keep document cannot hold back the copy %s, which comes with the confirmation; delete it then", t)
				}
				continue
			}
		}
		unwanted, err := p.planUnwantedCopies(ctx, f, api)
		if err != nil {
			return err
		}

		var steps []*Step
		for _, s := range p.Steps {
			steps = append(steps, s)
			if s == api {
				steps = append(steps, unwanted...)
			}
			if copied := s.copyTo(api); copied != nil && p.described[copied.identify()] == nil && !f.kept[copied.identify()] {
				steps = append(steps, copied)
			}
		}
		p.Steps = steps
	}
	return nil
}

// listKeptAt returns the subscriptions of an API that Keep documents name.
func (f *Folder) listKeptAt(api *Step) (kept []target) {
	for id := range f.kept {
		name, isSubscription := strings.CutPrefix(id.record, kindSubscription+"/")
		if isSubscription && id.tenant == api.tenant && textOf(splitSubscriptionName(name), "api") == api.name {
			kept = append(kept, target{findKind(kindSubscription), id.tenant, name})
		}
	}
	slices.SortFunc(kept, func(a, b target) int { return strings.Compare(a.name, b.name) })
	return kept
}

// planUnwantedCopies returns the steps that delete what the server will copy to the new version api, although a Keep document names it.
func (p *Plan) planUnwantedCopies(ctx context.Context, f *Folder, api *Step) (steps []*Step, err error) {
	if p.newTenants[api.tenant] {
		return nil, nil
	}

	earlier := textOf(api.doc.spec, "succeeds")
	for _, t := range f.listKeptAt(api) {
		own, err := p.cluster.read(ctx, t)
		if err != nil {
			return nil, fmt.Errorf("read %s: %w", t, err)
		}
		if own != nil || p.described[t.identify()] != nil { // it is no copy
			continue
		}

		s := newStep(Delete, t)
		t.name = nameSubscription(mergePatch(splitSubscriptionName(t.name), object{"api": earlier}))
		if s.live, err = p.cluster.read(ctx, t); err != nil {
			return nil, fmt.Errorf("read %s: %w", t, err)
		}
		if s.live != nil {
			s.isCopy = true
			s.addNote("a new version gets it as a copy from %s, and a Keep document leaves it out", formatValue(earlier))
			steps = append(steps, s)
		}
	}
	return steps, nil
}

// deleteCopy deletes the subscription that an earlier step has copied, if it has.
func (p *Plan) deleteCopy(ctx context.Context, s *Step) error {
	copied, err := p.cluster.read(ctx, s.target)
	if err != nil {
		return err
	}
	if copied == nil {
		return nil
	}

	_, err = p.cluster.call(ctx, Request{Method: http.MethodDelete, Path: copied.path, IfMatch: copied.etag})
	return err
}

// copyTo returns the step that repeats s at the new version api, or nil if s writes no subscription of its predecessor.
func (s *Step) copyTo(api *Step) *Step {
	if s.kind.name != kindSubscription || s.doc == nil || !s.IsChange() || s.tenant != api.tenant {
		return nil
	}
	earlier := textOf(api.doc.spec, "succeeds")
	if textOf(s.doc.spec, "api") != earlier {
		return nil
	}

	doc := *s.doc
	doc.spec = mergePatch(s.doc.spec, object{"api": api.name})
	doc.name = nameSubscription(doc.spec)
	if s.live != nil && doc.spec["state"] == nil { // a file without a state lifts no block
		doc.spec["state"] = s.live.members["state"]
	}

	copied := newStep(Create, doc.target)
	copied.doc, copied.Changes, copied.isCopy = &doc, doc.listMembers(), true
	copied.addNote("a new version gets it as a copy from %s, and no folder owns it", formatValue(earlier))
	return copied
}

// fitCopy drops the plan and the scopes of a copied subscription that its new version lacks.
func (p *Plan) fitCopy(ctx context.Context, s *Step) error {
	api, err := p.cluster.read(ctx, target{findKind(kindAPI), s.tenant, textOf(s.doc.spec, "api")})
	if err != nil || api == nil {
		return err
	}

	doc := *s.doc
	doc.spec = maps.Clone(doc.spec)
	s.doc = &doc
	if plan := textOf(doc.spec, "plan"); !slices.Contains(collectTexts(api.members, []string{"plans"}), plan) {
		delete(doc.spec, "plan")
	}
	if scopes, ok := doc.spec["scopes"].([]any); ok {
		used := listScopesOfAPI(api.members)
		doc.spec["scopes"] = slices.DeleteFunc(slices.Clone(scopes), func(scope any) bool {
			name, _ := scope.(string)
			return !slices.Contains(used, name)
		})
	}
	return nil
}

func listScopesOfAPI(members object) (scopes []string) {
	for _, r := range findKind(kindAPI).references {
		if r.kind == kindScope {
			scopes = append(scopes, collectTexts(members, strings.Split(r.path, "."))...)
		}
	}
	return scopes
}

// keepCopiesOut adds a Keep document for each subscription that an API has and its successor lacks. Otherwise a cluster that
// is set up from the export would get a copy that somebody has deleted here.
func (e *Export) keepCopiesOut(tenant string, all []*candidate) {
	successors, isThere := map[string][]string{}, map[identity]bool{}
	for _, c := range all {
		isThere[c.identify()] = true
		if earlier := textOf(c.raw, "succeeds"); c.kind.name == kindAPI && earlier != "" {
			successors[earlier] = append(successors[earlier], c.name)
		}
	}

	for _, c := range all {
		if c.kind.name != kindSubscription || c.isLeftOut() {
			continue
		}
		members := splitSubscriptionName(c.name)
		for _, successor := range successors[textOf(members, "api")] {
			copied := target{c.kind, tenant, nameSubscription(mergePatch(members, object{"api": successor}))}
			if !isThere[copied.identify()] {
				name := escapeVariables(HideURLPasswords(kindSubscription + "/" + copied.name))
				e.Documents = append(e.Documents, Exported{Kind: kindKeep, Name: name, Tenant: tenant, file: path.Join(tenant, "keep.yaml")})
			}
		}
	}
}
