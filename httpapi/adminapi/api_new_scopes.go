package adminapi

import (
	"fmt"
	"math"
	"slices"
	"strings"

	"github.com/valyala/fasthttp"

	"github.com/keyraft/keyraft/apis/accesschange"
	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/httpapi"
)

// The answers to whether approved subscribers get the scopes that a write of an API brings (ADR 47).
const (
	grantNewScopesParam    = "grant_new_scopes"
	withholdNewScopesParam = "withhold_new_scopes"
	askNewScopesParam      = "ask_new_scopes" // the caller wants to be asked even if nobody would lose a call
)

var newScopesQuery = []string{grantNewScopesParam, withholdNewScopesParam, askNewScopesParam}

// newScopesAnswer holds the fields of command.PutAPI that have these names.
type newScopesAnswer struct{ granted, withheld []string }

// listsGrants reports whether approvers' grants list their scopes. Below feature level 3 they follow their API.
func listsGrants(v *state.View) bool { return v != nil && v.Counters().Level >= 3 }

// checkNewScopes sets the answer of a body that is valid otherwise.
func (r *request) checkNewScopes(name string, in *apiBody) error {
	stored, err := r.view.API(r.tenant, name)
	if err != nil {
		return err
	}
	in.newScopes, err = r.answerNewScopes(stored, in.toRecord(r.tenant, name))
	return err
}

// answerNewScopes returns what the request says of the scopes that next brings. Without an answer the subscribers do not get them, and
// it refuses a write by which they would then lose a call. stored may be nil.
func (r *request) answerNewScopes(stored, next *state.API) (answer newScopesAnswer, err error) {
	grants, err := r.boolParam(grantNewScopesParam)
	if err != nil {
		return answer, err
	}
	withholds, err := r.boolParam(withholdNewScopesParam)
	switch {
	case err != nil:
		return answer, err
	case grants && withholds:
		return answer, invalidField(grantNewScopesParam, "new scopes are either granted or withheld; choose one")
	case !withholds && !listsGrants(r.view): // the cluster refuses to withhold what it would give anyway
		return answer, nil
	}

	for _, before := range r.listSourcesOfSubscribers(stored, next) {
		brought := r.listNewScopes(next, before)
		switch {
		case grants:
			answer.granted = state.SortedIDs(append(answer.granted, brought...))
		case withholds:
			answer.withheld = state.SortedIDs(append(answer.withheld, brought...))
		default:
			if before == stored || stored.AsWritten().GetSucceeds() == next.GetSucceeds() { // an earlier write has answered for what waits
				brought = slices.DeleteFunc(brought, isAmong(stored.AsWritten().SubscribableScopes()))
			}
			if err := r.checkUnansweredScopes(before, next, brought); err != nil {
				return answer, err
			}
		}
	}
	return answer, nil
}

// listSourcesOfSubscribers returns the APIs whose subscribers next has or will get. stored may be nil.
func (r *request) listSourcesOfSubscribers(stored, next *state.API) (apis []*state.API) {
	if stored != nil {
		apis = append(apis, stored)
	}
	if earlier := findPredecessor(r.view, next); earlier != nil && next.GetSucceeds() != stored.GetCopiedFrom() {
		apis = append(apis, earlier)
	}
	return apis
}

// listNewScopes returns the scopes that next has beyond before, but for those that only an approver gives, by name.
func (r *request) listNewScopes(next, before *state.API) []string {
	isOld := isAmong(before.SubscribableScopes())
	return slices.DeleteFunc(next.SubscribableScopes(), func(name string) bool {
		return isOld(name) || r.view.Scope(r.tenant, name).GetAssignedOnly()
	})
}

func isAmong(sorted []string) func(string) bool {
	return func(name string) bool {
		_, found := slices.BinarySearch(sorted, name)
		return found
	}
}

// checkUnansweredScopes refuses next if the approved subscribers of before need one of its new scopes, and otherwise warns.
func (r *request) checkUnansweredScopes(before, next *state.API, brought []string) error {
	if len(brought) == 0 {
		return nil
	}
	isConcerned := func(s *state.Subscription) bool {
		return s.IsActive() && s.GetByApprover() && !s.GetGranted().NamesScopes()
	}
	subscribers, _, err := r.view.FindSubscriptions(r.tenant, before.GetName(), "", state.Query{Limit: math.MaxInt}, isConcerned)
	if err != nil || len(subscribers) == 0 {
		return err
	}

	names := strings.Join(brought, ", ")
	operation, err := accesschange.FindNeedOfNewScopes(before, next, brought, subscribers)
	if err != nil {
		return err
	}
	wantsQuestion, err := r.boolParam(askNewScopesParam)
	if err != nil {
		return err
	}
	if operation != "" || wantsQuestion {
		return newScopesQuestion(names, operation)
	}

	warning := fmt.Sprintf("scopes: approved subscribers do not get %.200s; update the subscriptions that should have all scopes", names)
	if !slices.Contains(r.warnings, warning) {
		r.warnings = append(r.warnings, warning)
	}
	return nil
}

// newScopesQuestion returns the refusal that asks about new scopes. operation is one that subscribers lose without them, or "".
func newScopesQuestion(names, operation string) error {
	detail := fmt.Sprintf("approved subscribers would not get the new scopes %.200s", names)
	members := map[string]any{"scopes": names}
	if operation != "" {
		detail += fmt.Sprintf(", and so lose %.200s", operation)
		members["operation"] = operation
	}
	detail += "; to give them these, use the option grant_new_scopes; to go on without, use the option withhold_new_scopes"
	return httpapi.NewProblemWith(fasthttp.StatusConflict, "new_scopes", "", detail, members)
}
