package apply

import (
	"context"
	"fmt"
	"net/http"
	"path"
	"slices"
	"strings"
)

// listUnwantedCopies returns the subscriptions of a new version that only a Keep document names. One that exists, or that the files
// describe, is no copy.
func (p *Plan) listUnwantedCopies(ctx context.Context, f *Folder, api *Step) (copies []target, err error) {
	for _, t := range f.listKeptAt(api) {
		own, err := p.readSubscription(ctx, t)
		if err != nil {
			return nil, err
		}
		if own == nil && p.described[t.identify()] == nil {
			copies = append(copies, t)
		}
	}
	return copies, nil
}

// planUnwantedCopies returns the steps that delete these copies, once the server has given them to the new version api.
func (p *Plan) planUnwantedCopies(ctx context.Context, api *Step, copies []target) (steps []*Step, err error) {
	for _, t := range copies {
		original, isDescribed, err := p.findOriginal(ctx, api, t)
		if err != nil {
			return nil, err
		}
		if original != nil {
			steps = append(steps, newCopyDeletion(t, original))
		} else if !isDescribed {
			api.addNote("the Keep document %s leaves nothing out, as no earlier version has that subscriber; "+
				"'keyraft export' shows the names", formatValue(t.identify().record))
		}
	}
	return steps, nil
}

// findOriginal returns the stored subscription of which t would be a copy, or nil. Several versions may be new in one run, so
// it goes back through them. isDescribed reports whether the files have that subscriber at one of them.
func (p *Plan) findOriginal(ctx context.Context, api *Step, t target) (original *stored, isDescribed bool, err error) {
	seen := map[*Step]bool{} // the server refuses a cycle, but only later
	for original == nil && api != nil && api.getsCopies() && !seen[api] {
		seen[api] = true
		earlier := textOf(api.doc.spec, "succeeds")
		t.name = nameSubscription(mergePatch(splitSubscriptionName(t.name), object{"api": earlier}))
		if original, err = p.readSubscription(ctx, t); err != nil {
			return nil, false, err
		}

		isDescribed = isDescribed || p.described[t.identify()] != nil
		api = p.described[identity{t.tenant, kindAPI + "/" + earlier}]
	}
	return original, isDescribed, nil
}

func newCopyDeletion(t target, original *stored) *Step {
	s := newStep(Delete, t)
	s.live, s.isCopy = original, true
	s.addNote("a version gets it as a copy when it is first enabled, and a Keep document leaves it out")
	if original.members["state"] == "blocked" {
		s.addNote("it is a block, which then does not hold at the new version")
	}
	return s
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

// refuseKeptCopies is for a version that gets its copies when no run is there to delete them.
func (p *Plan) refuseKeptCopies(api *Step, copies []target) {
	for _, t := range copies {
		p.problems.add(api.doc.locate("succeeds"), "succeeds: the Keep document %s works only if an administrator's files bring "+
			"this version into force; remove that document, and run 'keyraft subscription delete' once the version is confirmed and enabled",
			formatValue(t.identify().record))
	}
}

// noteStayingCopies names the subscriptions that an existing version has in spite of a Keep document. An interrupted run can leave
// one, but so can an administrator, and nothing tells the two apart.
func (p *Plan) noteStayingCopies(ctx context.Context, f *Folder, api *Step) error {
	if api.kind.name != kindAPI || api.doc == nil || api.live == nil || textOf(api.doc.spec, "succeeds") == "" {
		return nil
	}

	for _, t := range f.listKeptAt(api) {
		if p.records[t.identify()] != nil || p.described[t.identify()] != nil { // its Keep document is against --prune
			continue
		}
		own, err := p.readSubscription(ctx, t)
		if err != nil {
			return err
		}
		if own != nil {
			api.addException("%s exists and stays, since Keep leaves out a copy only in the run that first enables the version; "+
				"if it is unwanted, run 'keyraft subscription delete'", t)
		}
	}
	return nil
}

func (p *Plan) readSubscription(ctx context.Context, t target) (*stored, error) {
	if p.newTenants[t.tenant] {
		return nil, nil
	}

	found, err := p.cluster.read(ctx, t)
	if err != nil {
		return nil, fmt.Errorf("read %s: %w", t, err)
	}
	return found, nil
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

// keepCopiesOut adds a Keep document for each subscription that an API has and its successor lacks, once that has got its copies.
// Otherwise a cluster that is set up from the export would get a copy that somebody has deleted here.
func (e *Export) keepCopiesOut(tenant string, all []*candidate) {
	successors, isThere := map[string][]string{}, map[identity]bool{}
	for _, c := range all {
		isThere[c.identify()] = true
		if earlier := textOf(c.raw, "succeeds"); c.kind.name == kindAPI && earlier != "" && c.raw["awaits_subscribers"] != true {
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
