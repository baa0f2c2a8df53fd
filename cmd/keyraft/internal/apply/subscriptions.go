package apply

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"net/http"
	"net/url"
	"slices"
	"strings"

	"github.com/keyraft/keyraft/internal/mergepatch"
)

// requestsPath is where an application's developer asks for subscriptions that she cannot grant.
const requestsPath = "/devportal/v1/subscriptions"

func textOf(members object, name string) string {
	text, _ := members[name].(string)
	return text
}

// nameSubscription returns API/application/APPLICATION or API/client/KEY-MANAGER/ID. A subscription has no name of its
// own, but its ownership record needs one, in which the server finds the API.
func nameSubscription(members object) string {
	api := url.PathEscape(textOf(members, "api"))
	if application := textOf(members, "application"); application != "" {
		return api + "/application/" + application
	}
	manager := cmp.Or(textOf(members, "key_manager"), residentManager)
	return api + "/client/" + url.PathEscape(manager) + "/" + textOf(members, "client_id")
}

// splitSubscriptionName reverses nameSubscription.
func splitSubscriptionName(name string) object {
	cut := func() string {
		segment, rest, _ := strings.Cut(name, "/")
		name = rest
		segment, _ = url.PathUnescape(segment)
		return segment
	}
	members := object{"api": cut()}
	if cut() == "application" {
		members["application"] = name
		return members
	}
	members["key_manager"] = cut()
	members["client_id"] = name
	return members
}

func describeSubscription(name string) string {
	members := splitSubscriptionName(name)
	return "the subscription of " + describeSubscriber(members) + " to API " + formatValue(members["api"])
}

func describeSubscriber(members object) string {
	who := "application " + formatValue(members["application"])
	if members["application"] == nil {
		who = "client " + formatValue(members["client_id"])
	}
	if manager := members["key_manager"]; manager != nil && manager != residentManager {
		who += " at " + formatValue(manager)
	}
	return who
}

// addSubscriptionName checks the members that identify a subscription, and gives the document its name.
func (f *Folder) addSubscriptionName(d *document) {
	has := func(member string) bool { return textOf(d.spec, member) != "" }
	switch {
	case d.name != "":
		f.problems.add(d.locate(""), "name: a subscription has no name, because its api and its subscriber identify it")
	case !has("api"):
		f.problems.add(d.locate("api"), "api: the name of the API is needed")
	case has("application") == has("client_id") || has("application") && has("key_manager"):
		f.problems.add(d.locate(""), "name either an application, or a client_id with its key_manager; put a number in quotes")
	}
	maps.DeleteFunc(d.spec, func(_ string, value any) bool { return value == nil }) // the same as leaving it out
	d.name = nameSubscription(d.spec)
}

// needsOwnClient reports whether the client of a subscription must be registered. Nothing tells whether another key manager
// has a client, and one whose ID is the URL of its document may come later.
func needsOwnClient(subscription object) bool {
	return cmp.Or(textOf(subscription, "key_manager"), residentManager) == residentManager &&
		!strings.HasPrefix(textOf(subscription, "client_id"), "https://")
}

// resolveSubscriber returns the members that identify a subscription to the server.
func (c *cluster) resolveSubscriber(ctx context.Context, t target) (members object, err error) {
	members = splitSubscriptionName(t.name)
	if name := textOf(members, "application"); name != "" {
		members["application"], _, err = c.resolveApplication(ctx, t.tenant, name)
	}
	return members, err
}

// findSubscription returns the path of a subscription, or "" if the caller sees none.
func (c *cluster) findSubscription(ctx context.Context, t target) (string, error) {
	members, err := c.resolveSubscriber(ctx, t)
	if err != nil {
		return "", err
	}

	search := func(path string, names ...string) (string, error) {
		query := url.Values{}
		for _, name := range names {
			query.Set(name, textOf(members, name))
		}
		var page struct{ Items []struct{ ID, API string } }
		err := c.get(ctx, path+"?"+query.Encode(), &page)
		for _, item := range page.Items {
			if item.API == members["api"] {
				return path + "/" + item.ID, nil
			}
		}
		// The key manager or the application may not exist yet.
		return "", ignoreStatus(err, http.StatusBadRequest, http.StatusForbidden, http.StatusNotFound)
	}

	path, err := search(t.kind.collectionPath(t.tenant), slices.Collect(maps.Keys(members))...)
	if path != "" || err != nil || members["application"] == nil {
		return path, err
	}
	if isAdmin, err := c.isAdmin(ctx, t.tenant); isAdmin || err != nil {
		return "", err
	}
	return search(tenantPrefix(t.tenant)+requestsPath, "application")
}

// showAsRequest gives a subscription the keys and scopes that its application's developer has asked for, which is all that her files
// can say.
func (s *stored) showAsRequest() {
	s.isRequest = true
	if s.wantsProduction {
		s.members["key_type"] = "PRODUCTION"
	}
	if scopes, _ := s.members["scopes"].([]any); len(s.wantedScopes) > 0 {
		s.members["scopes"] = slices.Concat(scopes, s.wantedScopes)
	}
	if s.wantsProduction || len(s.wantedScopes) > 0 || s.members["state"] == "requested" {
		s.warnings = append(s.warnings, "it waits for the approval of the API's developer")
	}
}

// completeSubscription is resetUnnamed for a subscription, where the server takes null for "no change". While nothing is granted,
// the file's terms count only for a request of the caller's own that still waits.
func (s *Step) completeSubscription() {
	state := cmp.Or(textOf(s.doc.spec, "state"), textOf(s.live.members, "state"))
	hasTerms := s.live.members["key_type"] != nil && (s.live.isRequest || s.live.members["state"] != "requested")
	if state != "active" && !hasTerms {
		for _, member := range []string{"key_type", "scopes", "all_scopes"} {
			delete(s.doc.spec, member)
		}
	}
	if s.live.isRequest { // a request only ever asks for more
		return
	}

	if !s.live.hasLostPlan {
		s.doc.setDefaults(object{"plan": ""})
	}
	if state != "active" {
		return
	}
	s.doc.setDefaults(object{"key_type": "PRODUCTION"})
	if s.doc.spec["scopes"] == nil {
		s.doc.setDefaults(object{"all_scopes": true})
	}
}

// writeSubscription sends r, which creates or changes a subscription. A caller who cannot decide about it asks for it instead.
func (c *cluster) writeSubscription(ctx context.Context, s *Step, r Request, spared []string) (*stored, error) {
	body, err := c.resolveSubscriber(ctx, s.target)
	if err != nil {
		return nil, err
	}
	for _, member := range []string{"state", "key_type", "scopes", "all_scopes", "plan"} {
		if value := s.doc.spec[member]; value != nil {
			body[member] = value
		}
	}
	if r.Method == http.MethodPost {
		r.Body = body
	}
	if patch, ok := r.Body.(object); ok && len(spared) > 0 {
		r.Body = mergepatch.Apply(patch, object{exceptVersionsMember: spared})
	}

	if s.live == nil || !s.live.isRequest {
		answer, err := c.call(ctx, r)
		if err == nil {
			return c.decodeStored(ctx, s.target, answer)
		}
		if !hasStatus(err, http.StatusForbidden) || s.live != nil || body["application"] == nil {
			return nil, err
		}
	}

	for _, member := range []string{"state", "plan"} {
		if body[member] != nil {
			text := "only the API's developer or an administrator sets the " + member + "; leave it out to ask for the subscription"
			return nil, &Refusal{Status: http.StatusBadRequest, Field: member, Text: text}
		}
	}
	delete(body, "all_scopes") // a new request is for all, and a later one must name what it lacks

	answer, err := c.call(ctx, Request{Method: http.MethodPost, Path: tenantPrefix(s.tenant) + requestsPath, Body: body})
	if err != nil {
		return nil, err
	}
	result, err := c.decodeStored(ctx, s.target, answer)
	if err != nil {
		return nil, err
	}
	result.showAsRequest()
	return result, nil
}

// arrivesDeprecated reports whether the plan creates a subscription together with its API, or before that API is deprecated. Its
// holder is then no new subscriber, and the files of another cluster can be applied.
func (p *Plan) arrivesDeprecated(s *Step) bool {
	api := p.described[identity{s.tenant, kindAPI + "/" + textOf(s.doc.spec, "api")}]
	if api == nil || api.doc.spec["deprecated"] != true {
		return false
	}
	return api.live == nil || api.live.members["deprecated"] != true
}

// checkSubscriptions indexes their steps, spares blocks, and notes what a reader of the files would not expect.
func (p *Plan) checkSubscriptions(context.Context, *Folder) error {
	p.subscribers, p.describedIDs = map[identity][]*Step{}, map[identity]bool{}
	for _, s := range p.Steps {
		if s.kind.name != kindSubscription {
			continue
		}
		if p.subscribers[s.subscriber()] = append(p.subscribers[s.subscriber()], s); s.live == nil {
			continue
		}
		if s.doc != nil {
			p.describedIDs[identity{s.tenant, s.live.id}] = true
		}

		switch state := s.live.members["state"]; {
		case s.Action == Delete && state == "blocked":
			s.Action = Keep // and not Release, as it may become active again
			s.addNote("it stays as long as its API and its subscriber, because it is blocked; delete it by hand to lift the block")
		case s.doc != nil && s.doc.spec["state"] == nil && state != "active":
			s.addException("it is %s, and stays so until the API's developer makes it active", state)
		}
	}
	return nil
}

// readSubscriptions returns the subscriptions that the caller decides about, with the names that files give them.
func (e *Export) readSubscriptions(ctx context.Context, tenant string) ([]object, error) {
	k := findKind(kindSubscription)
	all, err := listAll[object](ctx, e.cluster, k.collectionPath(tenant))
	if err != nil {
		return nil, err
	}
	isAdmin, err := e.cluster.isAdmin(ctx, tenant)
	if err != nil {
		return nil, err
	}

	unblocked := listUnblocked(all)
	for _, raw := range all {
		isException := unblocked[nameSubscription(raw)]
		if raw["application"] != nil {
			name, err := e.cluster.nameApplication(ctx, tenant, raw)
			if err != nil {
				return nil, err
			}
			// An API developer cannot tell which applications files describe, so her export has their IDs. A grant by
			// ID would outlast the role on which a subscription rests.
			raw[lacksApplication] = name == "" && (isAdmin || raw["role"] != nil)
			raw["application"] = cmp.Or(name, textOf(raw, "application"))
		}

		if raw["state"] == "active" && !isException { // or else the file would lift a later block
			delete(raw, "state")
		}
		if raw["all_scopes"] == true || raw["key_type"] == nil {
			delete(raw, "scopes")
		}
		if raw["key_type"] == "PRODUCTION" && raw["state"] == nil { // the default; a block that names no terms has none
			delete(raw, "key_type")
		}
		delete(raw, "all_scopes")
		if hasLostPlan(raw) {
			delete(raw, "plan")
		}
		raw[k.key] = nameSubscription(raw)
	}

	slices.SortFunc(all, k.compareNames)
	return all, nil
}

// hasLostPlan reports whether a subscription names a plan that its API no longer offers, and so follows the default.
func hasLostPlan(subscription object) bool {
	effective, _ := subscription["effective_plan"].(object)
	return subscription["plan"] != nil && subscription["plan"] != effective["name"]
}

// lacksApplication is the member with which readSubscriptions marks a subscription whose application is left out.
const lacksApplication = "lacks application"

func reasonToSkipSubscription(raw object) string {
	switch {
	case raw["state"] == "requested", raw["state"] == "declined":
		return "requests for subscriptions"
	case raw[lacksApplication] == true:
		return "subscriptions of applications that are left out"
	case raw["client_id"] != nil && raw["key_manager"] == nil:
		return "subscriptions at deleted key managers"
	}
	return ""
}

// nameLostKeys names the clients at other key managers that a block covers only as keys of its application. They go on
// existing, while an export has no keys.
func (s *selection) nameLostKeys(ctx context.Context, block *candidate) error {
	if block.raw["application"] == nil {
		return nil
	}
	id, _, err := s.export.cluster.resolveApplication(ctx, s.tenant, textOf(block.raw, "application"))
	if err != nil {
		return err
	}
	var keys struct {
		Items []struct {
			KeyManager  string `json:"key_manager"`
			ConsumerKey string `json:"consumer_key"`
		}
	}
	err = s.export.cluster.get(ctx, tenantPrefix(s.tenant)+"/devportal/v1/applications/"+encodeName(id)+"/keys", &keys)
	for _, k := range keys.Items {
		if k.KeyManager != "resident" {
			line := fmt.Sprintf("the block on %s, for its client %s at %s", block.target, formatValue(k.ConsumerKey), formatValue(k.KeyManager))
			s.export.Restrictions = append(s.export.Restrictions, line)
		}
	}
	return ignoreStatus(err, http.StatusForbidden, http.StatusNotFound)
}

// nameLostBlocks names the blocked subscriptions that the export lacks, although it has their APIs or other subscriptions.
func (s *selection) nameLostBlocks(ctx context.Context, only []string) error {
	has := func(kind string) bool { return len(only) == 0 || slices.Contains(only, kind) }
	if !has(kindAPI) && !has(kindSubscription) {
		return nil
	}

	all, err := s.readKind(ctx, findKind(kindSubscription))
	if err != nil {
		return err
	}
	for _, c := range all {
		switch {
		case c.raw["state"] != "blocked":
		case !c.isLeftOut() && has(kindSubscription):
			if err := s.nameLostKeys(ctx, c); err != nil {
				return err
			}
		default:
			line := "the block on " + c.target.String()
			if name := c.raw["application_name"]; name != nil && name != c.raw["application"] {
				line += fmt.Sprintf(" (the application is named %s)", formatValue(name))
			}
			s.export.Restrictions = append(s.export.Restrictions, line)
		}
	}

	isAdmin, err := s.export.cluster.isAdmin(ctx, s.tenant)
	if !isAdmin {
		s.export.Restrictions = append(s.export.Restrictions, "the subscriptions and blocks at APIs that are not yours")
	}
	return err
}
