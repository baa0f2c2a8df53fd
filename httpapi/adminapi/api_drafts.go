package adminapi

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"net/url"
	"slices"
	"strings"

	"github.com/valyala/fasthttp"
	"google.golang.org/protobuf/proto"

	"github.com/keyraft/keyraft/apis/accesschange"
	"github.com/keyraft/keyraft/apis/apiimport"
	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/httpapi"
	"github.com/keyraft/keyraft/httpapi/access"
	"github.com/keyraft/keyraft/internal/gateway/wire"
	"github.com/keyraft/keyraft/internal/match"
)

const draftDiscarded = "this change discards the draft of the API's developer"

// discardDraftParam confirms an administrator's write that discards a draft.
const discardDraftParam = "discard_draft"

// checkKeepsDraft refuses an administrator's write of next that would discard the draft of stored unasked. stored may be nil.
func (r *request) checkKeepsDraft(stored, next *state.API) error {
	if _, err := r.boolParam(discardDraftParam); err != nil {
		return err
	}

	if lost := r.listLostDraft(stored, next); lost != nil {
		c := lost[0]
		detail := "this would discard the developer's draft, which changes " + c.About + "; to go on anyway, use the option discard_draft"
		return r.requireOption(c, httpapi.NewProblemWith(fasthttp.StatusConflict, c.Reason, "", detail, map[string]any{"settings": c.About}))
	}
	return nil
}

// listLostDraft returns one confirmation if an administrator's write of next discards the draft of stored, and otherwise none.
func (r *request) listLostDraft(stored, next *state.API) []accesschange.Confirmation {
	if !r.caller.IsAdmin() || !stored.LosesDraftBy(next, r.view.Counters().DraftRule(false)) {
		return nil
	}
	return []accesschange.Confirmation{{
		Reason: accesschange.DiscardsDraft, Kind: state.BinAPI, Name: stored.GetName(), About: nameWaitingChanges(r.view, stored),
		Option: discardDraftParam,
	}}
}

// hasBackendCredential reports whether a gateway on record gives a credential to a backend of the API, which may be nil.
func hasBackendCredential(v *state.View, api *state.API) (bool, error) {
	if api == nil {
		return false, nil
	}

	isForAPI := func(entry string) bool {
		address, err := match.ParseBackend(entry)
		if err != nil {
			return entry == url.QueryEscape(api.GetName()) || entry == wire.AllBackends
		}
		return slices.ContainsFunc([]string{api.GetBackend(), api.GetSandboxBackend()}, func(text string) bool {
			backend, err := match.ParseBackend(text)
			return err == nil && match.PatternOf(address).Covers(backend)
		})
	}
	instances, err := v.GatewayInstances()
	return slices.ContainsFunc(instances, func(i *state.GatewayInstance) bool {
		servesTenant := len(i.GetTenants()) == 0 || slices.Contains(i.GetTenants(), api.GetTenant())
		return servesTenant && slices.ContainsFunc(i.GetCredentialsFor(), isForAPI)
	}), err
}

// withdrawDraft discards an API's draft, for its developer or an administrator.
func (a *api) withdrawDraft(r *request) error {
	s, err := r.pathAPI()
	if err != nil {
		return err
	}
	if _, err := r.ifMatch(s.GetGeneration()); err != nil {
		return err
	}
	if s.GetUnconfirmed() {
		return conflictError("conflict", "", "the API has never been confirmed, so all of it waits; change it, or delete it")
	}

	inForce := proto.CloneOf(s)
	inForce.Draft = nil
	c := &command.PutAPI{Api: inForce, Expect: s.GetGeneration(), ByDeveloper: !r.caller.IsAdmin(), DiscardDraft: true}
	err = a.Propose.Commit(r.ctx, c)
	if errors.Is(err, command.Stale) {
		return errChanged
	}
	return httpapi.NoContentOr(r.RequestCtx, err)
}

// followAPIWrite gives the keys of an API's subscribers at other servers what a write has put in force, as far as the request has
// time. It adds to r.warnings what is left. before is the version that was replaced, or nil.
func (a *api) followAPIWrite(r *request, name string, before *state.API) error {
	if err := a.refreshView(r); err != nil {
		return err
	}
	after, err := r.view.API(r.tenant, name)
	if err != nil {
		return err
	}
	if after == nil { // deleted meanwhile
		return nil
	}

	if before.GetDraft() != nil && after.GetDraft() == nil && r.caller.IsAdmin() {
		r.warnings = append(r.warnings, draftDiscarded)
	}

	if before != nil && before.GetOwner() != after.GetOwner() {
		if moved := listMovingAPIs(r.view, after); moved != nil {
			r.warnings = append(r.warnings, "owner: the APIs that share its audiences get the new owner too: "+strings.Join(moved, ", "))
		}
	}
	r.warnings = append(r.warnings, warnOfRemovedPlans(before, after)...)
	if before == nil && r.caller.IsAdmin() {
		r.warnings = append(r.warnings, warnOfHeldRoutes(r.view, after)...)
	}

	if before != nil && !before.IsOffline() && after.GetDisabled() && r.query.Get(revokeParam) != "true" {
		r.warnings = append(r.warnings, warnOfLastingTokens(after)...)
	}

	hasNewSubscribers := after.GetCopiedFrom() != before.GetCopiedFrom()
	if hasNewSubscribers {
		r.warnings = append(r.warnings, warnOfLostTerms(r.view, after)...)
	}

	givesMore := hasNewSubscribers || after.HasNamesBeyond(before)
	needsMore := func(m *state.KeyManager) bool {
		return after.IsConfirmedFor(m) && (givesMore || !before.Accepts(m.GetId()))
	}
	if slices.ContainsFunc(otherServersOf(r.view, after), needsMore) {
		ctx, cancel := context.WithDeadline(r.ctx, r.Time().Add(a.WriteTimeout/2))
		defer cancel()
		r.warnings = append(r.warnings, a.Applications.PrepareAPI(ctx, r.view, after, nil)...)
	}
	return nil
}

// listMovingAPIs returns the names of the other APIs that change their owner together with s.
func listMovingAPIs(v *state.View, s *state.API) (names []string) {
	moving, _ := v.Rules(s.GetTenant()).APIsMovingWith(s) // a store that cannot be read fails the write too
	for _, other := range moving {
		names = append(names, other.GetName())
	}
	return names
}

// describeWaiting says what of an API waits, and for whom. s must await a confirmation.
func describeWaiting(v *state.View, s *state.API) string {
	if s.GetUnconfirmed() {
		return "the API admits nobody until an administrator has confirmed it"
	}
	return fmt.Sprintf("the change of %s waits for an administrator to confirm it, and is not in force until then", nameWaitingChanges(v, s))
}

// nameWaitingChanges lists the settings that an API's draft changes.
func nameWaitingChanges(v *state.View, s *state.API) string {
	var names []string
	for _, change := range listWaitingChanges(v, s) {
		if change.Kind == "operation" {
			change.Name = "operations"
		}
		names = append(names, change.Name)
	}
	return cmp.Or(strings.Join(slices.Compact(names), ", "), "the API")
}

// listWaitingChanges returns what a confirmation would put in force. A new API is compared with one that has only its free settings.
func listWaitingChanges(v *state.View, s *state.API) []apiimport.Change {
	inForce, written := s, s.AsWritten()
	if s.GetUnconfirmed() {
		inForce = (&state.API{Kind: s.GetKind(), EveryKeyManager: true}).WithDraft(s, state.DraftWhole)
		inForce.ChecksPreflights = true
		inForce.HidesCaller = true
		inForce.Kind = ""
		inForce.Operations = nil
	}

	changes := []apiimport.Change{}
	before, after := settingsAsTexts(v, inForce), settingsAsTexts(v, written)
	for _, name := range keysOfBoth(before, after) {
		changes = appendChange(changes, "setting", name, before[name], after[name])
	}
	if s.GetDraft() != nil && s.GetOwner() != written.GetOwner() {
		for _, name := range listMovingAPIs(v, written) {
			changes = appendChange(changes, "setting", "owner of "+name, before["owner"], after["owner"])
		}
	}
	before, after = operationsAsTexts(inForce), operationsAsTexts(written)
	for _, name := range keysOfBoth(before, after) {
		changes = appendChange(changes, "operation", name, before[name], after[name])
	}
	return changes
}

func keysOfBoth(a, b map[string]string) []string {
	both := maps.Clone(a)
	maps.Copy(both, b)
	return slices.Sorted(maps.Keys(both))
}

// appendChange adds a change, unless before and after are the same.
func appendChange(changes []apiimport.Change, kind, name, before, after string) []apiimport.Change {
	change := apiimport.Change{Action: "change", Kind: kind, Name: name, Before: before, After: after}
	switch {
	case before == after:
		return changes
	case before == "":
		change.Action = "add"
	case after == "":
		change.Action = "remove"
	}
	return append(changes, change)
}

// settingsAsTexts returns the members of an API but its operations. It goes by the JSON form, so that no member can be confirmed unseen.
func settingsAsTexts(v *state.View, s *state.API) map[string]string {
	body := apiBodyOf(v, s)
	body.Context = strings.ReplaceAll(body.Context, "{version}", body.Version)
	if user, _ := v.User(s.GetTenant(), body.Owner); user != nil { // a group or a client has its name there already
		body.Owner = cmp.Or(user.GetUsername(), body.Owner)
	}
	body.Operations = nil
	body.Warnings = nil
	members, _ := access.DocumentOf(body) // it has nothing that JSON cannot hold

	texts := map[string]string{}
	for name, value := range members {
		var text string
		var list []string
		switch {
		case json.Unmarshal(value, &text) == nil:
		case json.Unmarshal(value, &list) == nil:
			text = strings.Join(list, ", ")
		default:
			text = string(value)
		}
		texts[name] = text
	}
	return texts
}

// operationsAsTexts returns who may call each operation of an API.
func operationsAsTexts(s *state.API) map[string]string {
	texts := map[string]string{}
	for _, o := range s.GetOperations() {
		name := cmp.Or(o.GetMethod(), "*") + " " + o.GetPath()
		rule := match.Operation{
			Path: name, Scopes: o.GetScopes(), ScopeSets: o.ListScopeSets(),
			Public: o.GetPublic(), Closed: o.GetClosed(), UsersOnly: o.GetUsersOnly(),
		}
		if o.GetPath() == "" { // an MCP rule needs all of its scopes
			name = strings.TrimSpace(o.Key())
			rule.Scopes = nil
			rule.ScopeSets = [][]string{o.GetScopes()}
		}
		texts[name] = apiimport.Describe(rule)
		if rate := o.GetRatePerAddress(); rate != nil {
			texts[name] += fmt.Sprintf(" (%d per %s for each address)", rate.GetLimit(), rate.GetPer())
		}
		if o.GetPublic() && !o.GetNoWebsocket() {
			texts[name] += " (also WebSockets)"
		}
		if o.GetWithoutSlash() {
			texts[name] += " (without a final slash)"
		}
		if o.GetBeyondBudget() {
			texts[name] += " (beyond the budget of model tokens)"
		}
	}
	return texts
}
