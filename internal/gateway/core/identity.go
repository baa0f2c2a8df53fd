package core

import (
	"log/slog"
	"net/netip"
	"strings"
	"time"

	"github.com/keyraft/keyraft/internal/verify"
)

// Request describes a token and the HTTP request that presented it. Token or APIKey is required, except
// for a public operation and a CORS preflight. The other fields enable further checks.
type Request struct {
	Scheme string // Authorization scheme: Bearer (the default) or DPoP
	Token  string // an access token, or an API key that came in its place
	API    string // name of the requested API
	Tenant string // tenant of the API and key managers; default Config.Tenant
	Method string // HTTP method, for operation matching and DPoP
	URL    string // the URL that the client requested; a path is enough except for DPoP
	// APIKey is the value of another header that Gateway.APIKeyHeaders names, or of the API's query parameter for keys.
	// It is ignored if the request has a token.
	APIKey string
	// ClientAddress is the client's IP address, from a source that the client cannot forge. Without it, an API
	// key that is limited to networks is rejected, and Validate applies no rate of a public operation.
	ClientAddress netip.Addr
	// ForwardedFor lists the addresses that the client has reported, as X-Forwarded-For does. If ClientAddress is private, it may
	// be a load balancer's, so these must fit an API key's networks too.
	ForwardedFor string
	// MethodOverride is the optional value of a header such as X-HTTP-Method-Override. The token must be
	// valid for both this method and Method.
	MethodOverride string
	DPoP           string // value of the DPoP header (RFC 9449)
	ClientCert     []byte // DER certificate from the client's TLS handshake (RFC 8705)
	// Preflight marks a CORS preflight: an OPTIONS request with the headers Origin and
	// Access-Control-Request-Method. Browsers send no token with a preflight, so Validate accepts it as
	// anonymous at an API with pass_preflights, or at any API if FiltersPreflight is set.
	Preflight bool
	// FiltersPreflight promises that the client gets only the status and the CORS headers of the answer to a preflight.
	FiltersPreflight bool
	// WebSocket marks a WebSocket handshake, which a public operation refuses unless it has the mark websocket.
	WebSocket bool
	// MCP selects the rules for tools if the API is an MCP server. See ReadMCPHeaders.
	MCP *MCPRequest

	isRecheck bool      // set by Recheck
	held      *entry    // an earlier result for Token, which counts even if the cache has dropped it
	admitted  *Identity // set when an API has admitted Token
	account   *account  // likewise, if that API is one of the cluster's
	decidedAt time.Time // likewise
	pass      *pass     // see Call.Vouch
}

// Identity describes the subject and client of a valid token. It is shared and must not be modified.
type Identity struct {
	// Anonymous is true if a public operation or a CORS preflight was requested without a valid token. All
	// other fields are then empty.
	Anonymous bool `json:"anonymous,omitempty"`

	Tenant     string `json:"tenant"`
	KeyManager string `json:"key_manager"`
	Issuer     string `json:"issuer"`
	Subject    string `json:"subject"`
	// Principal is the kind of subject: "user", "client", or "workload" for a trusted issuer's subject
	// without an account. It is PrincipalAPIKey for an API key, and empty for third-party tokens.
	Principal   string   `json:"principal,omitempty"`
	ClientID    string   `json:"client_id"`
	Application string   `json:"application,omitempty"`
	KeyType     string   `json:"key_type,omitempty"` // PRODUCTION or SANDBOX
	TokenID     string   `json:"token_id"`
	Grant       string   `json:"grant,omitempty"`
	Scope       string   `json:"scope"`
	Audience    []string `json:"audience,omitempty"`
	IssuedAt    int64    `json:"issued_at"`
	Expires     int64    `json:"expires"`
	Opaque      bool     `json:"opaque,omitempty"`
	forUser     bool     // another server's token stands for a user
	// Actors lists who acts for the subject, from the act claim (RFC 8693 §4.1). The current actor is first, and
	// spaces separate the actors. An actor of another issuer has the form issuer|subject. The characters %, | and
	// space, and all but printable ASCII, are percent-encoded. It is empty for third-party tokens.
	Actors string `json:"actors,omitempty"`

	payload string // see Claims
	holder  string // its application, as the holder of subscriptions, or ""
	plan    string // that counts for it at the API, or ""
}

// Claims returns all claims of the token as JSON, after the key manager's claim mappings. Those of an opaque token are
// its introspection response. An API key has none, and gives "".
func (i *Identity) Claims() string { return i.payload }

// String returns "tenant/client/subject". It never includes the token.
func (i *Identity) String() string {
	return i.Tenant + "/" + i.ClientID + "/" + i.Subject
}

// LogValue logs the identity as "tenant/client/subject", without the token.
func (i *Identity) LogValue() slog.Value { return slog.StringValue(i.String()) }

// HasScope reports whether the token has the scope (RFC 6749 §3.3).
func (i *Identity) HasScope(scope string) bool {
	for rest := i.Scope; rest != ""; {
		var item string
		if item, rest, _ = strings.Cut(rest, " "); item == scope {
			return true
		}
	}
	return false
}

// claims holds a cached token's claims and the key that verified it. The gateway uses them to recheck the
// token after keys or revocations change.
type claims struct {
	verify.Claims
	verifier *verifier  // the version that verified the token
	key      verify.Key // verification key; zero for an opaque token
	seenAt   int64      // when another issuer's token was verified, in Unix seconds
	seenHead uint64     // and the latest event then
	targets  []target
	space    [maxTargets]target // backing array of targets
}

// target is a token property that a revocation can match, such as the client ID. It has two hashes for
// looking up revocations: `named` for those that specify an issuer, and `bare` for those that do not.
type target struct {
	kind, value string
	named, bare digest
}
