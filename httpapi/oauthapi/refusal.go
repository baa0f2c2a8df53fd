package oauthapi

import (
	"github.com/valyala/fasthttp"

	"github.com/keyraft/keyraft/clients"
	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/httpapi"
	"github.com/keyraft/keyraft/internal/refusals"
)

// NewClientNamer returns a function for httpapi.Config.NameClient. It reads the request itself, because a node that
// is overloaded or cut off refuses before any handler has done so.
func NewClientNamer(view func() *state.View) func(*fasthttp.RequestCtx, *refusals.Record) {
	return func(c *fasthttp.RequestCtx, record *refusals.Record) {
		var form httpapi.Values
		if !c.Request.IsBodyStream() { // a rejected body must stay unread
			form, _, _ = httpapi.ParseQueryOrForm(c) // without a form, the header may still name the client
		}
		record.Grant = form.Get("grant_type")
		if record.Client == "" {
			request := clients.Request{
				Tenant: record.Tenant, Authorization: c.Request.Header.Peek(fasthttp.HeaderAuthorization),
				ID: form.Get("client_id"), Assertion: form.Get("client_assertion"),
			}
			record.Client = request.IDForLog(view())
		}
	}
}
