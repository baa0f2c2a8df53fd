package core

import (
	"crypto"
	"crypto/rand"
	"crypto/sha256"
	"crypto/x509"
	"encoding/asn1"
	"encoding/base64"
	"encoding/json"
	"fmt"
	"hash/maphash"
	"math/big"
	"slices"
	"strings"
	"sync"
	"sync/atomic"

	"github.com/keyraft/keyraft/internal/gateway/wire"
	"github.com/keyraft/keyraft/internal/match"
	"github.com/keyraft/keyraft/internal/verify"
)

const (
	backendIssuer = "keyraft-gateway"

	backendLifetime = 60   // seconds; a JWT is used for the first half of them
	backendSlots    = 8192 // callers whose headers are kept
)

// call holds all that the result of APIHeaders depends on, apart from the time.
type call struct {
	api                      *match.API
	wso2, anonymous, forUser bool

	tenant, issuer, subject, client, application, keyType, scope, principal, actors, payload, plan string

	expires int64
	names   *wire.Names // only for a JWT in WSO2's form
}

func newCall(tenant string, api *match.API, wso2 bool, who *Identity) call {
	return call{
		api: api, wso2: wso2, anonymous: who.Anonymous, forUser: who.forUser,
		tenant: tenant, issuer: who.Issuer, subject: who.Subject, client: who.ClientID, application: who.Application,
		keyType: who.KeyType, scope: who.Scope, principal: who.Principal, actors: who.Actors, payload: who.payload, expires: who.Expires,
		plan: who.plan,
	}
}

// keptHeaders is a result of APIHeaders, with the Unix seconds in which it may be used again.
type keptHeaders struct {
	call
	headers     []Header
	from, until int64
}

// backendSigner builds the headers for backends. It keeps them for a while, because a signature costs far more than a
// check. It is safe for concurrent use.
type backendSigner struct {
	keys  func() (*backendKeys, error)
	seed  maphash.Seed
	slots [backendSlots]atomic.Pointer[keptHeaders]
	names [backendSlots]atomic.Pointer[keptNames]
}

func newBackendSigner(signers []crypto.Signer, certificates []*x509.Certificate) (*backendSigner, error) {
	s := &backendSigner{seed: maphash.MakeSeed()}
	s.keys = sync.OnceValues(func() (*backendKeys, error) {
		if len(signers) > 0 {
			return describeKeys(signers, certificates)
		}
		return generateKeys()
	})
	if len(signers) == 0 {
		return s, nil
	}
	_, err := s.keys()
	return s, err
}

func (s *backendSigner) findHeaders(c call, now int64) ([]Header, error) {
	slot := &s.slots[maphash.Comparable(s.seed, c)%backendSlots]
	if kept := slot.Load(); kept != nil && kept.call == c {
		if kept.from <= now && now < kept.until {
			return kept.headers, nil
		}
	}
	expires := now + backendLifetime
	if c.expires != 0 {
		expires = min(expires, max(c.expires, now+1)) // within the clock skew, a token passes after its end
	}
	claims, jwt := pickClaims(c.payload, c.api.Backend.Claims), ""
	if c.api.Backend.JWT && !c.anonymous {
		var err error
		if jwt, err = s.sign(c.buildClaims(claims, now, expires), c.wso2); err != nil {
			return nil, fmt.Errorf("sign the JWT for the backend: %w", err)
		}
	}
	kept := &keptHeaders{c, c.buildHeaders(claims, jwt), now, min(expires, now+backendLifetime/2)}
	slot.Store(kept)
	return kept.headers, nil
}

// notCopied lists claims that would change when or as what a JWT is accepted.
var notCopied = []string{"typ", "token_type", "tokenName", "cnf", "nbf"}

// buildClaims returns the payload of the JWT. A chosen claim never stands in for one that the gateway vouches for.
func (c *call) buildClaims(chosen map[string]json.RawMessage, now, expires int64) map[string]any {
	own := map[string]any{
		"iss": backendIssuer, "aud": c.tenant + "/" + c.api.Name, "iat": now, "exp": expires, "jti": rand.Text(),
		"token_use": verify.BackendUse, "sub": c.subject, "token_issuer": c.issuer, "client_id": c.client, "scope": c.scope,
		"principal": c.principal, "actors": c.actors, "application": c.application, "key_type": c.keyType,
	}
	if c.wso2 {
		own["iss"], own["aud"], own["azp"] = WSO2Issuer, c.api.Backend.Audience, c.client // libraries refuse an aud that they do not expect
		for name, value := range c.describeForWSO2() {
			own[wso2Dialect+name] = value
		}
	}
	all, reserved := map[string]any{}, slices.Clone(notCopied)
	for name, value := range own {
		if reserved = append(reserved, name); value != "" {
			all[name] = value
		}
	}
	for name, value := range chosen {
		if !slices.ContainsFunc(reserved, func(other string) bool { return strings.EqualFold(name, other) }) {
			all[name] = value
		}
	}
	return all
}

// sign returns a JWS in compact form (RFC 7515 §7.1).
func (s *backendSigner) sign(claims map[string]any, wso2 bool) (string, error) {
	keys, err := s.keys()
	if err != nil {
		return "", err
	}
	payload, err := json.Marshal(claims)
	if err != nil {
		return "", err
	}

	key := keys.pick(wso2)
	header := fmt.Appendf(nil, `{"typ":"JWT","alg":%q,"kid":%q`, key.Alg, key.ID)
	if wso2 {
		header = fmt.Appendf(header, `,"x5t":%q`, key.thumbprint())
	}
	encode := base64.RawURLEncoding.EncodeToString
	text := encode(append(header, '}')) + "." + encode(payload)

	sum := sha256.Sum256([]byte(text))
	signature, err := key.signer.Sign(rand.Reader, sum[:], crypto.SHA256)
	if err != nil {
		return "", err
	}
	if key.Alg == verify.ES256 { // RFC 7518 §3.4
		var parts struct{ R, S *big.Int }
		if _, err := asn1.Unmarshal(signature, &parts); err != nil {
			return "", err
		}
		signature = append(parts.R.FillBytes(make([]byte, 32)), parts.S.FillBytes(make([]byte, 32))...)
	}
	return text + "." + encode(signature), nil
}
