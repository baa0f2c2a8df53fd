package adminapi

import (
	"cmp"
	"errors"
	"fmt"
	"net/url"
	"slices"
	"strings"

	"github.com/keyraft/keyraft/apis/applications"
	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/httpapi/access"
)

// A new version lists the subscribers whom it does not take over, as application/ID or client/KEY-MANAGER/ID.

// nameHolders returns the JSON form of API.left_out, sorted. It has no name for a client of a deleted key manager.
func nameHolders(v *state.View, tenant string, holders []string) (names []string) {
	for _, holder := range holders {
		switch who := applications.DescribeSubscriber(v, &state.Subscription{Tenant: tenant, Holder: holder}); {
		case who.Application != "":
			names = append(names, "application/"+who.Application)
		case who.KeyManager != "":
			names = append(names, "client/"+url.PathEscape(who.KeyManager)+"/"+who.ClientID)
		}
	}
	slices.Sort(names)
	return names
}

// checkLeftOut validates the member left_out, and sets in.leftOut. old is the caller's version of the stored API, or nil.
func (r *request) checkLeftOut(name string, old *state.API, in *apiBody) error {
	in.leftOut = old.GetLeftOut()
	if slices.Equal(nameHolders(r.view, r.tenant, in.leftOut), slices.Compact(slices.Sorted(slices.Values(in.LeftOut)))) {
		return nil
	}
	if len(in.LeftOut) > 0 && (in.Succeeds == "" || in.Succeeds == old.GetCopiedFrom()) {
		return invalidField("left_out", "this counts only for a new version that has yet to get its subscribers; delete their subscriptions")
	}

	in.leftOut = nil
	var strangers []string
	for _, text := range in.LeftOut {
		holder, err := r.parseHolder(text)
		if err != nil {
			return err
		}
		in.leftOut = append(in.leftOut, holder)
		isKnown := func(api string) bool { return r.view.SubscriptionRule(r.tenant, api, holder) != nil }
		if !isKnown(in.Succeeds) && !isKnown(name) {
			strangers = append(strangers, access.SanitizeName(text))
		}
	}
	slices.Sort(in.leftOut)
	in.leftOut = slices.Compact(in.leftOut)

	if len(strangers) > 0 {
		r.warnings = append(r.warnings, fmt.Sprintf("left_out: %s has no such subscriber at present, so check the spelling: %.500s",
			in.Succeeds, strings.Join(strangers, ", ")))
	}
	return nil
}

// parseHolder returns the holder that an item of left_out names. It need not exist.
func (r *request) parseHolder(text string) (string, error) {
	var who subscriber
	switch kind, rest, _ := strings.Cut(text, "/"); kind {
	case "application":
		who.Application = rest
	case "client":
		manager, id, _ := strings.Cut(rest, "/")
		who.KeyManager, _ = url.PathUnescape(manager)
		who.ClientID = id
	}

	holder, err := r.findHolder(who)
	if err != nil {
		return "", invalidField("left_out", "%q names nobody; write application/ID, or client/KEY-MANAGER/ID with resident for "+
			"the built-in one", access.SanitizeName(text))
	}
	return holder, nil
}

// fitVersionRules gives c the rules about versions that the cluster's feature level has, and is the one place that knows level 2.
// There a version cannot list whom it leaves out, so the result names those whose copies deleteStrayCopies must delete. If an
// administrator has yet to confirm the version, the list stays in c, and the write is refused.
func (r *request) fitVersionRules(c command.Command) (strayCopies []string) {
	hasRules := r.view.Counters().Level >= 3
	switch c := c.(type) {
	case *command.DeleteAPI:
		c.LeavesBlocks = hasRules
	case *command.PutSubscription:
		c.SparesOtherApis = c.GetSparesOtherApis() && hasRules
	case *command.PutAPI:
		c.CopiesDecisions = hasRules
		if hasRules || len(c.GetApi().GetLeftOut()) == 0 {
			return nil
		}

		stored, _ := r.view.API(r.tenant, c.GetApi().GetName()) // it was read for this command
		hasOwn := func(holder string) bool {
			return r.view.SubscriptionRule(r.tenant, c.GetApi().GetName(), holder) != nil
		}
		strayCopies = slices.DeleteFunc(slices.Clone(c.GetApi().GetLeftOut()), hasOwn)
		if len(strayCopies) == 0 || !c.GetByDeveloper() && !stored.GetUnconfirmed() {
			c.Api.LeftOut = nil
		}
	}
	return strayCopies
}

// deleteStrayCopies deletes what a new version has just copied for these holders. A block stays, without its terms.
func (a *api) deleteStrayCopies(r *request, name string, holders []string) error {
	if len(holders) == 0 {
		return nil
	}
	api, errAPI := r.view.API(r.tenant, name)
	change, errChange := r.view.APIChange(r.tenant, name)
	if err := cmp.Or(errAPI, errChange); err != nil {
		return err
	}
	if api.AwaitsSubscribers() || change != nil {
		r.warnings = append(r.warnings, "left_out: below feature level 3, this is not stored, and counts only in the write that copies "+
			"the subscribers; enable the version by such a write, or delete their subscriptions afterwards")
	}

	for _, holder := range holders {
		copied, err := r.view.Subscription(r.tenant, name, holder)
		if err == nil && copied != nil {
			var block *state.Subscription
			if copied.IsBlock() {
				block = &state.Subscription{Tenant: r.tenant, Api: name, Holder: holder, Blocked: true}
			}
			err = a.Propose.Commit(command.WithoutKey(r.ctx), r.buildReplacement(copied, block, copied.GetGeneration()))
		}
		if err != nil && !errors.Is(err, command.NotFound) {
			return err
		}
	}
	return nil
}
