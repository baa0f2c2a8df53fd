package admin

import (
	"encoding/base64"
	"fmt"
	"net/url"
	"reflect"
	"strings"
)

// Request describes a request to the admin API.
type Request struct {
	Method         string
	Path           string // escaped, and without the tenant
	Query          url.Values
	Body           any    // sent as JSON, unless it is nil or an io.Reader
	IfMatch        string // the ETag that a change is based on
	IdempotencyKey string // a retry with the same key is not executed again
}

// Call is a request whose response is a T.
type Call[T any] struct{ Request }

// Operation is a [Request] or any [Call].
type Operation interface{ Untyped() Request }

// Untyped returns the request without the type of its response.
func (r Request) Untyped() Request { return r }

// Target returns the path with its query.
func (r Request) Target() string {
	if len(r.Query) == 0 {
		return r.Path
	}
	return r.Path + "?" + r.Query.Encode()
}

// WithBody returns the call with a body that its type cannot express, such as a map or the reader of a snapshot.
func (c Call[T]) WithBody(body any) Call[T] {
	c.Body = body
	return c
}

// EscapeName returns a name as a path segment that may stand for any characters. [UnlockName] and paths built by
// hand need it; the other operations escape their arguments themselves.
func EscapeName(name string) string { return "~" + base64.RawURLEncoding.EncodeToString([]byte(name)) }

func escapeClientID(id string) string {
	if strings.HasPrefix(id, "https://") {
		return EscapeName(id)
	}
	return url.PathEscape(id)
}

// setQuery adds a query parameter, unless it has its zero value.
func setQuery(req *Request, name string, param any) {
	value := reflect.ValueOf(param)
	if value.IsZero() {
		return
	}
	if req.Query == nil {
		req.Query = url.Values{}
	}
	req.Query.Set(name, fmt.Sprint(reflect.Indirect(value)))
}
