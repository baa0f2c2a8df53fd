package gateway

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"log/slog"
	"net/http"
	"net/http/httptrace"
	"net/textproto"
	"os"
	"slices"
	"strings"
	"sync/atomic"

	sdk "github.com/keyraft/keyraft/sdk/gateway"
)

// Limits in bytes.
const (
	maxCredential = 16 << 10
	maxErrorBody  = 1 << 20 // of an error response that is searched for the credential
)

var errCredentialRefused = errors.New("the upstream answers 401; check upstream_credential_file and upstream_credential_header")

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
	content, err := io.ReadAll(io.LimitReader(file, maxCredential+1))
	if err != nil {
		return "", err
	}
	return parseCredential(string(content), c.header)
}

// parseCredential returns the value of the header for the content of a file.
func parseCredential(content, header string) (string, error) {
	value := strings.TrimSpace(content)
	isUnprintable := func(c rune) bool { return c < ' ' || c > '~' }
	if value == "" || len(content) > maxCredential || strings.ContainsFunc(value, isUnprintable) {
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
			c.log.Warn("the credential file of an upstream is unusable; the last key stays in use", "file", c.file, "error", err)
		}
		return *c.value.Load()
	}
	c.value.Store(&value)
	return value
}

// mayCarryCredential reports whether an accepted request gets the backend's key. Strangers must not spend it,
// and the answer to TRACE repeats the request's headers (RFC 9110 §9.3.8).
func mayCarryCredential(r *sdk.Request, who *sdk.Identity) bool {
	isTrace := func(method string) bool {
		return strings.EqualFold(method, "TRACE") || strings.EqualFold(method, "TRACK")
	}
	return !who.Anonymous && !isTrace(r.Method) && !isTrace(r.MethodOverride)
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
	secret := value[strings.LastIndexByte(value, ' ')+1:]
	// This hook runs before that of ReverseProxy, which sends the same headers to the client.
	trace := &httptrace.ClientTrace{Got1xxResponse: func(_ int, header textproto.MIMEHeader) error {
		maskHeader(http.Header(header), secret)
		return nil
	}}
	r = r.Clone(httptrace.WithClientTrace(r.Context(), trace))
	r.Header.Set(t.credential.header, value)
	r.Header.Set("Accept-Encoding", "identity") // for hideSecret
	response, err := t.next.RoundTrip(r)
	if err != nil {
		return nil, err
	}
	if response.StatusCode == http.StatusUnauthorized {
		_ = response.Body.Close()
		return nil, errCredentialRefused
	}
	if err := hideSecret(response, secret); err != nil {
		return nil, err
	}
	return response, nil
}

// hideSecret masks a secret in the headers and trailers of a response, and in the body of a redirect or an error. Other
// bodies are the API's data, and must stream unchanged. After an error, the body is closed.
func hideSecret(response *http.Response, secret string) error {
	mask := strings.Repeat("*", len(secret)) // Content-Length stays true
	maskHeader(response.Header, secret)
	if response.StatusCode != http.StatusSwitchingProtocols { // that body must stay writable
		response.Body = &trailerMask{response.Body, response, secret}
	}
	if response.StatusCode < http.StatusMultipleChoices {
		return nil
	}
	body, err := io.ReadAll(io.LimitReader(response.Body, maxErrorBody+1))
	_ = response.Body.Close()
	if err != nil {
		return err
	}
	isCompressed := len(body) > 0 && !slices.Contains([]string{"", "identity"}, response.Header.Get("Content-Encoding"))
	if isCompressed || len(body) > maxErrorBody {
		return fmt.Errorf("the body of a %d is compressed or too large to be searched for the credential", response.StatusCode)
	}
	response.Body = io.NopCloser(bytes.NewReader(bytes.ReplaceAll(body, []byte(secret), []byte(mask))))
	return nil
}

func maskHeader(header http.Header, secret string) {
	mask := strings.Repeat("*", len(secret))
	for _, values := range header {
		for i, value := range values {
			values[i] = strings.ReplaceAll(value, secret, mask)
		}
	}
}

// trailerMask is a body that masks a secret in the trailers, which arrive with its end.
type trailerMask struct {
	io.ReadCloser
	response *http.Response
	secret   string
}

func (m *trailerMask) Read(into []byte) (int, error) {
	n, err := m.ReadCloser.Read(into)
	if err == io.EOF {
		maskHeader(m.response.Trailer, m.secret)
	}
	return n, err
}
