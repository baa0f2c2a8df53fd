package proc

import (
	"bytes"
	"context"
	"crypto/rand"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"net/http"
	"net/http/httptrace"
	"net/url"
	"strconv"
	"strings"
	"time"

	"github.com/keyraft/keyraft/sdk/admin"
)

// callTimeout limits one HTTP request. It exceeds any long poll or wait for gateway confirmations.
const callTimeout = 30 * time.Second

// API is a client of one node's or gateway's HTTP API.
type API struct {
	Base  string // such as http://127.0.0.1:9763
	Token string // admin token or gateway credential; empty: none is sent
	HTTP  *http.Client
}

// String returns the base URL, without the token.
func (a API) String() string { return a.Base }

// NewHTTP returns an HTTP client for many parallel requests to a few nodes. It does not follow redirects.
func NewHTTP() *http.Client {
	// A burst leaves connections in the pool that have never carried a request. A node ends those with a 408 after ten
	// seconds, which a request sent at that moment would take for its answer.
	const idleTimeout = 5 * time.Second
	return &http.Client{
		Timeout:       callTimeout,
		Transport:     &http.Transport{MaxIdleConnsPerHost: 64, IdleConnTimeout: idleTimeout},
		CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse },
	}
}

// StatusError is the error for a non-2xx HTTP response.
type StatusError struct {
	Status     int
	Body       string
	RetryAfter string
}

// Error returns the status and the response body, which contains no secrets.
func (r *StatusError) Error() string { return fmt.Sprintf("status %d: %s", r.Status, r.Body) }

// StatusOf returns the HTTP status of a *StatusError, or 0 for any other error.
func StatusOf(err error) int {
	if r, ok := errors.AsType[*StatusError](err); ok {
		return r.Status
	}
	return 0
}

// Call sends a request with body as JSON, or as a form if body is url.Values. If into is not nil, it receives
// the decoded 2xx response.
func (a API) Call(ctx context.Context, method, path string, body, into any) error {
	return a.CallWithKey(ctx, method, path, "", body, into)
}

// Write sends an API request and decodes the response. It retries on 503 and network errors until ctx ends.
// All attempts use the same idempotency key.
func (a API) Write(ctx context.Context, method, path string, body, into any) error {
	key := "e2e-" + rand.Text()
	for {
		err := a.CallWithKey(ctx, method, path, key, body, into)
		if status := StatusOf(err); err == nil || status != 0 && status != http.StatusServiceUnavailable {
			return err
		}
		select {
		case <-ctx.Done():
			return err
		case <-time.After(50 * time.Millisecond):
		}
	}
}

// CallAdmin is like Call for an operation of the admin API.
func (a API) CallAdmin(ctx context.Context, op admin.Operation, into any) error {
	req := op.Untyped()
	return a.Call(ctx, req.Method, req.Target(), req.Body, into)
}

// WriteAdmin is like Write for an operation of the admin API.
func (a API) WriteAdmin(ctx context.Context, op admin.Operation, into any) error {
	req := op.Untyped()
	return a.Write(ctx, req.Method, req.Target(), req.Body, into)
}

// CallWithKey is like Call, but sends key as the Idempotency-Key unless key is empty.
func (a API) CallWithKey(ctx context.Context, method, path, key string, body, into any) error {
	req, err := a.newRequest(ctx, method, path, body)
	if err != nil {
		return err
	}
	if key != "" {
		req.Header.Set("Idempotency-Key", key)
	}
	return a.do(req, into)
}

func (a API) newRequest(ctx context.Context, method, path string, body any) (*http.Request, error) {
	var reader io.Reader
	kind := ""
	switch b := body.(type) {
	case nil:
	case url.Values:
		reader, kind = strings.NewReader(b.Encode()), "application/x-www-form-urlencoded"
	default:
		text, err := json.Marshal(b)
		if err != nil {
			return nil, fmt.Errorf("encode the request: %w", err)
		}
		reader, kind = bytes.NewReader(text), "application/json"
		if method == http.MethodPatch {
			kind = "application/merge-patch+json"
		}
	}

	req, err := http.NewRequestWithContext(ctx, method, a.Base+path, reader)
	if err != nil {
		return nil, err
	}
	if kind != "" {
		req.Header.Set("Content-Type", kind)
	}
	if a.Token != "" {
		req.Header.Set("Authorization", "Bearer "+a.Token)
	}
	return req, nil
}

func (a API) do(req *http.Request, into any) error {
	resp, err := a.HTTP.Do(req)
	if err != nil {
		return err
	}
	defer func() { _ = resp.Body.Close() }() // only read
	answer, err := io.ReadAll(io.LimitReader(resp.Body, 32<<20))
	if err != nil {
		return fmt.Errorf("read the response: %w", err)
	}
	if resp.StatusCode/100 != 2 {
		return &StatusError{Status: resp.StatusCode, Body: string(answer), RetryAfter: resp.Header.Get("Retry-After")}
	}
	if into == nil {
		return nil
	}
	if err := json.Unmarshal(answer, into); err != nil {
		return fmt.Errorf("decode the JSON response of %s: %w", req.URL.Path, err)
	}
	return nil
}

// Client is an OAuth client with its secret.
type Client struct {
	ID     string `json:"client_id"`
	Secret string `json:"client_secret"`
}

// String hides the secret.
func (c Client) String() string { return c.ID }

func (a API) postForm(ctx context.Context, path string, c Client, form url.Values, into any) error {
	req, err := a.newRequest(ctx, http.MethodPost, path, form)
	if err != nil {
		return err
	}
	req.Header.Del("Authorization") // the admin token
	if c.ID != "" {
		req.SetBasicAuth(url.QueryEscape(c.ID), url.QueryEscape(c.Secret))
	}
	return a.do(req, into)
}

// IssueToken gets an access token by the client credentials grant (RFC 6749 §4.4).
func (a API) IssueToken(ctx context.Context, c Client, scope string) (string, error) {
	form := url.Values{"grant_type": {"client_credentials"}}
	if scope != "" {
		form.Set("scope", scope)
	}
	return a.RequestToken(ctx, c, form)
}

// RequestToken posts form to the token endpoint and returns the access token.
func (a API) RequestToken(ctx context.Context, c Client, form url.Values) (string, error) {
	got, err := a.RequestTokens(ctx, c, form)
	return got.Access, err
}

// Tokens holds the tokens of a response from the token endpoint.
type Tokens struct {
	Access  string `json:"access_token"`
	Refresh string `json:"refresh_token"`
}

// RequestTokens posts form to the token endpoint. Leave c empty if the form authenticates the client.
func (a API) RequestTokens(ctx context.Context, c Client, form url.Values) (got Tokens, err error) {
	if err := a.postForm(ctx, "/oauth2/token", c, form, &got); err != nil {
		return got, err
	}
	if got.Access == "" {
		return got, errors.New("the response contains no access token")
	}
	return got, nil
}

// IsActive introspects a token and reports whether it is active (RFC 7662).
func (a API) IsActive(ctx context.Context, c Client, token string) (bool, error) {
	var answer struct {
		Active bool `json:"active"`
	}
	err := a.postForm(ctx, "/oauth2/introspect", c, url.Values{"token": {token}}, &answer)
	return answer.Active, err
}

// RevokeOwn revokes one of the client's own tokens (RFC 7009).
func (a API) RevokeOwn(ctx context.Context, c Client, token string) error {
	return a.postForm(ctx, "/oauth2/revoke", c, url.Values{"token": {token}}, nil)
}

// Receipt is the response to a revocation. It lists which gateways have applied the revocation.
type Receipt struct {
	Seq      uint64 `json:"seq"`
	Head     uint64 `json:"head"`
	Complete bool   `json:"complete"`
	Receipt  []struct {
		Gateway  string  `json:"gateway"`
		Instance string  `json:"instance"`
		Head     uint64  `json:"head"`
		MS       float64 `json:"ms"`
		OK       bool    `json:"ok"`
	} `json:"receipt"`
}

// RevokeTarget revokes a target, such as {"token": …}, through the admin API. If wait is positive, it waits
// that long at most for the gateways to confirm.
func (a API) RevokeTarget(ctx context.Context, target map[string]any, wait time.Duration) (Receipt, error) {
	var params admin.CreateRevocationParams
	if wait > 0 {
		params.Wait = "gateways"
		params.Timeout = strconv.Itoa(int(wait.Seconds())) + "s"
	}
	var r Receipt
	err := a.WriteAdmin(ctx, admin.CreateRevocation(&params, admin.RevocationRequest{}).WithBody(target), &r)
	return r, err
}

// Status is a node's report on its own health, Raft role and replication progress.
type Status struct {
	NodeID       string `json:"node_id"`
	State        string `json:"state"`
	LeaderID     string `json:"leader_id"`
	Term         uint64 `json:"term"`
	AppliedIndex uint64 `json:"applied_index"`
	Head         uint64 `json:"revocation_head"`
	Healthy      bool   `json:"healthy"`
}

// GetStatus returns the node's health, Raft role and replication progress.
func (a API) GetStatus(ctx context.Context) (s Status, err error) {
	err = a.CallAdmin(ctx, admin.ClusterStatus(), &s)
	return s, err
}

// Member is one node's entry in the cluster's membership list.
type Member struct {
	ID           string `json:"id"`
	Role         string `json:"role"`
	Suffrage     string `json:"suffrage"`
	State        string `json:"state"`
	APIAddr      string `json:"api_addr"`
	ClusterAddr  string `json:"cluster_addr"`
	AppliedIndex uint64 `json:"applied_index"`
}

// ListMembers lists the nodes of the cluster.
func (a API) ListMembers(ctx context.Context) ([]Member, error) {
	return List[Member](ctx, a, admin.ListMembers(nil).Path)
}

// ListGateways lists the gateways that the cluster knows.
func (a API) ListGateways(ctx context.Context) ([]GatewayState, error) {
	return List[GatewayState](ctx, a, admin.ListGateways(nil).Path)
}

// GatewayState holds the number of the latest event that a gateway has received, and when it was last seen.
type GatewayState struct {
	ID       string `json:"id"`
	Head     uint64 `json:"head"`
	Epoch    uint64 `json:"epoch"`
	LastSeen int64  `json:"last_seen_ms"`
}

// List fetches all items of a list endpoint, which returns a bare array or pages of {items, next_cursor}.
func List[T any](ctx context.Context, a API, path string) ([]T, error) {
	var all []T
	separator := "?"
	if strings.Contains(path, "?") {
		separator = "&"
	}

	for cursor := ""; ; {
		at := path
		if cursor != "" {
			at += separator + "cursor=" + url.QueryEscape(cursor)
		}
		var raw json.RawMessage
		if err := a.Call(ctx, http.MethodGet, at, nil, &raw); err != nil {
			return nil, err
		}

		if len(raw) > 0 && raw[0] == '[' {
			err := json.Unmarshal(raw, &all)
			return all, err
		}
		var page struct {
			Items []T    `json:"items"`
			Next  string `json:"next_cursor"`
		}
		if err := json.Unmarshal(raw, &page); err != nil {
			return nil, err
		}
		all = append(all, page.Items...)
		if page.Next == "" {
			return all, nil
		}
		cursor = page.Next
	}
}

// ClientIDs lists the ids of all clients.
func (a API) ClientIDs(ctx context.Context) (map[string]bool, error) {
	all, err := List[Client](ctx, a, admin.ListClients(nil).Path)
	ids := map[string]bool{}
	for _, c := range all {
		ids[c.ID] = true
	}
	return ids, err
}

// CreateClient registers a client credentials client. fields adds to or overrides the default metadata.
func (a API) CreateClient(ctx context.Context, fields map[string]any) (c Client, err error) {
	body := map[string]any{"client_name": "e2e", "grant_types": []string{"client_credentials"}, "scope": "read write"}
	maps.Copy(body, fields)
	err = a.WriteAdmin(ctx, admin.CreateClient(admin.ClientRegistration{}).WithBody(body), &c)
	return c, err
}

// JoinToken creates a join token. suffrage is "voter" or "nonvoter".
func (a API) JoinToken(ctx context.Context, suffrage, ttl string) (string, error) {
	var answer admin.JoinToken
	err := a.WriteAdmin(ctx, admin.CreateJoinToken(admin.JoinTokenRequest{TTL: ttl, Suffrage: suffrage}), &answer)
	return answer.Token, err
}

// Checksum is a hash of a node's whole database, with the Raft log index at which it was computed.
type Checksum struct {
	AppliedIndex uint64 `json:"applied_index"`
	Checksum     string `json:"checksum"`
}

// GetChecksum returns the hash of the node's database, for comparison with other nodes.
func (a API) GetChecksum(ctx context.Context) (c Checksum, err error) {
	err = a.CallAdmin(ctx, admin.GetChecksum(), &c)
	return c, err
}

// GatewayCredential holds the secrets that are returned once when a gateway is registered.
type GatewayCredential struct {
	ID         string `json:"id"`
	Credential string `json:"credential"`
	GossipKey  string `json:"gossip_key"`
}

// String hides the credential.
func (g GatewayCredential) String() string { return g.ID }

// RegisterGateway registers a gateway through the admin API and returns its ID and credentials.
func (a API) RegisterGateway(ctx context.Context, name string) (g GatewayCredential, err error) {
	err = a.WriteAdmin(ctx, admin.CreateGateway(admin.GatewayRequest{Name: name}), &g)
	return g, err
}

// Verdict is a gateway's response to a /validate request.
type Verdict struct {
	Status  int // 204, 401, 403 or 503
	Reason  string
	Header  http.Header
	Elapsed time.Duration
}

// Validate asks a gateway about a token, as a proxy would.
func (a API) Validate(ctx context.Context, token string) (Verdict, error) {
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, a.Base+"/validate", nil)
	if err != nil {
		return Verdict{}, err
	}
	if token != "" {
		req.Header.Set("Authorization", "Bearer "+token)
	}
	begun := time.Now()
	resp, err := a.HTTP.Do(req)
	if err != nil {
		return Verdict{}, err
	}
	v := Verdict{Status: resp.StatusCode, Reason: resp.Header.Get("X-Keyraft-Reason"), Header: resp.Header, Elapsed: time.Since(begun)}
	_, err = io.Copy(io.Discard, io.LimitReader(resp.Body, 1<<20))
	return v, errors.Join(err, resp.Body.Close())
}

// OnSent returns a context that calls the callback once an HTTP request has been written. A test can use it
// to know that a request is waiting in the socket of a paused server.
func OnSent(ctx context.Context, sent func()) context.Context {
	return httptrace.WithClientTrace(ctx, &httptrace.ClientTrace{WroteRequest: func(httptrace.WroteRequestInfo) { sent() }})
}
