package cli

import (
	"bytes"
	"cmp"
	"context"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"encoding/hex"
	"encoding/json"
	"fmt"
	"io"
	"maps"
	"net"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"
	"time"

	"github.com/spf13/cobra"

	"github.com/keyraft/keyraft/cmd/keyraft/internal/importer"
	"github.com/keyraft/keyraft/cmd/keyraft/internal/progress"
	"github.com/keyraft/keyraft/cmd/keyraft/internal/usage"
	"github.com/keyraft/keyraft/internal/match"
	"github.com/keyraft/keyraft/sdk/admin"
	"github.com/keyraft/keyraft/tenants/audit"
)

const (
	defaultAddr = "http://127.0.0.1:9763"
	// callTimeout is the timeout of one request, including any wait for gateways.
	callTimeout = 90 * time.Second
	// maxResponseBytes limits the size of a JSON response.
	maxResponseBytes = 32 << 20
)

// dialer creates an API client from a command's flags and the environment. It sends no request.
type dialer func(cmd *cobra.Command) (*api, error)

// withAPI returns a RunE function that creates the API client and passes it to run.
func (dial dialer) withAPI(run func(cmd *cobra.Command, api *api, args []string) error) runFunc {
	return func(cmd *cobra.Command, args []string) error {
		api, err := dial(cmd)
		if err != nil {
			return err
		}
		return run(cmd, api, args)
	}
}

// api is an HTTP client for a cluster. Only one command may use it at a time.
type api struct {
	nodes  []string // such as "https://node1:9443", without a trailing slash; see currentNode
	prefix string   // of the tenant, such as "/t/acme"; "" for the default tenant
	token  secret
	login  *activeLogin // if set, it has newer versions of token
	http   *http.Client
	out    printer
	io     console

	yes             bool         // the value of --yes
	confirmsLockout bool         // the value of --confirm-lockout
	newScopes       string       // see readNewScopesAnswer
	createMissing   *bool        // the value of --create-missing; nil if the command has no such flag
	edits           []listEdit   // how the command's update changes stored lists
	dryRun          string       // if set, all requests go to the dry run with this ID
	isDryRunLost    *atomic.Bool // set once a request has not reached the dry run's node, or has got no answer
	message         string       // if set, the audit log shows it with each change
	hasNoTimeout    bool         // callTimeout does not apply; see withoutTimeout
}

// secret holds a credential and keeps it out of formatted output. The text is behind a pointer, so printing
// an enclosing struct shows only an address.
type secret struct{ text *string }

func newSecret(text string) secret { return secret{&text} }

func (s secret) isEmpty() bool { return s.text == nil || *s.text == "" }

// plainText returns the credential. Use it only to send the credential.
func (s secret) plainText() string {
	if s.text == nil {
		return ""
	}
	return *s.text
}

// isAccessToken reports whether s has the form of a JWT or an opaque access token, and not that of an admin token.
func (s secret) isAccessToken() bool {
	return strings.Count(s.plainText(), ".") >= 2 || strings.HasPrefix(s.plainText(), match.OpaquePrefix)
}

func (s secret) String() string { return "(hidden)" }

// GoString hides the credential from %#v.
func (s secret) GoString() string { return "(hidden)" }

// addClientFlags adds the connection flags (--addr, --token and so on) to a command and its subcommands.
func addClientFlags(cmd *cobra.Command) {
	addAddressFlags(cmd)
	f := cmd.PersistentFlags()
	f.String("token", "", "admin token (KEYRAFT_TOKEN is safer: flags show in the process list)")
	f.String("token-file", "", "file with the admin token on one line")
}

// addAddressFlags adds the connection flags but those for a token.
func addAddressFlags(cmd *cobra.Command) {
	f := cmd.PersistentFlags()
	f.String("addr", "", "URL of any node, or several with commas (KEYRAFT_ADDR; default "+defaultAddr+")")
	f.String("cacert", "", "PEM file with the CAs that verify the node's certificate (KEYRAFT_CACERT)")
	f.String("tenant", "", "tenant, when it is not the default one (KEYRAFT_TENANT)")
}

// newDialer returns a dialer that connects to the node at --addr with the user's credentials.
func newDialer(io console) dialer {
	return func(cmd *cobra.Command) (*api, error) {
		a, err := newAPI(cmd, io)
		if err != nil {
			return nil, err
		}
		return a, a.findCredentials(cmd)
	}
}

// findCredentials gives a the admin token, or else the user's login.
func (a *api) findCredentials(cmd *cobra.Command) (err error) {
	a.token, err = adminToken(cmd, a.io)
	if err != nil || !a.token.isEmpty() || cmd.Flags().Changed("token") {
		return err
	}
	return a.useSavedLogin()
}

// newAPI creates a client for the nodes of --addr, without an admin token.
func newAPI(cmd *cobra.Command, io console) (*api, error) {
	out, err := newPrinter(cmd, io.Out)
	if err != nil {
		return nil, err
	}

	a := &api{out: out, io: io, edits: listEditsOf(cmd)}
	if a.yes, _ = cmd.Flags().GetBool("yes"); a.yes {
		a.io.Interactive = false
	}
	if a.nodes, err = readNodes(cmd, io); err != nil {
		return nil, err
	}
	a.confirmsLockout, _ = cmd.Flags().GetBool(confirmLockoutFlag) // false if there is no such flag
	a.newScopes = readNewScopesAnswer(cmd)
	if on, err := cmd.Flags().GetBool(createMissingFlag); err == nil {
		a.createMissing = &on
	}
	if tenant := fromFlag(cmd, io, "tenant", "KEYRAFT_TENANT", ""); tenant != "" && tenant != "default" {
		a.prefix = "/t/" + url.PathEscape(tenant)
	}

	transport, err := newTransport(fromFlag(cmd, io, "cacert", "KEYRAFT_CACERT", ""))
	if err != nil {
		return nil, err
	}
	a.http = &http.Client{
		Transport: transport,
		// Following a redirect would send the token elsewhere. The error reports the location instead.
		CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse },
	}
	return a, nil
}

// fromFlag returns the first value that is set: the flag, the environment variable or fallback.
func fromFlag(cmd *cobra.Command, io console, flag, env, fallback string) string {
	if f := cmd.Flags().Lookup(flag); f != nil && f.Changed {
		return f.Value.String()
	}
	return cmp.Or(io.getenv(env), fallback)
}

func adminToken(cmd *cobra.Command, io console) (secret, error) {
	path, err := cmd.Flags().GetString("token-file")
	if err != nil {
		return secret{}, fmt.Errorf("read --token-file: %w", err)
	}
	if path == "" {
		return newSecret(strings.TrimSpace(fromFlag(cmd, io, "token", "KEYRAFT_TOKEN", ""))), nil
	}
	if cmd.Flags().Changed("token") {
		return secret{}, usage.Errorf("--token and --token-file are both given; keep one")
	}
	text, err := readSecretFile(path)
	return newSecret(text), err
}

// readSecretFile reads a file that holds one line.
func readSecretFile(path string) (string, error) {
	text, err := usage.ReadFile(path, 64<<10)
	if err != nil {
		return "", err
	}
	line := strings.TrimSpace(string(text))
	if line == "" || strings.ContainsAny(line, "\r\n") {
		return "", usage.Errorf("%s must hold the secret on one line and nothing else", path)
	}
	return line, nil
}

// nodeURL validates one address of --addr and returns it as a URL. The scheme defaults to http for loopback hosts and to
// https otherwise.
func nodeURL(text string) (string, error) {
	const fix = "give the URL of a node with --addr or KEYRAFT_ADDR, such as http://127.0.0.1:9763 or https://node1:9443"
	full := text
	if !strings.Contains(text, "://") {
		host, _, err := net.SplitHostPort(text)
		if err != nil {
			return "", usage.Errorf("%q is neither a URL nor host:port; %s", text, fix)
		}
		scheme := "https://"
		if ip := net.ParseIP(host); host == "localhost" || ip != nil && ip.IsLoopback() {
			scheme = "http://"
		}
		full = scheme + text
	}
	u, err := url.Parse(full)
	switch {
	case err != nil || u.Host == "" || !slices.Contains([]string{"http", "https"}, u.Scheme):
		return "", usage.Errorf("%q is not a URL with http or https; %s", text, fix)
	case u.User != nil || u.RawQuery != "" || u.Fragment != "":
		return "", usage.Errorf("the address of the node has a user, a query or a fragment; %s", fix)
	}
	return strings.TrimRight(full, "/"), nil
}

func newTransport(cacert string) (*http.Transport, error) {
	t := &http.Transport{
		Proxy:                 http.ProxyFromEnvironment,
		DialContext:           (&net.Dialer{Timeout: 10 * time.Second}).DialContext,
		TLSHandshakeTimeout:   10 * time.Second,
		ResponseHeaderTimeout: callTimeout,
		DisableCompression:    true,
		MaxIdleConnsPerHost:   importer.Workers,
		IdleConnTimeout:       3 * time.Second, // a node limits the connections of one address, and soon ends an unused one
		TLSClientConfig:       &tls.Config{MinVersion: tls.VersionTLS12},
	}
	if cacert == "" {
		return t, nil
	}
	pem, err := usage.ReadFile(cacert, 4<<20)
	if err != nil {
		return nil, err
	}
	pool := x509.NewCertPool()
	if !pool.AppendCertsFromPEM(pem) {
		return nil, usage.Errorf("%s holds no PEM certificate; pass the cluster's CA file with --cacert or KEYRAFT_CACERT", cacert)
	}
	t.TLSClientConfig.RootCAs = pool
	return t, nil
}

// request describes one API call. body is sent as JSON unless form is set. If both are nil, no body is sent.
type request struct {
	method, path string // path below the tenant's root, with its query
	body         any
	form         url.Values
	authorize    func(*http.Request) // if nil, the admin token is sent as a bearer token
	basic        bool                // the Authorization header holds a client's credentials, not the admin token
	ifMatch      string              // the If-Match header, if any
	etag         *string             // if set, it receives the ETag of the response
	underWay     *string             // if set, it receives the escaped name of the API that the write is still changing
}

// optional returns nil for the zero value, so that a request leaves the field out.
func optional[T comparable](value T) *T {
	var zero T
	if value == zero {
		return nil
	}
	return &value
}

// requestOf converts an operation of the admin API.
func requestOf(op admin.Operation) request {
	req := op.Untyped()
	return request{method: req.Method, path: req.Target(), body: req.Body, ifMatch: req.IfMatch}
}

// send is like call for an operation of the admin API. It does not decode the response, because --output json
// prints it as it came, with the fields that only a newer node knows.
func (a *api) send(ctx context.Context, op admin.Operation) (json.RawMessage, error) {
	return a.call(ctx, requestOf(op))
}

// call sends a request and returns the JSON body of a 2xx response, or nil if the body is empty.
func (a *api) call(ctx context.Context, r request) (json.RawMessage, error) {
	send := a.callCreatingMissing
	if len(a.edits) > 0 && (r.method == http.MethodPatch || r.method == http.MethodPut) {
		send = a.callWithStoredLists
	}

	r.path = a.withNewScopesAnswer(r)
	r.underWay = new(string)
	answer, err := send(ctx, r)
	if err != nil || *r.underWay == "" {
		return answer, err
	}
	return a.awaitAPIChange(ctx, *r.underWay, answer)
}

func (a *api) callOnce(ctx context.Context, r request, key string) (json.RawMessage, error) {
	if !a.hasNoTimeout {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, callTimeout)
		defer cancel()
	}

	var body io.Reader
	kind := ""
	switch {
	case r.form != nil:
		body, kind = strings.NewReader(r.form.Encode()), "application/x-www-form-urlencoded"
	case r.body != nil:
		text, err := json.Marshal(r.body)
		if err != nil {
			return nil, fmt.Errorf("encode the request: %w", err)
		}
		body, kind = bytes.NewReader(text), "application/json"
		if r.method == http.MethodPatch {
			kind = "application/merge-patch+json"
		}
	}

	req, err := a.newRequest(ctx, r, body)
	if err != nil {
		return nil, err
	}
	if kind != "" {
		req.Header.Set("Content-Type", kind)
	}
	if r.method != http.MethodGet && r.form == nil && key != "" {
		req.Header["idempotency-key"] = []string{key} // in its usual spelling, net/http would repeat the request at any route
	}
	if r.ifMatch != "" {
		req.Header.Set("If-Match", r.ifMatch)
	}

	resp, err := a.do(req)
	if err != nil {
		return nil, err
	}
	if r.etag != nil {
		*r.etag = resp.Header.Get("ETag")
	}
	if r.underWay != nil && a.dryRun == "" && !req.URL.Query().Has("dry_run") {
		*r.underWay = cmp.Or(resp.Header.Get("X-Keyraft-Under-Way"), *r.underWay)
	}
	defer func() { _ = resp.Body.Close() }() // only read

	answer, err := io.ReadAll(io.LimitReader(resp.Body, maxResponseBytes+1))
	if err != nil {
		return nil, &connError{fmt.Errorf("read the response from %s: %w", a.currentNode(), err), true}
	}
	if len(answer) > maxResponseBytes {
		return nil, fmt.Errorf("the response from %s is larger than %s; is it a Keyraft node?", a.currentNode(), progress.FormatBytes(maxResponseBytes))
	}
	if resp.StatusCode/100 != 2 {
		return nil, a.parseError(r, resp, answer)
	}

	answer = bytes.TrimSpace(answer)
	if len(answer) == 0 {
		return nil, nil
	}
	if !json.Valid(answer) {
		return nil, fmt.Errorf("%s answered with something that is not JSON; is it a Keyraft node? Set --addr or KEYRAFT_ADDR", a.currentNode())
	}
	return answer, nil
}

func (a *api) newRequest(ctx context.Context, r request, body io.Reader) (*http.Request, error) {
	a.chooseNode(ctx)
	req, err := http.NewRequestWithContext(ctx, r.method, a.currentNode()+a.prefix+r.path, body)
	if err != nil {
		return nil, usage.Errorf("cannot build a request for the address %s: %v", a.currentNode(), err)
	}
	if a.dryRun != "" {
		req.URL.RawQuery = strings.TrimPrefix(req.URL.RawQuery+"&dry_run_id="+url.QueryEscape(a.dryRun), "&")
	}
	req.Header.Set("Accept", "application/json, application/problem+json")
	req.Header.Set("User-Agent", "keyraft/"+a.io.readVersion().Version)
	if a.message != "" {
		req.Header.Set(audit.MessageHeader, a.message)
	}
	switch {
	case r.authorize != nil:
		r.authorize(req)
	case r.basic:
	case a.login != nil:
		token, err := a.login.accessToken(ctx)
		if err != nil {
			return nil, err
		}
		req.Header.Set("Authorization", "Bearer "+token)
	case !a.token.isEmpty():
		req.Header.Set("Authorization", "Bearer "+a.token.plainText())
	}
	return req, nil
}

func newRandomID() string {
	var id [16]byte
	_, _ = rand.Read(id[:]) // never fails
	return hex.EncodeToString(id[:])
}

// list fetches all pages of a list, up to limit items. A bare JSON array counts as a single page.
func (a *api) list(ctx context.Context, op admin.Operation, limit int) ([]json.RawMessage, error) {
	var items []json.RawMessage
	err := a.eachItem(ctx, op, limit, func(item json.RawMessage) bool {
		items = append(items, item)
		return true
	})
	return items, err
}

// eachItem is like list, but passes the items to visit until that returns false.
func (a *api) eachItem(ctx context.Context, op admin.Operation, limit int, visit func(json.RawMessage) bool) error {
	count := 0
	cursor, seen := "", map[string]bool{}
	req := op.Untyped()
	query := url.Values{}
	maps.Copy(query, req.Query)
	req.Query = query

	for {
		if limit > 0 {
			query.Set("limit", strconv.Itoa(min(limit-count, 1000)))
		}
		if cursor != "" {
			query.Set("cursor", cursor)
		}
		answer, err := a.send(ctx, req)
		if err != nil {
			return err
		}
		page, next, err := readPage(answer)
		if err != nil {
			return err
		}

		for _, item := range page {
			if count++; !visit(item) || count == limit {
				return nil
			}
		}
		if next == "" {
			a.warnOfMissingNodes(answer)
			return nil
		}
		if seen[next] {
			return fmt.Errorf("%s gave the same page twice; try again", a.currentNode())
		}
		cursor = next
		seen[next] = true
	}
}

func readPage(answer json.RawMessage) (items []json.RawMessage, next string, err error) {
	if len(answer) > 0 && answer[0] == '[' {
		err = json.Unmarshal(answer, &items)
		return items, "", err
	}
	var page struct {
		Items []json.RawMessage `json:"items"`
		Next  string            `json:"next_cursor"`
	}
	if err := json.Unmarshal(answer, &page); err != nil {
		return nil, "", fmt.Errorf("the response is not a list: %w", err)
	}
	return page.Items, page.Next, nil
}
