package adminapi

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"strings"
	"time"
	"unicode"

	"github.com/valyala/fasthttp"
	"google.golang.org/protobuf/proto"

	"github.com/keyraft/keyraft/apis/applications"
	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/fsm/subscriptions"
	"github.com/keyraft/keyraft/httpapi"
	"github.com/keyraft/keyraft/httpapi/access"
	"github.com/keyraft/keyraft/internal/match"
	"github.com/keyraft/keyraft/internal/subscription"
	"github.com/keyraft/keyraft/tenants/audit"
)

const subscriptionsPath = "/admin/v1/subscriptions"

// maxSubscriberID limits the ID of an application or client in a request, in bytes, so that it fits a key beside an API's name.
const maxSubscriberID = 700

// subscriptionEndpoints returns the endpoints by which an API's developer decides who may call it. An API developer sees
// only the subscriptions to her own APIs.
func (a *api) subscriptionEndpoints() []endpoint {
	const one = subscriptionsPath + "/{id}"
	filters := []string{"limit", "cursor", "search", "api", "application", "client_id", "key_manager", "state"}
	all := []endpoint{
		{method: "GET", path: subscriptionsPath, query: filters, joinsDryRun: true, serve: a.listSubscriptions},
		{
			method: "POST", path: subscriptionsPath, query: []string{ignoreDeprecationParam, thisVersionParam}, joinsDryRun: true,
			imported: true, serve: a.createSubscription,
		},
		{method: "GET", path: one, query: []string{otherVersionsParam}, cost: httpapi.Cheap, joinsDryRun: true, serve: a.getSubscription},
		{
			method: "PATCH", path: one, query: []string{thisVersionParam, allVersionsParam}, revokes: true, joinsDryRun: true,
			serve: a.patchSubscription,
		},
		{method: "POST", path: one + "/approve", serve: a.approveSubscription},
		{method: "POST", path: one + "/unblock", query: []string{thisVersionParam}, serve: a.unblockSubscription},
		{method: "DELETE", path: one, query: []string{allVersionsParam}, revokes: true, joinsDryRun: true, serve: a.deleteSubscription},
	}

	for i := range all {
		e := &all[i]
		e.tenanted = true
		e.apiScope = true
		if e.method != "GET" {
			e.idempotent = true
			e.changesAccess = true
			e.query = append(e.query, "wait", "timeout")
			e.timeout = a.WriteTimeout + maxReceiptTimeout + 2*time.Second
		}
	}
	return append(all, a.accessReportEndpoint())
}

// mayDecideFor reports whether the caller may see and decide the subscriptions to an API.
func (r *request) mayDecideFor(name string) bool {
	if r.caller.IsAdmin() {
		return true
	}
	api, _ := r.view.API(r.tenant, name)
	return r.view.ActsAs(r.tenant, r.caller.AsOwner(), api.GetOwner())
}

func (a *api) listSubscriptions(r *request) error {
	api, wanted := r.query.Get("api"), r.query.Get("state")
	if err := checkSubscriptionState(wanted); err != nil {
		return err
	}

	var holder string
	if who := (subscriber{r.query.Get("application"), r.query.Get("client_id"), r.query.Get("key_manager")}); who != (subscriber{}) {
		var err error
		if holder, err = r.findHolder(who); err != nil {
			return err
		}
	} else if wanted == state.SubscriptionRequested {
		holder = state.AllWaiting
	}

	mine := map[string]bool{}
	keep := func(s *state.Subscription) bool {
		if _, ok := mine[s.GetApi()]; !ok {
			mine[s.GetApi()] = r.mayDecideFor(s.GetApi())
		}
		countsAsRequest := wanted == state.SubscriptionRequested && s.IsWaiting()
		return mine[s.GetApi()] && (wanted == "" || s.State() == wanted || countsAsRequest)
	}

	lines := applications.NewLines(r.view, r.tenant)
	return writeListPage(a, r, "subscriptions", access.Listing[*state.Subscription]{
		Read: func(q state.Query) ([]*state.Subscription, string, error) {
			return r.view.FindSubscriptions(r.tenant, api[:min(len(api), maxNameLength+1)], holder, q, keep)
		},
		Cursor: (*state.Subscription).Name,
	}, func(s *state.Subscription) applications.SubscriptionInfo {
		return r.describeSubscription(lines, s)
	})
}

func checkSubscriptionState(name string) error {
	states := []string{"", state.SubscriptionRequested, state.SubscriptionDeclined, state.SubscriptionActive, state.SubscriptionBlocked}
	if !slices.Contains(states, name) {
		return invalidField("state", "requested, declined, active or blocked")
	}
	return nil
}

// subscriber names an application by its ID, or a client at a key manager.
type subscriber struct {
	Application string `json:"application"`
	ClientID    string `json:"client_id"`
	KeyManager  string `json:"key_manager"`
}

// findHolder returns the holder of who's subscriptions. It need not exist.
func (r *request) findHolder(who subscriber) (string, error) {
	id := who.Application + who.ClientID
	switch {
	case (who.Application == "") == (who.ClientID == "") || who.Application != "" && who.KeyManager != "":
		return "", invalidField("application", "name either an application, or a client_id with its key_manager")
	case len(id) > maxSubscriberID || strings.ContainsFunc(id, unicode.IsControl):
		return "", invalidField("client_id", "at most %d bytes without control characters", maxSubscriberID)
	case who.Application != "":
		app, err := r.view.Application(r.tenant, id)
		if app != nil || err != nil {
			return subscription.OfApplication("", id), err
		}
		owner, err := r.sharingTenant(id)
		return subscription.OfApplication(owner, id), err
	case cmp.Or(who.KeyManager, match.Resident) == match.Resident:
		return subscription.OfClient(0, id), nil
	}
	m := r.view.KeyManager(r.tenant, who.KeyManager[:min(len(who.KeyManager), maxNameLength)])
	if m == nil {
		return "", invalidField("key_manager", "there is no such key manager; there are: %s", r.keyManagerNames())
	}
	return subscription.OfClient(m.GetId(), id), nil
}

func (a *api) createSubscription(r *request) error {
	var in struct {
		API             string `json:"api"`
		ApplicationName string `json:"application_name"`
		subscriber
		versionedDecision
	}
	if err := httpapi.DecodeJSON(r.RequestCtx, &in); err != nil {
		return err
	}
	api, err := r.view.API(r.tenant, in.API[:min(len(in.API), maxNameLength+1)])
	if err != nil {
		return err
	}
	if api == nil {
		return invalidField("api", "there is no such API")
	}
	if !r.mayDecideFor(in.API) { // before an error tells her anything about the subscriber
		return httpapi.NewProblem(fasthttp.StatusForbidden, "forbidden", "api", "the API %s is not yours", in.API)
	}
	if in.ApplicationName != "" {
		if in.subscriber != (subscriber{}) {
			return invalidField("application_name", "name the subscriber in one way only")
		}
		if in.Application, err = r.findApplicationNamed(in.ApplicationName); err != nil {
			return err
		}
	}
	s := &state.Subscription{Tenant: r.tenant, Api: in.API}
	if s.Holder, err = r.findHolder(in.subscriber); err != nil {
		return err
	}
	if err := r.checkStandsAlone(s.GetHolder()); err != nil {
		return err
	}
	if err := in.Create(api, s); err != nil {
		return err
	}

	c := &command.PutSubscription{Subscription: s, Actor: audit.NameActor(r.ctx)}
	if c.IgnoreDeprecation, err = r.boolParam(ignoreDeprecationParam); err != nil {
		return err
	}

	w, err := r.newSubscriptionWrite(in.ExceptVersions)
	if err != nil {
		return err
	}
	w.status, w.command, w.stored = fasthttp.StatusCreated, c, s
	if s.IsBlock() {
		w.follow, w.blocks = blockVersion, true
	}

	err = a.commitSubscription(r, w)
	switch {
	case errors.Is(err, command.Exists):
		return conflictError("exists", "api", "it has a subscription to this API already; change that one")
	case errors.Is(err, command.NotFound) && in.Application != "":
		return invalidField("application", "the tenant has no application with this ID, and none is shared with it")
	case errors.Is(err, command.NotFound):
		return invalidField("client_id", "the tenant has no such client; for one of another server, name its key_manager")
	}
	return err
}

// findApplicationNamed returns the ID of the tenant's one application of that name, or else of the one that has it in other letter
// case. Developers choose these names, so it never picks among several.
func (r *request) findApplicationNamed(name string) (string, error) {
	var exact, similar []string
	for query := (state.Query{Limit: 1000, Search: state.NewSearch(name)}); ; {
		page, next, err := r.view.FindApplications(r.tenant, query)
		if err != nil {
			return "", err
		}
		for _, app := range page {
			if app.GetName() == name {
				exact = append(exact, app.GetId())
			} else if strings.EqualFold(app.GetName(), name) {
				similar = append(similar, app.GetId())
			}
		}
		if query.After = next; next == "" {
			break
		}
	}

	found := exact
	if len(found) == 0 {
		found = similar
	}
	switch len(found) {
	case 0:
		return "", invalidField("application_name", "no application has exactly this name; check it, or give the application's ID")
	case 1:
		return found[0], nil
	}
	return "", invalidField("application_name", "several applications have this name; ask the developer for the ID of hers")
}

// checkStandsAlone refuses a client for which an application or another agent subscribes.
func (r *request) checkStandsAlone(holder string) error {
	manager, id := subscription.ClientIn(holder)
	row, err := r.view.Subscriber(state.ClientRef{Tenant: r.tenant, KeyManager: manager, ID: id})
	if row == nil || row.GetHolder() == holder {
		return err
	}
	if _, application := subscription.ApplicationIn(row.GetHolder()); application != "" {
		return invalidField("client_id", "this client is a key of the application %s; subscribe that", application)
	}
	_, top := subscription.ClientIn(row.GetHolder())
	return invalidField("client_id", "this agent has the subscriptions of the agent %s; subscribe that", top)
}

func (r *request) pathSubscription() (*state.Subscription, error) {
	s, err := applications.FindSubscription(r.view, r.tenant, httpapi.PathParam(r.RequestCtx, "id"))
	if errors.Is(err, command.NotFound) || err == nil && !r.mayDecideFor(s.GetApi()) {
		return nil, notFound("there is no such subscription to an API of yours")
	}
	return s, err
}

func (a *api) getSubscription(r *request) error {
	s, err := r.pathSubscription()
	if err != nil {
		return err
	}
	wantsOthers, err := r.boolParam(otherVersionsParam)
	if err != nil {
		return err
	}

	lines := applications.NewLines(r.view, r.tenant)
	info := r.describeSubscription(lines, s)
	if wantsOthers {
		if info.OtherVersions, err = lines.DescribeOthers(s, r.mayDecideFor); err != nil {
			return err
		}
	}
	r.Response.Header.Set(fasthttp.HeaderETag, entityTag(s.GetGeneration()))
	return r.writeJSON(fasthttp.StatusOK, info)
}

func (a *api) patchSubscription(r *request) error {
	var in versionedDecision
	if err := httpapi.DecodeJSON(r.RequestCtx, &in); err != nil {
		return err
	}
	w, err := r.newSubscriptionWrite(in.ExceptVersions)
	if err != nil {
		return err
	}
	if err := r.planVersions(w, &in.Decision); err != nil {
		return err
	}

	return a.changeSubscription(r, w, func(api *state.API, s *state.Subscription, isSeen bool) error {
		if err := in.ApplyTo(api, s, isSeen); err != nil {
			return err
		}
		return applications.CheckText("reason", in.Reason)
	})
}

func (a *api) approveSubscription(r *request) error {
	var in subscriptions.Approval
	if len(r.PostBody()) > 0 {
		if err := httpapi.DecodeJSON(r.RequestCtx, &in); err != nil {
			return err
		}
	}
	return a.changeSubscription(r, &subscriptionWrite{}, in.ApplyTo)
}

func (a *api) unblockSubscription(r *request) error {
	w, err := r.newSubscriptionWrite(nil)
	if err != nil {
		return err
	}
	w.follow, w.unblocks = unblockVersion, true
	return a.changeSubscription(r, w, func(_ *state.API, s *state.Subscription, _ bool) error { return subscriptions.Unblock(s) })
}

// changeSubscription stores what change makes of the subscription in the path. isSeen tells it whether the caller has named this
// very version.
func (a *api) changeSubscription(
	r *request, w *subscriptionWrite, change func(api *state.API, s *state.Subscription, isSeen bool) error,
) error {
	for attempt := 1; ; attempt++ {
		old, err := r.pathSubscription()
		if err != nil {
			return err
		}
		cond, err := r.ifMatch(old.GetGeneration())
		if err != nil {
			return err
		}

		api, err := r.view.API(r.tenant, old.GetApi())
		if err != nil {
			return err
		}

		next := proto.CloneOf(old)
		if cond.Expect == old.GetGeneration() { // otherwise it is a retry, which gets the result of its first attempt
			if err := change(api, next, cond.Named); err != nil {
				return err
			}
		}

		err = a.replaceSubscription(r, w, old, next, cond.Expect)
		if !errors.Is(err, command.Stale) {
			return err
		}
		if err := a.prepareRetry(r, cond, attempt, err); err != nil {
			return err
		}
	}
}

// replaceSubscription stores next, or deletes a subscription that was nothing but a block.
func (a *api) replaceSubscription(r *request, w *subscriptionWrite, old, next *state.Subscription, expect uint64) error {
	liftsBlock := old.IsBlock() && !next.IsBlock()
	if liftsBlock && !proto.Equal(old.GetGranted(), next.GetGranted()) && r.checkStandsAlone(old.GetHolder()) != nil {
		// It would outlive its application's.
		return invalidField("state", "this client has the subscriptions of its application or agent; to lift its own block, unblock it")
	}

	w.status, w.old, w.stored = fasthttp.StatusOK, old, next
	w.command = r.buildReplacement(old, next, expect)
	if _, isDeleted := w.command.(*command.DeleteSubscription); isDeleted {
		w.stored = nil
	}
	return a.commitSubscription(r, w)
}

// buildReplacement returns the command that turns old into next. old may be nil, and so may next, to delete it.
func (r *request) buildReplacement(old, next *state.Subscription, expect uint64) command.Command {
	if next == nil || old.IsBlock() && !next.IsBlock() && next.Terms() == nil {
		return &command.DeleteSubscription{Tenant: r.tenant, Api: old.GetApi(), Holder: old.GetHolder(), Expect: expect}
	}
	return &command.PutSubscription{Subscription: next, Expect: expect, Actor: audit.NameActor(r.ctx)}
}

func (a *api) deleteSubscription(r *request) error {
	old, err := r.pathSubscription()
	if err != nil {
		return err
	}
	cond, err := r.ifMatch(old.GetGeneration())
	if err != nil {
		return err
	}
	w, err := r.newSubscriptionWrite(nil)
	if err != nil {
		return err
	}

	w.status, w.old, w.command = fasthttp.StatusOK, old, r.buildReplacement(old, nil, cond.NamedGeneration())
	if w.isForAll {
		w.follow = deleteVersionsLike(old)
	}
	if err = a.commitSubscription(r, w); errors.Is(err, command.Stale) {
		return errChanged
	}
	return err
}

// commitSubscription makes a write at all versions that it is for. It answers with the subscription unless that is deleted, and with a
// receipt if the request asks for one.
func (a *api) commitSubscription(r *request, w *subscriptionWrite) error {
	s, status := w.stored, w.status
	timeout, err := r.receiptTimeout()
	if err != nil {
		return err
	}

	start := time.Now()
	ctx, cancel := context.WithDeadline(r.ctx, r.Time().Add(a.WriteTimeout)) // leave the remaining time for the receipt
	defer cancel()
	done, err := a.commitAtVersions(ctx, r, w)
	if errors.Is(err, command.Conflict) && s != nil {
		return r.viewer().ExplainDeprecation(s.GetApi(), r.now())
	}
	if err != nil || s == nil && timeout == 0 {
		return httpapi.NoContentOr(r.RequestCtx, err)
	}

	var out struct {
		*applications.SubscriptionInfo
		*revokeResponse
		Warnings []string `json:"warnings,omitempty"`
	}
	if out.Warnings, err = r.warnOfOtherVersions(w); err != nil {
		return err
	}
	if s != nil {
		stored, err := r.view.Subscription(r.tenant, s.GetApi(), s.GetHolder())
		if err != nil {
			return err
		}
		if stored == nil {
			return conflictError("gone", "", "the subscription has been deleted in the meantime")
		}
		out.Warnings = slices.Concat(out.Warnings, a.Applications.PrepareSubscriber(ctx, r.view, stored),
			applications.WarnOfPlainToken(r.view, stored))
		out.SubscriptionInfo = new(r.describeSubscription(applications.NewLines(r.view, r.tenant), stored))
		r.Response.Header.Set(fasthttp.HeaderETag, entityTag(stored.GetGeneration()))
	}

	if status == fasthttp.StatusCreated {
		r.Response.Header.Set(fasthttp.HeaderLocation, r.tenantURLPath(subscriptionsPath+"/"+out.ID))
	}
	if timeout != 0 {
		lines, complete := a.Gateways.Receipt(r.ctx, Revocation{Tenant: r.tenant, Epoch: done.Epoch, Seq: done.Seq, At: start}, timeout, nil)
		leavesWayIn := w.missesVersion && (s == nil || s.IsBlock())
		out.revokeResponse = new(withReceipt(revokeResponse{Revoked: done}, lines, complete && !leavesWayIn))
	}
	return r.writeJSON(status, out)
}
