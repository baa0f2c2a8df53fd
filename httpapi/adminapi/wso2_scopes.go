package adminapi

import (
	"errors"
	"strconv"

	"github.com/valyala/fasthttp"

	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/httpapi/access"
)

// wso2Scope is a scope in WSO2's JSON format. Bindings lists the roles whose users may be granted it.
type wso2Scope struct {
	Name        string   `json:"name"`
	DisplayName string   `json:"displayName"`
	Description string   `json:"description"`
	Bindings    []string `json:"bindings"`
}

func wso2ScopeOf(s *state.Scope) wso2Scope {
	return wso2Scope{s.GetName(), s.GetDisplayName(), s.GetDescription(), append([]string{}, s.GetRoles()...)}
}

// wso2Scopes lists the scopes in WSO2's format. The optional parameters startIndex (from 1) and count select
// a range.
func (a *api) wso2Scopes(r *request) error {
	all := r.view.Scopes(r.tenant)
	first, count := 1, len(all)
	for name, at := range map[string]*int{"startIndex": &first, "count": &count} {
		if text := r.query.Get(name); text != "" {
			n, err := strconv.Atoi(text)
			if err != nil || n < 0 {
				return invalidField(name, "a whole number is needed")
			}
			*at = n
		}
	}
	all = all[min(max(first, 1)-1, len(all)):]
	out := []wso2Scope{}
	for _, s := range all[:min(count, len(all))] {
		out = append(out, wso2ScopeOf(s))
	}
	return r.writeJSON(fasthttp.StatusOK, out)
}

func (r *request) wso2CurrentScope() (*state.Scope, error) {
	name, err := r.pathName()
	if err != nil {
		return nil, err
	}
	s, ok := r.view.Scope(r.tenant, name)
	if !ok {
		return nil, notFound("there is no such scope")
	}
	return s, nil
}

func (a *api) wso2GetScope(r *request) error {
	s, err := r.wso2CurrentScope()
	if err != nil {
		return err
	}
	return r.writeJSON(fasthttp.StatusOK, wso2ScopeOf(s))
}

func (a *api) wso2CreateScope(r *request) error {
	in := new(wso2Scope)
	if err := access.DecodeKnown(r.RequestCtx, in); err != nil {
		return err
	}
	err := a.wso2StoreScope(r, &state.Scope{Tenant: r.tenant, Name: in.Name}, in, 0)
	if errors.Is(err, command.Exists) {
		return conflictError("exists", "name", "a scope with this name already exists")
	}
	if err != nil {
		return err
	}
	return r.writeJSON(fasthttp.StatusCreated, in)
}

func (a *api) wso2PutScope(r *request) error {
	s, err := r.wso2CurrentScope()
	if err != nil {
		return err
	}
	in := new(wso2Scope)
	if err := access.DecodeKnown(r.RequestCtx, in); err != nil {
		return err
	}
	in.Name = s.GetName()
	if err := a.wso2StoreScope(r, s, in, s.GetGeneration()); err != nil {
		return err
	}
	return r.writeJSON(fasthttp.StatusOK, in)
}

// wso2StoreScope stores a scope given in WSO2's format, replacing old. expect is the required record version.
// It creates missing roles without members, because API Manager sends its own role names.
func (a *api) wso2StoreScope(r *request, old *state.Scope, in *wso2Scope, expect uint64) error {
	in.Bindings = listOf(in.Bindings)
	for _, name := range in.Bindings {
		if err := checkTexts(name, "", ""); err != nil || name == "" {
			return invalidField("bindings", "each is the name of a role, of 1 to 255 bytes")
		}
	}
	// Validate everything except the roles first, so that a rejected scope creates no roles.
	body := &scopeBody{DisplayName: in.DisplayName, Description: in.Description, Includes: old.GetIncludes(), Claims: old.GetClaims(), AssignedOnly: old.GetAssignedOnly()}
	if err := checkScope(r, in.Name, body); err != nil {
		return err
	}
	for _, name := range in.Bindings {
		if _, ok := r.view.Role(r.tenant, name); ok {
			continue
		}
		result, err := a.Propose(r.ctx, &command.PutRole{Role: &state.Role{Tenant: r.tenant, Name: name}})
		if err == nil && !errors.Is(result.Err(), command.Exists) {
			err = result.Err()
		}
		if err != nil {
			return err
		}
	}
	if err := a.refreshView(r); err != nil {
		return err
	}
	body.Roles = in.Bindings
	if err := checkScope(r, in.Name, body); err != nil {
		return err
	}
	result, err := a.Propose(r.ctx, scopeCollection().put(r.tenant, &row[scopeBody]{Name: in.Name, Body: *body}, expect))
	if err != nil {
		return err
	}
	return result.Err()
}

// wso2DeleteScope deletes a scope. It responds with 200, because API Manager treats any other status as a
// failure.
func (a *api) wso2DeleteScope(r *request) error {
	s, err := r.wso2CurrentScope()
	if err != nil {
		return err
	}
	return a.Propose.Commit(r.ctx, &command.DeleteScope{Tenant: r.tenant, Name: s.GetName()})
}
