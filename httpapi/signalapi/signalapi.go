// Package signalapi serves the endpoints to which key managers and identity providers send logout tokens and security
// events. The signature of a token authenticates its sender.
package signalapi

import (
	"errors"
	"mime"
	"strings"

	"github.com/valyala/fasthttp"

	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/httpapi"
	"github.com/keyraft/keyraft/identity/federation"
	"github.com/keyraft/keyraft/internal/oauth"
	"github.com/keyraft/keyraft/internal/refusals"
	"github.com/keyraft/keyraft/keymanagers/signals"
	"github.com/keyraft/keyraft/tenants/authz"
)

type api struct{ *signals.Receiver }

// Routes returns the routes of the endpoints.
func Routes(receiver *signals.Receiver) []httpapi.Route {
	a := api{receiver}
	route := func(path, kind, param string, serve func(*fasthttp.RequestCtx, *state.View, *signals.Source) error) httpapi.Route {
		return httpapi.Route{
			Method: "POST", Path: path, Tenanted: true, Class: httpapi.OAuth, Power: authz.Protocol, Read: state.Linearizable, Revokes: true,
			Serve: func(c *fasthttp.RequestCtx, v *state.View) error {
				return serve(c, v, signals.Find(v, httpapi.TenantID(c), kind+httpapi.PathParam(c, param)))
			},
		}
	}
	return []httpapi.Route{
		route(federation.BackchannelLogoutPath+"{provider}", signals.IdentityProviders, "provider", a.handleLogout),
		route(signals.Path+signals.IdentityProviders+"{name}/events", signals.IdentityProviders, "name", a.handlePush),
		route(signals.Path+signals.KeyManagers+"{name}/logout", signals.KeyManagers, "name", a.handleLogout),
		route(signals.Path+signals.KeyManagers+"{name}/events", signals.KeyManagers, "name", a.handlePush),
	}
}

// handleLogout receives a logout token (Back-Channel Logout §2.5).
func (a api) handleLogout(c *fasthttp.RequestCtx, v *state.View, source *signals.Source) error {
	form, err := httpapi.ParseForm(c)
	if err != nil {
		return err
	}
	return a.ReceiveLogout(httpapi.Context(c), v, source, strings.Clone(form.Get("logout_token")))
}

// handlePush receives a security event token (RFC 8935 §2).
func (a api) handlePush(c *fasthttp.RequestCtx, v *state.View, source *signals.Source) error {
	var err error = &signals.RefusedError{Code: "invalid_request", Reason: oauth.InvalidRequest.With("send the token as application/secevent+jwt")}
	if media, _, _ := mime.ParseMediaType(string(c.Request.Header.ContentType())); media == "application/secevent+jwt" {
		err = a.ReceivePushed(httpapi.Context(c), v, source, strings.TrimSpace(string(c.PostBody())))
	}

	if refusal, ok := errors.AsType[*signals.RefusedError](err); ok {
		refusals.NotesOf(httpapi.Context(c)).Err = refusal.Reason
		c.Response.Header.Set(fasthttp.HeaderContentLanguage, "en")
		return httpapi.WriteJSON(c, fasthttp.StatusBadRequest, refusal.Body())
	}
	if err != nil {
		return err
	}

	c.SetStatusCode(fasthttp.StatusAccepted)
	return nil
}
