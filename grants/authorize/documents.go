package authorize

import (
	"context"
	"crypto/sha256"
	"encoding/base64"
	"errors"
	"fmt"
	"net/http"
	"strings"

	"github.com/keyraft/keyraft/clients"
	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/grants"
	"github.com/keyraft/keyraft/internal/oauth"
)

// findURLClient looks up a client whose ID is a URL. An error about its document is never redirected, because
// no redirect URI is known to be the client's (Client ID Metadata Document §6.1).
func (e *Engine) findURLClient(ctx context.Context, v *state.View, tenant, id string) (*state.View, *state.Client, error) {
	found, err := e.cfg.Documents.Find(ctx, v, tenant, id)
	return found.View, found.Client, asPageError(err)
}

// asPageError gives invalid_client the status 400, because 401 asks a browser for credentials.
func asPageError(err error) error {
	if errors.Is(err, oauth.InvalidClient) {
		return &Failure{Err: asOAuthError(err).WithStatus(http.StatusBadRequest)}
	}
	return err
}

// isClientOf reports whether client is still the client that sent r, and may still be used.
func isClientOf(v *state.View, r *state.AuthorizationRequest, client *state.Client) bool {
	if client == nil || client.GetDisabled() {
		return false
	}
	if !client.HasDocument() {
		return r.GetUnstoredClient() == nil && client.GetCreatedAt() == r.GetClientCreatedAt()
	}
	tenant := v.Tenant(r.GetTenant())
	return tenant.AllowsDocument(client.GetId()) && (r.GetUnstoredClient() != nil || client.GetCreatedAt() == r.GetClientCreatedAt())
}

// StoreClient creates the row of the request's client, if that is a client by document without a row. Call it
// when the user has consented, before the consent is stored. It returns a view that includes the row.
func (e *Engine) StoreClient(ctx context.Context, v *state.View, r *state.AuthorizationRequest, user *state.User) (*state.View, error) {
	if v.Client(r.GetTenant(), r.GetClientId()) != nil || r.GetUnstoredClient() == nil {
		return v, nil
	}
	if err := e.cfg.Documents.StoreClient(ctx, v, r.GetUnstoredClient(), user.GetId()); err != nil {
		return nil, asPageError(err)
	}
	return e.cfg.View(ctx, state.Linearizable)
}

// needsNewApproval reports whether the user must consent to r, even if the stored consent has all of its scopes
// and resources.
func needsNewApproval(v *state.View, client *state.Client, r *state.AuthorizationRequest, login CurrentLogin) (bool, error) {
	// A client by document has a well-known ID. Any local program could use a remembered consent (RFC 8252 §8.6).
	if client.HasDocument() && client.GetAuthMethod() == string(oauth.AuthNone) && clients.IsLocalRedirect(r.GetRedirectUri()) {
		return true, nil
	}
	approvals := ConsentApprovals(v, r)
	if len(approvals) == 0 {
		return false, nil
	}
	c, err := v.ValidConsent(r.GetTenant(), login.User.GetId(), r.GetClientId())
	if c == nil {
		return true, err
	}
	return !containsAll(c.GetApprovals(), approvals), nil
}

// ConsentApprovals returns what a consent to r must remember, besides its scopes and resources. Each item stands
// for one scope at one resource, because two MCP servers can use the same scope name. For a client by document,
// an item also depends on the document's version (Client ID Metadata Document §10.5, §10.12).
//
// The result is nil unless the client has a document, or gets its scopes from MCP servers (ADR 25).
func ConsentApprovals(v *state.View, r *state.AuthorizationRequest) (approvals []string) {
	client := v.ClientOf(r)
	if !client.HasDocument() && !grants.HasMCPOffer(v, client, r.GetResources()) {
		return nil
	}
	resources := r.GetResources()
	if len(resources) == 0 {
		resources = []string{""}
	}
	for _, resource := range resources {
		for _, scope := range append(strings.Fields(r.GetScope()), "") {
			sum := sha256.Sum256(fmt.Appendf(nil, "%x %s %s", client.GetDocument().GetDigest(), scope, oauth.NormalizeAudience(resource)))
			approvals = append(approvals, base64.RawURLEncoding.EncodeToString(sum[:16]))
		}
	}
	return approvals
}
