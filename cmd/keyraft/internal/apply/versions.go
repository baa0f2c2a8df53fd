package apply

import (
	"context"
	"net/http"
	"slices"
	"strings"
)

// checkAPIOfScope refuses a scope whose file names an API that it has left, or would leave in this run. The server gives the scopes of
// a deleted API to another version, and each later run would try to move them back.
func (p *Plan) checkAPIOfScope(ctx context.Context, s *Step, deleted map[identity]bool) error {
	named := textOf(s.doc.spec, "api")
	if s.kind.name != kindScope || s.live == nil || named == "" {
		return nil
	}

	id := identity{s.tenant, kindAPI + "/" + named}
	if deleted[id] {
		if heir := p.findAPIWithScope(s); heir != nil {
			p.problems.add(s.doc.locate("api"), "api: --prune would delete the API %s, and %s still uses this scope; write 'api: %s'",
				formatValue(named), formatValue(heir.name), heir.name)
		}
		return nil
	}

	present := textOf(s.live.members, "api")
	if present == "" || present == named || p.described[id] != nil {
		return nil
	}
	isThere, err := p.exists(ctx, s.tenant, kindAPI, named)
	if err != nil {
		return ignoreStatus(err, http.StatusForbidden)
	}
	if !isThere {
		p.problems.add(s.doc.locate("api"), "api: there is no API %s, and the scope now belongs to %s; write 'api: %s'",
			formatValue(named), formatValue(present), present)
	}
	return nil
}

// findAPIWithScope returns the step of an API in the files that names the scope, or nil.
func (p *Plan) findAPIWithScope(scope *Step) *Step {
	for _, s := range p.Steps {
		if s.kind.name != kindAPI || s.doc == nil || s.tenant != scope.tenant {
			continue
		}
		for _, r := range s.kind.references {
			if r.kind == kindScope && slices.Contains(collectTexts(s.finalMembers(), strings.Split(r.path, ".")), scope.name) {
				return s
			}
		}
	}
	return nil
}

// noteUncopiedSubscriptions names the subscriptions that a new version does not get, because this run creates them after it. Creating
// them first would bring back the copies that somebody has deleted in the cluster from which the files were exported.
func (p *Plan) noteUncopiedSubscriptions(ctx context.Context, _ *Folder) error {
	for _, api := range p.Steps {
		if !api.becomesNewVersion() {
			continue
		}
		if !p.newTenants[api.tenant] {
			isAdmin, err := p.cluster.isAdmin(ctx, api.tenant)
			if err != nil {
				return err
			}
			if !isAdmin { // hers gets its copies later, when it is confirmed
				continue
			}
		}

		for _, s := range p.Steps {
			if s.kind.name != kindSubscription || s.Action != Create || s.tenant != api.tenant ||
				textOf(s.doc.spec, "api") != textOf(api.doc.spec, "succeeds") {
				continue
			}
			copied := target{s.kind, s.tenant, nameSubscription(mergePatch(s.doc.spec, object{"api": api.name}))}
			if p.described[copied.identify()] != nil {
				continue
			}
			what := describeSubscription(s.name)
			if s.doc.spec["state"] == "blocked" {
				what = "the block on " + what
			}
			api.addNote("it gets no copy of %s, which does not exist yet; if it needs one, add a Subscription with 'api: %s'", what, api.name)
		}
	}
	return nil
}

// becomesNewVersion reports whether the step makes an enabled API succeed another.
func (s *Step) becomesNewVersion() bool {
	if s.kind.name != kindAPI || s.doc == nil || s.first != nil {
		return false
	}

	earlier := textOf(s.doc.spec, "succeeds")
	if earlier == "" || s.finalMembers()["enabled"] == false {
		return false
	}
	return s.live == nil || textOf(s.live.members, "succeeds") != earlier
}
