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

	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/httpapi"
	"github.com/keyraft/keyraft/httpapi/access"
	"github.com/keyraft/keyraft/sdk/match"
)

// preparationTime is how long a confirmation goes on preparing the keys of subscribers.
const preparationTime = time.Minute

// confirmationEndpoints returns the endpoints by which an administrator puts an API's context, backends, audiences and scopes in
// force, and lets Keyraft give these audiences and scopes to clients at other servers.
func (a *api) confirmationEndpoints() []endpoint {
	const path = apisPath + "/{id}/confirmation"
	return []endpoint{
		{method: "GET", path: path, tenanted: true, apiScope: true, serve: a.getConfirmation},
		{method: "POST", path: path, tenanted: true, timeout: a.WriteTimeout + preparationTime, serve: a.confirmAPI},
	}
}

// confirmedMembers holds the members of an API that an administrator confirms.
type confirmedMembers struct {
	Context        string   `json:"context,omitempty"`
	Backend        string   `json:"backend,omitempty"`
	SandboxBackend string   `json:"sandbox_backend,omitempty"`
	Audience       []string `json:"audience"`
	Scopes         []string `json:"scopes"`
}

func confirmedMembersOf(s *state.API) confirmedMembers {
	return confirmedMembers{
		Context: strings.ReplaceAll(s.GetContext(), "{version}", s.GetVersion()),
		Backend: s.GetBackend(), SandboxBackend: s.GetSandboxBackend(),
		Audience: access.NonNil(s.GetAudience()), Scopes: access.NonNil(s.AllScopes()),
	}
}

// confirmationBody is the JSON form of what an administrator confirms, and for which key managers that is done.
type confirmationBody struct {
	confirmedMembers
	Unconfirmed bool              `json:"unconfirmed"`
	InForce     *confirmedMembers `json:"in_force,omitempty"` // while a change waits
	Confirmed   []string          `json:"confirmed_for"`
	Waiting     []string          `json:"waiting_for"`
	Generation  uint64            `json:"generation"` // of the API
	Warnings    []string          `json:"warnings,omitempty"`
}

// otherServersOf returns the key managers whose tokens an API accepts, except the built-in one.
func otherServersOf(v *state.View, s *state.API) []*state.KeyManager {
	return slices.DeleteFunc(slices.Clone(v.KeyManagers(s.GetTenant())), func(m *state.KeyManager) bool {
		return m.GetName() == match.Resident || !s.Accepts(m.GetId())
	})
}

// warnOfConfirmation returns a warning if the API, a change of it, or its use at another server waits for an administrator.
func warnOfConfirmation(v *state.View, s *state.API) []string {
	if s.GetUnconfirmed() {
		return []string{"the API admits nobody until an administrator has confirmed its context, backends, audiences and scopes"}
	}
	if s.GetWaiting() != nil {
		return []string{fmt.Sprintf("the change of %s waits for an administrator to confirm it; until then, the API works as before", nameWaiting(s))}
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
	const text = "keys at %.200s get this API's audiences and scopes only after an administrator has confirmed them"
	return []string{fmt.Sprintf(text, strings.Join(waiting, ", "))}
}

// nameWaiting lists the members whose change waits.
func nameWaiting(s *state.API) string {
	var names []string
	written := s.AsWritten()
	if written.GetBackend() != s.GetBackend() || written.GetSandboxBackend() != s.GetSandboxBackend() {
		names = append(names, "backends")
	}
	if !slices.Equal(written.GetAudience(), s.GetAudience()) {
		names = append(names, "audiences")
	}
	if written.GetContext() != s.GetContext() || written.ExpandedContext() != s.ExpandedContext() {
		names = append(names, "context")
	}
	if !slices.Equal(written.AllScopes(), s.AllScopes()) {
		names = append(names, "scopes", "operations")
	}
	return strings.Join(names, ", ")
}

func (r *request) pathAPI() (*state.API, error) {
	name, err := r.pathName()
	if err != nil {
		return nil, err
	}
	s, err := r.viewer().FindAPI(name)
	if errors.Is(err, state.ErrNotFound) {
		return nil, notFound("there is no such API")
	}
	return s, err
}

func (a *api) getConfirmation(r *request) error {
	s, err := r.pathAPI()
	if err != nil {
		return err
	}
	return r.writeConfirmation(s, nil)
}

func (r *request) writeConfirmation(s *state.API, warnings []string) error {
	written := s.AsWritten()
	out := confirmationBody{
		confirmedMembers: confirmedMembersOf(written), Unconfirmed: s.AwaitsConfirmation(), Confirmed: []string{}, Waiting: []string{},
		Generation: s.GetGeneration(), Warnings: warnings,
	}
	if s.GetWaiting() != nil {
		out.InForce = new(confirmedMembersOf(s))
	}
	for _, m := range otherServersOf(r.view, s) {
		if s.AwaitsConfirmationFor(m) {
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
	managers, err := r.chooseConfirmed(s, in.KeyManagers)
	if err != nil {
		return err
	}
	if err := r.checkAPIScopes(s, s.AsWritten()); err != nil { // a scope may have become another's while the change waited
		return err
	}
	c := &command.PutAPI{Api: proto.CloneOf(s.AsWritten()), Expect: s.GetGeneration(), Confirm: true}
	for _, m := range managers {
		c.ConfirmFor = append(c.ConfirmFor, m.GetId())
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
	return r.writeConfirmation(s, a.Applications.PrepareAPI(ctx, r.view, s, managers))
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
