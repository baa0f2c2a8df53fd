package fsm

import (
	"google.golang.org/protobuf/proto"

	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/fsm/state"
)

// putApplicationKey creates or replaces an application key, which gives an application an OAuth client. An
// application has one key per key manager and key type. A client belongs to at most one key.
func (s step) putApplicationKey(c *command.PutApplicationKey) command.Result {
	next := c.GetKey()
	if r := s.checkCommonFields(next.GetTenant(), next.GetId(), next.GetError()); r != command.Accepted {
		return reject(r)
	}
	if !wellFormed(next) {
		return reject(command.Invalid)
	}
	application := s.Application(next.GetTenant(), next.GetApplication())
	if application == nil {
		return reject(command.NotFound)
	}

	keys := s.ApplicationKeys(next.GetTenant(), next.GetApplication())
	var old *state.ApplicationKey
	for _, k := range keys {
		if k.GetId() == next.GetId() {
			old = k
		} else if k.HasPlaceOf(next) {
			return reject(command.AlreadyUsed)
		}
	}
	if r := checkGeneration(c.GetExpect(), old.GetGeneration()); r != command.Accepted {
		return reject(r)
	}
	if old == nil && (len(keys) >= maxKeys || !s.hasKeyManager(next)) {
		return reject(command.NotReady)
	}

	owner := s.ConsumerKeyOf(next)
	if next.GetConsumerKey() != "" && owner != "" && owner != next.FullID() {
		return command.Result{Reject: command.Conflict}
	}
	if old == nil && next.GetKeyManagerId() != 0 && !s.canQueueChanges(next.GetTenant(), 1) {
		return reject(command.NotReady)
	}
	client := s.Client(next.GetTenant(), next.GetConsumerKey())
	if client != nil && next.GetKeyManagerId() == 0 { // also one that is about to be mapped
		if len(s.copyableTo(client, application.ActiveShares())) < len(application.ActiveShares()) {
			return reject(command.Conflict)
		}
	}

	next.Generation = s.index
	next.CreatedAt = s.now
	next.UpdatedAt = s.now
	if old != nil { // these fields are immutable
		next.CreatedAt = old.GetCreatedAt()
		next.ClientName = old.GetClientName()
		next.KeyType = old.GetKeyType()
		next.KeyManager = old.GetKeyManager()
		next.KeyManagerId = old.GetKeyManagerId()
	}
	if old.GetConsumerKey() != next.GetConsumerKey() {
		next.Until = max(next.GetUntil(), s.savedLock(next))
	}
	s.PutApplicationKey(old, next)

	r := command.Result{Generation: s.index}
	if next.IsKeyOf(client) {
		shares := application.ActiveShares()
		var accepted []string
		if c.GetAccepted() {
			accepted = shares
		}
		r.Seq = s.shareClient(client, shares, accepted)
	}
	if old.GetConsumerKey() != "" && old.GetConsumerKey() != next.GetConsumerKey() { // it replaces a lost client
		lost := &state.Principal{Tenant: old.GetTenant(), Keys: []*state.ApplicationKey{old}, IsDeleted: true}
		r.Seq = s.endElsewhere(lost, 0, 0)
	}
	return r
}

func wellFormed(k *state.ApplicationKey) bool {
	switch k.GetState() {
	case state.KeyPending, state.KeyCreated, state.KeyFailed:
	default:
		return false
	}
	return len(k.GetId()) <= maxID && fitsKey(k.GetKeyManager(), k.GetConsumerKey()) && k.GetKeyManager() != "" &&
		(k.GetKeyType() == "PRODUCTION" || k.GetKeyType() == "SANDBOX") && proto.Size(k) <= maxApplication
}

// hasKeyManager reports whether the key manager (authorization server) that hosts k's OAuth client exists.
func (s step) hasKeyManager(k *state.ApplicationKey) bool {
	if k.GetKeyManager() == state.ResidentKeyManager {
		return k.GetKeyManagerId() == 0
	}
	m := s.KeyManager(k.GetTenant(), k.GetKeyManager())
	return m != nil && m.GetId() == k.GetKeyManagerId()
}

// deleteApplicationKey removes an application key.
func (s step) deleteApplicationKey(c *command.DeleteApplicationKey) command.Result {
	if !fitsKey(c.GetTenant(), c.GetApplication(), c.GetId()) {
		return reject(command.Invalid)
	}
	keys := s.ApplicationKeys(c.GetTenant(), c.GetApplication())
	var old *state.ApplicationKey
	for _, k := range keys {
		if k.GetId() == c.GetId() {
			old = k
		}
	}
	if r := checkRemovable(c.GetExpect(), old.GetGeneration()); r != command.Accepted {
		return reject(r)
	}
	p := &state.Principal{Tenant: c.GetTenant(), IsDeleted: true, ByAdmin: !c.GetByDeveloper()}
	if !old.GetMapped() { // a mapped client is only unmapped
		p.Keys = []*state.ApplicationKey{old}
	}
	ended := s.endElsewhere(p, 0, 0)
	return command.Result{Seq: max(s.dropKey(old), ended)}
}

// revokeApplicationKey revokes the tokens of a key's client, also in the tenants that the application is shared with.
func (s step) revokeApplicationKey(c *command.RevokeApplicationKey) (r command.Result) {
	if !fitsKey(c.GetTenant(), c.GetApplication(), c.GetKeyId()) {
		return reject(command.Invalid)
	}
	app := s.Application(c.GetTenant(), c.GetApplication())
	k := s.ApplicationKey(c.GetTenant(), c.GetApplication(), c.GetKeyId())
	if app == nil || k == nil {
		return command.Result{Reject: command.NotFound}
	}
	if c.GetByDeveloper() && k.GetMapped() && !k.GetManaged() { // anybody who knows a client's secret can map it
		return reject(command.Disabled)
	}
	p := state.PrincipalOf(c.GetTenant(), []*state.ApplicationKey{k})
	p.ByAdmin = !c.GetByDeveloper()
	head := s.Head()
	s.revokeKeys(p, 0)
	if s.Head() > head {
		r.Seq = s.Head()
	}
	return r
}

// dropKey removes k, the record that gives an application an OAuth client. It also deletes the client
// (later, if on an external server), and revokes its tokens if they are Keyraft's. An imported client is only
// unmapped from the application. It returns the sequence number of the revocation event, or 0 if there is none.
func (s step) dropKey(k *state.ApplicationKey) uint64 {
	s.removeKeyRow(k)
	client, resident := s.residentClient(k)
	switch {
	case resident && !k.GetMapped():
		return s.dropClient(client)
	case resident:
		next := cloneOf(client)
		next.Application = ""
		next.Generation = s.index
		next.UpdatedAt = s.now
		s.PutClient(next)
		return s.shareClient(next, nil, nil)
	}
	return 0
}

// removeKeyRow deletes an application key. If the key's OAuth client was created
// for it at an external key manager, it queues the deletion of that client.
func (s step) removeKeyRow(k *state.ApplicationKey) {
	s.DeleteApplicationKey(k)
	s.leaveLock(k)
	if k.GetKeyManagerId() == 0 || k.GetMapped() {
		return
	}
	s.endClientInBin(k)
	due := s.now
	if k.GetConsumerKey() == "" || k.GetStep() == state.KeyStepRegister { // creation may be in progress; an early lookup would miss the client
		due = max(due, k.GetUntil())
	}
	s.PutPendingChange(&state.PendingChange{
		Tenant: k.GetTenant(), Application: k.GetApplication(), KeyId: k.GetId(), Key: k,
		NextAt: due, CreatedAt: s.now, Generation: s.index,
	})
}
