package fsm

import (
	"errors"
	"slices"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"

	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/internal/outside"
	"github.com/keyraft/keyraft/internal/subscription"
)

// revival applies one command.RestoreRecord. It creates each record by the command that creates a new one, so the same
// checks and reviews apply. PlanRecordRestore decides what the command holds.
type revival struct {
	step
	c       *command.RestoreRecord
	verdict command.Reject // of the last command that it has run
	count   uint64
	// report is told about each record, and why it stays deleted. The reason is "" if it has come back.
	report func(record proto.Message, reason string)
}

func (s step) restoreRecord(c *command.RestoreRecord) (command.Result, error) {
	r := &revival{step: s, c: c, report: func(proto.Message, string) {}}
	return r.run(), nil // a failed read fails the batch
}

func (r *revival) run() command.Result {
	switch {
	case r.c.GetEpoch() != r.Epoch():
		return command.Result{Reject: command.EpochChanged}
	case !validIDs(r.c.GetTenant()) || !r.staysInTenant():
		return command.Result{Reject: command.Invalid}
	case !r.reviveRecord():
		return command.Result{Reject: r.verdict}
	}
	for _, s := range r.c.GetSubscriptions() {
		if s.GetPassedFrom() == "" {
			r.note(s, r.reviveSubscription(s))
		}
	}
	for _, s := range r.c.GetSubscriptions() {
		if s.GetPassedFrom() != "" && validSubscription(s) && r.revivePassedBlock(s) {
			r.note(s, "")
		}
	}
	return command.Result{Generation: r.count}
}

func (r *revival) staysInTenant() bool {
	stays, m := true, r.c.ProtoReflect()
	m.Range(func(f protoreflect.FieldDescriptor, _ protoreflect.Value) bool {
		isForeign := func(v protoreflect.Value) bool {
			return firstText(v.Message().Interface(), "tenant") != r.c.GetTenant()
		}
		stays = f.Message() == nil || !slices.ContainsFunc(valuesOf(m, f), isForeign)
		return stays
	})
	return stays
}

// reviveRecord reports whether the record has come back. If not, nothing is written.
func (r *revival) reviveRecord() bool {
	switch c := r.c; {
	case c.Application != nil:
		return r.reviveApplication(c.Application)
	case c.User != nil:
		return r.reviveUser(c.User)
	case c.Api != nil:
		return r.reviveAPI(c.Api)
	case c.KeyManager != nil:
		return r.reviveKeyManager(c.KeyManager)
	case c.Role != nil:
		return createAsOld(r, c.Role, &command.PutRole{Role: c.Role}, r.PutRole)
	case c.Group != nil:
		return createAsOld(r, c.Group, &command.PutGroup{Group: c.Group}, r.PutGroup)
	case c.CrossAppRule != nil:
		return r.create(c.CrossAppRule, &command.PutCrossAppRule{Rule: c.CrossAppRule})
	case c.TrustedIssuer != nil:
		return r.reviveTrustedIssuer(c.TrustedIssuer)
	case c.ServiceProvider != nil:
		return r.create(c.ServiceProvider, &command.PutServiceProvider{Provider: c.ServiceProvider})
	case c.IdentityProvider != nil:
		return r.create(c.IdentityProvider, &command.PutIdentityProvider{Provider: c.IdentityProvider})
	case c.UserStore != nil:
		return r.create(c.UserStore, &command.PutUserStore{Store: c.UserStore})
	case c.KerberosRealm != nil:
		return r.create(c.KerberosRealm, &command.PutKerberosRealm{Realm: c.KerberosRealm})
	case len(c.Scopes) == 1:
		return createAsOld(r, c.Scopes[0], &command.PutScope{Scope: c.Scopes[0]}, r.PutScope)
	case len(c.Clients) == 1:
		c.Clients[0].Disabled = true
		return r.areClientsFree() && r.reviveClient(c.Clients[0])
	}
	r.verdict = command.Invalid
	return false
}

func (r *revival) accepts(c command.Command) bool {
	result, err := r.runAndReview(c)
	r.Fail(err)
	r.verdict = result.Reject
	return err == nil && result.Reject == command.Accepted
}

// create disables a record if it can be disabled, and runs the command put, which holds it.
func (r *revival) create(record proto.Message, put command.Command) bool {
	setField(record, "disabled", true)
	if !r.accepts(put) {
		return false
	}
	r.note(record, "")
	return true
}

// createAsOld is create for a record that others name. It keeps its time of creation, which tells it from a namesake when one of
// those comes back later.
func createAsOld[M dated](r *revival, record M, put command.Command, store func(M)) bool {
	createdAt := record.GetCreatedAt()
	if !r.create(record, put) {
		return false
	}
	next := cloneOf(record)
	setField(next, "created_at", createdAt)
	store(next)
	return true
}

func (r *revival) note(record proto.Message, reason string) {
	if reason == "" {
		r.count++
	}
	r.report(record, reason)
}

// reviveKeyManager gives a key manager its old ID, by which APIs and keys name it.
func (r *revival) reviveKeyManager(m *state.KeyManager) bool {
	id := m.GetId()
	if _, isTaken := r.KeyManager(m.GetTenant(), m.GetName()); isTaken || id == 0 { // also by a global one
		r.verdict = command.Exists
		return false
	}
	m.Disabled = true
	result, err := r.storeKeyManager(&command.PutKeyManager{KeyManager: m}, id)
	r.Fail(err)
	if r.verdict = result.Reject; r.verdict != command.Accepted {
		return false
	}
	r.note(m, "")
	r.endEarlierTokens(m)
	for _, t := range r.Tenants() {
		if m.GetGlobal() || t.GetId() == m.GetTenant() {
			r.Fail(r.reviewSubscribers(t.GetId()))
		}
	}
	return true
}

// endEarlierTokens revokes the tokens so far of a key manager that comes back, because nobody could revoke them while it was gone.
func (s step) endEarlierTokens(m *state.KeyManager) {
	all := &state.Principal{Tenant: m.GetTenant(), Manager: m, Kind: "keymanager", Target: outside.AllTokens, ByAdmin: true}
	_, err := s.endElsewhere(all, 0, 0)
	s.Fail(err)
}

// reviveTrustedIssuer stops an issuer's earlier assertions, because no ending could reach them while it was gone.
func (r *revival) reviveTrustedIssuer(i *state.TrustedIssuer) bool {
	if !r.create(i, &command.PutTrustedIssuer{Issuer: i}) {
		return false
	}
	r.stopAssertions(i.GetTenant(), state.StopIssuerLink(i.GetIssuer()), 0)
	return true
}

func (r *revival) reviveUser(u *state.User) bool {
	u.DisabledBy = []string{state.ByAdministrator}
	u.ResetHash, u.ResetUntil = nil, 0 // the links in earlier mails end too, as she gets a new time of creation
	if !r.create(u, &command.PutUser{User: u}) {
		return false
	}
	end := r.tokensEnd(u.GetTenant()) + state.RevocationGrace
	_, err := r.revokeAll(&state.Event{Tenant: u.GetTenant(), Kind: "subject", Target: u.GetId(), ExpiresAt: end})
	r.Fail(err)
	for _, c := range r.c.GetCredentials() {
		r.note(c, r.reviveCredential(u, c))
	}
	for _, account := range r.c.GetProviderAccounts() {
		if account.GetUser() == u.GetId() && validIDs(account.GetProvider(), account.GetSubject()) {
			r.ReplaceProviderAccount(nil, account)
		}
	}
	return true
}

// notValid is the reason for a part that only a damaged backup can hold.
const notValid = "it is not valid"

func (r *revival) reviveCredential(u *state.User, c *state.Credential) (reason string) {
	if !validCredential(c) || c.GetUser() != u.GetId() {
		return notValid
	}
	holder, err := r.UserByPasskey(c.GetTenant(), c.GetId())
	if r.Fail(err); holder != "" {
		return "another user has it now"
	}
	c.Generation = r.index
	r.PutCredential(c)
	return ""
}

func (r *revival) reviveAPI(api *state.API) bool {
	scopes := r.c.GetScopes()
	api.Restored = true
	if !createAsOld(r, api, &command.PutAPI{Api: api, NewScopes: scopes}, func(next *state.API) { r.PutAPI(api, next) }) {
		return false
	}
	for _, scope := range scopes { // adds the fields that PutAPI leaves out
		createAsOld(r, scope, &command.PutScope{Scope: scope, Expect: r.index}, r.PutScope)
	}
	return true
}

const holderDeleted = "its application or client is deleted"

func (r *revival) reviveSubscription(s *state.Subscription) (reason string) {
	if !validSubscription(s) {
		return notValid
	}
	api, errAPI := r.API(s.GetTenant(), s.GetApi())
	old, errOld := r.Subscription(s.GetTenant(), s.GetApi(), s.GetHolder())
	hasHolder, errHolder := r.hasHolder(s.GetTenant(), s.GetHolder())
	switch r.Fail(errors.Join(errAPI, errOld, errHolder)); {
	case api == nil:
		return "its API is deleted"
	case !hasHolder && !outlastsHolder(s):
		return holderDeleted
	case old != nil:
		return "there is a newer one"
	case s.GetSelfMade() && api.GetSubscription() == state.SelfService:
		s.Role = api.GetSubscriptionRole()
	}
	r.storeSubscription(nil, s)
	r.Fail(r.reviewRoles([]*state.Subscription{s}))
	return ""
}

// revivePassedBlock stores a block that a client has from its application, and reports whether it needs that. The application's
// own block must be back already.
func (s step) revivePassedBlock(block *state.Subscription) bool {
	manager, id := subscription.ClientIn(block.GetHolder())
	s.addBlock(block)
	s.takeBlocksBack(state.ClientRef{Tenant: block.GetTenant(), KeyManager: manager, ID: id})
	stored, err := s.Subscription(block.GetTenant(), block.GetApi(), block.GetHolder())
	s.Fail(err)
	return stored != nil
}

// reviveApplication leaves the application's clients and API keys enabled, because its suspension stops them all.
func (r *revival) reviveApplication(a *state.Application) bool {
	a.Shares = nil
	if !r.areClientsFree() || !r.create(a, &command.PutApplication{Application: a}) {
		return false
	}
	for _, c := range r.c.GetClients() {
		c.Disabled = c.GetDisabled() || c.GetAgent() != nil || c.GetApplication() != a.GetId()
		if !r.reviveClient(c) {
			r.note(c, r.verdict.Error())
		}
	}
	for _, k := range r.c.GetApiKeys() {
		r.note(k, r.reviveAPIKey(a, k))
	}
	return true
}

// areClientsFree reports whether the IDs of the command's clients, and the places of their keys, are free.
func (r *revival) areClientsFree() bool {
	r.verdict = command.Conflict
	for _, c := range r.c.GetClients() {
		if !fitsKey(c.GetId()) || r.isClient(c.GetTenant(), c.GetId()) {
			return false
		}
	}
	return !slices.ContainsFunc(r.c.GetKeys(), func(k *state.ApplicationKey) bool {
		if !fitsKey(k.GetApplication()) {
			return true
		}
		keys, err := r.ApplicationKeys(k.GetTenant(), k.GetApplication())
		r.Fail(err)
		return slices.ContainsFunc(keys, k.HasPlaceOf)
	})
}

// reviveClient creates a client, and the key that makes it part of an application. The client gets a new creation time,
// which ends its earlier consents, codes and refresh tokens for good.
func (r *revival) reviveClient(c *state.Client) bool {
	c.UnusedUntil, c.Lease, c.AlgChanges = 0, nil, nil
	before := cloneOf(c)
	var put command.Command = &command.PutClient{Client: c}
	if c.GetAgent() != nil {
		put = &command.PutAgent{Client: c, ParentGeneration: r.findAgent(c.GetTenant(), c.GetAgent().Parent()).GetGeneration()}
	}
	if !validLifetimes(c.GetLongestLifetime()) {
		r.verdict = command.Invalid
		return false
	}
	if !r.accepts(put) {
		return false
	}
	r.note(c, "")
	if c.IsCountedAsRegistered() {
		r.countRegistered(c.GetTenant(), 1)
	}
	tenant, _ := r.Tenant(c.GetTenant())
	r.revokeClient(tenant, before) // one that has merely expired was never revoked
	for _, k := range r.c.GetKeys() {
		switch {
		case !k.IsOwnClient(c.GetId()):
		case r.accepts(&command.PutApplicationKey{Key: k}):
			r.note(k, "")
		default:
			r.note(k, r.verdict.Error())
		}
	}
	return true
}

func (r *revival) reviveAPIKey(a *state.Application, k *state.APIKey) (reason string) {
	if !validAPIKey(k) || !validTime(k.GetExpiresAt()) || k.GetApplication() != a.GetId() {
		return notValid
	}
	same, errSame := r.APIKey(k.GetTenant(), k.GetId())
	api, errAPI := r.API(k.GetTenant(), k.GetApi())
	owner, hasOwner, errOwner := r.findOwner(a)
	maker, hasMaker, errMaker := r.findMaker(k, a)
	isFull, errFull := r.hasNoRoomFor(k)
	tenant, _ := r.Tenant(k.GetTenant())
	revocation, _ := r.Revocation(k.GetTenant(), "", revokedAPIKey, k.GetId(), 0)
	switch r.Fail(errors.Join(errSame, errAPI, errOwner, errMaker, errFull)); {
	case max(revocation.Seq, tenant.GetSessionsHead()) > r.c.GetReadHead():
		return "it was revoked a moment ago"
	case k.GetExpiresAt() != 0 && r.hasExpired(k.GetExpiresAt()):
		return "it has expired"
	case api == nil || api.GetKeyBinding() != k.GetBinding():
		return "its API was deleted"
	case !hasOwner || !hasMaker:
		return "its owner is disabled or deleted, or has left the application"
	case same != nil || isFull:
		return "the tenant has no room for it"
	}
	r.applyRules(k, a, owner, maker)
	k.Head = r.Head() // the revocations so far go on covering the tokens that were exchanged for it
	r.Fail(r.PutAPIKey(nil, k))
	return ""
}
