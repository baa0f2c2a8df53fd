package fsm

import (
	"slices"

	"strings"

	"google.golang.org/protobuf/proto"

	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/fsm/state"
)

const (
	// maxDirectories limits the user stores, and separately the Kerberos realms, of a tenant. All nodes hold
	// them in memory.
	maxDirectories = 100
	// maxDirectory is the maximum encoded size of a user store or Kerberos realm in bytes.
	maxDirectory = 128 << 10
)

// asciiName reports whether name has 1 to 64 ASCII letters, digits, dots, hyphens or underscores. Such names
// fold case identically on every node and contain no slash.
func asciiName(name string) bool {
	const allowed = "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789.-_"
	return name != "" && len(name) <= 64 && strings.Trim(name, allowed) == ""
}

// putUserStore creates or replaces a user store. An existing store keeps its ID, because user records refer
// to it.
func (s step) putUserStore(c *command.PutUserStore) command.Result {
	next := c.GetStore()
	if r := s.checkCommonFields(next.GetTenant(), next.GetName(), next.GetId(), next.GetDisplayName(), next.GetType()); r != command.Accepted {
		return reject(r)
	}
	if !asciiName(next.GetName()) || next.GetType() == "" || next.GetId() == "" || proto.Size(next) > maxDirectory {
		return reject(command.Invalid)
	}

	old := s.UserStore(next.GetTenant(), next.GetName())
	if r := checkGeneration(c.GetExpect(), old.GetGeneration()); r != command.Accepted {
		return reject(r)
	}
	if old == nil && len(s.UserStores(next.GetTenant())) >= maxDirectories {
		return reject(command.NotReady)
	}

	next.Generation = s.index
	next.CreatedAt = s.now
	next.UpdatedAt = s.now
	if old != nil {
		next.Id = old.GetId()
		next.Name = old.GetName()
		next.CreatedAt = old.GetCreatedAt()
	}
	s.PutUserStore(next)
	return s.providerReplaced(old, next)
}

// deleteUserStore removes a user store, and ends its users' access. It returns Conflict if a
// Kerberos realm uses the store.
func (s step) deleteUserStore(c *command.DeleteUserStore) command.Result {
	if !fitsKey(c.GetTenant(), c.GetName()) {
		return reject(command.Invalid)
	}
	old := s.UserStore(c.GetTenant(), c.GetName())
	if r := checkRemovable(c.GetExpect(), old.GetGeneration()); r != command.Accepted {
		return reject(r)
	}
	for _, realm := range s.KerberosRealms(c.GetTenant()) {
		if used := s.UserStore(c.GetTenant(), realm.GetUserStore()); used != nil && used.GetId() == old.GetId() {
			return reject(command.Conflict)
		}
	}
	return deleteProvider(s, c.GetTenant(), c.GetName(), c.GetExpect(), s.UserStore, s.DeleteUserStore)
}

// putKerberosRealm creates or replaces a Kerberos realm. If the realm names a user store, the store must
// exist.
func (s step) putKerberosRealm(c *command.PutKerberosRealm) command.Result {
	next := c.GetRealm()
	texts := []string{next.GetId(), next.GetUserStore(), next.GetDomainSid()}
	if r := s.checkCommonFields(next.GetTenant(), next.GetName(), texts...); r != command.Accepted {
		return reject(r)
	}
	if next.GetId() == "" || proto.Size(next) > maxDirectory || !validLists(next.GetServices(), next.GetTrustedRealms()) {
		return reject(command.Invalid)
	}

	old := s.KerberosRealm(next.GetTenant(), next.GetName())
	if r := checkGeneration(c.GetExpect(), old.GetGeneration()); r != command.Accepted {
		return reject(r)
	}
	if old == nil && len(s.KerberosRealms(next.GetTenant())) >= maxDirectories {
		return reject(command.NotReady)
	}
	if next.GetUserStore() != "" {
		if s.UserStore(next.GetTenant(), next.GetUserStore()) == nil {
			return reject(command.Conflict)
		}
	}

	next.Generation = s.index
	next.CreatedAt = s.now
	next.UpdatedAt = s.now
	if old != nil {
		next.Id = old.GetId()
		next.CreatedAt = old.GetCreatedAt()
	}
	s.PutKerberosRealm(next)

	seq := s.revokeLostTrust(old, next)
	r := s.providerReplaced(old, next)
	r.Seq = max(r.Seq, seq)
	return r
}

// revokeLostTrust ends the logins with tickets from the realms that old trusts and next does not. It returns the last event number, or 0.
func (s step) revokeLostTrust(old, next *state.KerberosRealm) (seq uint64) {
	for _, name := range old.GetTrustedRealms() {
		if other := s.KerberosRealm(old.GetTenant(), name); other != nil && !slices.Contains(next.GetTrustedRealms(), name) {
			seq = s.revokeLogins(old.GetTenant(), state.TrustMarker(old.GetId(), other.GetId()))
		}
	}
	return seq
}
