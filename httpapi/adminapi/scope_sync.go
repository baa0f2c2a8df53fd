package adminapi

import (
	"github.com/valyala/fasthttp"

	"github.com/keyraft/keyraft/httpapi"
)

type remoteScope struct {
	Name  string `json:"name"`
	There bool   `json:"there"`
	Error string `json:"error,omitempty"`
}

// syncScopes responds with the tenant's scopes and whether each exists at the key manager named in the path.
// If put is true, it also writes the scopes there. Only cluster operators may write to a key manager that all
// tenants share.
func (a *api) syncScopes(r *request, put bool) error {
	name, err := r.pathName()
	if err != nil {
		return err
	}
	if m := r.view.KeyManager(r.tenant, name); m != nil && put {
		if err := r.mayChangeGlobal(m); err != nil {
			return err
		}
		if m.GetGlobal() && r.caller.Tenant != "" {
			return httpapi.NewProblem(fasthttp.StatusForbidden, "forbidden", "name", "only cluster operators may write the scopes of a global key manager")
		}
	}
	found, err := a.Applications.SyncScopes(r.ctx, r.view, r.tenant, name, put)
	if err != nil {
		return err
	}
	lines := []remoteScope{}
	for _, s := range found {
		lines = append(lines, remoteScope{s.Name, s.There, s.Detail})
	}
	return r.writeJSON(fasthttp.StatusOK, struct {
		Items []remoteScope `json:"items"`
	}{lines})
}
