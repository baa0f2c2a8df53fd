package clients

import (
	"encoding/json"
	"math"
	"slices"
	"strconv"
	"strings"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/internal/oauth"
)

// Registration is a client as the admin API reads and writes it: the fields of RFC 7591 §2 and
// Keyraft's own. A nil or missing field means the default.
//
// This struct is the one table of a client's fields. Its tags are:
//   - store: the field of state.Client that stores the value; see package storetag.
//   - self: "true" if a client may set the field in dynamic registration.
//   - rule: a standard check for a string: text, link (http or https), endpoint (https or
//     loopback), server_alg, client_alg, jwe_alg or jwe_enc.
type Registration struct {
	ClientID   string `json:"client_id,omitempty" store:"Id"`
	ClientName string `json:"client_name,omitempty" store:"Name" self:"true" rule:"text"`
	Enabled    *bool  `json:"enabled,omitempty" store:"!Disabled"`

	AuthMethod          string          `json:"token_endpoint_auth_method,omitempty" store:"AuthMethod" self:"true"`
	AuthSigningAlg      string          `json:"token_endpoint_auth_signing_alg,omitempty" store:"AssertionAlg" self:"true"`
	SecretPostAllowed   *bool           `json:"client_secret_post_allowed,omitempty" store:"-"`                                     // nil: unless a method was chosen
	SecretTwiceAllowed  bool            `json:"client_secret_twice_allowed,omitempty" store:"SecretTwiceAllowed"`                   // for imported clients
	AudienceIsEndpoint  bool            `json:"assertion_audience_token_endpoint,omitempty" store:"AssertionAudienceTokenEndpoint"` // for old clients
	JWKS                json.RawMessage `json:"jwks,omitempty" store:"-" self:"true"`
	JWKSURI             string          `json:"jwks_uri,omitempty" store:"JwksUri" self:"true"` // where its keys are fetched from
	GrantTypes          []string        `json:"grant_types" store:"GrantTypes" self:"true"`     // not omitted when empty, because empty is not the default
	ResponseTypes       []string        `json:"response_types,omitempty" store:"ResponseTypes" self:"true"`
	RedirectURIs        []string        `json:"redirect_uris,omitempty" store:"RedirectUris" self:"true"`
	Scope               string          `json:"scope,omitempty" store:"-" self:"true"`
	Resources           []string        `json:"resources,omitempty" store:"Resources"`              // resource indicators it may name (RFC 8707)
	DefaultAudience     string          `json:"default_audience,omitempty" store:"DefaultAudience"` // aud if a request names none
	Application         string          `json:"application,omitempty" store:"Application" rule:"text"`
	Introspection       string          `json:"introspection,omitempty" store:"-"` // "own", "audience", "any"
	AccessTokenFormat   string          `json:"access_token_format,omitempty" store:"AccessTokenFormat"`
	AccessTokenTyp      string          `json:"access_token_typ,omitempty" store:"AccessTokenTyp"` // the header's typ: "at+jwt" or "JWT"
	AccessTokenLifetime *Seconds        `json:"access_token_lifetime,omitempty" store:"AccessTokenLifetime"`
	UserTokenLifetime   *Seconds        `json:"user_access_token_lifetime,omitempty" store:"UserAccessTokenLifetime"`
	RefreshLifetime     *Seconds        `json:"refresh_token_lifetime,omitempty" store:"RefreshTokenLifetime"`
	RefreshGrace        *Seconds        `json:"refresh_grace,omitempty" store:"-"` // 0: none
	SigningAlg          string          `json:"access_token_signed_response_alg,omitempty" store:"SigningAlg" rule:"server_alg"`
	AccessTokenProfile  string          `json:"access_token_profile,omitempty" store:"AccessTokenProfile"` // adds the claims of "wso2" or "keycloak"

	// TokenReuse answers a repeated client credentials request with the same token (ADR 39).
	TokenReuse bool `json:"token_reuse,omitempty" store:"TokenReuse"`

	// JWE encryption of access tokens (RFC 9068 §4). The key belongs to the client named by
	// AccessTokenEncryptedFor (the resource server), or by default to this client.
	AccessTokenEncryptedAlg string `json:"access_token_encrypted_response_alg,omitempty" store:"AccessTokenEncryptedAlg" rule:"jwe_alg"`
	AccessTokenEncryptedEnc string `json:"access_token_encrypted_response_enc,omitempty" store:"AccessTokenEncryptedEnc" rule:"jwe_enc"`
	AccessTokenEncryptedFor string `json:"access_token_encrypted_for,omitempty" store:"AccessTokenEncryptedFor"` // client_id

	// Fields of OpenID Connect Registration §2. An empty algorithm means the default defined there.
	ApplicationType      string   `json:"application_type,omitempty" store:"ApplicationType" self:"true"`
	SectorIdentifierURI  string   `json:"sector_identifier_uri,omitempty" store:"SectorIdentifierUri" self:"true"`
	SubjectType          string   `json:"subject_type,omitempty" store:"SubjectType" self:"true"`
	IDTokenAlg           string   `json:"id_token_signed_response_alg,omitempty" store:"IdTokenAlg" self:"true" rule:"server_alg"` // "": RS256
	IDTokenEncryptedAlg  string   `json:"id_token_encrypted_response_alg,omitempty" store:"IdTokenEncryptedAlg" self:"true" rule:"jwe_alg"`
	IDTokenEncryptedEnc  string   `json:"id_token_encrypted_response_enc,omitempty" store:"IdTokenEncryptedEnc" self:"true" rule:"jwe_enc"`
	UserinfoAlg          string   `json:"userinfo_signed_response_alg,omitempty" store:"UserinfoAlg" self:"true" rule:"server_alg"` // "": plain JSON
	UserinfoEncryptedAlg string   `json:"userinfo_encrypted_response_alg,omitempty" store:"UserinfoEncryptedAlg" self:"true" rule:"jwe_alg"`
	UserinfoEncryptedEnc string   `json:"userinfo_encrypted_response_enc,omitempty" store:"UserinfoEncryptedEnc" self:"true" rule:"jwe_enc"`
	RequestObjectAlg     string   `json:"request_object_signing_alg,omitempty" store:"RequestObjectAlg" self:"true" rule:"client_alg"`
	RequestURIs          []string `json:"request_uris,omitempty" store:"RequestUris" self:"true"`                                             // of its request objects
	AuthorizationAlg     string   `json:"authorization_signed_response_alg,omitempty" store:"AuthorizationAlg" self:"true" rule:"server_alg"` // JARM
	IntrospectionAlg     string   `json:"introspection_signed_response_alg,omitempty" store:"IntrospectionAlg" self:"true" rule:"server_alg"` // RFC 9701
	DefaultMaxAge        *Seconds `json:"default_max_age,omitempty" store:"DefaultMaxAge" self:"true"`
	RequireAuthTime      bool     `json:"require_auth_time,omitempty" store:"RequireAuthTime" self:"true"`
	DefaultACRValues     []string `json:"default_acr_values,omitempty" store:"DefaultAcrValues" self:"true"`
	InitiateLoginURI     string   `json:"initiate_login_uri,omitempty" store:"InitiateLoginUri" self:"true" rule:"endpoint"`
	IDTokenLifetime      *Seconds `json:"id_token_lifetime,omitempty" store:"IdTokenLifetime"`
	IDTokenClaims        []string `json:"id_token_claims,omitempty" store:"IdTokenClaims"` // user claims that ID tokens carry, too
	IDTokenOmitSID       bool     `json:"id_token_omit_sid,omitempty" store:"IdTokenOmitSid"`
	SkipConsent          bool     `json:"skip_consent,omitempty" store:"SkipConsent"`

	PostLogoutRedirectURIs    []string `json:"post_logout_redirect_uris,omitempty" store:"PostLogoutRedirectUris" self:"true"`
	FrontchannelLogoutURI     string   `json:"frontchannel_logout_uri,omitempty" store:"FrontchannelLogoutUri" self:"true" rule:"endpoint"`
	FrontchannelLogoutSession bool     `json:"frontchannel_logout_session_required,omitempty" store:"FrontchannelLogoutSessionRequired" self:"true"`
	BackchannelLogoutURI      string   `json:"backchannel_logout_uri,omitempty" store:"BackchannelLogoutUri" self:"true" rule:"endpoint"`
	BackchannelLogoutSession  bool     `json:"backchannel_logout_session_required,omitempty" store:"BackchannelLogoutSessionRequired" self:"true"`
	BackchannelDelivery       string   `json:"backchannel_token_delivery_mode,omitempty" store:"BackchannelDelivery" self:"true"` // CIBA
	// BackchannelRequestAlg, if set, makes the client sign its CIBA requests with this algorithm.
	BackchannelRequestAlg string `json:"backchannel_authentication_request_signing_alg,omitempty" store:"BackchannelRequestAlg" self:"true" rule:"client_alg"`

	RequirePKCE          bool     `json:"require_pkce,omitempty" store:"RequirePkce" self:"true"` // always for public clients
	PlainPKCE            bool     `json:"pkce_plain_allowed,omitempty" store:"PkcePlainAllowed"`  // for old clients
	RequirePAR           bool     `json:"require_pushed_authorization_requests,omitempty" store:"RequirePar" self:"true"`
	RequireRequestObject bool     `json:"require_signed_request_object,omitempty" store:"RequireRequestObject" self:"true"`
	DPoPBound            bool     `json:"dpop_bound_access_tokens,omitempty" store:"DpopBound" self:"true"`
	TLSBound             bool     `json:"tls_client_certificate_bound_access_tokens,omitempty" store:"TlsBound" self:"true"`
	TLSSubjectDN         string   `json:"tls_client_auth_subject_dn,omitempty" store:"TlsSubjectDn" self:"true"`
	TLSSanDNS            string   `json:"tls_client_auth_san_dns,omitempty" store:"TlsSanDns" self:"true"`
	TLSSanURI            string   `json:"tls_client_auth_san_uri,omitempty" store:"TlsSanUri" self:"true"`
	TLSSanIP             string   `json:"tls_client_auth_san_ip,omitempty" store:"TlsSanIp" self:"true"`
	TLSSanEmail          string   `json:"tls_client_auth_san_email,omitempty" store:"TlsSanEmail" self:"true"`
	DetailsTypes         []string `json:"authorization_details_types,omitempty" store:"DetailsTypes" self:"true"` // RFC 9396
	RefreshRotation      *bool    `json:"refresh_token_rotation,omitempty" store:"RefreshRotation"`               // nil: the tenant decides
	RefreshIdleLifetime  *Seconds `json:"refresh_token_idle_lifetime,omitempty" store:"RefreshIdleLifetime"`

	// These replace the two lifetimes of refresh tokens for a grant with the scope offline_access.
	OfflineLifetime     *Seconds `json:"offline_token_lifetime,omitempty" store:"OfflineTokenLifetime"`
	OfflineIdleLifetime *Seconds `json:"offline_token_idle_lifetime,omitempty" store:"OfflineIdleLifetime"`

	// DefaultScopes names those of Scope that every grant gets. If there are any, the others must be requested.
	DefaultScopes []string `json:"default_scopes,omitempty" store:"DefaultScopes"`

	// Token exchange permissions (RFC 8693). They also require the grant type.
	ExchangeSubjects      []string `json:"token_exchange_subjects,omitempty" store:"ExchangeSubjects"`           // audiences of other clients' tokens that it may present
	ExchangeAudiences     []string `json:"token_exchange_audiences,omitempty" store:"ExchangeAudiences"`         // the subset of Resources that it may request
	ExchangeImpersonation bool     `json:"token_exchange_impersonation,omitempty" store:"ExchangeImpersonation"` // omit the act claim if there is no actor token

	// Hops lists the exchanges that widen a caller's token. They need none of the settings above, and no approval.
	Hops []Hop `json:"hops,omitempty" store:"Hops"`

	// IdentityProvider names the only place at which the client's users sign in.
	IdentityProvider string `json:"identity_provider,omitempty" store:"IdentityProvider" rule:"text"`

	// OnlyRoles limits the client to users and workloads that have one of these roles.
	OnlyRoles []string `json:"only_roles,omitempty" store:"OnlyRoles"`

	// AllowedOrigins lists web origins that may call the OAuth endpoints (CORS), besides the origins of the
	// redirect URIs. It applies only to approved clients.
	AllowedOrigins []string `json:"allowed_origins,omitempty" store:"AllowedOrigins"`

	// ClaimRules adds claims to tokens. Only such rules read Roles, Groups and Attributes.
	// All of these, and ExtraAudiences, apply only to approved clients.
	ClaimRules     []ClaimRule                `json:"claim_rules,omitempty" store:"ClaimRules"`
	Roles          []string                   `json:"roles,omitempty" store:"Roles"`
	Groups         []string                   `json:"groups,omitempty" store:"Groups"`
	Attributes     map[string]json.RawMessage `json:"attributes,omitempty" store:"Attributes"`
	ExtraAudiences []string                   `json:"extra_audiences,omitempty" store:"ExtraAudiences"` // added to the default audience

	ClientURI       string   `json:"client_uri,omitempty" store:"Uri" self:"true" rule:"link"`
	LogoURI         string   `json:"logo_uri,omitempty" store:"LogoUri" self:"true" rule:"link"`
	PolicyURI       string   `json:"policy_uri,omitempty" store:"PolicyUri" self:"true" rule:"link"`
	TosURI          string   `json:"tos_uri,omitempty" store:"TosUri" self:"true" rule:"link"`
	Contacts        []string `json:"contacts,omitempty" store:"Contacts" self:"true"`
	SoftwareID      string   `json:"software_id,omitempty" store:"SoftwareId" self:"true" rule:"text"`
	SoftwareVersion string   `json:"software_version,omitempty" store:"SoftwareVersion" self:"true" rule:"text"`

	// Approved means that an administrator has approved the client. Without approval, users see a warning, and
	// skip_consent, introspection, token_exchange_* and claim rules have no effect. Nil keeps the
	// current value or derives it from Author.
	Approved *bool `json:"approved,omitempty" store:"-"`
	// Author is the caller that requests the change. It is not an API field.
	Author Author `json:"-" store:"-"`
	// SecretChange is what an administrator wants done with the client's secrets. It is never read back.
	SecretChange SecretChange `json:"-" store:"-"`
	// schemes lists the schemes without a dot that redirect URIs may have. allowSchemes sets it.
	schemes []string `json:"-" store:"-"`
}

// Registered is the response to creating or reading a client (RFC 7591 §3.2.1). It contains the secret only
// if this call generated it.
type Registered struct {
	Registration
	IssuedAt   int64  `json:"client_id_issued_at"` // seconds
	UpdatedAt  int64  `json:"updated_at"`          // seconds
	Generation uint64 `json:"generation"`          // the ETag, for conditional updates
	// SecretExpiresAt is the end of the current secret in Unix seconds, or 0 for none.
	SecretExpiresAt int64 `json:"client_secret_expires_at,omitempty"`
	// PreviousSecretValid is true while the secret from before the last rotation works too. Without
	// PreviousSecretExpiresAt, it does so until the next rotation.
	PreviousSecretValid     bool  `json:"previous_secret_valid,omitempty"`
	PreviousSecretExpiresAt int64 `json:"previous_secret_expires_at,omitempty"`
	// SelfRegistered is true if the client used dynamic registration (RFC 7591).
	SelfRegistered bool `json:"self_registered,omitempty"`
	// ByDocument is true if the client comes from the Client ID Metadata Document at its ID.
	ByDocument bool `json:"client_id_metadata_document,omitempty"`
	// ApprovedBy and ApprovedAt record who approved the client and when (Unix seconds).
	ApprovedBy string `json:"approved_by,omitempty"`
	ApprovedAt int64  `json:"approved_at,omitempty"`
	// SharedBy is the owning tenant if this is a copy of a shared client. Waiting lists the owner's additions
	// that this tenant has not accepted yet.
	SharedBy string   `json:"shared_by,omitempty"`
	Waiting  *Waiting `json:"waiting,omitempty"`
	// SoftwareStatement is the unmodified statement that the client registered with (RFC 7591 §3.2.1).
	SoftwareStatement string `json:"software_statement,omitempty"`
	// UnknownScopes lists the scopes of the client that it cannot get until the tenant registers them.
	UnknownScopes []string `json:"unknown_scopes,omitempty"`
	// Warnings describes settings that are allowed but risky.
	Warnings []string `json:"warnings,omitempty"`
	secret   string
}

// hiddenSecret replaces secrets in String output and logs.
const hiddenSecret = "[hidden]"

// String hides the secret.
func (r Registered) String() string { return "client " + r.ClientID + " " + hiddenSecret }

// Secret returns the newly generated client secret, or "" if there is none.
func (r *Registered) Secret() string { return r.secret }

// MarshalWithSecret encodes r as JSON. If r has a new secret, it adds client_secret and
// always has client_secret_expires_at.
func (r *Registered) MarshalWithSecret() ([]byte, error) {
	if r.secret == "" {
		return json.Marshal(r)
	}
	return json.Marshal(struct {
		*Registered
		Secret    string `json:"client_secret"`
		ExpiresAt int64  `json:"client_secret_expires_at"` // 0: never (RFC 7591 §3.2.1)
	}{r, r.secret, r.SecretExpiresAt})
}

// FromClient converts a stored client to its API form.
func FromClient(c *state.Client) *Registered {
	r := registrationFields.ToBody(c)
	r.Scope = strings.Join(c.GetScopes(), " ")
	r.GrantTypes = append([]string{}, r.GrantTypes...) // never null in JSON
	if len(c.GetJwks()) > 0 {
		r.JWKS = json.RawMessage(c.GetJwks())
	}

	switch {
	case c.GetIntrospectAny():
		r.Introspection = introspectAny
	case c.GetIntrospectAudience():
		r.Introspection = introspectAudience
	default:
		r.Introspection = introspectOwn
	}

	if c.GetSecretPostAllowed() {
		r.SecretPostAllowed = new(true)
	}
	if c.RefreshGrace != nil {
		r.RefreshGrace = new(Seconds(c.GetRefreshGrace()))
	}
	r.Approved = new(c.IsApproved())

	out := &Registered{
		Registration: r, IssuedAt: c.GetCreatedAt() / 1000, UpdatedAt: c.GetUpdatedAt() / 1000, Generation: c.GetGeneration(),
		SelfRegistered: c.GetSelfRegistered(), ByDocument: c.HasDocument(), SoftwareStatement: c.GetSoftwareStatement(),
		ApprovedBy: c.GetApproval().GetBy(), ApprovedAt: c.GetApproval().GetAt() / 1000, SharedBy: c.GetSharedBy(),
		SecretExpiresAt: SecretExpiry(c),
	}
	for _, w := range r.collectWarnings() {
		out.Warnings = append(out.Warnings, w.Detail)
	}
	return out
}

// Seconds is a duration encoded in JSON as a number of seconds. Decoding also accepts a string with digits or
// a Go duration.
type Seconds int64

// invalidSeconds marks input that is not a whole number of seconds. Validation rejects it later, when the
// field name is known.
const invalidSeconds Seconds = math.MinInt64

// UnmarshalJSON decodes seconds or a string such as "5m". Bad input is marked for validation to reject later.
func (s *Seconds) UnmarshalJSON(raw []byte) error {
	*s = invalidSeconds
	text := string(raw)
	if strings.HasPrefix(text, `"`) {
		if json.Unmarshal(raw, &text) != nil || len(text) > 64 {
			return nil
		}
		if d, err := time.ParseDuration(text); err == nil {
			if d%time.Second == 0 {
				*s = Seconds(d / time.Second)
			}
			return nil
		}
	}
	if n, err := strconv.ParseInt(text, 10, 64); err == nil {
		*s = Seconds(n)
	}
	return nil
}

func optionalSeconds(n int64) *Seconds {
	if n == 0 {
		return nil
	}
	if n == state.Never {
		n = NeverExpires
	}
	return new(Seconds(n))
}

// NeverExpires is the API value for an unlimited lifetime. Records store state.Never instead.
const NeverExpires = -1

func valueOf(s *Seconds) int64 {
	switch {
	case s == nil:
		return 0
	case *s == NeverExpires:
		return state.Never
	}
	return int64(*s)
}

// toClient validates r and converts it to a client record. Fields that r lacks come from the old record,
// which is nil for a new client. served lists the grant types that the server supports.
func (r *Registration) toClient(tenant string, old *state.Client, served []oauth.GrantType) (*state.Client, error) {
	d := r.withDefaults()
	if err := d.check(old, served); err != nil {
		return nil, err
	}
	scopes, err := oauth.SplitScope(d.Scope)
	if err != nil {
		return nil, metadataError("scope", "names of printable ASCII without quotes and backslashes, separated by single spaces, at most 256")
	}
	jwks, err := d.normalizeJWKS()
	if err != nil {
		return nil, err
	}

	c := &state.Client{}
	if old != nil {
		c = proto.CloneOf(old)
	}
	registrationFields.ToRecord(&d, c)
	if d.Enabled == nil { // only an update that says so enables a client
		c.Disabled = old.GetDisabled()
	}

	c.Tenant = tenant
	c.SecretPostAllowed = *d.SecretPostAllowed
	c.Jwks = jwks
	c.Scopes = scopes
	c.IntrospectAny = d.Introspection == introspectAny
	c.IntrospectAudience = d.Introspection == introspectAudience
	c.RefreshGrace = (*int64)(d.RefreshGrace)
	return c, nil
}

// withDefaults returns a copy of r with the defaults of RFC 7591 §2. The default grant is authorization_code,
// or client_credentials for a confidential client without redirect URIs.
func (r *Registration) withDefaults() Registration {
	d := *r
	d.defaultAuthMethod()
	if d.GrantTypes == nil && len(d.RedirectURIs) > 0 {
		d.GrantTypes = []string{string(oauth.GrantAuthorizationCode)}
	}
	if d.GrantTypes == nil && d.AuthMethod != string(oauth.AuthNone) {
		d.GrantTypes = []string{string(oauth.GrantClientCredentials)}
	}
	if d.ResponseTypes == nil && slices.Contains(d.GrantTypes, string(oauth.GrantAuthorizationCode)) {
		d.ResponseTypes = []string{responseCode}
	}
	d.RedirectURIs = trimAnyPort(d.RedirectURIs)
	d.PostLogoutRedirectURIs = trimAnyPort(d.PostLogoutRedirectURIs)
	d.IDTokenEncryptedEnc = defaultEnc(d.IDTokenEncryptedAlg, d.IDTokenEncryptedEnc)
	d.AccessTokenEncryptedEnc = defaultEnc(d.AccessTokenEncryptedAlg, d.AccessTokenEncryptedEnc)
	d.UserinfoEncryptedEnc = defaultEnc(d.UserinfoEncryptedAlg, d.UserinfoEncryptedEnc)
	d.RequirePKCE = d.RequirePKCE || d.AuthMethod == string(oauth.AuthNone)
	return d
}
