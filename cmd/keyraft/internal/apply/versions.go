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
		if slices.Contains(listScopesOfAPI(s.finalMembers()), scope.name) {
			return s
		}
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

// awaitsSubscribers reports whether the step is that of a version which the server has yet to give its subscribers.
func (s *Step) awaitsSubscribers() bool {
	if s.kind.name != kindAPI || s.doc == nil || s.first != nil {
		return false
	}

	earlier := textOf(s.doc.spec, "succeeds")
	return earlier != "" && (s.live == nil || s.live.awaitsSubscribers || textOf(s.live.members, "succeeds") != earlier)
}

// subscriptionWrites holds the steps that write subscriptions, by their API.
type subscriptionWrites map[identity][]*Step

func listSubscriptionWrites(steps []*Step) subscriptionWrites {
	writes := subscriptionWrites{}
	for _, s := range steps {
		if s.kind.name == kindSubscription && s.doc != nil && s.IsChange() {
			api := identity{s.tenant, kindAPI + "/" + textOf(s.doc.spec, "api")}
			writes[api] = append(writes[api], s)
		}
	}
	return writes
}

// neededBy returns the steps that come before a new version, so that one run ends like two: the subscriptions of its predecessor,
// after all their clients.
func (w subscriptionWrites) neededBy(s *Step, steps map[identity]*Step, done map[*Step]bool) (needed []*Step) {
	if !s.awaitsSubscribers() {
		return nil
	}
	earlier := identity{s.tenant, kindAPI + "/" + textOf(s.doc.spec, "succeeds")}
	if api := steps[earlier]; api != nil && !done[api] { // it needs this one in turn
		return nil
	}

	for _, subscription := range w[earlier] {
		if client := steps[identity{s.tenant, kindClient + "/" + textOf(subscription.doc.spec, "client_id")}]; client != nil {
			needed = append(needed, client)
		}
	}
	return append(needed, w[earlier]...)
}

// isNewVersionOf reports whether the step is that of a version which awaits its subscribers, and stems from the API of another step.
func (s *Step) isNewVersionOf(earlier *Step, steps map[identity]*Step) bool {
	for seen := map[*Step]bool{}; s != nil && s.awaitsSubscribers() && !seen[s]; {
		seen[s] = true
		if s = steps[identity{s.tenant, kindAPI + "/" + textOf(s.doc.spec, "succeeds")}]; s == earlier {
			return true
		}
	}
	return false
}
