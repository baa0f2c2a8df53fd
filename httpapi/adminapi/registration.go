package adminapi

import (
	"encoding/json"
	"time"

	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/httpapi"
	"github.com/keyraft/keyraft/httpapi/access"
)

const (
	initialTokensPath      = "/admin/v1/initial-access-tokens"
	registrationPolicyPath = "/admin/v1/registration-policy"
)

// registrationEndpoints returns the endpoints for initial access tokens and the dynamic client registration
// policy.
func (a *api) registrationEndpoints() []endpoint {
	return []endpoint{
		{method: "POST", path: initialTokensPath, tenanted: true, idempotent: true, serve: a.createInitialToken},
		{
			method: "GET", path: initialTokensPath, tenanted: true, offersStale: true,
			query: []string{"limit", "cursor", "search"}, serve: a.listInitialTokens,
		},
		{method: "DELETE", path: initialTokensPath + "/{id}", tenanted: true, idempotent: true, serve: a.deleteInitialToken},
		{
			method: "GET", path: registrationPolicyPath, tenanted: true, offersStale: true, apiScope: true, cost: httpapi.Cheap,
			joinsDryRun: true, serve: a.getRegistrationPolicy,
		},
		{method: "PUT", path: registrationPolicyPath, tenanted: true, idempotent: true, joinsDryRun: true, serve: a.putRegistrationPolicy},
	}
}

// initialTokenLine is the JSON form of an initial access token. Token is set only in the create response.
type initialTokenLine struct {
	ID        string `json:"id"`
	Token     string `json:"token,omitempty"`
	Uses      *int64 `json:"uses_left,omitempty"` // omitted if unlimited
	CreatedAt int64  `json:"created_at"`
	ExpiresAt int64  `json:"expires_at"`
}

func initialTokenOf(t *state.InitialAccessToken) initialTokenLine {
	line := initialTokenLine{ID: t.GetId(), CreatedAt: toSeconds(t.GetCreatedAt()), ExpiresAt: t.GetExpiresAt()}
	if !t.GetUnlimited() {
		line.Uses = new(int64(t.GetUsesLeft()))
	}
	return line
}

// initialTokenLifetime is the default lifetime of an initial access token.
const initialTokenLifetime = 24 * time.Hour

// createInitialToken creates an initial access token. It returns the token once and stores only its keyed
// hash.
func (a *api) createInitialToken(r *request) error {
	var in struct {
		TTL  json.RawMessage `json:"ttl"`
		Uses *int            `json:"uses"` // 0 is unlimited; the default is 1
	}
	if err := r.decodeOptional(&in); err != nil {
		return err
	}
	ttl, err := decodeDuration("ttl", in.TTL, initialTokenLifetime)
	if err != nil {
		return err
	}
	uses := 1
	if in.Uses != nil {
		uses = *in.Uses
	}
	created, err := a.Clients.NewInitialToken(r.ctx, r.view, r.tenant, ttl, uses)
	if err != nil {
		return err
	}
	a.settleKeys(r, r.tenant)
	line := initialTokenOf(created.Record)
	line.Token = created.Token
	return r.writeCreated(r.tenantURLPath(initialTokensPath+"/"+line.ID), line)
}

func (a *api) listInitialTokens(r *request) error {
	id := (*state.InitialAccessToken).GetId
	return writeListPage(a, r, "initial-access-tokens", access.Listing[*state.InitialAccessToken]{
		Read: access.SliceReader(r.view.InitialAccessTokens(r.tenant), id), Cursor: id,
		Names: func(t *state.InitialAccessToken) []string { return []string{id(t)} },
	}, initialTokenOf)
}

func (a *api) deleteInitialToken(r *request) error {
	return httpapi.NoContentOr(r.RequestCtx, a.Clients.DeleteInitialToken(r.ctx, r.tenant, httpapi.PathParam(r.RequestCtx, "id")))
}

// tenantRow returns the record of the request's tenant.
func (r *request) tenantRow() (*state.Tenant, error) {
	t := r.view.Tenant(r.tenant)
	if t == nil {
		return nil, notFound("there is no such tenant")
	}
	return t, nil
}
