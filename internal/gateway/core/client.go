package core

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"io"
	"mime"
	"net/http"
	"net/url"
	"strconv"
	"strings"
	"sync/atomic"
	"time"

	"github.com/keyraft/keyraft/internal/gateway/wire"
)

const (
	dialTimeout     = time.Second
	requestTimeout  = 2 * time.Second // for short requests, such as fetching keys
	pollWait        = 30 * time.Second
	pollMargin      = 5 * time.Second // added to a long poll's wait to get its timeout
	idleTimeout     = 5 * time.Second // aborts a stalled snapshot download
	snapshotTimeout = 10 * time.Minute
)

// errCredential means that a node rejected the gateway's credential.
var errCredential = errors.New("the node refuses this gateway's credential; register the gateway again, and install the new credential")

// errKeyManager means that a node's request to a third-party key manager failed.
var errKeyManager = errors.New("the key manager's server does not respond; see the node's log")

// client is the HTTP client for requests to nodes. It disables redirects and compression, and limits each
// response's size and duration.
type client struct {
	http         *http.Client
	transport    *nodeTransport
	credential   *credential
	instance     string
	process      *process
	probeLimit   time.Duration
	failMode     string
	maxStaleness string // Config.MaxStaleness in milliseconds

	credentialsFor  string       // Config.CredentialsFor
	backends        string       // Config.Backends
	unreportedSince atomic.Int64 // see wire.HeaderUnreported
}

func newClient(cfg *Config, process *process) (*client, error) {
	cred, err := newCredential(cfg)
	if err != nil {
		return nil, err
	}

	tlsConfig := &tls.Config{MinVersion: tls.VersionTLS12}
	if cfg.TLS != nil {
		tlsConfig = cfg.TLS.Clone()
	}
	transport := newNodeTransport(cfg.RootCAs, &http.Transport{
		Proxy:                  cfg.Proxy,
		DialContext:            cfg.Dial,
		TLSClientConfig:        tlsConfig,
		TLSHandshakeTimeout:    2 * dialTimeout,
		DisableCompression:     true,
		MaxIdleConnsPerHost:    8,
		IdleConnTimeout:        90 * time.Second,
		MaxResponseHeaderBytes: 16 << 10,
	})
	var wrapped http.RoundTripper = transport
	if cfg.WrapTransport != nil {
		wrapped = cfg.WrapTransport(transport)
	}

	return &client{
		transport: transport,
		http: &http.Client{
			Transport:     wrapped,
			CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse },
		},
		credential: cred, instance: cfg.Instance, process: process, probeLimit: cfg.pace.limit,
		failMode: string(cfg.FailMode), maxStaleness: strconv.FormatInt(cfg.MaxStaleness.Milliseconds(), 10),
		credentialsFor: cfg.CredentialsFor, backends: cfg.Backends,
	}, nil
}

// nodeResponse is a fully read HTTP response from a node. sent is when the request started.
type nodeResponse struct {
	status  int
	media   string
	body    []byte
	sent    instant
	age     time.Duration // of the node's data when the request arrived
	spread  time.Duration // see wire.HeaderSpread
	refused *wire.Refusal // set for status 409 or 410
}

// registryKinds lists the event kinds that polls and snapshots request in addition to revocations and keys.
const registryKinds = wire.KindManager + "," + wire.KindAPI + "," + wire.KindAPIKeyHash + "," + wire.SubscriptionKinds

// do sends an authenticated request. If the node rejects the credential, it reloads the credential and
// retries once if it has changed.
func (c *client) do(ctx context.Context, make func() (*http.Request, error)) (*http.Response, error) {
	return c.doAs(ctx, c.process.current.Load(), make)
}

// doAs is like do, in the name of the given start of this process. id is nil before Run.
func (c *client) doAs(ctx context.Context, id *processID, make func() (*http.Request, error)) (*http.Response, error) {
	for canRetry := true; ; canRetry = false {
		req, err := make()
		if err != nil {
			return nil, err
		}

		value, err := c.credential.get(ctx)
		if err != nil {
			return nil, err
		}
		if value != "" {
			req.Header.Set("Authorization", "Bearer "+value)
		}
		if id != nil {
			req.Header.Set(wire.HeaderProcess, id.ID)
			req.Header.Set(wire.HeaderStart, strconv.FormatUint(id.Start, 10))
		}
		req.Header.Set(wire.HeaderKinds, wire.RevocationKinds)
		req.Header.Set(wire.HeaderFailMode, c.failMode)
		req.Header.Set(wire.HeaderBound, c.maxStaleness)
		if since := c.unreportedSince.Load(); since != 0 {
			req.Header.Set(wire.HeaderUnreported, strconv.FormatInt(since, 10))
		}
		if c.credentialsFor != "" {
			req.Header.Set(wire.HeaderCredentials, c.credentialsFor)
		}
		if c.backends != "" {
			req.Header.Set(wire.HeaderBackends, c.backends)
		}

		resp, err := c.http.Do(req.WithContext(ctx))
		if err != nil {
			return nil, explainCertificate(withoutURL(err))
		}
		if resp.StatusCode != http.StatusUnauthorized { // a 403 comes from a proxy, and must not close the gateway
			return resp, nil
		}

		_ = resp.Body.Close()
		changed, err := c.credential.reloadAfter(ctx, value)
		if err != nil {
			return nil, fmt.Errorf("%w: %w", errCredential, err)
		}
		if !changed || !canRetry {
			return nil, errCredential
		}
	}
}

// explainCertificate says what to do about a node's certificate that this process does not trust.
func explainCertificate(err error) error {
	if _, isUnknown := errors.AsType[x509.UnknownAuthorityError](err); isUnknown {
		return errors.New("the node's certificate is signed by an unknown authority; give that CA to the gateway with --cacert, or in Config.TLS")
	}
	return err
}

// withoutURL unwraps a *url.Error, to keep the long URL out of messages.
func withoutURL(err error) error {
	if u, ok := errors.AsType[*url.Error](err); ok {
		return u.Err
	}
	return err
}

func (c *client) get(ctx context.Context, clock Clock, address, accept string, limit int64) (*nodeResponse, error) {
	a := &nodeResponse{sent: clock.readInstant()}
	resp, err := c.do(ctx, func() (*http.Request, error) {
		req, err := http.NewRequest(http.MethodGet, address, nil)
		if err != nil {
			return nil, err
		}
		req.Header.Set("Accept", accept)
		return req, nil
	})
	if err != nil {
		return nil, err
	}
	defer func() { _ = resp.Body.Close() }()

	if a.body, err = readBounded(resp.Body, limit); err != nil {
		return nil, err
	}
	a.status = resp.StatusCode
	if ms, err := strconv.ParseUint(resp.Header.Get(wire.HeaderAge), 10, 32); err == nil { // only a successful poll has one
		a.age = time.Duration(ms) * time.Millisecond
	}
	a.spread = parseSpread(resp.Header)
	a.media, _, _ = mime.ParseMediaType(resp.Header.Get("Content-Type"))

	if a.status == http.StatusConflict || a.status == http.StatusGone {
		if a.refused, err = wire.ParseRefusal(a.body); err != nil {
			return nil, fmt.Errorf("response %d: %w", a.status, err)
		}
		return a, nil
	}
	if a.status != http.StatusOK {
		return nil, statusError(resp)
	}
	return a, nil
}

func readBounded(r io.Reader, limit int64) ([]byte, error) {
	b, err := io.ReadAll(io.LimitReader(r, limit+1))
	if err != nil {
		return nil, fmt.Errorf("read the response: %w", err)
	}
	if int64(len(b)) > limit {
		return nil, fmt.Errorf("the response is longer than %d bytes", limit)
	}
	return b, nil
}

// fetchKeys requests the key document, which contains the cluster ID and all issuers with their keys.
func (c *client) fetchKeys(ctx context.Context, clock Clock, node string) (*wire.Keys, error) {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	a, err := c.get(ctx, clock, node+"/gateway/v1/jwks", wire.TypeJSON, wire.MaxKeysBytes)
	if err != nil {
		return nil, err
	}
	if a.refused != nil {
		return nil, refusalError(a.refused)
	}
	if a.media != wire.TypeJSON {
		return nil, errors.New("the key document is not JSON")
	}
	return wire.ParseKeys(a.body)
}

// position is a place in the cluster's event log.
type position struct {
	known bool   // the gateway has learned the epoch
	epoch uint64 // counts the cluster's restores from backup
	since uint64 // an event number
	hash  string // see wire.ParamHash
}

// pollEvents asks a node for the events after a position, long-polling for up to wait. The poll confirms the
// events up to that position, or only up to `confirmed` if that is lower.
func (c *client) pollEvents(
	ctx context.Context, clock Clock, node string, from position, confirmed uint64, wait time.Duration,
) (*nodeResponse, error) {
	limit := c.probeLimit
	if wait > 0 {
		limit = wait + pollMargin
	}
	ctx, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	query := "?since=" + strconv.FormatUint(from.since, 10) + "&wait=" + strconv.Itoa(int(wait.Seconds())) + "s" +
		"&instance=" + url.QueryEscape(c.instance) + "&" + wire.ParamAlso + "=" + registryKinds
	if confirmed < from.since {
		query += "&" + wire.ParamConfirmed + "=" + strconv.FormatUint(confirmed, 10)
	}
	if from.hash != "" {
		query += "&" + wire.ParamHash + "=" + url.QueryEscape(from.hash)
	}
	if from.known {
		query += "&epoch=" + strconv.FormatUint(from.epoch, 10)
	}
	return c.get(ctx, clock, node+"/gateway/v1/revocations"+query, wire.TypeProto, wire.MaxDeltaBytes)
}

// parseDelta decodes a poll response as protobuf or JSON, depending on its media type.
func parseDelta(a *nodeResponse) (*wire.Delta, error) {
	switch a.media {
	case wire.TypeProto:
		return wire.ParseProto(a.body)
	case wire.TypeJSON:
		return wire.ParseJSON(a.body)
	}
	return nil, errors.New("the delta is neither protobuf nor JSON")
}

// snapshot downloads all unexpired revocations, key managers and APIs from a node and passes each to the
// callback. With takesOlder, the node may send a snapshot that it has made a moment ago. On error, the caller must
// discard everything that the callback received.
func (c *client) snapshot(
	ctx context.Context, clock Clock, node string, takesOlder bool, put func(*wire.Event) error,
) (at snapshotInfo, err error) {
	ctx, cancel := context.WithTimeout(ctx, snapshotTimeout)
	defer cancel()
	idle := time.AfterFunc(idleTimeout, cancel)
	defer idle.Stop()

	resp, err := c.do(ctx, func() (*http.Request, error) {
		query := "?instance=" + url.QueryEscape(c.instance) + "&" + wire.ParamAlso + "=" + registryKinds
		req, err := http.NewRequest(http.MethodGet, node+"/gateway/v1/revocations/snapshot"+query, nil)
		if err != nil {
			return nil, err
		}
		req.Header.Set("Accept", wire.TypeSnapshot)
		if takesOlder {
			req.Header.Set("Cache-Control", "max-stale")
		}
		return req, nil
	})
	if err != nil {
		return at, err
	}
	defer func() { _ = resp.Body.Close() }()

	if resp.StatusCode != http.StatusOK {
		return at, statusError(resp)
	}
	if hash := resp.Header.Get(wire.HeaderHash); (&wire.Delta{Hash: hash}).Check() == nil {
		at.hash = hash
	}
	at.made = clock.Now().Unix()
	if clusterTime, err := strconv.ParseInt(resp.Header.Get(wire.HeaderClock), 10, 64); err == nil && clusterTime > 0 {
		at.made = clusterTime
	}

	at.Snapshot, err = wire.DecodeSnapshot(&idleTimeoutReader{resp.Body, idle}, put)
	return at, err
}

// snapshotInfo holds the metadata of a downloaded snapshot.
type snapshotInfo struct {
	wire.Snapshot
	hash string // of its position
	made int64  // cluster time in seconds, or local time if the node sent none
}

// idleTimeoutReader resets an idle timer whenever a read returns data.
type idleTimeoutReader struct {
	r    io.Reader
	idle *time.Timer
}

func (b *idleTimeoutReader) Read(p []byte) (int, error) {
	n, err := b.r.Read(p)
	if n > 0 {
		b.idle.Reset(idleTimeout)
	}
	return n, err
}

func (c *client) introspectToken(ctx context.Context, node, path string, form url.Values) (*introspection, error) {
	body, err := c.postForm(ctx, node+path, form, wire.MaxRefusal)
	if err != nil {
		return nil, err
	}
	return parseIntrospection(body)
}

// postForm posts a form and returns the response body, which may have at most limit bytes.
func (c *client) postForm(ctx context.Context, address string, form url.Values, limit int64) ([]byte, error) {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()

	resp, err := c.do(ctx, func() (*http.Request, error) {
		req, err := http.NewRequest(http.MethodPost, address, strings.NewReader(form.Encode()))
		if err != nil {
			return nil, err
		}
		req.Header.Set("Content-Type", "application/x-www-form-urlencoded")
		req.Header.Set("Accept", wire.TypeJSON)
		return req, nil
	})
	if err != nil {
		return nil, err
	}
	defer func() { _ = resp.Body.Close() }()

	body, err := readBounded(resp.Body, limit)
	switch {
	case err != nil:
		return body, err
	case resp.StatusCode == http.StatusBadGateway:
		return body, errKeyManager
	case resp.StatusCode != http.StatusOK:
		return body, fmt.Errorf("the node answered %d", resp.StatusCode)
	}
	return body, nil
}

func refusalError(f *wire.Refusal) error {
	switch f.Code {
	case wire.Ahead, wire.Behind, wire.Epoch, wire.Compacted:
		return fmt.Errorf("the node refuses the poll: %s (its epoch %d, head %d)", f.Code, f.Epoch, f.Head)
	}
	return errors.New("the node refuses the poll for a reason that is not known here")
}
