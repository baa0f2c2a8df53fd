package tokens

import (
	"cmp"
	"context"
	"crypto/sha256"
	"crypto/sha3"
	"crypto/sha512"
	"encoding/base64"
	"encoding/json"
	"strconv"

	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/internal/oauth"
	"github.com/keyraft/keyraft/internal/verify"
)

// DefaultIDTokenLifetime is the lifetime of an ID token in seconds, unless the client or the tenant sets one.
const DefaultIDTokenLifetime = 3600

// Claim is one token claim, with its value encoded as JSON.
type Claim struct {
	Name string
	JSON []byte
}

// IDClaims holds the claims of an ID token (OpenID Connect Core §2). Empty fields are omitted.
type IDClaims struct {
	Tenant, Subject, ClientID string
	IssuedAt, Expires         int64 // seconds
	AuthTime                  int64 // seconds
	Nonce, ACR                string
	AMR                       []string
	SessionID                 string // sid
	AccessToken, Code         string // hashed into at_hash and c_hash (§3.1.3.6, §3.3.2.11)
	State                     string // hashed into s_hash (FAPI 1.0 Part 2 §5.2.2.1)
	Alg                       string // "" is state.DefaultOpenIDAlg
	ID                        string // jti, from SealLogin
	Extra                     []Claim
}

// IDTokenGrant describes the grant that an ID token came with. An exchange of the ID token cannot exceed it.
type IDTokenGrant struct {
	Grant     string   `json:"g"`           // a revocation of this grant also blocks the exchange
	Scope     string   `json:"s"`           // what an exchange may ask for
	Resources []string `json:"r,omitempty"` // empty if the grant named none
	JKT       string   `json:"k,omitempty"` // thumbprint of the DPoP key that the grant is bound to
	X5T       string   `json:"c,omitempty"` // thumbprint of the certificate that it is bound to
	Expires   int64    `json:"x"`           // exp of the ID token, so that the jti alone can be revoked for long enough
	// Session is set only if the token has no sid claim.
	Session string `json:"i,omitempty"`
	// DerivedFrom is the origin of the access token that came with it.
	DerivedFrom []string `json:"d,omitempty"`
	// SkippedConsent is that of the grant's state.Authorization.
	SkippedConsent bool `json:"n,omitempty"`
}

// sealedLogin holds what Keyraft needs when an ID token comes back. The values are encrypted into the
// token's jti, so that applications see only standard claims.
type sealedLogin struct {
	IDTokenGrant

	Epoch uint64 `json:"e"` // Epoch and Head tell which revocations came after the token
	Head  uint64 `json:"h"`
}

func loginLabel(tenant string) string { return "ID token\x00" + tenant }

// SealLogin encrypts grant into a unique jti for an ID token. sealer must use the cluster key KeyCode.
func SealLogin(sealer *Sealer, v *state.View, tenant string, grant IDTokenGrant) (string, error) {
	plain, err := json.Marshal(sealedLogin{IDTokenGrant: grant, Epoch: v.Epoch(), Head: v.Head()})
	if err != nil {
		return "", err
	}
	return sealer.Seal(v, loginLabel(tenant), plain)
}

// openLogin decrypts the jti of one of the tenant's ID tokens. It returns nil for any other jti, and if the key
// is gone, as after an emergency rotation.
func (i *Introspector) openLogin(v *state.View, tenant, jti string) (*sealedLogin, error) {
	plain, err := NewSealer(i.cfg.Shared, KeyCode).Open(v, loginLabel(tenant), jti)
	var login sealedLogin
	if err != nil || json.Unmarshal(plain, &login) != nil {
		return nil, err
	}
	return &login, nil
}

// grantOfIDToken returns the ID under which the ID token with this jti is revoked. The jti itself is too long for
// derived_from. It counts as a grant, because only then does its end reach the tenants that took its ID-JAGs.
func grantOfIDToken(jti string) string {
	sum := sha256.Sum256([]byte(jti))
	return base64.RawURLEncoding.EncodeToString(sum[:16])
}

// AppendIDToken appends a signed ID token to dst.
func (m *Minter) AppendIDToken(ctx context.Context, dst []byte, v *state.View, c *IDClaims) ([]byte, error) {
	set, err := m.keys.keySetOf(v, c.Tenant)
	if err != nil {
		return dst, err
	}
	alg := cmp.Or(c.Alg, state.DefaultOpenIDAlg)
	buf := m.pool.Get().(*[]byte)
	defer m.pool.Put(buf)
	b := c.AppendPayload((*buf)[:0], set.issuerFor(v, c.Tenant))
	defer clear(b) // it holds the user's claims
	*buf = b
	return m.appendSigned(ctx, dst, set, c.Tenant, alg, idTokenType, b)
}

// AppendPayload appends the ID token's claims as a JSON object.
func (c *IDClaims) AppendPayload(dst []byte, issuer string) []byte {
	alg := cmp.Or(c.Alg, state.DefaultOpenIDAlg)
	b := appendString(append(dst, `{"iss":`...), issuer)
	b = appendString(append(b, `,"sub":`...), c.Subject)
	b = appendString(append(b, `,"aud":`...), c.ClientID)
	b = strconv.AppendInt(append(b, `,"exp":`...), c.Expires, 10)
	b = strconv.AppendInt(append(b, `,"iat":`...), c.IssuedAt, 10)
	if c.AuthTime != 0 {
		b = strconv.AppendInt(append(b, `,"auth_time":`...), c.AuthTime, 10)
	}
	for _, t := range [...][2]string{
		{"nonce", c.Nonce}, {"acr", c.ACR}, {"sid", c.SessionID}, {"at_hash", halfHash(alg, c.AccessToken)}, {"c_hash", halfHash(alg, c.Code)},
		{"s_hash", halfHash(alg, c.State)}, {"jti", c.ID},
	} {
		if t[1] != "" {
			b = appendString(append(append(append(b, `,"`...), t[0]...), `":`...), t[1])
		}
	}
	b = appendList(b, "amr", c.AMR)
	return append(appendClaims(b, c.Extra), '}')
}

// halfHash returns the left half of the value's hash in base64url, as used in at_hash. alg selects the hash
// function.
func halfHash(alg, value string) string {
	if value == "" {
		return ""
	}
	if alg == verify.EdDSA { // Ed25519 hashes with SHA-512
		sum := sha512.Sum512([]byte(value))
		return base64.RawURLEncoding.EncodeToString(sum[:32])
	}
	if state.IsPostQuantum(alg) { // no standard names a hash; oidc-provider and oauth4webapi take 64 bytes of SHAKE256
		return base64.RawURLEncoding.EncodeToString(sha3.SumSHAKE256([]byte(value), 32))
	}
	sum := sha256.Sum256([]byte(value))
	return base64.RawURLEncoding.EncodeToString(sum[:16])
}

// AppendSigned signs the JSON payload with the tenant's key and appends the JWS to dst. typ states the
// token's purpose, to prevent confusion with other tokens (RFC 8725 §3.11).
func (m *Minter) AppendSigned(ctx context.Context, dst []byte, v *state.View, tenant, alg, typ string, payload []byte) ([]byte, error) {
	set, err := m.keys.keySetOf(v, tenant)
	if err != nil {
		return dst, err
	}
	return m.appendSigned(ctx, dst, set, tenant, alg, typ, payload)
}

func (m *Minter) appendSigned(ctx context.Context, dst []byte, set *keySet, tenant, alg, typ string, payload []byte) ([]byte, error) {
	key, err := m.keys.ensureSigner(ctx, set, tenant, alg)
	if err != nil {
		return dst, err
	}
	start := len(dst)
	if typ == oauth.TypJWT {
		dst = append(dst, key.plain...)
	} else {
		header := appendString(append(appendString([]byte(`{"typ":`), typ), `,"alg":"`+alg+`","kid":`...), key.id)
		dst = append(base64.RawURLEncoding.AppendEncode(dst, append(header, '}')), '.')
	}
	dst = base64.RawURLEncoding.AppendEncode(dst, payload)
	end := len(dst)
	return key.appendSignature(ctx, m.keys.rsaQueue, append(dst, '.'), start, end)
}

// ChooseAlg returns the algorithm that now signs one kind of the client's JWTs, or "" for unsigned userinfo. It does
// not allocate once the tenant's keys are cached.
func (m *Minter) ChooseAlg(v *state.View, c *state.Client, use state.KeyUse) (string, error) {
	set, err := m.keys.keySetOf(v, c.GetTenant())
	if err != nil {
		return "", err
	}
	t := v.Tenant(c.GetTenant())
	return c.ChooseAlg(use).InForce(t, set.statesOf(t)), nil
}

// AppendSignedFor is AppendSigned with the algorithm that ChooseAlg returns.
func (m *Minter) AppendSignedFor(
	ctx context.Context, dst []byte, v *state.View, c *state.Client, use state.KeyUse, typ string, payload []byte,
) ([]byte, error) {
	alg, err := m.ChooseAlg(v, c, use)
	if err != nil {
		return dst, err
	}
	return m.AppendSigned(ctx, dst, v, c.GetTenant(), alg, typ, payload)
}

// EnsureSigner returns an error unless this node can sign with alg ("" means state.DefaultOpenIDAlg) for the
// tenant. It creates a missing key.
func (m *Minter) EnsureSigner(ctx context.Context, v *state.View, tenant, alg string) error {
	set, err := m.keys.keySetOf(v, tenant)
	if err != nil {
		return err
	}
	alg = cmp.Or(alg, state.DefaultOpenIDAlg)
	key, err := m.keys.ensureSigner(ctx, set, tenant, alg)
	if err != nil {
		return err
	}
	return key.checkAvailable()
}

// appendList writes ,"name":[…] unless the list is empty.
func appendList(dst []byte, name string, list []string) []byte {
	for i, item := range list {
		if i == 0 {
			dst = append(append(append(dst, `,"`...), name...), `":[`...)
		} else {
			dst = append(dst, ',')
		}
		dst = appendString(dst, item)
	}
	if len(list) > 0 {
		dst = append(dst, ']')
	}
	return dst
}

// AppendObject appends the claims as a JSON object, or nothing if there are none.
func AppendObject(dst []byte, members []Claim) []byte {
	if len(members) == 0 {
		return dst
	}
	start := len(dst)
	dst = append(appendClaims(dst, members), '}')
	dst[start] = '{' // in place of the first comma
	return dst
}

// appendClaims appends ,"name":value for each claim.
func appendClaims(dst []byte, members []Claim) []byte {
	for i := range members {
		dst = append(appendString(append(dst, ','), members[i].Name), ':')
		dst = append(dst, members[i].JSON...)
	}
	return dst
}
