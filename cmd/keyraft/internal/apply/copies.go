package apply

import (
	"context"
	"maps"
	"slices"
	"strings"
)

// planCopiedSubscriptions gives a new version the subscriptions and blocks that this run writes at its predecessor. The server
// copies only those that exist before the version, so one run would otherwise end differently than two.
func (p *Plan) planCopiedSubscriptions(ctx context.Context, f *Folder) error {
	for _, api := range slices.Clone(p.Steps) {
		if !api.awaitsCopies() {
			if err := p.noteStayingCopies(ctx, f, api); err != nil {
				return err
			}
			continue
		}
		copies, err := p.listUnwantedCopies(ctx, f, api)
		if err != nil {
			return err
		}
		isLate, err := p.getsCopiesLater(ctx, api)
		if err != nil {
			return err
		}
		if isLate {
			p.refuseKeptCopies(api, copies)
		}
		if isLate || !api.getsCopies() {
			continue
		}

		unwanted, err := p.planUnwantedCopies(ctx, api, copies)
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

// getsCopiesLater reports whether a version is a developer's, or waits for a confirmation. It then gets its copies in no run of an
// administrator.
func (p *Plan) getsCopiesLater(ctx context.Context, api *Step) (bool, error) {
	if p.newTenants[api.tenant] {
		return false, nil
	}
	if api.live != nil && api.live.isUnconfirmed {
		return true, nil
	}

	isAdmin, err := p.cluster.isAdmin(ctx, api.tenant)
	return !isAdmin, err
}

// copyTo returns the step that repeats s at the new version api, or nil if s writes no subscription of its predecessor.
func (s *Step) copyTo(api *Step) *Step {
	if s.kind.name != kindSubscription || s.doc == nil || !s.IsChange() || s.tenant != api.tenant || !api.becomesNewVersion() {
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
