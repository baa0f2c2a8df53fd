package adminapi

import (
	"encoding/base64"
	"encoding/json"
	"errors"
	"strings"
	"time"
	"unicode/utf8"

	"github.com/valyala/fasthttp"

	"github.com/keyraft/keyraft/clients"
	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/httpapi"
	"github.com/keyraft/keyraft/httpapi/access"
	"github.com/keyraft/keyraft/internal/mergepatch"
	"github.com/keyraft/keyraft/tenants/audit"
	"github.com/keyraft/keyraft/tenants/authz"
)

// maxClientBody, in bytes, has room for a client with as many addresses as it may have.
const maxClientBody = 256 << 10

const clientsPath = "/admin/v1/clients"

// clientEndpoints returns the endpoints that manage a tenant's OAuth clients. Field names follow RFC 7591.
func (a *api) clientEndpoints() []endpoint {
	return []endpoint{
		{
			method: "POST", path: clientsPath, tenanted: true, idempotent: true, maxBody: maxClientBody, joinsDryRun: true, imported: true,
			serve: a.createClient,
		},
		{
			method: "GET", path: clientsPath, tenanted: true, offersStale: true, query: []string{"limit", "cursor", "search"}, joinsDryRun: true,
			serve: a.listClients,
		},
		{
			method: "GET", path: clientsPath + "/{id}", tenanted: true, offersStale: true, cost: httpapi.Cheap, joinsDryRun: true,
			serve: a.getClient,
		},
		{
			method: "PUT", path: clientsPath + "/{id}", tenanted: true, idempotent: true, maxBody: maxClientBody, joinsDryRun: true,
			changesAccess: true, serve: a.putClient,
		},
		{
			method: "PATCH", path: clientsPath + "/{id}", tenanted: true, idempotent: true, maxBody: maxClientBody, joinsDryRun: true,
			changesAccess: true, serve: a.patchClient,
		},
		{
			method: "DELETE", path: clientsPath + "/{id}", tenanted: true, idempotent: true, query: []string{purgeParam}, joinsDryRun: true,
			changesAccess: true, serve: a.deleteClient,
		},
		{method: "POST", path: clientsPath + "/{id}/secret", tenanted: true, idempotent: true, mayNeedYes: true, serve: a.rotateClientSecret},
		{
			method: "POST", path: clientsPath + "/{id}/end-leaked-secret", tenanted: true, idempotent: true, revokes: true,
			query: []string{"wait", "timeout"}, timeout: a.WriteTimeout + maxReceiptTimeout + 2*time.Second, serve: a.endLeakedSecret,
		},
	}
}

func (a *api) createClient(r *request) error {
	reg, err := r.decodeClient()
	if err != nil {
		return err
	}
	client, err := a.importClient(r, reg, reg.SecretChange.Chosen)
	if err != nil {
		return err
	}
	return r.writeClient(fasthttp.StatusCreated, client)
}

func (a *api) importClient(r *request, reg *clients.Registration, secret clients.Secret) (*clients.Registered, error) {
	if err := authz.CheckEffectsIn(r.ctx, r.tenant, authz.Register); err != nil {
		return nil, err // required even for an application's client, whose developers have fewer rights
	}

	reg.Author.Name = audit.ActorOf(r.ctx)
	reg.Author.MayChooseURL = true
	client, err := a.Clients.ImportClient(r.ctx, r.view, r.tenant, reg, secret)
	if errors.Is(err, command.Exists) {
		return nil, conflictError("exists", "client_id", "a client of this id is registered; update it, or choose another id")
	}
	if err != nil {
		return client, err
	}

	r.Response.Header.Set(fasthttp.HeaderLocation, r.tenantURLPath(clientsPath+"/"+encodePathName(client.ClientID)))
	return client, nil
}

// tenantURLPath prepends the request's tenant prefix, such as /t/acme, to path.
func (r *request) tenantURLPath(path string) string { return httpapi.TenantPrefix(r.RequestCtx) + path }

// writeClient sends a client with its ETag. It includes the secret if this request created one.
func (r *request) writeClient(status int, c *clients.Registered) error {
	r.showWaiting(c)
	body, err := c.MarshalWithSecret()
	if err != nil {
		return err
	}
	r.Response.Header.Set(fasthttp.HeaderETag, entityTag(c.Generation))
	r.SetStatusCode(status)
	r.SetContentType("application/json")
	r.SetBody(body)
	return nil
}

// showWaiting sets c.Waiting for a client shared by another tenant: the changes that await this tenant's
// approval.
func (r *request) showWaiting(c *clients.Registered) {
	if c.SharedBy == "" {
		return
	}
	if row := r.view.Client(r.tenant, c.ClientID); row != nil && row.GetGeneration() == c.Generation {
		c.Waiting = clients.WaitingFor(r.view, row)
	}
}

func (a *api) listClients(r *request) error {
	return writeListPage(a, r, "clients", access.Listing[*state.Client]{
		Read: func(q state.Query) ([]*state.Client, string, error) {
			rows, next := r.view.FindClients(r.tenant, q)
			return rows, next, nil
		},
		Cursor: (*state.Client).GetId,
		Lookup: func(id string) (*state.Client, bool, error) {
			c := r.view.Client(r.tenant, id)
			return c, c != nil, nil
		},
	}, func(c *state.Client) *clients.Registered { return clients.Describe(r.view, c, r.now()) })
}

// pathClientID returns the client ID in the named path segment. An ID that is a URL is sent as "~" followed
// by its base64url. A malformed value is returned unchanged, and matches no client.
func (r *request) pathClientID(segment string) string {
	id := httpapi.PathParam(r.RequestCtx, segment)
	if coded, ok := strings.CutPrefix(id, "~"); ok {
		if raw, err := base64.RawURLEncoding.Strict().DecodeString(coded); err == nil && utf8.Valid(raw) && clients.IsURLID(string(raw)) {
			return string(raw)
		}
	}
	return id
}

// pathClient returns the client named by the {id} path segment, or a 404 error.
func (r *request) pathClient() (*clients.Registered, error) {
	c := r.view.Client(r.tenant, r.pathClientID("id"))
	if c == nil {
		return nil, notFound("there is no such client")
	}
	return clients.Describe(r.view, c, r.now()), nil
}

func (a *api) getClient(r *request) error {
	c, err := r.pathClient()
	if err != nil {
		return err
	}
	return r.writeClient(fasthttp.StatusOK, c)
}

// dropReadOnlyOfClient removes the read-only fields of an OAuth client from the request's JSON body. It
// returns an error if the request tries to change one of them.
func (r *request) dropReadOnlyOfClient() error {
	c, err := r.pathClient()
	if err != nil {
		return err
	}
	return access.DropReadOnly(r.RequestCtx, c, clientBody{})
}

func (a *api) putClient(r *request) error {
	if err := r.dropReadOnlyOfClient(); err != nil {
		return err
	}
	reg, err := r.decodeClient()
	if err != nil {
		return err
	}
	reg.Author.Name = audit.ActorOf(r.ctx)
	return a.changeClient(r, func(c *clients.Registered, expect uint64) (*clients.Registered, error) {
		return a.Clients.Update(r.ctx, r.view, r.tenant, c.ClientID, reg, expect)
	})
}

// patchClient applies a JSON merge patch (RFC 7396) to a client. null resets a field to its default.
func (a *api) patchClient(r *request) error {
	if err := r.dropReadOnlyOfClient(); err != nil {
		return err
	}
	patch := map[string]json.RawMessage{}
	if err := httpapi.DecodeJSON(r.RequestCtx, &patch); err != nil {
		return err
	}
	return a.changeClient(r, func(c *clients.Registered, expect uint64) (*clients.Registered, error) {
		reg := new(clients.Registration)
		if err := r.patchedClient(&c.Registration, patch, reg); err != nil {
			return nil, err
		}
		return a.Clients.Update(r.ctx, r.view, r.tenant, c.ClientID, reg, expect)
	})
}

// patchedClient applies a JSON merge patch to the client registration old and stores the result in `into`. It
// records the calling administrator as the author of the change.
func (r *request) patchedClient(old *clients.Registration, patch map[string]json.RawMessage, into *clients.Registration) error {
	var body clientBody
	if err := r.decodePatched(old, patch, &body); err != nil {
		return err
	}
	body.SecretExpiresAt = patch["client_secret_expires_at"] // merging drops null, which removes the end
	if err := body.readSecretChange(); err != nil {
		return err
	}
	*into = body.Registration
	into.ChooseMethodBy(patch)
	if patch["grant_types"] == nil {
		into.FollowRedirects(r.view.Client(r.tenant, old.ClientID))
	}
	into.Author.Name = audit.ActorOf(r.ctx)
	return into.ApproveBy(patch)
}

// decodePatched applies a JSON merge patch to old and strictly decodes the result, storing it in "into". As a
// side effect, it replaces the request body with the patched JSON.
func (r *request) decodePatched(old any, patch map[string]json.RawMessage, into any) error {
	after, err := mergepatch.ApplyToJSON(old, patch)
	if err != nil {
		return err
	}
	r.Request.SetBodyRaw(after) // the strict decoder reads the body
	return httpapi.DecodeJSON(r.RequestCtx, into)
}

// changeClient applies change to the current registration and sends the result. After a concurrent update it
// retries, unless If-Match names a version.
func (a *api) changeClient(r *request, change func(c *clients.Registered, expect uint64) (*clients.Registered, error)) error {
	for attempt := 1; ; attempt++ {
		c, err := r.pathClient()
		if err != nil {
			return err
		}
		cond, err := r.ifMatch(c.Generation)
		if err != nil {
			return err
		}
		changed, err := change(c, cond.Expect)
		switch {
		case err == nil:
			return r.writeClient(fasthttp.StatusOK, changed)
		case !errors.Is(err, command.Stale):
			return err
		}
		if err := a.prepareRetry(r, cond, attempt, err); err != nil {
			return err
		}
	}
}

func (a *api) deleteClient(r *request) error {
	id := r.pathClientID("id")
	purges, err := r.boolParam(purgeParam)
	if err != nil {
		return err
	}

	var expect uint64 // 0 matches any generation
	c, err := r.pathClient()
	if err == nil {
		cond, err := r.ifMatch(c.Generation)
		if err != nil {
			return err
		}
		expect = cond.NamedGeneration()
	} else if purges {
		return a.purgeFromBin(r, state.BinClient, id)
	} else if !command.HasKey(r.ctx) {
		return err
	}

	remove := a.Clients.Delete
	if purges {
		remove = a.Clients.Purge
	}
	_, err = remove(r.ctx, r.tenant, id, expect) // a retry gets the stored result
	if errors.Is(err, command.Stale) {
		return errChanged
	}
	return httpapi.NoContentOr(r.RequestCtx, err)
}
