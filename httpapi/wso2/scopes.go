package wso2

import (
	"errors"
	"strconv"
	"strings"

	"github.com/valyala/fasthttp"

	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/httpapi/access"
	"github.com/keyraft/keyraft/internal/oauth"
)

// Scope is a scope in WSO2's JSON format. Bindings lists the roles whose users may be granted it.
type Scope struct {
	Name        string   `json:"name"`
	DisplayName string   `json:"displayName"`
	Description string   `json:"description"`
	Bindings    []string `json:"bindings"`
}

func scopeOf(s *state.Scope) Scope {
	return Scope{s.GetName(), s.GetDisplayName(), s.GetDescription(), append([]string{}, s.GetRoles()...)}
}

// ListScopes lists the scopes in WSO2's format. The optional parameters startIndex (from 1) and count select
// a range.
func ListScopes(r *AdminRequest) error {
	all := r.View.Scopes(r.Tenant)
	first, count := 1, len(all)
	for name, at := range map[string]*int{"startIndex": &first, "count": &count} {
		if text := r.Query.Get(name); text != "" {
			n, err := strconv.Atoi(text)
			if err != nil || n < 0 {
				return access.InvalidField(name, "a whole number is needed")
			}
			*at = n
		}
	}
	all = all[min(max(first, 1)-1, len(all)):]
	out := []Scope{}
	for _, s := range all[:min(count, len(all))] {
		out = append(out, scopeOf(s))
	}
	return r.writeJSON(fasthttp.StatusOK, out)
}

func (r *AdminRequest) pathScope() (*state.Scope, error) {
	name, err := r.PathName()
	if err != nil {
		return nil, err
	}
	s := r.View.Scope(r.Tenant, name)
	if s == nil {
		return nil, access.NotFound("there is no such scope")
	}
	return s, nil
}

// GetScope responds with the scope in the path.
func GetScope(r *AdminRequest) error {
	s, err := r.pathScope()
	if err != nil {
		return err
	}
	return r.writeJSON(fasthttp.StatusOK, scopeOf(s))
}

// CreateScope creates a scope and the roles that it is bound to.
func CreateScope(r *AdminRequest) error {
	in := new(Scope)
	if err := decodeKnown(r.RequestCtx, in); err != nil {
		return err
	}
	if err := r.refuseOwnScopes("name", in.Name); err != nil {
		return err
	}
	err := r.StoreScope(&state.Scope{Tenant: r.Tenant, Name: in.Name}, in, 0)
	if errors.Is(err, command.Exists) {
		return access.ConflictError("exists", "name", "a scope with this name already exists")
	}
	if err != nil {
		return err
	}
	return r.writeJSON(fasthttp.StatusCreated, in)
}

// PutScope replaces the texts and roles of the scope in the path.
func PutScope(r *AdminRequest) error {
	s, err := r.pathScope()
	if err != nil {
		return err
	}
	if err := r.refuseOwnScopes("name", s.GetName()); err != nil {
		return err
	}

	in := new(Scope)
	if err := decodeKnown(r.RequestCtx, in); err != nil {
		return err
	}
	in.Name = s.GetName()
	if err := r.StoreScope(s, in, s.GetGeneration()); err != nil {
		return err
	}
	return r.writeJSON(fasthttp.StatusOK, in)
}

// DeleteScope deletes a scope. It responds with 200, because API Manager treats any other status as a
// failure.
func DeleteScope(r *AdminRequest) error {
	s, err := r.pathScope()
	if err != nil {
		return err
	}
	if err := r.refuseOwnScopes("name", s.GetName()); err != nil {
		return err
	}
	return r.Propose.Commit(r.Context, &command.DeleteScope{Tenant: r.Tenant, Name: s.GetName()})
}

// refuseOwnScopes refuses the scopes that lead to Keyraft's own APIs. API Manager passes on, with an administrator's token, the names
// that its publishers and developers choose.
func (r *AdminRequest) refuseOwnScopes(field string, names ...string) error {
	for _, name := range r.View.WithIncluded(r.Tenant, names) {
		if strings.HasPrefix(name, oauth.OwnScopes) {
			return access.InvalidField(field, "the scope %.100s is for Keyraft's own APIs, so only Keyraft's administrators can manage it", name)
		}
	}
	return nil
}
