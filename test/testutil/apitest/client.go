package apitest

import (
	"cmp"
	"crypto/rand"
	"encoding/json"
	"io"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/test/testutil/testwait"
)

// FormType is the media type of a form.
const FormType = "application/x-www-form-urlencoded"

// MergePatch is a request body of the type application/merge-patch+json.
type MergePatch string

// Client sends HTTP requests to one base URL with one Authorization header. It does not
// follow redirects. It is safe for concurrent use.
type Client struct {
	t          *testing.T
	BaseURL    string
	Auth       string
	HTTPClient *http.Client
}

// Response is an HTTP response whose body has been read.
type Response struct {
	Status int
	Header http.Header
	Body   string
	JSON   map[string]any // nil unless the body is a JSON object
}

// Field returns a string field of the JSON body, or "" if there is no such field.
func (r Response) Field(name string) string {
	value, _ := r.JSON[name].(string)
	return value
}

// NewClient returns a client for the URL base. An empty auth sends no Authorization header.
func NewClient(t *testing.T, base, auth string) *Client {
	return &Client{t: t, BaseURL: base, Auth: auth, HTTPClient: http.DefaultClient}
}

// BasicAuth returns an Authorization header value for HTTP Basic authentication.
func BasicAuth(id, secret string) string {
	r := &http.Request{Header: http.Header{}}
	r.SetBasicAuth(url.QueryEscape(id), url.QueryEscape(secret))
	return r.Header.Get("Authorization")
}

// As returns a copy of c that sends a different Authorization header.
func (c *Client) As(auth string) *Client {
	return &Client{t: c.t, BaseURL: c.BaseURL, Auth: auth, HTTPClient: c.HTTPClient}
}

// AsClient returns a copy of c that authenticates as an OAuth client, by HTTP Basic.
func (c *Client) AsClient(id, secret string) *Client { return c.As(BasicAuth(id, secret)) }

// Via returns a copy of c that uses a different HTTP client, for example for mutual TLS.
func (c *Client) Via(client *http.Client) *Client {
	return &Client{t: c.t, BaseURL: c.BaseURL, Auth: c.Auth, HTTPClient: client}
}

// Env returns the environment variables that give the command line the URL and token of c.
func (c *Client) Env() map[string]string {
	return map[string]string{"KEYRAFT_ADDR": c.BaseURL, "KEYRAFT_TOKEN": strings.TrimPrefix(c.Auth, "Bearer ")}
}

// Send sends one request and fails the test on a transport error.
//
// A string body is sent as JSON if it starts with "{", and otherwise as a form. url.Values
// are sent as a form, a []byte as binary data, and any other value as JSON. header contains
// pairs of name and value, which override the default headers.
func (c *Client) Send(method, path string, body any, header ...string) Response {
	c.t.Helper()
	r, err := c.Do(c.NewRequest(method, path, body, header...))
	if err != nil {
		c.t.Fatalf("%s %s: %v", method, path, err)
	}
	return r
}

// Expect sends a request and returns the response. It fails the test if the status is not the given one.
func (c *Client) Expect(status int, method, path string, body any, header ...string) Response {
	c.t.Helper()
	r := c.Send(method, path, body, header...)
	if r.Status != status {
		c.t.Fatalf("%s %s %.300v: %d %s, want %d", method, path, body, r.Status, r.Body, status)
	}
	return r
}

// Await sends a request and fails the test unless the response has the given status. It retries a 503 for up
// to a minute, as a new node needs time to create keys. Admin API requests get an idempotency key.
func (c *Client) Await(status int, method, path string, body any, header ...string) Response {
	c.t.Helper()
	if strings.Contains(path, "/admin/v1/") {
		header = append([]string{"Idempotency-Key", rand.Text()}, header...)
	}
	r := RetryUnavailable(status, func() Response {
		r := c.Send(method, path, body, header...)
		if r.Status == http.StatusServiceUnavailable { // it may have used up a code, which explains the next refusal
			c.t.Logf("%s %s: 503 %s", method, path, r.Body)
		}
		return r
	})
	if r.Status != status {
		c.t.Fatalf("%s %s: %d %s, want %d", method, path, r.Status, r.Body, status)
	}
	return r
}

// RequestToken runs the client credentials grant and requires success. tenant is a path
// prefix such as "/t/acme", and more is appended to the form.
func (c *Client) RequestToken(tenant, id, secret, more string) Response {
	c.t.Helper()
	return c.AsClient(id, secret).Expect(200, "POST", tenant+"/oauth2/token", "grant_type=client_credentials"+more)
}

// RetryUnavailable repeats send for up to testwait.Patience while the status is 503, unless want is 503.
func RetryUnavailable(want int, send func() Response) Response {
	for deadline := time.Now().Add(testwait.Patience); ; <-time.After(200 * time.Millisecond) {
		if r := send(); r.Status != http.StatusServiceUnavailable || r.Status == want || time.Now().After(deadline) {
			return r
		}
	}
}

// NewRequest builds the request that Send would send.
func (c *Client) NewRequest(method, path string, body any, header ...string) *http.Request {
	c.t.Helper()
	text, media := encodeBody(body)
	req, err := http.NewRequestWithContext(c.t.Context(), method, c.BaseURL+path, strings.NewReader(text))
	require.NoError(c.t, err)
	if media != "" {
		req.Header.Set("Content-Type", media)
	}
	if c.Auth != "" {
		req.Header.Set("Authorization", c.Auth)
	}
	for pair := range slices.Chunk(header, 2) {
		req.Header.Set(pair[0], pair[1])
	}
	req.Host = cmp.Or(req.Header.Get("Host"), req.Host)
	return req
}

func encodeBody(body any) (text, media string) {
	switch b := body.(type) {
	case nil:
		return "", ""
	case string:
		if b == "" {
			return "", ""
		}
		if strings.HasPrefix(b, "{") {
			return b, "application/json"
		}
		return b, FormType
	case url.Values:
		if b == nil {
			return "", ""
		}
		return b.Encode(), FormType
	case MergePatch:
		return string(b), "application/merge-patch+json"
	case []byte:
		return string(b), "application/octet-stream"
	}
	return ToJSON(body), "application/json"
}

// ToJSON encodes v as JSON and panics if that is not possible.
func ToJSON(v any) string {
	text, err := json.Marshal(v)
	if err != nil {
		panic(err)
	}
	return string(text)
}

// Do sends req and reads the response. It never fails the test, so any goroutine may call it.
func (c *Client) Do(req *http.Request) (Response, error) {
	client := *c.HTTPClient
	client.CheckRedirect = func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse }
	resp, err := client.Do(req)
	if err != nil {
		return Response{}, err
	}
	defer func() { _ = resp.Body.Close() }()
	body, err := io.ReadAll(resp.Body)
	r := Response{Status: resp.StatusCode, Header: resp.Header, Body: string(body)}
	_ = json.Unmarshal(body, &r.JSON) // other bodies leave JSON nil
	return r, err
}
