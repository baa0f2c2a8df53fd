package fsm

import (
	"crypto/sha256"
	"slices"

	"google.golang.org/protobuf/proto"

	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/fsm/state"
)

// An API key belongs to its application, like a client secret (ADR 36). It is suspended with the application, and only its expiry,
// the application's deletion or a revocation ends it.

// maxAPIKey is the maximum encoded size of a new API key in bytes.
const maxAPIKey = 16 << 10

// revokedAPIKey is the kind of the revocation of an API key.
const revokedAPIKey = "apikey"

// putAPIKey creates an API key, and revokes the key that it replaces. It returns Disabled if the key would be
// suspended, and NotReady if a limit is reached.
func (s step) putAPIKey(c *command.PutAPIKey) command.Result {
	k := c.GetKey()
	if r := s.checkCommonFields(k.GetTenant(), k.GetId(), k.GetName()); r != command.Accepted {
		return reject(r)
	}
	if !validAPIKey(k) || proto.Size(k) > maxAPIKey {
		return reject(command.Invalid)
	}

	same := s.APIKey(k.GetTenant(), k.GetId())
	replaced := s.APIKey(k.GetTenant(), k.GetReplaces())
	app := s.Application(k.GetTenant(), k.GetApplication())
	switch {
	case same != nil:
		return reject(command.Exists)
	case app == nil, k.GetReplaces() != "" && replaced.GetApplication() != app.GetId():
		return reject(command.NotFound)
	}

	s.applyRules(k)
	if k.GetSuspended() {
		return reject(command.Disabled)
	}
	if replaced != nil {
		s.revokeAPIKey(replaced)
	} else if s.hasNoRoomFor(k) {
		return command.Result{Reject: command.NotReady}
	}

	k.CreatedAt = s.now
	k.Head = s.Head()
	k.ExpiresAt = 0
	if k.GetLifetime() != 0 {
		k.ExpiresAt = (s.now+999)/1000 + k.GetLifetime()
	}
	s.PutAPIKey(nil, k)
	return command.Result{Seq: k.GetSeq()}
}

func validAPIKey(k *state.APIKey) bool {
	validSizes := len(k.GetId()) <= maxID && len(k.GetHash()) == sha256.Size && fitsKey(k.GetApplication(), k.GetReplaces())
	validLimits := validLifetimes(k.GetLifetime()) && validLists(k.GetScopes(), k.GetNetworks())
	validAPIs := len(k.GetApis()) <= state.MaxAPIKeyAPIs && validIDs(k.GetApis()...)
	return validSizes && validLimits && validAPIs
}

// hasNoRoomFor reports whether the application or the tenant of k has reached its limit of API keys.
func (s step) hasNoRoomFor(k *state.APIKey) bool {
	ids := s.APIKeyIDsOf(k.GetTenant(), k.GetApplication())
	count := s.APIKeyCount(k.GetTenant())
	return len(ids) >= state.MaxAPIKeysOfApplication || count.GetKeys() >= state.MaxAPIKeysOfTenant
}

// hasAPIKeys reports whether a tenant has any API key.
func (s step) hasAPIKeys(tenant string) bool {
	count := s.APIKeyCount(tenant)
	return count.GetKeys() > 0
}

// listAPIKeys returns the API keys of an application.
func (s step) listAPIKeys(tenant, application string) (keys []*state.APIKey) {
	if !s.hasAPIKeys(tenant) {
		return nil
	}
	for _, id := range s.APIKeyIDsOf(tenant, application) {
		k := s.APIKey(tenant, id)
		if k != nil {
			keys = append(keys, k)
		}
	}
	return keys
}

// listLiveAPIKeys is listAPIKeys without those that a revocation has ended.
func (s step) listLiveAPIKeys(tenant, application string) []*state.APIKey {
	return slices.DeleteFunc(s.listAPIKeys(tenant, application), s.isRevokedKey)
}

// isRevokedKey reports whether a revocation of its application or tenant covers a key. Those of a tenant are deleted only in batches.
func (s step) isRevokedKey(k *state.APIKey) bool {
	revokedWith := func(kind, target string) bool {
		all := s.Revocation(k.GetTenant(), "", kind, target, 0)
		before := s.Revocation(k.GetTenant(), "", kind, target, 1)
		return k.GetHead() < all.Seq || k.GetHead() < before.Seq && k.GetCreatedAt()/1000 <= before.IssuedBefore
	}
	return revokedWith("application", k.GetApplication()) || revokedWith("keymanager", state.ResidentKeyManager)
}

// renewAPIKey stores k so that it outlives the revocations so far. These go on covering the tokens that were exchanged for it. old is
// its stored record, or nil.
func (s step) renewAPIKey(old, k *state.APIKey) {
	next := cloneOf(k)
	next.Head = s.Head()
	s.applyRules(next)
	s.PutAPIKey(old, next)
}

// revokeAPIKey deletes an API key and tells gateways.
func (s step) revokeAPIKey(k *state.APIKey) {
	s.recordRevocation(&state.Event{
		Tenant: k.GetTenant(), Kind: revokedAPIKey, Target: k.GetId(), ExpiresAt: s.now/1000 + state.APIKeyRetention,
	})
	s.DeleteAPIKey(k)
}

// revokeTokensOfKeys ends the tokens with this marker, which were exchanged from API keys.
func (s step) revokeTokensOfKeys(tenant, marker string) {
	end := state.RevocationExpiry(s.now/1000, state.APIKeyTokenLife)
	s.recordRevocation(&state.Event{Tenant: tenant, Kind: state.MarkerKind, Target: marker, ExpiresAt: end})
}

// closeToKeys ends the tokens that were exchanged from API keys for an API which no longer takes keys. old or next may be nil.
func (s step) closeToKeys(old, next *state.API) {
	took, takes := old != nil && old.TakesKeys(), next != nil && next.TakesKeys()
	if took && !takes && s.hasAPIKeys(old.GetTenant()) {
		s.revokeTokensOfKeys(old.GetTenant(), old.KeysMarker())
	}
}

// endAPIKeys deletes the API keys that the recorded revocation e covers. Gateways refuse these keys as soon as
// they have e.
func (s step) endAPIKeys(e *state.Event) {
	switch e.GetKind() {
	case revokedAPIKey:
		k := s.APIKey(e.GetTenant(), e.GetTarget())
		if k == nil { // it may be in the bin, for longer than e is stored
			s.noteDeletion(e.GetTenant(), revokedAPIKey, e.GetTarget(), &state.Deletion{})
			return
		}
		s.DeleteAPIKey(k)
	case "application":
		s.dropBinnedAPIKeys(e.GetTenant(), e.GetTarget())
		for _, k := range s.listAPIKeys(e.GetTenant(), e.GetTarget()) {
			if s.isRevokedKey(k) {
				s.revokeAPIKey(k)
			}
		}
	case "keymanager":
		s.startReview(e.GetTenant())
	}
}
