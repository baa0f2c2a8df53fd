package adminapi

import (
	"encoding/hex"
	"encoding/json"
	"errors"
	"strings"
	"time"

	"github.com/valyala/fasthttp"

	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/httpapi"
	"github.com/keyraft/keyraft/tenants"
)

// tenantTokenLine is the JSON form of an admin token. Token is set only in the create response.
type tenantTokenLine struct {
	ID         string `json:"id"`
	Name       string `json:"name"`
	Token      string `json:"token,omitempty"`
	CreatedAt  int64  `json:"created_at"`
	ExpiresAt  int64  `json:"expires_at,omitempty"` // omitted if the token never expires
	BackupOnly bool   `json:"backup_only,omitempty"`
	ReadOnly   bool   `json:"read_only,omitempty"`
	RevokeOnly bool   `json:"revoke_only,omitempty"`
}

func tenantTokenOf(t *state.AdminToken) tenantTokenLine {
	return tenantTokenLine{
		ID: t.GetId(), Name: t.GetName(), CreatedAt: toSeconds(t.GetCreatedAt()), ExpiresAt: toSeconds(t.GetExpiresAt()),
		BackupOnly: t.GetBackupOnly(), ReadOnly: t.GetReadOnly(), RevokeOnly: t.GetRevokeOnly(),
	}
}

// pathTenant returns the tenant in the {id} path segment. It fails if the tenant does not exist or is being
// deleted.
func (r *request) pathTenant() (*state.Tenant, error) {
	t := r.view.Tenant(httpapi.PathParam(r.RequestCtx, "id"))
	switch {
	case t == nil:
		return nil, errNoTenant
	case t.GetDeletion() != nil:
		return nil, errDeleting
	}
	return t, nil
}

// createTenantToken creates an admin token for one tenant or for the whole cluster, depending on the path.
// Only its keyed hash is stored.
func (a *api) createTenantToken(r *request) error {
	var in struct {
		Name       string          `json:"name"`
		TTL        json.RawMessage `json:"ttl"` // if omitted, the token never expires
		BackupOnly bool            `json:"backup_only"`
		ReadOnly   bool            `json:"read_only"`
		RevokeOnly bool            `json:"revoke_only"`
	}
	if err := r.decodeOptional(&in); err != nil {
		return err
	}

	if err := tenants.CheckName("name", in.Name); err != nil {
		return err
	}
	ttl, err := decodeDuration("ttl", in.TTL, 0)
	if err != nil {
		return err
	}
	if len(in.TTL) > 0 && ttl < time.Second {
		return invalidField("ttl", "must be at least one second; leave it out for a token that never expires")
	}
	tenant, err := r.tokensTenant()
	if err != nil {
		return err
	}
	if in.BackupOnly && tenant != "" {
		return invalidField("backup_only", "a backup holds all tenants; create a token of the cluster instead")
	}
	if in.BackupOnly && in.ReadOnly {
		return invalidField("read_only", "a backup holds secrets, which a read-only token never gets; create a token for each purpose")
	}
	if in.RevokeOnly && (in.BackupOnly || in.ReadOnly) {
		return invalidField("revoke_only", "such a token can do nothing else; create a token for each purpose")
	}

	token, err := a.deriveSecret(r.ctx, r.view, "admin token of "+tenant)
	if err != nil {
		return err
	}
	now := a.Now()
	row := &state.AdminToken{
		Id: hex.EncodeToString(token.hash[:6]), Tenant: tenant, Name: in.Name, CreatedAt: now.UnixMilli(),
		BackupOnly: in.BackupOnly, ReadOnly: in.ReadOnly, RevokeOnly: in.RevokeOnly,
	}
	if ttl > 0 {
		row.ExpiresAt = now.Add(ttl).UnixMilli()
	}

	var put command.Command = &command.PutTenantToken{Hash: token.hash[:], Token: row}
	if tenant == "" {
		put = &command.PutAdminToken{Hash: token.hash[:], Token: row}
	}
	err = a.Propose.Commit(r.ctx, put)
	if errors.Is(err, command.NotReady) {
		return conflictError("conflict", "", "the limit of a hundred admin tokens is reached; delete unused tokens")
	}
	if err != nil {
		return err
	}

	if err := a.refreshView(r); err != nil { // return only a token that is actually stored
		return err
	}
	stored := r.view.AdminOrBackupToken(token.hash)
	if stored == nil {
		return conflictError("gone", "Idempotency-Key", "the admin token created with this key no longer exists; create one with a new key")
	}
	line := tenantTokenOf(stored)
	line.Token = token.Reveal()
	return r.writeCreated(r.tenantURLPath(httpapi.RelativePath(r.RequestCtx))+"/"+row.GetId(), line)
}

// tokensTenant returns the tenant named in an admin token URL, or "" if the URL is for cluster-wide tokens.
func (r *request) tokensTenant() (string, error) {
	if path := httpapi.RelativePath(r.RequestCtx); path == operatorTokensPath || strings.HasPrefix(path, operatorTokensPath+"/") {
		return "", nil
	}
	t, err := r.pathTenant()
	return t.GetId(), err
}

// listOperatorTokens lists the cluster-wide admin tokens. There are at most a hundred.
func (a *api) listOperatorTokens(r *request) error {
	var all []tenantTokenLine
	r.view.AdminTokens(func(_ [32]byte, t *state.AdminToken) {
		if t.GetTenant() == "" {
			all = append(all, tenantTokenOf(t))
		}
	})
	p, err := pageOf(a, r, "admin-tokens", all, func(l *tenantTokenLine) string { return l.ID })
	if err != nil {
		return err
	}
	return r.writeJSON(fasthttp.StatusOK, p)
}

func (a *api) listTenantTokens(r *request) error {
	t := r.view.Tenant(httpapi.PathParam(r.RequestCtx, "id"))
	if t == nil {
		return errNoTenant
	}

	limit, err := r.pageLimit()
	if err != nil {
		return err
	}
	list := "admin-tokens " + t.GetId()
	after, err := a.openCursor(r, list)
	if err != nil {
		return err
	}

	ids, err := r.view.TenantTokens(t.GetId(), after, limit+1)
	if err != nil {
		return err
	}
	p := page[tenantTokenLine]{Items: []tenantTokenLine{}}
	if len(ids) > limit {
		ids = ids[:limit]
		if p.Next, err = a.sealCursor(r, list, ids[limit-1]); err != nil {
			return err
		}
	}

	for _, id := range ids {
		row, err := r.view.TenantToken(t.GetId(), id)
		if err != nil {
			return err
		}
		if row != nil {
			p.Items = append(p.Items, tenantTokenOf(row))
		}
	}
	return r.writeJSON(fasthttp.StatusOK, p)
}

// deleteTenantToken revokes an admin token. Every node rejects the token once the response is sent.
func (a *api) deleteTenantToken(r *request) error {
	tenant, err := r.tokensTenant()
	if err != nil {
		return err
	}
	err = a.Propose.Commit(r.ctx, &command.DeleteTenantToken{Tenant: tenant, Id: httpapi.PathParam(r.RequestCtx, "token")})
	switch {
	case errors.Is(err, command.NotFound):
		return notFound("there is no such admin token")
	case errors.Is(err, command.Conflict):
		return conflictError("last_one", "", "this is the last admin token of the cluster that never expires; create another one first")
	}
	return httpapi.NoContentOr(r.RequestCtx, err)
}
