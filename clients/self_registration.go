package clients

import (
	"cmp"
	"context"
	"crypto/subtle"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/internal/crypto/seal"
	"github.com/keyraft/keyraft/internal/oauth"
)

const (
	initialPrefix      = "kri_" // initial access tokens; the id and a dot follow
	registrationPrefix = "krr_" // registration access tokens

	defaultMaxSelfRegistered = 1000 // clients per tenant
	defaultMaxPerAddress     = 100  // registrations per address, node and addressWindow
	addressWindow            = time.Hour
	defaultUnused            = 30 * 24 * time.Hour // lifetime of an unused client from open registration

	// MaxInitialLife and MaxInitialUses limit the lifetime and number of uses of an initial access token.
	MaxInitialLife = 365 * 24 * time.Hour
	MaxInitialUses = 1_000_000
)

// UnusedLifetime returns for how many seconds a tenant keeps an idle client that anybody could have registered.
func UnusedLifetime(t *state.Tenant) int64 {
	return cmp.Or(t.GetSettings().GetRegistration().GetUnusedLifetime(), int64(defaultUnused/time.Second))
}

// SelfRegistered is the response to a dynamic client registration or update (RFC 7591 §3.2.1, RFC 7592 §3).
type SelfRegistered struct {
	*Registered
	// Token is the registration access token, either new or as presented.
	Token string
}

// String hides the tokens.
func (s SelfRegistered) String() string { return s.Registered.String() }

// Marshal encodes the response as JSON, including secrets. uri is the registration_client_uri.
func (s *SelfRegistered) Marshal(uri string) ([]byte, error) {
	type answer struct {
		*Registered
		Secret    string `json:"client_secret,omitempty"`
		ExpiresAt *int64 `json:"client_secret_expires_at,omitempty"` // 0: never
		Token     string `json:"registration_access_token"`
		URI       string `json:"registration_client_uri"`
	}
	a := answer{Registered: s.Registered, Secret: s.secret, Token: s.Token, URI: uri}
	if s.secret != "" || s.SecretExpiresAt != 0 {
		a.ExpiresAt = &s.SecretExpiresAt
	}
	return json.Marshal(a)
}

// ErrFull means that the tenant has reached its limit of self-registered clients.
var ErrFull = errors.New("the tenant has reached its limit of self-registered clients; delete some, or raise the tenant's registration.max_clients")

// ErrTooMany means that an address or a client has reached the tenant's registration rate limit.
var ErrTooMany = errors.New("too many registrations from this address, or updates by this client; wait an hour, or raise the tenant's registration.max_per_address")

// errToken is the single error for an initial access token that is unknown, used up, expired or from another
// tenant.
var errToken = oauth.InvalidToken.With("the initial access token is invalid or expired; ask the operator for a new one")

// errClosed is the error for a registration without a token where one is required.
var errClosed = oauth.InvalidToken.With("registration is closed to clients without an initial access token; ask the operator for a token or a client ID, or to make the registration policy open")

// errRegistration rejects a registration access token without revealing why. The token may be invalid or
// belong to another client, or the client may be deleted or disabled.
var errRegistration = oauth.InvalidToken.With("the registration access token is not valid for this client; ask the operator")

// Register performs dynamic client registration with an initial access token and JSON metadata fields. v must
// be up to date. Errors: *validation.FieldError, invalid_token, ErrFull, software statement and Raft errors.
func (r *Registry) Register(
	ctx context.Context, v *state.View, tenant, initial string, members map[string]json.RawMessage,
) (*SelfRegistered, error) {
	row, err := r.authorizeRegistration(v, tenant, initial)
	if err != nil {
		return nil, err
	}

	m, err := r.newGenerator(ctx, v)
	if err != nil {
		return nil, err
	}
	c, err := r.selfClient(ctx, v, tenant, m.id(), nil, members)
	if err != nil {
		return nil, err
	}

	c.SelfRegistered = true
	secret := ""
	if hasSecret(c.GetAuthMethod()) {
		if secret, err = r.newSecret(v, m, c); err != nil {
			return nil, err
		}
	}
	token := m.registrationToken(c)

	t := v.Tenant(tenant)
	policy := t.GetSettings().GetRegistration()
	limit := cmp.Or(policy.GetMaxClients(), defaultMaxSelfRegistered)
	if row == nil { // open registration, without an initial access token
		c.UnusedUntil = r.cfg.Now().Unix() + UnusedLifetime(t)
	}
	var hash [32]byte // all zeros for open registration
	copy(hash[:], row.GetHash())

	result, err := r.cfg.Propose(ctx, &command.RegisterClient{Token: row.GetId(), Hash: hash[:], Client: c, Limit: limit})
	if err != nil {
		return nil, fmt.Errorf("register a client: %w", err)
	}
	switch result.Reject {
	case command.Accepted:
	case command.AlreadyUsed, command.AlreadyExpired, command.Disabled:
		return nil, errToken.Becausef("the initial access token cannot be used: %s", result.Reject)
	case command.NotReady:
		return nil, ErrFull
	default:
		return nil, fmt.Errorf("register a client: %w", result.Reject)
	}

	defer r.cfg.Stored(ctx, c)
	return r.ownResponse(ctx, c, secret, token)
}

// AdmitRegistration checks the initial access token and the per-address rate limit before a dynamic client
// registration. Register checks the token again. Errors: invalid_token, ErrTooMany.
func (r *Registry) AdmitRegistration(v *state.View, tenant, initial, address string) error {
	if _, err := r.authorizeRegistration(v, tenant, initial); err != nil {
		return err
	}
	return r.countWrite(v, tenant, address)
}

// countWrite returns ErrTooMany once a source has used up the tenant's max_per_address.
func (r *Registry) countWrite(v *state.View, tenant, source string) error {
	t := v.Tenant(tenant)
	limit := cmp.Or(int(t.GetSettings().GetRegistration().GetMaxPerAddress()), defaultMaxPerAddress)
	if r.perAddress.Add(r.cfg.Now(), tenant, source) > limit {
		return ErrTooMany
	}
	return nil
}

// authorizeRegistration verifies the initial access token and returns its record. If registration is open and
// no token was sent, it succeeds with a nil record.
func (r *Registry) authorizeRegistration(v *state.View, tenant, initial string) (*state.InitialAccessToken, error) {
	if initial != "" {
		return r.initialToken(v, tenant, initial)
	}
	if t := v.Tenant(tenant); !t.GetSettings().GetRegistration().GetOpen() || t.GetDisabled() {
		return nil, errClosed
	}
	return nil, nil
}

// registrationToken generates a registration access token and stores its hash in c.
func (m generator) registrationToken(c *state.Client) string {
	b := m.bytes("registration access token")
	token := registrationPrefix + base64.RawURLEncoding.EncodeToString(b[:])
	hash := seal.Hash(m.hash, []byte(token))
	c.RegistrationToken = hash[:]
	c.RegistrationTokenKey = m.version
	return token
}

// clientByToken verifies a registration access token and returns the client. To hide the cause, all
// rejections return the same error and take equally long.
func (r *Registry) clientByToken(v *state.View, tenant, id, token string) (*state.Client, error) {
	if len(token) > maxSecret || len(id) > maxID {
		return nil, errRegistration
	}
	key, version, err := r.cfg.Keys.Newest(v)
	if err != nil {
		return nil, err
	}
	c := v.Client(tenant, id)
	stored := make([]byte, 32)
	if c != nil && len(c.GetRegistrationToken()) == len(stored) {
		stored = c.GetRegistrationToken()
		if c.GetRegistrationTokenKey() != version {
			if key, err = r.cfg.Keys.Version(v, c.GetRegistrationTokenKey()); err != nil {
				return nil, err
			}
		}
	}
	hash := seal.Hash(key, []byte(token))
	t := v.Tenant(tenant)
	if subtle.ConstantTimeCompare(hash[:], stored) != 1 || c.GetDisabled() || t.GetDisabled() {
		return nil, errRegistration.Because(oauth.Fixed(cmp.Or(FindObstacle(t, c), "wrong registration access token")))
	}
	return c, nil
}

// ReadOwn returns the registration of the client that presents its registration access token (RFC 7592 §2.1).
// v must be linearizable.
func (r *Registry) ReadOwn(v *state.View, tenant, id, token string) (*SelfRegistered, error) {
	c, err := r.clientByToken(v, tenant, id, token)
	if err != nil {
		return nil, err
	}
	return &SelfRegistered{redactApproval(c), token}, nil
}

// UpdateOwn lets a client replace its own registration (RFC 7592 §2.2). It returns a new registration access
// token and invalidates the presented token.
func (r *Registry) UpdateOwn(
	ctx context.Context, v *state.View, tenant, id, token string, members map[string]json.RawMessage,
) (*SelfRegistered, error) {
	old, err := r.clientByToken(v, tenant, id, token)
	if err != nil {
		return nil, err
	}
	if err := r.checkUpdate(v, old, members); err != nil {
		return nil, err
	}

	c, err := r.selfClient(ctx, v, tenant, id, old, members)
	if err != nil {
		return nil, err
	}
	m, err := r.newGenerator(ctx, v)
	if err != nil {
		return nil, err
	}
	secret, err := r.changeSecrets(v, m, c, SecretChange{})
	if err != nil {
		return nil, err
	}
	if SecretExpiry(c) != SecretExpiry(old) { // even a method without a secret is a way to a new one
		return nil, fieldErrorf("token_endpoint_auth_method", "the client's secret has an expiry, which this change would remove; keep the method, or ask the operator")
	}

	// A client that never stops writing would make every change by an administrator conflict.
	if err := r.countWrite(v, tenant, "client "+id); err != nil {
		return nil, err
	}

	next := m.registrationToken(c)
	if err := r.cfg.Propose.Commit(ctx, &command.PutClient{Client: c, Expect: old.GetGeneration()}); err != nil {
		return nil, fmt.Errorf("store client %q: %w", id, err)
	}
	defer r.cfg.Stored(ctx, c)
	return r.ownResponse(ctx, c, secret, next)
}

// checkUpdate validates the non-metadata fields of an update request (RFC 7592 §2.2).
func (r *Registry) checkUpdate(v *state.View, old *state.Client, members map[string]json.RawMessage) error {
	for _, name := range []string{"registration_access_token", "registration_client_uri", "client_secret_expires_at", "client_id_issued_at"} {
		if _, ok := members[name]; ok {
			return fieldErrorf(name, "it can't be changed; leave it out (RFC 7592 §2.2)")
		}
	}
	if id, ok := jsonString(members["client_id"]); !ok || id != old.GetId() {
		return fieldErrorf("client_id", "required, and must match the client being updated")
	}
	if raw, given := members["client_secret"]; given {
		secret, ok := jsonString(raw)
		if ok {
			var err error
			if ok, err = r.cfg.Keys.check(v, old, secret, max(r.cfg.Now().UnixMilli(), v.Clock())); err != nil {
				return err
			}
		}
		if !ok {
			return fieldErrorf("client_secret", "does not match the client's secret; a client can't choose its secret, so leave it out")
		}
	}
	return nil
}

// DeleteOwn lets a client delete itself, which revokes its tokens (RFC 7592 §2.3).
func (r *Registry) DeleteOwn(ctx context.Context, v *state.View, tenant, id, token string) error {
	c, err := r.clientByToken(v, tenant, id, token)
	if err != nil {
		return err
	}
	_, err = r.Delete(ctx, tenant, id, c.GetGeneration())
	return err
}

// ownResponse builds the response to a dynamic client registration or update from the stored record of c.
// secret and token are the client secret and the registration access token to include.
func (r *Registry) ownResponse(ctx context.Context, c *state.Client, secret, token string) (*SelfRegistered, error) {
	v, err := r.cfg.View(ctx, state.Stale) // the proposal was applied on this node
	if err != nil {
		return nil, fmt.Errorf("read client %q back: %w", c.GetId(), err)
	}
	stored := v.Client(c.GetTenant(), c.GetId())
	if stored == nil {
		return nil, fmt.Errorf("client %q was deleted meanwhile: %w", c.GetId(), command.NotFound)
	}
	out := redactApproval(stored)
	out.secret = secret
	return &SelfRegistered{out, token}, nil
}

// redactApproval returns a client's registration without who approved it and when, for the client itself to
// read.
func redactApproval(c *state.Client) *Registered {
	r := FromClient(c)
	r.ApprovedBy = ""
	r.ApprovedAt = 0
	return r
}

func jsonString(raw json.RawMessage) (s string, ok bool) {
	return s, len(raw) > 0 && raw[0] == '"' && json.Unmarshal(raw, &s) == nil
}

// selfClient builds a client record from members, the metadata of a dynamic client registration request. old
// is the client being updated, or nil; settings that only an administrator may change are copied from it. The
// tenant's registration policy limits the result.
func (r *Registry) selfClient(
	ctx context.Context, v *state.View, tenant, id string, old *state.Client, members map[string]json.RawMessage,
) (*state.Client, error) {
	t := v.Tenant(tenant)
	if t == nil {
		return nil, errToken.Because("unknown tenant")
	}
	statement, members, err := r.applyStatement(ctx, v, t, old, members)
	if err != nil {
		return nil, err
	}
	return r.buildSelfClient(ctx, v, t, id, old, statement, members)
}

// buildSelfClient is selfClient for members to which the software statement, if any, was already applied.
func (r *Registry) buildSelfClient(
	ctx context.Context, v *state.View, t *state.Tenant, id string, old *state.Client, statement string, members map[string]json.RawMessage,
) (*state.Client, error) {
	tenant := t.GetId()
	merged := map[string]json.RawMessage{}
	if old != nil {
		kept, err := json.Marshal(FromClient(old).Registration)
		if err != nil {
			return nil, err
		}
		if err := json.Unmarshal(kept, &merged); err != nil {
			return nil, err
		}
	}

	for _, name := range selfRegistrableFields() {
		delete(merged, name)
		if raw, ok := members[name]; ok && string(raw) != "null" {
			merged[name] = raw
		}
	}

	policy := t.GetSettings().GetRegistration()
	// A scope can become assigned_only after the policy has listed it.
	needsAssignment := func(name string) bool { return isAssignedOnly(v, tenant, name) }
	scopes := slices.DeleteFunc(append(openIDScopes(), policy.GetScopes()...), needsAssignment)
	reg, err := RegistrationOf(merged)
	if err != nil {
		return nil, err
	}
	if _, ok := merged["scope"]; !ok || asksOnlyForMCPScopes(v, tenant, reg.Scope, scopes, old) {
		reg.Scope = strings.Join(scopes, " ")
	}
	if err := reg.applyRegistrationPolicy(old, policy, scopes); err != nil {
		return nil, err
	}

	reg.allowSchemes(v, tenant, nil)
	reg.dropUnusableRedirects()
	reg.ClientID = id
	if reg.AuthMethod == string(oauth.AuthWorkloadJWT) && old.GetAuthMethod() != reg.AuthMethod {
		return nil, fieldErrorf("token_endpoint_auth_method", "one of %s is needed", strings.Join(AuthMethods(), ", "))
	}
	reg.DropInapplicable()

	c, err := reg.toClient(tenant, old, r.cfg.Grants)
	if err != nil {
		return nil, err
	}
	c.SectorApart = c.GetSectorApart() || choosesSector(old, c)
	if err := checkAllowedAlgs(t, c, old); err != nil {
		return nil, err
	}
	if err := r.checkOutboundURLs(c, old); err != nil {
		return nil, err
	}

	c.SoftwareStatement = statement
	c.Approval = inheritApproval(old, c)
	c.WasGivenReading = old.GetWasGivenReading()
	c.WasGivenRevoking = old.GetWasGivenRevoking()
	return c, r.verifySector(ctx, c, old)
}

// RegistrationOf decodes a registration field by field, so that its *validation.FieldError can name the invalid field.
func RegistrationOf(members map[string]json.RawMessage) (*Registration, error) {
	reg := new(Registration)
	for name, raw := range members {
		member, err := json.Marshal(map[string]json.RawMessage{name: raw})
		if err != nil || json.Unmarshal(member, reg) != nil {
			return nil, fieldErrorf(name, "the value has the wrong type for this field")
		}
	}
	return reg, nil
}

// openIDScopes returns the standard OpenID Connect scopes, which any client may register because they need
// only user consent.
func openIDScopes() []string {
	return []string{"openid", "profile", "email", "address", "phone", "offline_access"}
}

// applyRegistrationPolicy removes the grant types and scopes that the tenant's policy does not allow, and the
// response types that depend on them. Values that the client already has (old) stay allowed. The response
// tells the client what was registered (RFC 7591 §2, §3.2.1). If nothing usable is left, the error is a
// *validation.FieldError.
func (r *Registration) applyRegistrationPolicy(old *state.Client, policy *state.RegistrationPolicy, scopes []string) error {
	grants := policy.GetGrantTypes()
	if len(grants) == 0 {
		grants = []string{string(oauth.GrantAuthorizationCode), string(oauth.GrantRefreshToken)}
	}
	asked := r.withDefaults().GrantTypes
	kept, dropped := splitAllowed(asked, grants, old.GetGrantTypes())
	if len(dropped) > 0 {
		if !slices.ContainsFunc(kept, givesFirstToken) {
			if r.GrantTypes != nil {
				return fieldErrorf("grant_types", "%.64q is not allowed for self-registered clients; ask the operator to add it to grant_types of the registration policy", dropped[0])
			}
			return fieldErrorf("grant_types", "%.64q is not allowed for self-registered clients; send redirect_uris to use authorization_code, or ask the operator", dropped[0])
		}
		r.GrantTypes = kept
	}
	r.dropUnusableResponses(kept, len(dropped) > 0)

	names, err := oauth.SplitScope(r.Scope)
	if err != nil {
		return nil // toClient reports a malformed scope
	}
	kept, dropped = splitAllowed(names, scopes, old.GetScopes())
	for _, s := range dropped {
		// A client without scopes could request all standard scopes. A client that asks for Keyraft's own
		// APIs cannot work without them.
		if len(kept) == 0 || strings.HasPrefix(s, "keyraft:") {
			return fieldErrorf("scope", "%.64q is not allowed for self-registered clients; ask the operator", s)
		}
		r.Scope = strings.Join(kept, " ")
	}
	return nil
}

func givesFirstToken(grant string) bool { return grant != string(oauth.GrantRefreshToken) }

// dropUnusableResponses removes the response types that do not work with the client's grants (RFC 7591 §2.1).
// narrowed tells that the policy has removed a grant type.
func (r *Registration) dropUnusableResponses(grants []string, narrowed bool) {
	lacks := func(g oauth.GrantType) bool { return !slices.Contains(grants, string(g)) }
	var kept []string // if it stays nil, the default follows from the grant types
	for _, name := range r.ResponseTypes {
		if needed, ok := responseTypes()[name]; ok && !slices.ContainsFunc(needed, lacks) {
			kept = append(kept, name)
		}
	}
	otherWay := r.GrantTypes != nil && slices.ContainsFunc(grants, givesFirstToken)
	needsNone := otherWay && lacks(oauth.GrantAuthorizationCode) && lacks(oauth.GrantImplicit)
	if len(kept) > 0 || needsNone || narrowed {
		r.ResponseTypes = kept
	}
}

// splitAllowed filters the grant types or scopes that a client asks for. It keeps a value if it is in
// `allowed` or in previous, the values that the client already has. It drops all others.
func splitAllowed(asked, allowed, previous []string) (kept, dropped []string) {
	for _, value := range asked {
		if slices.Contains(allowed, value) || slices.Contains(previous, value) {
			kept = append(kept, value)
		} else {
			dropped = append(dropped, value)
		}
	}
	return kept, dropped
}
