// Package wso2 implements the endpoints and formats of WSO2 API Manager and Identity Server, so that the
// gateways, scripts and clients written for them work with Keyraft.
//
// It authenticates nobody. The admin, developer, gateway and OAuth APIs each mount their share, in their file
// wso2.go, behind the same checks as their own endpoints. Handlers are safe for concurrent use.
package wso2

import (
	"context"
	"encoding/json"
	"errors"
	"slices"
	"strings"

	"github.com/valyala/fasthttp"

	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/httpapi"
	"github.com/keyraft/keyraft/httpapi/access"
)

// Request is a request whose caller has been authenticated, with the view of the state that it uses.
type Request struct {
	*fasthttp.RequestCtx
	Context context.Context
	View    *state.View
	Query   httpapi.Values
}

func (r *Request) writeJSON(status int, v any) error {
	return httpapi.WriteJSON(r.RequestCtx, status, v)
}

// List is WSO2's envelope for a list.
type List[T any] struct {
	Count int `json:"count"`
	Items []T `json:"list"`
}

// ListOf wraps items, which must not be nil.
func ListOf[T any](items []T) List[T] { return List[T]{len(items), items} }

// Enabled reports whether the tenant has wso2_compatibility enabled.
func Enabled(v *state.View, tenant string) bool {
	t := v.Tenant(tenant)
	return t.GetSettings().GetWso2Compatibility()
}

// decodeKnown decodes the JSON request body like httpapi.DecodeJSON, but ignores unknown fields. This suits
// generated API clients, which send back every field that they received.
func decodeKnown(c *fasthttp.RequestCtx, into any) error {
	sent := map[string]json.RawMessage{}
	if err := httpapi.DecodeJSON(c, &sent); err != nil {
		return err
	}
	err := json.Unmarshal(c.PostBody(), into)
	if kind, ok := errors.AsType[*json.UnmarshalTypeError](err); ok {
		return access.InvalidField(kind.Field, "the value has the wrong type: %s", kind.Value)
	}
	return err
}

// splitCallbackURLs splits WSO2's callback URL list, which is comma-separated or has the form regexp=(a|b).
func splitCallbackURLs(text string) []string {
	separator := ","
	if inner, ok := strings.CutPrefix(text, "regexp=("); ok {
		text, separator = strings.TrimSuffix(inner, ")"), "|"
	}
	return slices.DeleteFunc(strings.Split(text, separator), func(s string) bool { return s == "" })
}
