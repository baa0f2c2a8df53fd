package core

import (
	"cmp"
	"context"
	"crypto"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"encoding/hex"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"net/url"
	"strings"
	"time"

	"github.com/keyraft/keyraft/internal/gateway/wire"
	"github.com/keyraft/keyraft/internal/match"
	"github.com/keyraft/keyraft/internal/oauth"
)

// FailMode selects how the gateway behaves while it cannot confirm that its revocations are up to date.
type FailMode string

// What a gateway does while its revocations may be out of date. FailClosed, the default, rejects every token.
// FailOpen keeps validating with the last known revocations and keys, and counts those validations. In both modes,
// a gateway rejects every token until the cluster has recorded it, and while nodes refuse its credential.
const (
	FailClosed FailMode = "closed"
	FailOpen   FailMode = "open"
)

// Config configures local token validation and its synchronization with the cluster. Nodes and a credential
// are required. All other fields have a usable zero value.
type Config struct {
	// Nodes are base URLs of nodes' APIs. The gateway begins at a random one, and learns of the others.
	Nodes []string
	// Region is where the gateway runs. Among the nodes with recent data, it prefers those of this region, and then
	// those with a clearly shorter round trip.
	Region string
	// Credential returns the gateway's credential, and is called again when a node rejects it. CredentialFile
	// names a file that contains the credential. Set one of the two, or a client certificate in TLS.
	Credential     func(context.Context) (string, error)
	CredentialFile string
	// Cluster is the expected cluster ID. If empty, the gateway pins the first cluster that it contacts.
	Cluster string
	// Instance identifies this process to the cluster. The default is a random name.
	Instance string
	// Tenant selects whose APIs and key managers apply, unless a Request overrides it. It defaults to the
	// credential's tenant. With a multi-tenant credential it defaults to "default", and requests without an
	// API accept JWTs of all those tenants. Check Identity.Tenant in that case.
	Tenant string

	// CredentialsFor is the value of wire.HeaderCredentials, or "".
	CredentialsFor string
	// Backends is the value of wire.HeaderBackends, or "".
	Backends string

	// FailMode defaults to FailClosed.
	FailMode FailMode
	// MaxStaleness is how long after the last sync FailMode takes effect. Default 10 s, minimum 2 s.
	MaxStaleness time.Duration
	// CacheFile, if set, persists revocations and keys across restarts. It contains no cluster secrets, but
	// the gateway trusts it, so it has mode 0600. Each gateway needs its own file. The gateway confirms an event
	// only when the file holds it. A second file with the suffix ".process" lets a restart take over the cluster's
	// record of this process.
	CacheFile string

	// Audience lists this gateway's audiences. A token's aud must contain one of them, unless the request's
	// API has its own list (RFC 9068 §4). If Audience is empty, the gateway accepts only tokens that are meant
	// for no particular recipient, such as tokens whose aud is the issuer. "*" accepts every audience.
	Audience []string
	// APIs defines local APIs, which take precedence over the cluster's APIs. A request for an unknown API is
	// rejected.
	APIs []match.API
	// ContextRemoved means that the proxy strips the API's context path from the URL. Otherwise, a URL
	// outside the context path matches none of the API's operations.
	ContextRemoved bool
	// RefusesSandbox makes Validate and Check apply Call.CheckSandbox.
	RefusesSandbox bool
	// TrustMCPHeaders is for MCP servers that check each call themselves. Without it, a POST whose body the
	// gateway does not see needs the scopes of all rules, unless it has the headers of MCP 2026-07-28 or later.
	TrustMCPHeaders bool
	// APIKeyHeaders names the headers that may hold an API key, unless the API names its own. The default is
	// Authorization (with the scheme Bearer), ApiKey and X-API-Key. See Gateway.APIKeyHeaders.
	APIKeyHeaders []string
	// BackendKeys are the gateway's own keys for the JWTs that backends get: RSA, or ECDSA with P-256. The first signs,
	// or in WSO2's form the first RSA key, and all are published. By default, the process generates one of each when it needs them.
	BackendKeys []crypto.Signer
	// BackendCertificates are published with the keys that they are for. A key without one gets a self-signed certificate.
	BackendCertificates []*x509.Certificate
	// Skew is the allowed clock difference. Default 60 s, maximum 10 min.
	Skew time.Duration
	// OpaqueTTL is how long the introspection result of an opaque token is cached. Default 5 s, maximum 60 s.
	// A revocation takes effect as soon as it arrives.
	OpaqueTTL time.Duration
	// ForeignTTL is how long a third party's introspection result is cached. Default and maximum 30 s.
	ForeignTTL time.Duration

	// CacheBytes limits the size of the decision cache. Default 64 MiB.
	CacheBytes int64
	// MaxRevocations limits the live revocations, which take about 40 bytes each. Default 20 million. The
	// gateway stops syncing if the cluster has more.
	MaxRevocations int
	// MaxProofs limits the DPoP replay cache. Each proof takes about 60 bytes for two to three minutes.
	// Default one million. New proofs are rejected while the cache is full.
	MaxProofs int

	// TLS configures connections to nodes. If nil, the system's root CAs are used.
	TLS *tls.Config
	// RootCAs, if set, returns the CAs that count in place of TLS.RootCAs. Each request calls it, and another pool gets new connections.
	RootCAs func() *x509.CertPool
	// Dial, if set, opens the connections to nodes instead of TCP. Dial must limit its own duration.
	Dial func(ctx context.Context, network, addr string) (net.Conn, error)
	// Proxy, if set, chooses the forward proxy for a request to a node, as http.ProxyFromEnvironment does.
	Proxy func(*http.Request) (*url.URL, error)
	// WrapTransport, if set, wraps the transport to the nodes, for example to trace it. A request that Validate
	// causes has the values of its context, and polls have those of Run's.
	WrapTransport func(http.RoundTripper) http.RoundTripper
	// Gossip, if set, speeds up the delivery of changes and discovers more nodes. See the subpackage gossip.
	Gossip *Gossip

	// Logger may be nil, which disables logging.
	Logger *slog.Logger
	// OnSync is called from the sync loop after each applied update. It must not block.
	OnSync func(epoch, head uint64)
	// Clock is for tests.
	Clock Clock

	pace probeTiming
}

// probeTiming holds the interval and timeout of the poll that checks whether a node is alive. Their sum
// limits the time to detect an unresponsive node.
type probeTiming struct{ probe, limit time.Duration }

func (c *Config) applyDefaults() error {
	if len(c.Nodes) == 0 {
		return errors.New("gateway: no nodes; give the base URL of at least one node's API")
	}
	for i, n := range c.Nodes {
		u, err := url.Parse(n)
		if err != nil || !oauth.IsHTTPURL(u) || !oauth.IsBaseURL(u) {
			return fmt.Errorf("gateway: node %d is not a base URL; write https://host:port", i+1)
		}
	}

	if c.Credential != nil && c.CredentialFile != "" {
		return errors.New("gateway: both a credential function and a credential file; give one of them")
	}
	hasCertificate := c.TLS != nil && (len(c.TLS.Certificates) > 0 || c.TLS.GetClientCertificate != nil)
	if c.Credential == nil && c.CredentialFile == "" && !hasCertificate {
		return errors.New("gateway: no credential; register a gateway, and name the file with its credential")
	}

	c.FailMode = cmp.Or(c.FailMode, FailClosed)
	if c.FailMode != FailClosed && c.FailMode != FailOpen {
		return fmt.Errorf("gateway: fail mode %q; use %q or %q", c.FailMode, FailClosed, FailOpen)
	}
	if err := c.fillTimes(); err != nil {
		return err
	}

	c.CacheBytes = cmp.Or(c.CacheBytes, 64<<20)
	c.MaxRevocations = cmp.Or(c.MaxRevocations, 20_000_000)
	if c.CacheBytes < 1<<20 || c.MaxRevocations < 0 || c.MaxProofs < 0 {
		return errors.New("gateway: the decision cache needs at least 1 MiB, and the limits for revocations and proofs can't be negative")
	}

	if c.Instance == "" {
		var b [8]byte
		_, _ = rand.Read(b[:]) // never fails (crypto/rand)
		c.Instance = "gw-" + hex.EncodeToString(b[:])
	}
	if strings.Trim(c.Instance, "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789-_.") != "" || len(c.Instance) > 64 {
		return errors.New("gateway: the instance may have 64 letters, digits, '-', '_' and '.'")
	}

	if len(c.APIKeyHeaders) == 0 {
		c.APIKeyHeaders = []string{"Authorization", match.HeaderAPIKey, match.HeaderXAPIKey}
	}
	c.Logger = cmp.Or(c.Logger, slog.New(slog.DiscardHandler))
	if c.Dial == nil {
		c.Dial = (&net.Dialer{Timeout: dialTimeout}).DialContext
	}
	c.Clock = c.Clock.withDefaults()
	if c.pace == (probeTiming{}) {
		c.pace = probeTiming{700 * time.Millisecond, time.Second} // detects a silent node within 2 s
	}
	return nil
}

func (c *Config) fillTimes() error {
	for _, d := range []struct {
		name             string
		value            *time.Duration
		preset, low, top time.Duration
	}{
		{"max staleness", &c.MaxStaleness, 10 * time.Second, 2 * time.Second, 24 * time.Hour},
		{"skew", &c.Skew, 60 * time.Second, time.Second, wire.MaxClockSkew * time.Second},
		{"opaque TTL", &c.OpaqueTTL, 5 * time.Second, time.Second, time.Minute},
		{"foreign TTL", &c.ForeignTTL, 30 * time.Second, time.Second, 30 * time.Second},
	} {
		*d.value = cmp.Or(*d.value, d.preset)
		if *d.value < d.low || *d.value > d.top {
			return fmt.Errorf("gateway: %s is %v; it must be from %v to %v", d.name, *d.value, d.low, d.top)
		}
	}
	return nil
}

const defaultTenant = "default"
