package core

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"maps"
	"math"
	"reflect"
	"slices"
	"strings"
	"time"

	"github.com/keyraft/keyraft/internal/gateway/wire"
	"github.com/keyraft/keyraft/internal/match"
	"github.com/keyraft/keyraft/internal/verify"
)

// keyring holds the trusted key managers, their signing keys and the API rules. Keyraft's own keys come from
// a node's JWKS response; third-party key managers and APIs come from events. A keyring is immutable, and
// changes create a copy.
type keyring struct {
	table     *match.Table
	verifiers map[*match.Manager]*verifier
	off       map[string]bool // tenants whose built-in key manager is disabled
	apis      []match.API     // from Config.APIs
	covers    string          // see wire.Keys
	only      string          // the credential's tenant; empty if it covers several or all
	at        uint64
	apiKeys   apiKeySet
	// unsupported holds, by tenant and name, the definitions of the APIs that require unknown features. They go
	// into the cache file as they came, because an upgraded gateway that reads it needs the members unknown here.
	unsupported map[[2]string][]byte
}

// verifier holds a key manager with the keys and rules for verifying its tokens.
type verifier struct {
	manager *match.Manager
	keys    *verify.KeySet // nil if there is no usable key
	jwks    []byte
	listed  bool // comes from the key document

	outageBound time.Duration // see wire.Issuer
	wso2        bool          // see wire.Issuer
	former      verify.FormerKeys
	formerJWKS  []byte

	// Only for third-party key managers.
	reading        *verify.ClaimMapping
	lifetime       verify.Lifetime
	pinned         []verify.Key // tried regardless of the token's kid
	introspectJWTs bool         // JWTs are introspected through a node
	event          *wire.Event
	fetchedAt      uint64 // the cluster's head, if this version came ahead of the events; see withFetchedManager
	// Shared by all versions of a key manager.
	refresh *refresher
	lanes   lanes
}

func newKeyring(apis []match.API) (*keyring, error) {
	table, err := match.New(nil, slices.Clone(apis))
	if err != nil {
		return nil, fmt.Errorf("gateway: %w", err)
	}
	return &keyring{table: table, apis: apis}, nil
}

// change collects edits to the gateway's immutable keyring (its trusted key managers, signing keys and API
// rules) and builds a new keyring from them.
type change struct {
	next *keyring
	match.Change
}

func (k *keyring) beginChange() *change {
	next := *k
	if next.verifiers = maps.Clone(k.verifiers); next.verifiers == nil {
		next.verifiers = make(map[*match.Manager]*verifier)
	}
	return &change{next: &next}
}

// put adds the key manager p, replacing old, which may be nil.
func (c *change) put(old, p *verifier) {
	if old == p {
		return
	}
	c.removeManager(old)
	c.next.verifiers[p.manager] = p
	c.Managers = append(c.Managers, p.manager)
}

func (c *change) removeManager(old *verifier) {
	if old != nil {
		delete(c.next.verifiers, old.manager)
		c.GoneManagers = append(c.GoneManagers, old.lookupKey())
	}
}

func (c *change) done() (*keyring, error) {
	var err error
	c.next.table, err = c.next.table.WithChange(c.Change)
	return c.next, err
}

// lookupKey returns the map key that identifies this verifier's key manager: its tenant and name. The tenant
// is empty for a global key manager.
func (p *verifier) lookupKey() [2]string {
	if p.manager.Global {
		return [2]string{"", p.manager.Name}
	}
	return [2]string{p.manager.Tenant, p.manager.Name}
}

// findVerifier returns the token verifier of a key manager, or nil. key is {tenant, key manager name}. Both
// must equal the verifier's own tenant and name.
func (k *keyring) findVerifier(key [2]string) *verifier {
	if m := k.table.Manager(key[0], key[1]); m != nil {
		if p := k.verifiers[m]; p != nil && p.lookupKey() == key {
			return p
		}
	}
	return nil
}

// withDocument returns a keyring updated from a node's full list of issuers and signing keys. The caller must
// check that doc is not older than k, or a lagging node could bring back old keys.
func (k *keyring) withDocument(doc *wire.Keys) (*keyring, error) {
	c := k.beginChange()
	c.next.at = doc.Head
	c.next.only = doc.OnlyTenant()
	c.next.covers = doc.Covers

	names := formerNames(doc)
	listed := make(map[*verifier]bool, len(doc.Issuers))
	for i := range doc.Issuers {
		s := &doc.Issuers[i]
		issuers := []string{s.Issuer}
		for _, name := range s.FormerIssuers {
			if names[name] == s.Issuer && !slices.Contains(issuers, name) {
				issuers = append(issuers, name)
			}
		}
		old, next, err := k.verifierForIssuer(s, issuers)
		if err != nil {
			return nil, err
		}
		listed[old], listed[next] = true, true
		c.put(old, next)
	}

	for _, p := range k.verifiers {
		if p.listed && !listed[p] {
			c.removeManager(p)
		}
	}
	return c.done()
}

// formerNames maps each issuer URL that was used in the past to the issuer that replaced it. A URL maps to ""
// if several issuers list it as a former URL, or if it is a current issuer.
func formerNames(doc *wire.Keys) map[string]string {
	names := make(map[string]string)
	for _, s := range doc.Issuers {
		for _, name := range s.FormerIssuers {
			if other, ok := names[name]; ok && other != s.Issuer {
				names[name] = ""
				continue
			}
			names[name] = s.Issuer
		}
	}
	for _, s := range doc.Issuers {
		names[s.Issuer] = ""
	}
	return names
}

// withKeys returns k updated with the signing key changes in the event batch d. It skips events numbered up
// to `since`. If a change omits the keys themselves, it returns k unchanged, and missingSeq is the number of
// the last such event. The caller must then fetch the keys from a node.
func (k *keyring) withKeys(d *wire.Delta, since uint64) (next *keyring, missingSeq uint64, err error) {
	last := make(map[string]*wire.Event)
	at := k.at
	for i := range d.Items {
		if e := &d.Items[i]; e.Kind == wire.KindKeys && e.Seq > max(since, k.at) {
			last[e.Tenant], at = e, e.Seq
		}
	}
	if len(last) == 0 {
		return k, 0, nil
	}

	c := k.beginChange()
	for _, e := range last {
		hasKeys, err := c.applyKeysEvent(k, e)
		if err != nil {
			return nil, 0, err
		}
		if !hasKeys {
			missingSeq = max(missingSeq, e.Seq)
		}
	}
	if missingSeq != 0 {
		return k, missingSeq, nil
	}

	c.next.at = at
	next, err = c.done()
	return next, 0, err
}

// applyKeysEvent applies the event e, a change to a tenant's signing keys. hasKeys is false if e only
// announces the change and does not contain the keys; nothing is applied then.
func (c *change) applyKeysEvent(k *keyring, e *wire.Event) (hasKeys bool, err error) {
	if len(e.Data) == 0 || e.Tenant == "" {
		return false, nil
	}

	s, err := wire.ParseIssuer(e.Data)
	if err != nil {
		return false, fmt.Errorf("keys event %d: %w", e.Seq, err)
	}
	if s == nil { // the tenant's tokens are now rejected
		c.removeManager(k.residentVerifier(e.Tenant))
		return true, nil
	}
	if s.Tenant != e.Tenant {
		return false, fmt.Errorf("keys event %d: %w: its issuer belongs to another tenant", e.Seq, wire.ErrInvalid)
	}

	issuers := []string{s.Issuer}
	for _, name := range s.FormerIssuers {
		m := k.table.ByIssuer(s.Tenant, name)
		taken := m != nil && (m.Tenant != s.Tenant || !m.Own)
		if taken || slices.Contains(issuers, name) {
			continue // another key manager now uses this issuer
		}
		issuers = append(issuers, name)
	}

	old, next, err := k.verifierForIssuer(s, issuers)
	if err != nil {
		return false, err
	}
	c.put(old, next)
	return true, nil
}

// verifierForIssuer returns a token verifier (next) that uses the public keys in s and accepts the given iss
// values. old is the verifier that it replaces, or nil. If nothing changed, next is old.
func (k *keyring) verifierForIssuer(s *wire.Issuer, issuers []string) (old, next *verifier, err error) {
	name := cmp.Or(s.KeyManager, match.Resident)
	m := &match.Manager{Tenant: s.Tenant, Name: name, Issuers: issuers, Own: name == match.Resident, DefaultAudience: s.DefaultAudience}
	m.Disabled = m.Own && k.off[m.Tenant]
	old = k.findVerifier([2]string{s.Tenant, name})
	bound := time.Duration(min(s.OutageBound, math.MaxInt32)) * time.Second
	until := int64(min(s.FormerKeysUntil, math.MaxInt64))
	if old != nil && old.listed && old.isUnchanged(m, s.JWKS) &&
		old.former.Until == until && bytes.Equal(old.formerJWKS, s.FormerKeys) &&
		old.outageBound == bound && old.wso2 == s.WSO2 {
		return old, old, nil
	}

	next = &verifier{manager: m, jwks: s.JWKS, listed: true, outageBound: bound, wso2: s.WSO2, formerJWKS: s.FormerKeys}
	if next.former.Until = until; len(s.FormerKeys) > 0 {
		next.former.Keys, _ = verify.ParseJWKS(s.FormerKeys) // without them, only their tokens are refused
	}
	if !m.Own {
		next.reading = &verify.ClaimMapping{}
	}
	if next.keys, err = keySet(s.JWKS); err != nil {
		return nil, nil, fmt.Errorf("keys of %s: %w", s.Issuer, err)
	}
	return old, next, nil
}

// isUnchanged reports whether p already has the keys jwks, and what a key document says about m.
func (p *verifier) isUnchanged(m *match.Manager, jwks []byte) bool {
	sameSettings := p.manager.Disabled == m.Disabled && p.manager.DefaultAudience == m.DefaultAudience
	return sameSettings && slices.Equal(p.manager.Issuers, m.Issuers) && bytes.Equal(p.jwks, jwks)
}

func keySet(jwks []byte) (*verify.KeySet, error) {
	keys, err := verify.ParseJWKS(jwks)
	if err != nil {
		return nil, err
	}
	return verify.NewKeySet(keys)
}

// findKey returns the key manager's signing key with this kid.
func (p *verifier) findKey(kid string) (verify.Key, bool) {
	if p == nil || p.keys == nil {
		return verify.Key{}, false
	}
	return p.keys.Lookup(kid)
}

// verifySignature verifies the token's signature and returns the key that it used. On failure, it
// returns UnknownKey or BadSignature.
func (p *verifier) verifySignature(t *verify.Token) (verify.Key, Reason) {
	for _, key := range p.pinned {
		if t.Header.KeyID != "" {
			key.ID = t.Header.KeyID // the issuer does not know the IDs that Keyraft gives to PEM keys
		}
		if t.Verify(key) == nil {
			return key, ""
		}
	}
	if len(p.pinned) > 0 {
		return verify.Key{}, BadSignature
	}
	if p.keys == nil || t.Claims.KeyID == "" && p.manager.Own { // Keyraft's own tokens must have a kid
		return verify.Key{}, UnknownKey
	}
	key, err := p.keys.Verify(t, "")
	switch {
	case errors.Is(err, verify.ErrUnknownKey):
		return key, UnknownKey
	case err != nil:
		return key, BadSignature
	}
	return key, ""
}

// mayLackKey reports whether newer keys could verify a token that verifySignature has refused for this reason. Another server
// may replace a key under the same kid, or use none.
func (p *verifier) mayLackKey(reason Reason, kid string) bool {
	if p.manager.Own {
		return reason == UnknownKey && kid != ""
	}
	return reason != "" && len(p.pinned) == 0
}

// ownIssuer is the placeholder stored in revocations and cached tokens instead of a tenant's own issuer URL,
// so that they still match after the URL changes. It is not a URL, so no real issuer equals it.
const ownIssuer = "resident"

// normalizeIssuer replaces the issuer URL in the revocation e with a fixed placeholder if it is the tenant's
// own issuer. Cached tokens use the same placeholder, so the revocation still matches them if the tenant's
// issuer URL changes.
func (k *keyring) normalizeIssuer(e *wire.Event) {
	if m := k.table.ByIssuer(e.Tenant, e.Issuer); m != nil && m.Own && m.Tenant == e.Tenant {
		e.Issuer = ownIssuer
	}
}

// withoutPosition returns a copy of k that forgets the event sequence number at which its keys were current.
// Any keys fetched afterwards then count as newer.
func (k *keyring) withoutPosition() *keyring {
	next := *k
	next.at = 0
	return &next
}

// keyDocument exports the keys for the cache file, with the cluster ID, restore count and event number.
func (k *keyring) keyDocument(cluster string, epoch, head uint64) *wire.Keys {
	doc := &wire.Keys{Cluster: cluster, Covers: k.covers, Epoch: epoch, Head: head}
	for _, p := range k.verifiers {
		if p.listed {
			doc.Issuers = append(doc.Issuers, wire.Issuer{
				Tenant: p.manager.Tenant, KeyManager: p.manager.Name, Issuer: p.manager.Issuers[0], FormerIssuers: p.manager.Issuers[1:], JWKS: p.jwks,
				DefaultAudience: p.manager.DefaultAudience, WSO2: p.wso2, FormerKeys: p.formerJWKS, FormerKeysUntil: uint64(p.former.Until),
			})
		}
	}
	return doc
}

// count returns the number of issuers and keys.
func (k *keyring) count() (issuers, keys int) {
	for _, p := range k.verifiers {
		issuers += len(p.manager.Issuers)
		if p.keys != nil {
			keys += p.keys.Len()
		}
	}
	return issuers, keys
}

// residentVerifier returns the verifier for the tokens that Keyraft itself issues for a tenant, or nil.
func (k *keyring) residentVerifier(tenant string) *verifier {
	return k.findVerifier([2]string{tenant, match.Resident})
}

// findManager returns the key manager that a token belongs to in the tenant, or nil. It also returns the result of
// parsing the token as a JWT. It is not for Keyraft's opaque tokens.
func (k *keyring) findManager(tenant, token string) (*match.Manager, *verify.Token, error) {
	t, err := verify.Parse(token)
	if err != nil {
		return k.table.ByForm(tenant, token), nil, err
	}
	return k.table.ByIssuer(tenant, t.Claims.Issuer), t, nil
}

// stillTrusts reports whether a cached token would be verified now as it was then. It selects the key manager as for a
// new token, and lets nothing about it differ but Keyraft's other signing keys.
func (k *keyring) stillTrusts(e *entry) bool {
	old, now := e.claims.verifier, k.residentVerifier(e.tenant)
	ownOpaque := strings.HasPrefix(e.token, match.OpaquePrefix)
	if !ownOpaque {
		m, _, _ := k.findManager(e.tenant, e.token)
		now = k.verifiers[m]
	}
	switch {
	case now == old:
		return true
	case now == nil || !old.manager.Own || !reflect.DeepEqual(now.manager, old.manager):
		return false
	case e.identity.Opaque: // or else it is a former server's JWT
		return ownOpaque
	}
	key, ok := now.findKey(e.claims.KeyID)
	return ok && key.Alg == e.claims.key.Alg && equalKey(key.Public, e.claims.key.Public)
}
