package gateway

import (
	"context"
	"crypto"
	"crypto/tls"
	"crypto/x509"
	"log/slog"
	"net"
	"net/http"
	"net/url"
	"time"

	"github.com/keyraft/keyraft/internal/gateway/core"
)

// Config configures a [Gateway]. Nodes and a credential are required. All other fields have a usable zero value.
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
	// ContextRemoved means that the proxy strips the API's context path from the URL. Otherwise, a URL
	// outside the context path matches none of the API's operations.
	ContextRemoved bool
	// Sandbox says that the program is a sandbox, or tells sandbox calls from production by Identity.KeyType. Without it, a sandbox
	// key is refused, except at an API whose sandbox_backend is "proxy".
	Sandbox bool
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
}

func (c Config) toCore() core.Config {
	return core.Config{
		Nodes:               c.Nodes,
		Region:              c.Region,
		Credential:          c.Credential,
		CredentialFile:      c.CredentialFile,
		Cluster:             c.Cluster,
		Instance:            c.Instance,
		Tenant:              c.Tenant,
		FailMode:            core.FailMode(c.FailMode),
		MaxStaleness:        c.MaxStaleness,
		CacheFile:           c.CacheFile,
		Audience:            c.Audience,
		ContextRemoved:      c.ContextRemoved,
		RefusesSandbox:      !c.Sandbox,
		TrustMCPHeaders:     c.TrustMCPHeaders,
		APIKeyHeaders:       c.APIKeyHeaders,
		BackendKeys:         c.BackendKeys,
		BackendCertificates: c.BackendCertificates,
		Skew:                c.Skew,
		OpaqueTTL:           c.OpaqueTTL,
		ForeignTTL:          c.ForeignTTL,
		CacheBytes:          c.CacheBytes,
		MaxRevocations:      c.MaxRevocations,
		MaxProofs:           c.MaxProofs,
		TLS:                 c.TLS,
		Dial:                c.Dial,
		Proxy:               c.Proxy,
		WrapTransport:       c.WrapTransport,
		Gossip:              c.Gossip,
		Logger:              c.Logger,
	}
}

// FailMode selects what a gateway does while it cannot confirm that its revocations are up to date. In both modes, it
// refuses every token until the cluster has recorded it, and while nodes refuse its credential.
type FailMode string

// The fail modes.
const (
	FailClosed = FailMode(core.FailClosed) // refuse every token; the default
	FailOpen   = FailMode(core.FailOpen)   // go on with the last known revocations and keys, and count those decisions
)

// Gossip is a gateway's membership in the gossip pool. Get one from [github.com/keyraft/keyraft/sdk/gateway/gossip.New].
type Gossip = core.Gossip
