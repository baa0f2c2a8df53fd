package fsm

import (
	"github.com/keyraft/keyraft/fsm/state"
)

// Event kinds that notify gateways of configuration changes. Only the latest event per target is stored.
const (
	eventKeyManager = "manager"
	eventAPI        = "api"
)

// deletionEventTTL is how long a deletion event stays in the event log, in seconds. A gateway that was
// offline for longer reloads everything.
const deletionEventTTL = 7 * 24 * 3600

// emitChanged writes an event that notifies gateways that target has changed, and returns its sequence
// number.
func (s step) emitChanged(tenant, kind, target string) uint64 {
	return s.replaceEvent(&state.Event{Tenant: tenant, Kind: kind, Target: target})
}

// emitDeleted writes an event that tells gateways that the object named target was deleted. It returns the
// event's sequence number. The event expires after seven days.
func (s step) emitDeleted(tenant, kind, target string) uint64 {
	return s.replaceEvent(&state.Event{Tenant: tenant, Kind: kind, Target: target, ExpiresAt: s.now/1000 + deletionEventTTL})
}

// replaceEvent appends e to the event log and returns its sequence number. It removes the previous event with
// the same tenant, kind and target.
func (s step) replaceEvent(e *state.Event) uint64 {
	tenant := e.GetTenant()
	kind := e.GetKind()
	target := e.GetTarget()
	if old := s.Revocation(tenant, "", kind, target, 0); old.Seq != 0 {
		return s.PutRevocation(&old, e)
	}
	return s.PutRevocation(nil, e)
}
