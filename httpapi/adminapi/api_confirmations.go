package adminapi

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/valyala/fasthttp"
	"google.golang.org/protobuf/proto"

	"github.com/keyraft/keyraft/apis/apiimport"
	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/httpapi"
	"github.com/keyraft/keyraft/httpapi/access"
	"github.com/keyraft/keyraft/internal/match"
)

// preparationTime is how long a confirmation goes on preparing the keys of subscribers.
const preparationTime = time.Minute

// confirmationEndpoints returns the endpoints by which an administrator puts a developer's new API or her draft in force, and by
// which a draft is withdrawn.
func (a *api) confirmationEndpoints() []endpoint {
	const path = apisPath + "/{id}/confirmation"
	return []endpoint{
		{method: "GET", path: path, tenanted: true, apiScope: true, serve: a.getConfirmation},
		{method: "POST", path: path, tenanted: true, timeout: a.WriteTimeout + preparationTime, changesAccess: true, serve: a.confirmAPI},
		{method: "DELETE", path: apisPath + "/{id}/draft", tenanted: true, apiScope: true, serve: a.withdrawDraft},
	}
}

// confirmationBody is the JSON form of what an administrator confirms, and for which key managers that is done.
type confirmationBody struct {
	Unconfirmed bool               `json:"unconfirmed"`
	HasDraft    bool               `json:"has_draft"`
	Changes     []apiimport.Change `json:"changes"`
	Audience    []string           `json:"audience"`
	Scopes      []string           `json:"scopes"`
	Confirmed   []string           `json:"confirmed_for"`
	Waiting     []string           `json:"waiting_for"`
	Generation  uint64             `json:"generation"` // of the API
	Warnings    []string           `json:"warnings,omitempty"`

	ConfirmedChanges []apiimport.Change `json:"confirmed_changes,omitempty"` // what this request has put in force
}

// otherServersOf returns the key managers whose tokens an API accepts, except the built-in one.
func otherServersOf(v *state.View, s *state.API) []*state.KeyManager {
	return slices.DeleteFunc(slices.Clone(v.KeyManagers(s.GetTenant())), func(m *state.KeyManager) bool {
		return m.GetName() == match.Resident || !s.Accepts(m.GetId())
	})
}

// warnOfConfirmation returns a warning if the API, its draft, or its use at a global key manager waits for somebody.
func warnOfConfirmation(v *state.View, s *state.API) []string {
	if s.AwaitsConfirmation() {
		return []string{describeWaiting(v, s)}
	}

	var waiting []string
	for _, m := range otherServersOf(v, s) {
		if m.GetRegistration() && s.AwaitsConfirmationFor(m) {
			waiting = append(waiting, m.GetName())
		}
	}
	if waiting == nil {
		return nil
	}
	const text = "keys at %.200s get this API's audiences and scopes only after a cluster operator has confirmed the API"
	return []string{fmt.Sprintf(text, strings.Join(waiting, ", "))}
}

func (r *request) pathAPI() (*state.API, error) {
	name, err := r.pathName()
	if err != nil {
		return nil, err
	}
	s, err := r.viewer().FindAPI(name)
	if err != nil {
		return nil, err
	}
	if s == nil {
		return nil, notFound("there is no such API")
	}
	return s, nil
}

func (a *api) getConfirmation(r *request) error {
	s, err := r.pathAPI()
	if err != nil {
		return err
	}
	return r.writeConfirmation(s, nil, warnOfComingVersion(r.view, s))
}

func (r *request) writeConfirmation(s *state.API, confirmed []apiimport.Change, warnings []string) error {
	written := s.AsWritten()
	out := confirmationBody{
		Unconfirmed: s.AwaitsConfirmation(), HasDraft: s.GetDraft() != nil, Changes: listWaitingChanges(r.view, s),
		Audience: access.NonNil(written.GetAudience()), Scopes: access.NonNil(written.AllScopes()),
		Confirmed: []string{}, Waiting: []string{}, Generation: s.GetGeneration(), Warnings: warnings, ConfirmedChanges: confirmed,
	}

	hasNewNames := written.HasNamesBeyond(s)
	for _, m := range otherServersOf(r.view, written) {
		if s.AwaitsConfirmationFor(m) || hasNewNames || !s.Accepts(m.GetId()) {
			out.Waiting = append(out.Waiting, m.GetName())
		} else {
			out.Confirmed = append(out.Confirmed, m.GetName())
		}
	}

	r.Response.Header.Set(fasthttp.HeaderETag, entityTag(s.GetGeneration()))
	return r.writeJSON(fasthttp.StatusOK, out)
}

// confirmAPI puts in force what waits. It also confirms the API for the key managers in the body, or else for all that the caller
// may confirm it for.
func (a *api) confirmAPI(r *request) error {
	var in struct {
		KeyManagers []string `json:"key_managers"`
	}
	if err := r.decodeOptional(&in); err != nil {
		return err
	}
	s, err := r.pathAPI()
	if err != nil {
		return err
	}
	if _, err := r.ifMatch(s.GetGeneration()); err != nil {
		return err
	}
	managers, err := r.chooseConfirmed(s.AsWritten(), in.KeyManagers)
	if err != nil {
		return err
	}
	confirmed, err := r.checkAgain(s)
	if err != nil {
		return err
	}
	changes := listWaitingChanges(r.view, s)

	c := &command.PutAPI{Api: confirmed, Expect: s.GetGeneration(), Confirm: true}
	r.fitVersionRules(c)
	for _, m := range managers {
		if m.GetGlobal() {
			c.ConfirmFor = append(c.ConfirmFor, m.GetId())
		}
	}
	if err := a.Propose.Commit(r.ctx, c); errors.Is(err, command.Stale) { // no retry, since she has not seen the change
		return errChanged
	} else if err != nil {
		return err
	}
	if err := a.refreshView(r); err != nil {
		return err
	}
	if s, err = r.pathAPI(); err != nil {
		return err
	}
	managers = slices.DeleteFunc(managers, func(m *state.KeyManager) bool { return !s.IsConfirmedFor(m) }) // changed since
	ctx, cancel := context.WithDeadline(r.ctx, r.Time().Add(preparationTime))
	defer cancel()
	return r.writeConfirmation(s, changes, a.Applications.PrepareAPI(ctx, r.view, s, managers))
}

// checkAgain returns the API as it is written, if an administrator could write it so now. A scope or a route may have become
// another's while it waited.
func (r *request) checkAgain(s *state.API) (*state.API, error) {
	if !s.AwaitsConfirmation() {
		return proto.CloneOf(s), nil
	}

	written := s.AsWritten()
	body := apiBodyOf(r.view, written)
	body.lastImport = written.GetLastImport()
	if err := checkAPI(r, s.GetName(), &body); err != nil {
		return nil, err
	}
	return body.toRecord(r.tenant, s.GetName()), nil
}

// chooseConfirmed returns the key managers with these names, or without names all that the caller may confirm s for.
func (r *request) chooseConfirmed(s *state.API, names []string) ([]*state.KeyManager, error) {
	accepted := otherServersOf(r.view, s)
	needsOperator := func(m *state.KeyManager) bool { return m.GetGlobal() && r.caller.Tenant != "" }
	for _, name := range names {
		switch i := slices.IndexFunc(accepted, func(m *state.KeyManager) bool { return m.GetName() == name }); {
		case i < 0:
			return nil, invalidField("key_managers", "%q is not another server whose tokens the API accepts", access.SanitizeName(name))
		case needsOperator(accepted[i]):
			return nil, httpapi.NewProblem(fasthttp.StatusForbidden, "forbidden", "key_managers",
				"%s is a global key manager; ask a cluster operator to confirm the API for it", name)
		}
	}
	return slices.DeleteFunc(accepted, func(m *state.KeyManager) bool {
		return needsOperator(m) || len(names) > 0 && !slices.Contains(names, m.GetName())
	}), nil
}
