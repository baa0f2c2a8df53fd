package fsm

import (
	"strings"

	"github.com/keyraft/keyraft/fsm/state"
)

// formerOwner is put before an owner who is gone, so that whoever gets the same ID inherits nothing.
const formerOwner = "former "

// isDeletedClient reports whether an owner is a client that does not exist.
func (s step) isDeletedClient(tenant, owner string) bool {
	id, isClient := strings.CutPrefix(owner, state.ClientOwner)
	exists := s.Client(tenant, id) != nil
	return isClient && !exists
}

// disownDeletedClients takes the applications of a holder, or all if holder is "", from owners that are deleted clients.
// Call it after their suspensions are up to date.
func (s step) disownDeletedClients(tenant, holder string) {
	s.eachApplication(tenant, holder, func(old *state.Application) {
		if s.isDeletedClient(tenant, old.GetOwner()) {
			next := cloneOf(old)
			next.Owner = formerOwner + old.GetOwner()
			next.Generation = s.index
			s.PutApplication(old, next)
		}
	})
}

// disownAPIs takes those of the named APIs from their owners that belong to deleted clients. Gateways do not know owners, so
// it needs no event.
func (s step) disownAPIs(tenant string, names []string) {
	for _, name := range names {
		old := s.API(tenant, name)
		if s.isDeletedClient(tenant, old.GetOwner()) {
			next := cloneOf(old)
			next.Owner = formerOwner + old.GetOwner()
			next.Generation = s.index
			next.Draft = nil // it names her as the owner
			s.PutAPI(old, next)
		}
	}
}
