package tokens

import (
	"context"
	"crypto/rand"
	"encoding/base64"
	"errors"
	"strconv"
	"sync"
	"sync/atomic"

	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/internal/oauth"
	"github.com/keyraft/keyraft/internal/verify"
)

// Claims holds the claims of an access token to be minted.
type Claims struct {
	Tenant, Subject, ClientID, Scope string
	Audience                         []string // at least one
	Grant                            string   // gid; "": the token's own id
	Application                      string   // app; "" leaves it out
	Root                             string   // root of a delegation tree; "" leaves it out
	RootClient                       string   // client of the root token; "" leaves it out
	DerivedFrom                      []string // see verify.Claims.DerivedFrom
	IssuedAt, Expires                int64    // seconds
	Alg                              string   // "" is state.DefaultAlg
	PlainTyp                         bool     // the header's typ is JWT instead of at+jwt

	JKT, X5T     string // cnf thumbprints of a bound token (RFC 9449 §6.1, RFC 8705 §3.1)
	Act, Details []byte // JSON (RFC 8693 §4.1, RFC 9396 §9.1)
	AuthTime     int64  // seconds; see RFC 9068 §2.2.1, also for ACR and AMR
	ACR          string
	AMR          []string
	Userinfo     []string // claims that userinfo returns in addition to those of the scope
	Extra        []Claim
	WSO2         bool // add WSO2's extra claims
	Outage       bool // the node is in outage mode

	IssuedID *string // if set, it receives the jti of the new token
}

// userinfoClaims is a private claim. It lists the claims that the client requested with the claims parameter
// and may get from userinfo (OpenID Connect Core §5.5).
const userinfoClaims = "userinfo_claims"

// outageClaim marks a token that was issued from state which no leader had confirmed.
const outageClaim = `,"outage":true`

// Minter builds and signs JWTs, such as access tokens and ID tokens.
type Minter struct {
	keys   *SigningKeys
	prefix string // node id and boot nonce
	next   atomic.Uint64
	pool   *sync.Pool // *[]byte: payloads
}

// NewMinter returns the JWT issuer for a node. Its token IDs consist of the node ID, a random startup nonce
// and a counter, so they are unique without coordination between nodes.
func NewMinter(keys *SigningKeys, node string) (*Minter, error) {
	if node == "" {
		return nil, errors.New("tokens: the minter needs the node's id, or two nodes could issue the same token id")
	}
	var nonce [9]byte
	rand.Read(nonce[:]) // never fails: crypto/rand ends the process instead
	m := &Minter{keys: keys, prefix: node + "." + base64.RawURLEncoding.EncodeToString(nonce[:]) + "."}
	m.pool = &sync.Pool{New: func() any { buf := make([]byte, 0, 1024); return &buf }}
	return m, nil
}

// NextID returns a new token id.
func (m *Minter) NextID() string {
	var buf [96]byte // node id, startup nonce and counter
	return string(m.appendID(buf[:0], m.next.Add(1)))
}

func (m *Minter) appendID(dst []byte, n uint64) []byte {
	return strconv.AppendUint(append(dst, m.prefix...), n, 36)
}

// AppendJWT appends a signed access token (RFC 9068) to dst. v must be the state on which the request was
// authorized, so that all later revocations apply to the token. ctx limits the wait for an RSA signature.
// Only the signature allocates.
func (m *Minter) AppendJWT(ctx context.Context, dst []byte, v *state.View, c *Claims) ([]byte, error) {
	set, err := m.keys.keySetOf(v, c.Tenant)
	if err != nil {
		return dst, err
	}
	alg := c.Alg
	if alg == "" {
		alg = state.DefaultAlg
	}
	key, err := m.keys.ensureSigner(ctx, set, c.Tenant, alg)
	if err != nil {
		return dst, err
	}

	start := len(dst)
	dst = m.appendUnsigned(dst, set.issuerFor(v, c.Tenant), v, key, c)
	end := len(dst)
	dst = append(dst, '.')
	// Sign the text before the dot and append the signature after it.
	dst, err = key.appendSignature(ctx, m.keys.rsaQueue, dst, start, end)
	if err != nil {
		return dst, err
	}
	if len(dst)-start > verify.MaxSize { // such a token could be neither verified nor revoked
		return dst[:start], errTooLong
	}

	m.keys.issued.add(key, dst[start:])
	return dst, nil
}

var errTooLong = oauth.InvalidRequest.Withf("the access token would be longer than %d bytes, which verifiers reject; ask for fewer resources, authorization_details or claims", verify.MaxSize)

func (m *Minter) appendUnsigned(dst []byte, issuer string, v *state.View, key *signer, c *Claims) []byte {
	buf := m.pool.Get().(*[]byte)
	payload := m.appendPayload((*buf)[:0], issuer, v, c)
	header := key.header
	if c.PlainTyp {
		header = key.plain
	}
	dst = base64.RawURLEncoding.AppendEncode(append(dst, header...), payload)
	*buf = payload
	m.pool.Put(buf)
	return dst
}

// appendPayload appends an access token's JSON payload: the claims of RFC 9068 §2.2 and Keyraft's own.
func (m *Minter) appendPayload(dst []byte, issuer string, v *state.View, c *Claims) []byte {
	n := m.next.Add(1)
	if c.IssuedID != nil {
		*c.IssuedID = string(m.appendID(nil, n))
	}
	return m.appendStamped(dst, issuer, stamp{n, v.Epoch(), v.Head()}, c)
}

// stamp holds the counter in a token's ID, and the position in the event log at which the token was granted.
type stamp struct{ number, epoch, head uint64 }

func (m *Minter) appendStamped(dst []byte, issuer string, s stamp, c *Claims) []byte {
	dst = appendString(append(dst, `{"iss":`...), issuer)
	dst = appendString(append(dst, `,"sub":`...), c.Subject)
	dst = appendAudience(append(dst, `,"aud":`...), c.Audience)
	dst = appendString(append(dst, `,"client_id":`...), c.ClientID)
	dst = strconv.AppendInt(append(dst, `,"exp":`...), c.Expires, 10)
	dst = strconv.AppendInt(append(dst, `,"iat":`...), c.IssuedAt, 10)
	dst = m.appendIDString(append(dst, `,"jti":`...), s.number)
	if c.Scope != "" {
		dst = appendString(append(dst, `,"scope":`...), c.Scope)
	}

	dst = appendEvent(append(dst, `,"ev":"`...), s.epoch, s.head)
	dst = append(dst, `","gid":`...)
	if c.Grant != "" {
		dst = appendString(dst, c.Grant)
	} else {
		dst = m.appendIDString(dst, s.number)
	}

	if c.PlainTyp { // ID tokens have the same header, so a claim must state the kind (RFC 8725 §3.12)
		dst = append(dst, `,"token_use":"access"`...)
	}
	if c.Outage {
		dst = append(dst, outageClaim...)
	}
	if c.Root != "" {
		dst = appendString(append(dst, `,"root":`...), c.Root)
	}
	if c.RootClient != "" {
		dst = appendString(append(dst, `,"root_client":`...), c.RootClient)
	}
	if c.DerivedFrom != nil {
		dst = appendList(dst, "derived_from", c.DerivedFrom)
	}
	if c.Application != "" {
		dst = appendString(append(dst, `,"app":`...), c.Application)
	}

	if c.JKT != "" || c.X5T != "" || c.AuthTime != 0 || c.Act != nil || c.Details != nil || c.Userinfo != nil || c.Extra != nil || c.WSO2 {
		dst = appendOptionalClaims(dst, c)
	}
	return append(dst, '}')
}

// appendOptionalClaims appends the claims that only some access tokens have, such as cnf, auth_time, acr,
// amr, act, authorization_details and custom claims.
func appendOptionalClaims(dst []byte, c *Claims) []byte {
	dst = appendConfirmation(dst, c.JKT, c.X5T)
	if c.WSO2 {
		dst = appendString(append(dst, `,"azp":`...), c.ClientID)
		// WSO2's gateways apply the revocations of clients and users only to tokens with this claim.
		dst = appendString(append(dst, `,"entity_id":`...), c.Subject)
		dst = appendWSO2(dst, c.Grant == "" || c.Grant == c.Root, c.JKT, c.X5T) // see verify.Claims.Principal
	}
	login := Login{AuthTime: c.AuthTime, ACR: c.ACR, AMR: c.AMR, Act: c.Act, Details: c.Details}
	dst = login.appendFields(dst)
	dst = appendList(dst, userinfoClaims, c.Userinfo)
	return appendClaims(dst, c.Extra)
}

func (m *Minter) appendIDString(dst []byte, n uint64) []byte {
	dst = appendString(dst, m.prefix)
	dst = dst[:len(dst)-1] // the closing quote moves behind the number
	return append(strconv.AppendUint(dst, n, 36), '"')
}

func appendEvent(dst []byte, epoch, head uint64) []byte {
	dst = append(strconv.AppendUint(dst, epoch, 10), '.')
	return strconv.AppendUint(dst, head, 10)
}
