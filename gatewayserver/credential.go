package gatewayserver

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"log/slog"
	"net"
	"net/http"
	"net/url"
	"os"
	"slices"
	"strings"
	"sync/atomic"

	"github.com/keyraft/keyraft/internal/gateway/core"
	"github.com/keyraft/keyraft/internal/lazyregexp"
	"github.com/keyraft/keyraft/internal/match"
	"github.com/keyraft/keyraft/internal/net/anyquery"
	"github.com/keyraft/keyraft/internal/textfile"
)

const maxCredential = 16 << 10 // bytes

// These choose for which of a credential's accounts a provider acts, and which one pays.
var (
	accountHeader = lazyregexp.New(`(?i)^(?:x-)?(?:openai|anthropic|goog|stripe|hf)-(?:.*-)?` +
		`(?:organization|org|project|workspace|account|tenant|team|user|context|bill)(?:-|$)`)
	accountParameters = []string{"$userProject", "userProject", "$user_project", "$httpHeaders"} // Google's system parameters
	accountProtocols  = []string{"openai-organization.", "openai-project."}                      // prefixes, in OpenAI's Realtime API
)

// addressHeaders are those in which proxies and content networks report a caller's address.
var addressHeaders = []string{
	headerForwardedFor, "True-Client-IP", "X-Client-IP", "X-Cluster-Client-IP", "CF-Connecting-IP", "Fastly-Client-IP",
	"CloudFront-Viewer-Address", "X-Azure-ClientIP", "X-Envoy-External-Address", "X-Original-Forwarded-For",
}

var errCredentialRefused = errors.New("the backend answers 401; check backend_credential_file and backend_credential_header")

// Credential is the key with which the reverse proxy authenticates to one backend. It is safe for concurrent use.
type Credential struct {
	file, header string
	log          *slog.Logger
	value        atomic.Pointer[string] // of the header, from the last usable content of the file
	failing      atomic.Bool            // the file is unusable, and the log says so
}

// LoadCredential reads a backend's key from a file, for sending in the named header. In Authorization, it gets the
// scheme Bearer unless it has one. The error quotes neither the content nor the name, which could be the key itself.
func LoadCredential(file, header string, log *slog.Logger) (*Credential, error) {
	c := &Credential{file: file, header: http.CanonicalHeaderKey(header), log: log}
	value, err := c.readFile()
	if failure, ok := errors.AsType[*fs.PathError](err); ok {
		err = failure.Err
	}
	if err != nil {
		return nil, err
	}
	c.value.Store(&value)
	return c, nil
}

func (c *Credential) readFile() (string, error) {
	file, err := os.Open(c.file)
	if err != nil {
		return "", err
	}
	defer func() { _ = file.Close() }()
	content, err := io.ReadAll(io.LimitReader(textfile.NewReader(file), maxCredential+1))
	if err != nil {
		return "", err
	}
	return parseCredential(string(content), c.header)
}

// parseCredential returns the value of the header for the content of a file.
func parseCredential(content, header string) (string, error) {
	value := strings.TrimSpace(content)
	unprintable := func(c rune) bool { return c < ' ' || c > '~' }
	if value == "" || len(content) > maxCredential || strings.ContainsFunc(value, unprintable) {
		return "", fmt.Errorf("it must hold one line of ASCII, with at most %d bytes", maxCredential)
	}
	if header == "Authorization" && !strings.Contains(value, " ") {
		return "Bearer " + value, nil
	}
	return value, nil
}

// readValue returns the current value of the header. While a file is being replaced, it may be empty or missing,
// so the last value then stays in use.
func (c *Credential) readValue() string {
	value, err := c.readFile()
	if wasFailing := c.failing.Swap(err != nil); err != nil {
		if !wasFailing {
			c.log.Warn("the credential file of a backend is unusable; the last key stays in use", "file", c.file, "error", err)
		}
		return *c.value.Load()
	}
	c.value.Store(&value)
	return value
}

// keyRing finds the key of a backend by its address. A key never follows an API's name, since the API's record can change.
type keyRing struct {
	ofBackend map[*url.URL]*Credential // two backends may have one URL and different keys
	byAddress []addressedCredential    // the longest path first
}

type addressedCredential struct {
	*Credential
	pattern match.BackendPattern
	path    string
}

// newKeyRing arranges the keys of ProxyConfig.Credentials or SandboxCredentials.
func newKeyRing(all map[string]*Credential, backends map[string]*url.URL) keyRing {
	c := keyRing{ofBackend: map[*url.URL]*Credential{}}
	for key, credential := range all {
		if backend := backends[key]; backend != nil {
			c.ofBackend[backend] = credential
		} else if address, err := match.ParseBackend(key); err == nil {
			c.byAddress = append(c.byAddress, addressedCredential{credential, match.PatternOf(address), address.EscapedPath()})
		}
	}
	slices.SortFunc(c.byAddress, func(a, b addressedCredential) int { return len(b.path) - len(a.path) })
	return c
}

// find returns nil if the backend has no key.
func (c keyRing) find(backend *url.URL) *Credential {
	if credential := c.ofBackend[backend]; credential != nil {
		return credential
	}
	for _, credential := range c.byAddress {
		if credential.pattern.Covers(backend) {
			return credential.Credential
		}
	}
	return nil
}

// mayCarryCredential reports whether an accepted request gets the backend's key. Strangers must not spend it,
// and the answer to TRACE repeats the request's headers (RFC 9110 §9.3.8).
func mayCarryCredential(r *core.Request, who *core.Identity) bool {
	mayTrace := func(method string) bool {
		return strings.EqualFold(method, "TRACE") || strings.EqualFold(method, "TRACK") || !match.IsMethod(method)
	}
	return !who.Anonymous && !mayTrace(r.Method) && !mayTrace(r.MethodOverride)
}

// removeAccount takes the client's choice of an account out of a request's query and subprotocols.
func removeAccount(r *http.Request) {
	r.URL.RawQuery = anyquery.Remove(r.URL.RawQuery, func(parameter string) bool {
		name := anyquery.Name(parameter)
		return slices.ContainsFunc(accountParameters, func(known string) bool { return strings.EqualFold(name, known) })
	})

	protocols := slices.DeleteFunc(strings.Split(strings.Join(r.Header.Values(core.HeaderProtocol), ","), ","), func(entry string) bool {
		entry = strings.ToLower(strings.TrimSpace(entry))
		return entry == "" || slices.ContainsFunc(accountProtocols, func(prefix string) bool { return strings.HasPrefix(entry, prefix) })
	})
	if r.Header.Del(core.HeaderProtocol); len(protocols) > 0 {
		r.Header.Set(core.HeaderProtocol, strings.Join(protocols, ","))
	}
}

// hideCaller takes out of a request for a backend what the API has not asked for by name: who calls, from where, and her cookies.
func hideCaller(header http.Header, who *core.Identity, api *match.API) {
	for _, h := range who.Headers() {
		if h.Name != "X-Keyraft-Key-Type" { // or the backend could take a sandbox key for a real one
			header.Del(h.Name)
		}
	}
	for _, name := range addressHeaders {
		header.Del(name)
	}
	if !api.CORS.Cookies {
		header.Del("Cookie")
	}
}

// warnOfDeveloper logs once for each API that its developer can use the credential that the API is about to get.
func (p *proxy) warnOfDeveloper(api *match.API) {
	if api == nil || !api.Backend.HasDeveloper {
		return
	}
	if _, isWarned := p.warnedAPIs.LoadOrStore(api.Name, true); !isWarned {
		p.server.cfg.Logger.Warn("an API developer can call every path that this API's operations allow with its backend's credential; "+
			"use one that may do no more than she may", "api", api.Name)
	}
}

// credentialTransport adds a Credential to requests, and keeps it out of the responses.
type credentialTransport struct {
	next       http.RoundTripper
	credential *Credential
}

// RoundTrip turns a 401 into errCredentialRefused. Such a response often quotes a part of the key, and the client
// would take it for a verdict on its own.
func (t credentialTransport) RoundTrip(r *http.Request) (*http.Response, error) {
	value := t.credential.readValue()
	r = withoutInterimHeaders(r)
	removeAccount(r)
	r.Header.Set(t.credential.header, value)
	r.Header.Set("Accept-Encoding", "identity") // so that the type of an error can be read
	response, err := t.next.RoundTrip(r)
	if err != nil {
		return nil, withoutQuotes(r.Context(), err)
	}
	if response.StatusCode == http.StatusUnauthorized {
		_ = response.Body.Close()
		return nil, errCredentialRefused
	}
	return newAnswerFilter(r, value).apply(response), nil
}

// withoutQuotes returns an error of the transport that is fit for the log. One about a malformed answer quotes it.
func withoutQuotes(ctx context.Context, err error) error {
	if failure, ok := errors.AsType[net.Error](err); ok {
		return failure
	}
	if failure, ok := errors.AsType[*tls.CertificateVerificationError](err); ok {
		return failure
	}
	if isUnsent(err) {
		return err
	}
	if err := ctx.Err(); err != nil {
		return err
	}
	return errors.New("the connection has ended without a well-formed answer")
}
