package apply

import (
	"context"
	"net/http"
	"slices"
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
		if slices.Contains(listScopesOfAPI(s.finalMembers()), scope.name) {
			return s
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

// awaitsCopies reports whether the step is that of a version which has yet to get the subscriptions of its predecessor.
func (s *Step) awaitsCopies() bool {
	if s.kind.name != kindAPI || s.doc == nil || s.first != nil {
		return false
	}

	earlier := textOf(s.doc.spec, "succeeds")
	return earlier != "" && (s.live == nil || s.live.awaitsCopies || textOf(s.live.members, "succeeds") != earlier)
}

// getsCopies reports whether the server copies them in this step, provided that the version needs no confirmation.
func (s *Step) getsCopies() bool { return s.awaitsCopies() && s.finalMembers()["enabled"] != false }
