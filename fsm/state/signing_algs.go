package state

import (
	"cmp"
	"slices"
)

// This file decides which algorithm signs. A change takes effect when every cache of the tenant's JWK set can have
// the new key, or at once if no other key could sign (ADR 21).

const (
	// DefaultAlg signs access tokens unless the client or the tenant sets an algorithm.
	DefaultAlg = "ES256"
	// DefaultOpenIDAlg signs the other JWTs for a client that sets no algorithm (OpenID Connect Registration §2,
	// JARM §3, RFC 9701 §6).
	DefaultOpenIDAlg = "RS256"
)

var signingAlgs = [...]string{"ES256", "EdDSA", "PS256", "RS256", "ML-DSA-44", "ML-DSA-65", "ML-DSA-87"}

const (
	// AlgCount is the number of SigningAlgs.
	AlgCount = len(signingAlgs)

	firstPostQuantum = 4
)

// SigningAlgs returns the algorithms with which Keyraft can sign.
func SigningAlgs() []string { return slices.Clone(signingAlgs[:]) }

// AlgIndex returns the index of alg in SigningAlgs, or -1.
func AlgIndex(alg string) int { return slices.Index(signingAlgs[:], alg) }

// IsPostQuantum reports whether alg is a parameter set of ML-DSA (RFC 9964).
func IsPostQuantum(alg string) bool { return AlgIndex(alg) >= firstPostQuantum }

// WantedAlg returns the algorithm that the tenant has chosen for access tokens.
func (t *Tenant) WantedAlg() string { return cmp.Or(t.GetSettings().GetSigningAlg(), DefaultAlg) }

// AllowsAlg reports whether the tenant's key set may have a key for alg. ML-DSA needs the tenant's own choice,
// because many libraries refuse a whole set with such a key.
func (t *Tenant) AllowsAlg(alg string) bool {
	return !IsPostQuantum(alg) || IsPostQuantum(t.WantedAlg())
}

// PostQuantumAdvice explains why AllowsAlg has refused an algorithm.
const PostQuantumAdvice = "ML-DSA needs a tenant that has chosen it as its own access_token_signed_response_alg, " +
	"because many libraries refuse a whole key set with such a key"

// AllowedAlgs returns the SigningAlgs that AllowsAlg accepts.
func (t *Tenant) AllowedAlgs() []string {
	return slices.DeleteFunc(SigningAlgs(), func(alg string) bool { return !t.AllowsAlg(alg) })
}

// KeysMayBeCached reports whether a verifier may have fetched the tenant's JWK set. After a restore nobody can tell.
func KeysMayBeCached(cluster *Cluster, t *Tenant) bool {
	return t.GetKeySet().GetFetched() || t.GetCreatedAt() < cluster.GetRestoredAt()
}

// AlgSet is a set of SigningAlgs. The zero value is empty.
type AlgSet uint8

// Add adds alg, unless it is none of SigningAlgs.
func (s *AlgSet) Add(alg string) {
	if i := AlgIndex(alg); i >= 0 {
		*s |= 1 << i
	}
}

// Has reports whether the set contains alg.
func (s *AlgSet) Has(alg string) bool {
	i := AlgIndex(alg)
	return i >= 0 && *s&(1<<i) != 0
}

// AlgStates says how far the keys of each of a tenant's algorithms are.
type AlgStates struct {
	MayBeCached bool // see KeysMayBeCached

	active, known AlgSet
}

// NewAlgStates returns the states of the algorithms of a tenant with these keys.
func NewAlgStates(keys []*SigningKey, mayBeCached bool) AlgStates {
	s := AlgStates{MayBeCached: mayBeCached}
	var live, lost AlgSet
	for _, k := range keys {
		switch status := k.GetStatus(); {
		case status == "active":
			s.active.Add(k.GetAlg())
			if k.GetKnownAt() == 0 {
				s.known.Add(k.GetAlg())
			}
		case status == "next":
			live.Add(k.GetAlg())
		case status == "revoked" && len(k.GetDeviceId()) > 0:
			lost.Add(k.GetAlg())
		}
	}
	// If a device was down in an emergency, its late key is part of that emergency, and no other key stands in.
	s.known |= lost &^ (live | s.active)
	return s
}

// AlgStates returns the states of the algorithms of t.
func (v *View) AlgStates(t *Tenant) AlgStates {
	cluster := v.Cluster()
	return NewAlgStates(v.SigningKeys(t.GetId()), KeysMayBeCached(cluster, t))
}

// IsReady reports whether alg need not wait for caches.
func (s AlgStates) IsReady(alg string) bool { return !s.MayBeCached || s.known.Has(alg) }

// KeyUse is a kind of JWT for which a client can choose an algorithm. The numbers are stored.
type KeyUse uint32

// The kinds of JWT that Keyraft signs.
const (
	ForAccessToken KeyUse = iota
	ForIDToken            // and for logout tokens and ID-JAGs
	ForUserinfo
	ForAuthorization // JARM
	ForIntrospection

	KeyUses // their number
)

// AlgChoice is all that a client's record says about the algorithm for one use. The zero value stands for the
// tenant's own choice.
type AlgChoice struct {
	Use      KeyUse
	Named    string // "": the default
	from, to string // of its AlgChange
}

// ChooseAlg returns the client's choice for one use. c may be nil.
func (c *Client) ChooseAlg(use KeyUse) AlgChoice {
	named := [KeyUses]string{c.GetSigningAlg(), c.GetIdTokenAlg(), c.GetUserinfoAlg(), c.GetAuthorizationAlg(), c.GetIntrospectionAlg()}
	choice := AlgChoice{Use: use, Named: named[use]}
	for _, change := range c.GetAlgChanges() {
		if KeyUse(change.GetUse()) == use {
			choice.from = change.GetFrom()
			choice.to = change.GetTo()
		}
	}
	return choice
}

// AlgChoices returns the client's choices for the JWTs that its registration foretells. Any client can also ask
// for a signed response with DefaultOpenIDAlg.
func (c *Client) AlgChoices() (choices []AlgChoice) {
	for use := range KeyUses {
		choice := c.ChooseAlg(use)
		if choice.Named != "" || choice.from != "" || use == ForIDToken && c.GetsIDTokens() {
			choices = append(choices, choice)
		}
	}
	return choices
}

// GetsIDTokens reports whether the client's registration allows ID tokens or logout tokens.
func (c *Client) GetsIDTokens() bool {
	forUsers := slices.ContainsFunc(c.GetGrantTypes(), func(grant string) bool { return grant != "client_credentials" })
	openID := len(c.GetScopes()) == 0 || slices.Contains(c.GetScopes(), "openid")
	return forUsers && openID || c.GetBackchannelLogoutUri() != ""
}

// Wanted returns the algorithm that signs in the tenant t once its key is ready, or "" for unsigned userinfo.
func (c AlgChoice) Wanted(t *Tenant) string {
	switch {
	case c.Named != "" && t.AllowsAlg(c.Named):
		return c.Named
	case c.Use == ForAccessToken:
		return t.WantedAlg()
	case c.Use == ForUserinfo && c.Named == "":
		return ""
	}
	return DefaultOpenIDAlg
}

// InForce returns the algorithm that signs now. While the wanted one is not ready, the former one goes on. A new
// client's access tokens get the tenant's. Its other JWTs do not wait, because the client would refuse them.
func (c AlgChoice) InForce(t *Tenant, states AlgStates) string {
	wanted := c.Wanted(t)
	switch {
	case wanted == "" || states.IsReady(wanted):
		return wanted
	case c.to == wanted && states.active.Has(c.from):
		return c.from
	case c.Named != wanted && states.active.Has(c.Named): // the tenant no longer allows it
		return c.Named
	case c.Use != ForAccessToken:
		return wanted
	}
	own, former := t.WantedAlg(), t.GetKeySet().GetFormerAlg()
	if !states.IsReady(own) && states.active.Has(former) {
		return former
	}
	return own
}

// ExplainDelay returns a sentence for an administrator if the wanted algorithm is not in force yet, and otherwise "".
func (c AlgChoice) ExplainDelay(t *Tenant, states AlgStates) string {
	wanted, inForce := c.Wanted(t), c.InForce(t, states)
	if wanted == inForce {
		return ""
	}
	return inForce + " signs until all verifiers can have fetched the key for " + wanted + "; the list of signing keys shows when"
}
