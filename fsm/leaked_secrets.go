package fsm

import (
	"cmp"
	"slices"

	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/internal/oauth"
)

// endLeakedSecrets ends a client's previous secret, and the tokens that its replaced secrets have got (ADR 4). It returns
// NotReady if there can be no such tokens, since the secret that has leaked is then probably the current one.
func (s step) endLeakedSecrets(c *command.EndLeakedSecrets) command.Result {
	if !fitsKey(c.GetTenant(), c.GetClientId()) {
		return reject(command.Invalid)
	}
	client := s.Client(c.GetTenant(), c.GetClientId())
	switch {
	case client == nil:
		return reject(command.NotFound)
	case c.GetExpect() != 0 && c.GetExpect() != client.GetGeneration():
		return reject(command.Stale)
	case client.GetSharedBy() != "":
		return reject(command.Conflict)
	}

	holders := []*state.Client{client}
	for _, tenant := range client.GetSharedWith() {
		if shared := s.Client(tenant, client.GetId()); shared.GetSharedBy() == client.GetTenant() {
			holders = append(holders, shared)
		}
	}
	leaked := s.listReplacedSecrets(client, holders)
	if len(leaked) == 0 {
		return reject(command.NotReady)
	}

	next := cloneOf(client)
	next.Secrets = next.GetSecrets()[:min(1, len(next.GetSecrets()))]
	next.RegistrationToken = nil // it came with the secret, and can get a new one
	r := s.storeClient(&command.PutClient{Client: next, Expect: client.GetGeneration()})
	if r.Reject != command.Accepted {
		return r
	}

	// Each has a secret of its own, and nothing tells which of them the thief has started.
	for _, child := range s.Agents(client.GetTenant(), s.DescendantIDs(client.GetTenant(), client.GetId())) {
		if mayRun(child) {
			s.stopOne(child, state.StoppedForParent)
		}
	}

	for _, holder := range slices.Backward(holders) {
		s.revokeUnnamedTokens(holder, leaked)
		for _, secret := range leaked {
			r.Seq = s.revokeForAccessLifetime(holder, state.MarkerKind, state.SecretMarker(client.GetId(), secret.GetId()), 0)
		}
	}
	return r
}

// listReplacedSecrets returns the secrets of a client, but for the current one, that still work or may have live tokens. holders
// are the client and its copies.
func (s step) listReplacedSecrets(client *state.Client, holders []*state.Client) []*state.SecretHash {
	var longest int64
	for _, holder := range holders {
		tenant := s.Tenant(holder.GetTenant())
		longest = max(longest, state.LongestAccessLifetime(tenant, holder)+tenant.OutageReach(s.now)/1000)
	}

	return slices.DeleteFunc(s.ReplacedSecrets(client), func(secret *state.SecretHash) bool {
		return s.hasExpired(state.RevocationExpiry(cmp.Or(secret.GetExpiresAt(), s.now)/1000, longest))
	})
}

// revokeUnnamedTokens ends the access tokens that the leaked secrets may have got from a release that did not name them in its
// tokens. It can only go by their age.
func (s step) revokeUnnamedTokens(c *state.Client, leaked []*state.SecretHash) {
	var before int64
	if slices.ContainsFunc(leaked, (*state.SecretHash).MayPredateMarkers) {
		before = cmp.Or(c.CurrentSecret().GetCreatedAt(), s.now)/1000 - 1 // no token so old can be the current secret's
	}

	if s.predatesLevel2(c) {
		upgradedAt := s.Cluster().GetLevel2At() / 1000
		before = max(before, upgradedAt)
		s.revokeForAccessLifetime(c, state.MarkerKind, state.SecretMarker(c.GetId(), ""), 0)
		if slices.ContainsFunc(c.GetGrantTypes(), takesOthersCredential) { // only the client's ID finds those tokens
			s.revokeClientBefore(s.Tenant(c.GetTenant()), c, upgradedAt)
		}
	}

	if before > 0 { // a revocation of the client would end its users' refresh tokens too
		s.revokeForAccessLifetime(c, "subject", c.GetId(), before)
		s.revokeForAccessLifetime(c, state.MarkerKind, state.AdmissionMarker(c.GetId()), before)
	}
}

// takesOthersCredential reports whether the subject of a grant's tokens can be neither the client nor a user.
func takesOthersCredential(grant string) bool {
	return slices.Contains([]oauth.GrantType{oauth.GrantTokenExchange, oauth.GrantJWTBearer, oauth.GrantSAML2Bearer}, oauth.GrantType(grant))
}

// revokeForAccessLifetime records a revocation that lasts as long as the access tokens and ID tokens of c.
func (s step) revokeForAccessLifetime(c *state.Client, kind, target string, issuedBefore int64) uint64 {
	return s.recordRevocation(&state.Event{
		Tenant: c.GetTenant(), Kind: kind, Target: target, IssuedBefore: issuedBefore, ExpiresAt: s.accessEnd(c.GetTenant(), c.GetId()),
	})
}
