package fsm

import (
	"google.golang.org/protobuf/proto"

	"github.com/keyraft/keyraft/fsm/command"
)

// maxOwnership is the maximum encoded size of an ownership record in bytes.
const maxOwnership = 16 << 10

// putOwnership creates or replaces the record that says which folder manages an object.
func (s step) putOwnership(c *command.PutOwnership) command.Result {
	next := c.GetOwnership()
	if r := s.checkCommonFields(next.GetTenant(), next.GetName()); r != command.Accepted {
		return reject(r)
	}
	if next.GetOwner() == "" || proto.Size(next) > maxOwnership {
		return reject(command.Invalid)
	}
	old := s.Ownership(next.GetTenant(), next.GetName())
	if r := checkGeneration(c.GetExpect(), old.GetGeneration()); r != command.Accepted {
		return reject(r)
	}
	next.CreatedAt = old.GetCreatedAt()
	if old == nil {
		if !s.HasRoomForOwnership(next.GetTenant()) {
			return command.Result{Reject: command.NotReady}
		}
		next.CreatedAt = s.now
	}
	next.Generation = s.index
	s.PutOwnership(next)
	return command.Result{Generation: s.index}
}

// deleteOwnership removes an ownership record. Its object stays.
func (s step) deleteOwnership(c *command.DeleteOwnership) command.Result {
	if !fitsKey(c.GetTenant(), c.GetName()) {
		return reject(command.Invalid)
	}
	old := s.Ownership(c.GetTenant(), c.GetName())
	if r := checkRemovable(c.GetExpect(), old.GetGeneration()); r != command.Accepted {
		return reject(r)
	}
	s.DeleteOwnership(c.GetTenant(), c.GetName())
	return command.Result{}
}
