// Package admin is a client for Keyraft's admin API. Its types and operations are generated from
// docs/openapi.yaml by "make admin-client".
//
// Each operation is a function that returns a [Call], which [Call.Do] sends:
//
//	node := admin.New("https://node1.example.com:9443", token)
//	role, err := admin.GetRole("clerk").Do(ctx, node)
//
// The argument params may be nil. Optional booleans and integers are pointers, as in Enabled: new(false). Other
// optional fields are left out if they have their zero value; [Call.WithBody] can send "" or null to clear one.
package admin

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"strings"
)

// maxProblemBytes limits how much of an error response is read.
const maxProblemBytes = 1 << 20

// Node sends requests to one node of a cluster. It does not retry them. It is safe for concurrent use.
type Node struct {
	// HTTPClient follows no redirects. To trust a private CA, set its Transport before the first request.
	HTTPClient *http.Client

	address string
	token   *string // a pointer keeps it out of formatted output
}

// New returns a Node that authenticates with an admin token or an access token. address is the URL of the node,
// followed by /t/TENANT for any tenant but the default one.
func New(address, token string) *Node {
	noRedirects := func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse }
	return &Node{HTTPClient: &http.Client{CheckRedirect: noRedirects}, address: strings.TrimRight(address, "/"), token: &token}
}

// Do sends the call and decodes the response. An empty response gives the zero value, and a status other than 2xx
// an [*Error].
func (c Call[T]) Do(ctx context.Context, node *Node) (T, error) {
	var result T
	resp, err := node.Send(ctx, c)
	if err != nil {
		return result, err
	}
	defer func() { _ = resp.Body.Close() }() // only read

	body, err := io.ReadAll(resp.Body)
	if err != nil {
		return result, fmt.Errorf("read the response to %s %s: %w", c.Method, c.Path, err)
	}
	if len(body) == 0 {
		return result, nil
	}
	if err := json.Unmarshal(body, &result); err != nil {
		return result, fmt.Errorf("read the response to %s %s: %w", c.Method, c.Path, err)
	}
	return result, nil
}

// Send is for a response whose headers matter or that is not JSON, such as a snapshot. The caller must close its
// body. A status other than 2xx is an [*Error].
func (n *Node) Send(ctx context.Context, op Operation) (*http.Response, error) {
	req, err := n.newRequest(ctx, op.Untyped())
	if err != nil {
		return nil, err
	}
	resp, err := n.HTTPClient.Do(req)
	if err != nil || resp.StatusCode/100 == 2 {
		return resp, err
	}
	defer func() { _ = resp.Body.Close() }() // only read
	refusal := &Error{StatusCode: resp.StatusCode, Header: resp.Header}
	_ = json.NewDecoder(io.LimitReader(resp.Body, maxProblemBytes)).Decode(&refusal.Problem) // a proxy sends none
	return nil, refusal
}

func (n *Node) newRequest(ctx context.Context, r Request) (*http.Request, error) {
	header := http.Header{"Authorization": {"Bearer " + *n.token}}
	body, isStream := r.Body.(io.Reader)
	if isStream {
		header.Set("Content-Type", "application/octet-stream")
	} else if r.Body != nil {
		text, err := json.Marshal(r.Body)
		if err != nil {
			return nil, fmt.Errorf("encode the request: %w", err)
		}
		body = bytes.NewReader(text)
		header.Set("Content-Type", "application/json")
	}
	if r.IfMatch != "" {
		header.Set("If-Match", r.IfMatch)
	}
	if r.IdempotencyKey != "" {
		header.Set("Idempotency-Key", r.IdempotencyKey)
	}
	req, err := http.NewRequestWithContext(ctx, r.Method, n.address+r.Target(), body)
	if err != nil {
		return nil, err
	}
	req.Header = header
	return req, nil
}

// Error is a response with a status other than 2xx.
type Error struct {
	StatusCode int
	Header     http.Header
	Problem    Problem // empty if the response has no problem document
}

func (e *Error) Error() string {
	return fmt.Sprintf("status %d: %s", e.StatusCode, cmp.Or(e.Problem.Detail, http.StatusText(e.StatusCode)))
}

// StatusOf returns the HTTP status of the [*Error] that err wraps, or 0 if there is none.
func StatusOf(err error) int {
	if refusal, ok := errors.AsType[*Error](err); ok {
		return refusal.StatusCode
	}
	return 0
}
