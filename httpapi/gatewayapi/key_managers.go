package gatewayapi

import (
	"context"
	"encoding/json"
	"errors"
	"strconv"
	"time"

	"github.com/valyala/fasthttp"

	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/httpapi"
	"github.com/keyraft/keyraft/internal/gateway/core"
	"github.com/keyraft/keyraft/internal/gateway/wire"
	"github.com/keyraft/keyraft/internal/match"
	"github.com/keyraft/keyraft/internal/verify"
	"github.com/keyraft/keyraft/keymanagers"
	"github.com/keyraft/keyraft/tokens/gatewayform"
)

// keyManagerTimeout limits requests that call an external key manager.
const keyManagerTimeout = 12 * time.Second

// introspection is the RFC 7662 response that a gateway gets for a token from an external issuer. It uses the
// standard claim names, even if that issuer uses others.
type introspection struct {
	Active    bool          `json:"active"`
	Issuer    string        `json:"iss,omitempty"`
	Subject   string        `json:"sub,omitempty"`
	ClientID  string        `json:"client_id,omitempty"`
	Scope     string        `json:"scope,omitempty"`
	Audience  []string      `json:"aud,omitempty"`
	JTI       string        `json:"jti,omitempty"`
	IssuedAt  int64         `json:"iat,omitempty"`
	AuthTime  int64         `json:"auth_time,omitempty"`
	NotBefore int64         `json:"nbf,omitempty"`
	Expires   int64         `json:"exp,omitempty"`
	Bound     *confirmation `json:"cnf,omitempty"`
	// DerivedFrom lists the token's other targets of revocations, each as "kind:target".
	DerivedFrom []string `json:"derived_from,omitempty"`
	// Claims is the issuer's own response, after the key manager's claim mappings.
	Claims  json.RawMessage `json:"claims,omitempty"`
	ForUser bool            `json:"for_user,omitempty"`
	// Reason and Detail say why a token is refused although its server calls it active.
	Reason core.Reason `json:"reason,omitempty"`
	Detail string      `json:"detail,omitempty"`
}

// maxClaims limits introspection.Claims in bytes, so that a gateway can read the response.
const maxClaims = wire.MaxRefusal / 2

type confirmation struct {
	JKT string `json:"jkt,omitempty"`
	X5T string `json:"x5t#S256,omitempty"`
}

func introspectionOf(c *verify.Claims) introspection {
	out := introspection{
		Active: true, Issuer: c.Issuer, Subject: c.Subject, ClientID: c.ClientID, Scope: c.Scope, Audience: c.Audience, JTI: c.JTI,
		IssuedAt: c.IssuedAt, AuthTime: c.LoginAt, NotBefore: c.NotBefore, Expires: c.Expires, DerivedFrom: c.DerivedFrom, ForUser: c.ForUser,
	}
	if len(c.Raw) <= maxClaims {
		out.Claims = json.RawMessage(c.Raw)
	}
	if c.Bound {
		out.Bound = &confirmation{c.JKT, c.X5T}
	}
	return out
}

// withKeyManager returns a handler that authenticates a gateway, finds the external key manager named in the
// form and calls serve. It responds 404 if the key manager is unknown, disabled or hidden from the gateway.
func (a *api) withKeyManager(serve func(*fasthttp.RequestCtx, *state.View, *state.KeyManager, httpapi.Values) error) routeHandler {
	return a.withCaller(func(c *fasthttp.RequestCtx, v *state.View, gw *caller) error {
		form, err := httpapi.ParseForm(c)
		if err != nil {
			return err
		}
		if head, _ := strconv.ParseUint(form.Get("head"), 10, 64); head > v.Head() { // the gateway knows newer settings
			if v, err = a.linearizableView(httpapi.Context(c)); err != nil {
				return errBehind
			}
		}

		tenant, name := form.Get("tenant"), form.Get("key_manager")
		m := v.KeyManager(tenant, name)
		visible := m != nil && (gw.servesTenant(tenant) || m.GetGlobal())
		if !visible || name == match.Resident || m.GetDisabled() {
			return httpapi.NewProblem(fasthttp.StatusNotFound, "not_found", "key_manager", "the tenant has no enabled external key manager with this name")
		}
		return serve(c, v, m, form)
	})
}

// handleIntrospect handles POST /gateway/v1/introspect. It introspects a token at an external key manager,
// for which gateways have no credentials.
func (a *api) handleIntrospect(c *fasthttp.RequestCtx, v *state.View, m *state.KeyManager, form httpapi.Values) error {
	token := form.Get("token")
	if token == "" || a.Introspect == nil {
		return badRequest("token", "send the token to introspect")
	}
	claims, active, err := a.Introspect(httpapi.Context(c), v, m, token, form.Get("has_passed") == "true")
	if err != nil && !keymanagers.IsRefusal(err) {
		a.Log.Warn("token introspection at a key manager failed", "tenant", m.GetTenant(), "key_manager", m.GetName(), "error", err)
		return httpapi.NewProblem(fasthttp.StatusBadGateway, wire.KeyManagerFailed, "key_manager", "the request to the key manager's server failed; see this node's log")
	}
	c.Response.Header.Set("Cache-Control", "no-store")
	if err != nil {
		return httpapi.WriteJSON(c, fasthttp.StatusOK, introspection{Reason: core.ReasonOfCheck(err), Detail: err.Error()})
	}
	if !active {
		return httpapi.WriteJSON(c, fasthttp.StatusOK, introspection{})
	}
	return httpapi.WriteJSON(c, fasthttp.StatusOK, introspectionOf(claims))
}

// handleRefresh handles POST /gateway/v1/key-managers/refresh, which a gateway calls after a failed signature. It
// fetches the key manager's keys and returns an event with its current state.
func (a *api) handleRefresh(c *fasthttp.RequestCtx, v *state.View, m *state.KeyManager, _ httpapi.Values) error {
	if a.Refresh != nil {
		if latest, err := a.refreshKeys(httpapi.Context(c), m); err != nil {
			a.Log.Warn("refreshing a key manager's keys for a gateway failed", "tenant", m.GetTenant(), "key_manager", m.GetName(), "error", err)
		} else {
			v = latest
		}
	}

	l, err := v.OpenLog()
	if err != nil {
		return err
	}
	defer l.Close()

	cluster := v.Cluster()
	d := &wire.Delta{Cluster: cluster.GetId(), Epoch: l.Epoch, Head: l.Head}
	e := &state.Event{Tenant: m.GetTenant(), Kind: wire.KindManager, Target: m.GetName(), Seq: l.Head}
	if m.GetGlobal() {
		e.Tenant = ""
	}
	item := gatewayform.Event(e)
	if err := gatewayform.FillRegistryEvent(v, l, e, &item, a.Claims); err != nil {
		return err
	}
	d.Items = append(d.Items, item)

	if err := d.Check(); err != nil {
		return errors.New("the key manager's event: " + err.Error())
	}
	c.SetContentType(wire.TypeJSON)
	c.SetBody(d.AppendJSON(nil))
	return nil
}

// refreshKeys fetches a key manager's keys, and returns a view that has them.
func (a *api) refreshKeys(ctx context.Context, m *state.KeyManager) (*state.View, error) {
	if err := a.Refresh(ctx, m.GetTenant(), m.GetName()); err != nil {
		return nil, err
	}
	return a.linearizableView(ctx)
}
