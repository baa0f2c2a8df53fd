package oauthapi

import (
	"context"
	"encoding/json"
	"errors"
	"strings"

	"github.com/valyala/fasthttp"

	"github.com/keyraft/keyraft/clients"
	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/grants"
	"github.com/keyraft/keyraft/httpapi"
	"github.com/keyraft/keyraft/internal/oauth"
	"github.com/keyraft/keyraft/internal/validation"
	"github.com/keyraft/keyraft/tenants/audit"
	"github.com/keyraft/keyraft/tokens"
)

// RegisterPath is where clients register themselves, below a tenant's issuer.
const RegisterPath = "/oauth2/register"

// register handles dynamic client registration (RFC 7591, RFC 7592). POST requires an initial access token
// unless the tenant allows open registration. GET, PUT and DELETE require the client's registration access
// token.
type register struct {
	registry *clients.Registry
	keys     *tokens.SigningKeys
	view     state.ViewFunc
	dialect
}

// dialect adapts the registration endpoint to one wire format: RFC 7591 or a WSO2 variant.
type dialect struct {
	path    string
	created int // the status after a registration
	// token returns the token that authorizes the request.
	token func(c *fasthttp.RequestCtx) (string, error)
	// in converts request fields to RFC 7591 in place. id is the client being updated, or "".
	in func(members map[string]json.RawMessage, id string) error
	// out encodes the response. uri is the registration_client_uri.
	out func(r *clients.SelfRegistered, uri string) ([]byte, error)
}

// standardDialect returns the RFC 7591 registration format, which needs no conversion.
func standardDialect() dialect {
	keep := func(map[string]json.RawMessage, string) error { return nil }
	return dialect{RegisterPath, fasthttp.StatusCreated, bearerOf, keep, (*clients.SelfRegistered).Marshal}
}

// registrationRoutes returns the client registration routes for the standard and WSO2 formats.
func registrationRoutes(r *clients.Registry, keys *tokens.SigningKeys, view state.ViewFunc, users *grants.Pipeline) []httpapi.Route {
	own := (&register{r, keys, view, standardDialect()}).routes()
	dcr := (&register{r, keys, view, wso2DCR()}).routes()
	old := &register{r, keys, view, wso2Registration()}
	createRoute := old.routes()[0]
	createRoute.Serve = requireWSO2(old.createByAdmin(users))
	return append(append(own, dcr...), createRoute)
}

// routes returns the registration routes. The route that creates a client comes first.
func (h *register) routes() []httpapi.Route {
	own := h.path + "/{client_id}"
	route := func(method, path string, serve func(*fasthttp.RequestCtx, *state.View) error) httpapi.Route {
		return httpapi.Route{Method: method, Path: path, Tenanted: true, Class: httpapi.OAuth, Read: state.Linearizable, Serve: serve}
	}
	return []httpapi.Route{
		route("POST", h.path, h.create), route("GET", own, h.read), route("PUT", own, h.update), route("DELETE", own, h.remove),
	}
}

func (h *register) create(c *fasthttp.RequestCtx, v *state.View) error {
	token := ""
	if len(c.Request.Header.Peek(fasthttp.HeaderAuthorization)) > 0 {
		var err error
		if token, err = h.token(c); err != nil {
			return err
		}
	}
	// Authorize the caller before parsing the body.
	if err := h.registry.AdmitRegistration(v, httpapi.TenantID(c), token, httpapi.ClientIP(c)); err != nil {
		return registrationError(err)
	}
	members, err := h.decodeMetadata(c, httpapi.PathParam(c, "client_id"))
	if err != nil {
		return err
	}
	ctx := httpapi.Context(c)
	if token != "" { // with open registration, anybody could flood the log
		ctx = auditedAs(c, "initial access token")
	}
	client, err := h.registry.Register(ctx, v, httpapi.TenantID(c), token, members)
	if err != nil {
		return registrationError(err)
	}
	return h.writeResponse(c, v, h.created, client)
}

func auditedAs(c *fasthttp.RequestCtx, actor string) context.Context {
	return audit.WithOrigin(httpapi.Context(c), audit.Origin{
		Tenant: httpapi.TenantID(c), Actor: actor, Address: httpapi.ClientIP(c), Request: httpapi.RequestID(c),
	})
}

// ownChangeContext returns the context for a client's change to itself. That is audited unless anybody could register such a client.
func ownChangeContext(c *fasthttp.RequestCtx, v *state.View) context.Context {
	t := v.Tenant(httpapi.TenantID(c))
	client := v.Client(t.GetId(), httpapi.PathParam(c, "client_id"))
	if t.GetSettings().GetRegistration().GetOpen() && !client.IsApproved() {
		return httpapi.Context(c)
	}
	return auditedAs(c, "registration access token")
}

func (h *register) read(c *fasthttp.RequestCtx, v *state.View) error {
	token, err := h.token(c)
	if err != nil {
		return err
	}
	own, err := h.registry.ReadOwn(v, httpapi.TenantID(c), httpapi.PathParam(c, "client_id"), token)
	if err != nil {
		return registrationError(err)
	}
	return h.writeResponse(c, v, fasthttp.StatusOK, own)
}

// maxAttempts limits how often a change is tried when it conflicts with concurrent updates.
const maxAttempts = 3

func (h *register) update(c *fasthttp.RequestCtx, v *state.View) error {
	token, err := h.token(c)
	if err != nil {
		return err
	}
	if _, err := h.registry.ReadOwn(v, httpapi.TenantID(c), httpapi.PathParam(c, "client_id"), token); err != nil {
		return registrationError(err)
	}
	members, err := h.decodeMetadata(c, httpapi.PathParam(c, "client_id"))
	if err != nil {
		return err
	}

	for attempt := 1; ; attempt++ {
		changed, err := h.registry.UpdateOwn(ownChangeContext(c, v), v, httpapi.TenantID(c), httpapi.PathParam(c, "client_id"), token, members)
		if err == nil {
			return h.writeResponse(c, v, fasthttp.StatusOK, changed)
		}
		if v, err = h.viewForRetry(c, err, attempt); err != nil {
			return err
		}
	}
}

func (h *register) remove(c *fasthttp.RequestCtx, v *state.View) error {
	token, err := h.token(c)
	if err != nil {
		return err
	}
	for attempt := 1; ; attempt++ {
		err := h.registry.DeleteOwn(ownChangeContext(c, v), v, httpapi.TenantID(c), httpapi.PathParam(c, "client_id"), token)
		if err == nil {
			c.SetStatusCode(fasthttp.StatusNoContent)
			return nil
		}
		if v, err = h.viewForRetry(c, err, attempt); err != nil {
			return err
		}
	}
}

// viewForRetry returns the latest state, to retry a client registration that conflicted with another change.
// If err is not such a conflict, or no attempts remain, it returns the error to send.
func (h *register) viewForRetry(c *fasthttp.RequestCtx, err error, attempt int) (*state.View, error) {
	if !errors.Is(err, command.Stale) && !errors.Is(err, command.NotFound) || attempt == maxAttempts {
		return nil, registrationError(err)
	}
	v, err := h.view(httpapi.Context(c), state.Linearizable)
	return v, clients.WrapViewError(err)
}

func (h *register) writeResponse(c *fasthttp.RequestCtx, v *state.View, status int, r *clients.SelfRegistered) error {
	issuer, err := h.keys.Issuer(v, httpapi.TenantID(c))
	if err != nil {
		return err
	}
	body, err := h.out(r, oauth.EndpointURL(issuer, RegisterPath)+"/"+r.ClientID)
	if err != nil {
		return err
	}
	c.SetStatusCode(status)
	c.SetContentType("application/json")
	c.SetBody(body)
	return nil
}

// bearerOf returns the bearer token from the Authorization header (RFC 6750 §2.1). Registration accepts it
// nowhere else.
func bearerOf(c *fasthttp.RequestCtx) (string, error) {
	header := c.Request.Header.Peek(fasthttp.HeaderAuthorization)
	if !isBearer(header) {
		return "", oauth.InvalidToken.With("send the initial or registration access token as Authorization: Bearer")
	}
	return strings.Trim(string(header[len("Bearer "):]), " "), nil
}

// decodeMetadata decodes the client metadata in the request body and renames its fields to those of RFC 7591.
// id is the client being updated, or "". clients.Registry validates the fields later.
func (h *register) decodeMetadata(c *fasthttp.RequestCtx, id string) (map[string]json.RawMessage, error) {
	members := map[string]json.RawMessage{}
	if err := httpapi.DecodeJSON(c, &members); err != nil {
		return nil, oauth.InvalidClientMetadata.With("the body must be one JSON object of client metadata, sent as application/json, with no field twice")
	}
	return members, h.in(members, id)
}

// registrationError converts a client registry error to an RFC 7591 §3.2.2 error response.
func registrationError(err error) error {
	var field *validation.FieldError
	switch {
	case errors.As(err, &field):
		code := oauth.InvalidClientMetadata
		if strings.HasPrefix(field.Field, "redirect_uris") {
			code = oauth.InvalidRedirectURI
		}
		return code.Withf("%s", field)
	case errors.Is(err, clients.ErrFull):
		return oauth.TemporarilyUnavailable.Withf("%s", clients.ErrFull).WithStatus(fasthttp.StatusTooManyRequests).WithRetryAfter(60)
	case errors.Is(err, clients.ErrTooMany):
		return oauth.TemporarilyUnavailable.Withf("%s", clients.ErrTooMany).WithStatus(fasthttp.StatusTooManyRequests).WithRetryAfter(3600)
	}
	return err
}
