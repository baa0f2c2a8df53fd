package fsm

import (
	"slices"

	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/fsm/subscriptions"
	"github.com/keyraft/keyraft/internal/subscription"
)

// undeletion brings one record back from the bin. It runs the commands that create such a record, so the same checks and reviews
// apply. Each of its undelete methods writes nothing unless it accepts the command. A failed read fails the batch.
type undeletion struct {
	step
	entry *state.BinEntry
	parts []*state.BinPart
}

func (s step) undelete(c *command.Undelete) command.Result {
	e, verdict := s.findInBin(c.GetTenant(), c.GetRecordKind(), c.GetId(), c.GetExpect())
	if verdict != command.Accepted {
		return reject(verdict)
	}
	if s.isMigrating() { // the record could miss its turn in both places
		return reject(command.Busy)
	}
	s.isUndeletion = true
	if e.GetKind() == state.BinAPI {
		return undeletion{step: s, entry: e}.undeleteAPI(e.GetApi())
	}

	parts := s.BinParts(e)
	u := undeletion{s, e, parts}
	switch e.GetKind() {
	case state.BinApplication:
		verdict = u.undeleteApplication(e.GetApplication(), c.GetLimit())
	case state.BinClient:
		verdict = u.undeleteClient(e.GetClient())
	case state.BinUser:
		verdict = u.undeleteUser(e.GetUser())
	case state.BinKeyManager:
		verdict = u.undeleteKeyManager(e.GetKeyManager())
	case state.BinIdentityProvider:
		e.IdentityProvider.Disabled = true
		verdict = u.create(&command.PutIdentityProvider{Provider: e.GetIdentityProvider()})
	}
	if verdict != command.Accepted {
		return reject(verdict)
	}
	s.RemoveFromBin(e)
	u.returnSubscriptions()
	return command.Result{Generation: s.index}
}

func (u undeletion) create(put command.Command) command.Reject {
	r := u.runSteps(put)
	return r.Reject
}

// withoutDeleted returns names without the roles or groups that were deleted or renamed meanwhile, since others may have their names now.
func (u undeletion) withoutDeleted(kind string, names []string) []string {
	return slices.DeleteFunc(slices.Clone(names), func(name string) bool { return fitsKey(name) && u.hasLost(kind, name) })
}

// hasLost reports whether the name no longer stands for the role or group that the record had.
func (u undeletion) hasLost(kind, name string) bool {
	tenant, binnedAt := u.entry.GetTenant(), u.entry.GetDeletedAt()
	freedAt, createdAt := u.deletedAt(tenant, kind, name), u.Role(tenant, name).GetCreatedAt()
	if kind == state.RefGroup {
		freedAt, createdAt = max(freedAt, u.deletedAt(tenant, renamedGroup, name)), u.Group(tenant, name).GetCreatedAt()
	}
	if freedAt >= binnedAt/1000*1000 {
		return true
	}

	// The record may have gone to the bin before the batches of an earlier deletion or rename reached it.
	hadPresentOne := createdAt != 0 && createdAt <= binnedAt
	return u.Counters().Level >= 2 && freedAt != 0 && !hadPresentOne
}

// hasLostScope reports whether a scope that the record had has left its holders meanwhile.
func (u undeletion) hasLostScope(name string) bool {
	tenant := u.entry.GetTenant()
	if !fitsKey(name) || !u.Deletion(tenant, state.RefScope, name).GetIsReleased() {
		return false
	}
	present := u.Scope(tenant, name)
	return present == nil || present.GetCreatedAt() > u.entry.GetDeletedAt()
}

// presentOwner does to the record's owner what the deletion of a client has done to the records outside the bin.
func (u undeletion) presentOwner() string {
	if u.IsClientLostSince(u.entry, u.entry.GetOwner()) {
		return formerOwner + u.entry.GetOwner()
	}
	return u.entry.GetOwner()
}

// undeleteApplication leaves the clients enabled, because the application's suspension stops them until it is enabled.
func (u undeletion) undeleteApplication(app *state.Application, limit uint32) command.Reject {
	keys := slices.DeleteFunc(slices.Clone(u.parts), func(p *state.BinPart) bool { return p.GetClient() == nil })
	for _, p := range keys {
		if u.IsSubject(app.GetTenant(), p.GetClient().GetId()) || u.isClient(app.GetTenant(), p.GetClient().GetId()) {
			return command.Conflict
		}
		if verdict := u.checkReferences(&command.PutClient{Client: p.GetClient()}); verdict != command.Accepted {
			return verdict
		}
	}

	next := cloneOf(app)
	next.Owner = u.presentOwner()
	next.Groups = u.withoutDeleted(state.RefGroup, app.GetGroups())
	next.Shares = nil
	next.Disabled = true
	next.Undeleted = app.GetUndeleted() || !app.GetDisabled()
	if verdict := u.create(&command.PutApplication{Application: next, Limit: limit}); verdict != command.Accepted {
		return verdict
	}
	stored := u.Application(app.GetTenant(), app.GetId())
	stored.CreatedAt = app.GetCreatedAt()
	u.PutApplication(stored, stored)

	for _, p := range keys {
		k := p.GetKey()
		k.Until = 0                       // no write to its client is under way
		_ = u.createClient(p.GetClient()) // what could refuse the client was checked above, before the first write
		_ = u.create(&command.PutApplicationKey{Key: k})
	}
	for _, p := range u.parts {
		if k := p.GetApiKey(); k != nil {
			u.returnAPIKey(k)
		}
	}
	return command.Accepted
}

// returnAPIKey stores an API key again, unless it has expired or was revoked while it was in the bin.
func (u undeletion) returnAPIKey(k *state.APIKey) {
	if u.APIKey(k.GetTenant(), k.GetId()) != nil { // it may have been imported again
		return
	}

	tenant := u.Tenant(k.GetTenant())
	expired := k.GetExpiresAt() != 0 && u.hasExpired(k.GetExpiresAt())
	revoked := u.deletedAt(k.GetTenant(), revokedAPIKey, k.GetId()) != 0 || tenant.GetSessionsHead() > u.entry.GetHead()
	if !expired && !revoked && !u.hasNoRoomFor(k) {
		k.Scopes = slices.DeleteFunc(k.Scopes, u.hasLostScope)
		u.renewAPIKey(nil, k)
	}
}

// undeleteClient returns Disabled for a client that has lost its application or its key. Without them, it would escape their
// blocks, and a sandbox key would count for production.
func (u undeletion) undeleteClient(c *state.Client) command.Reject {
	if u.Application(c.GetTenant(), c.GetApplication()) == nil && c.BelongsToApplication() {
		return command.Disabled
	}
	for _, p := range u.parts {
		if p.GetKey() == nil {
			continue
		}
		key := u.ApplicationKey(c.GetTenant(), c.GetApplication(), p.GetKey().GetId())
		if !key.IsKeyOf(c) {
			return command.Disabled
		}
	}
	c.Disabled = true
	return u.createClient(c)
}

func (u undeletion) createClient(c *state.Client) command.Reject {
	next := cloneOf(c)
	next.Roles = u.withoutDeleted(state.RefRole, c.GetRoles())
	next.Groups = u.withoutDeleted(state.RefGroup, c.GetGroups())
	next.AlgChanges = nil
	next.Hops = slices.DeleteFunc(next.Hops, u.hasLostHop)
	for _, name := range c.GetScopes() {
		if u.hasLostScope(name) {
			dropScope(next, name)
		}
	}
	staysNarrow := next.GetStaysNarrow()
	if verdict := u.create(&command.PutClient{Client: next}); verdict != command.Accepted {
		return verdict
	}
	next.StaysNarrow = staysNarrow
	next.CreatedAt = c.GetCreatedAt()
	u.PutClient(next)
	u.returnToIssuers(c)
	return command.Accepted
}

// returnToIssuers gives a client its place back in the trusted issuers and identity providers that named it.
func (u undeletion) returnToIssuers(c *state.Client) {
	for _, p := range u.parts {
		if place := p.GetAssertionPlace(); place != nil && place.GetClientId() == c.GetId() {
			u.returnToProvider(c, place)
		} else if issuer := u.TrustedIssuer(c.GetTenant(), p.GetTrustedIssuer()); issuer != nil {
			u.renameInIssuer(issuer, state.DeletedClientID(c.GetId()), c.GetId())
		}
	}
}

func (u undeletion) undeleteUser(user *state.User) command.Reject {
	next := cloneOf(user)
	next.Disabled = true
	next.DisabledBy = []string{state.ByAdministrator}
	next.Roles = u.withoutDeleted(state.RefRole, user.GetRoles())
	next.Groups = u.withoutDeleted(state.RefGroup, user.GetGroups())
	next.Groups = slices.DeleteFunc(next.Groups, func(name string) bool { // its source had no way to take her out
		g := u.Group(user.GetTenant(), name)
		return g.GetScim() != nil && g.GetGeneration() > u.entry.GetGeneration()
	})
	next.ResetHash = nil
	next.ResetUntil = 0
	next.LinkVersion = user.GetLinkVersion() + 1 // the links in earlier mails stay dead
	if verdict := u.create(&command.PutUser{User: next, EndLogins: true}); verdict != command.Accepted {
		return verdict
	}

	for _, p := range u.parts {
		if account := p.GetProviderAccount(); account != nil {
			u.ReplaceProviderAccount(nil, account)
			continue
		}
		if !u.isCredentialTaken(p.GetCredential()) { // her linked account may have led to a new user meanwhile
			u.PutCredential(p.GetCredential())
		}
	}

	stored := cloneOf(next)
	stored.CreatedAt = user.GetCreatedAt()
	u.joinSourceProvider(user, stored) // again, now that she has her linked accounts
	for _, given := range cloneOf(user).GetLinkedRoles() {
		given.KeepRoles(func(role string) bool { return len(u.withoutDeleted(state.RefRole, []string{role})) > 0 })
		stored.SetLinkedRoles(given.GetProvider(), given)
	}
	u.settleLinkedRoles(stored)
	u.PutUser(next, stored)
	return command.Accepted
}

// undeleteAPI brings no API keys back. They belong to their applications, and have ended with the deletion. Its parts
// follow in batches.
func (u undeletion) undeleteAPI(api *state.API) command.Result {
	next := cloneOf(api)
	next.Disabled = true
	next.Owner = u.presentOwner()
	u.dropMissingPlans(next)
	// As in any API, a deleted key manager stays in the list, and counts again if it comes back.
	next.KeyManagers = slices.DeleteFunc(next.KeyManagers, func(m *state.KeyManagerRef) bool { return !u.HasKeyManager(api.GetTenant(), m) })
	if verdict := u.create(&command.PutAPI{Api: next, ByDeveloper: true}); verdict != command.Accepted {
		return reject(verdict)
	}
	stored := cloneOf(next)
	stored.CreatedAt = api.GetCreatedAt()
	stored.KeyManagers = api.GetKeyManagers()
	stored.ConfirmedFor = api.GetConfirmedFor()
	stored.CopiedFrom = api.GetCopiedFrom()
	stored.Unconfirmed = api.GetUnconfirmed()
	stored.DisabledByAdmin = api.GetDisabledByAdmin()
	if stored.GetOwner() == api.GetOwner() { // a draft goes with its developer
		stored.Draft = api.GetDraft()
	}
	u.findPlaceInLine(api, stored)
	u.PutAPI(next, stored)
	u.rejoinLine(stored)
	u.resumeCounts(stored)
	u.ForgetDeletion(api.GetTenant(), state.RefAPI, api.GetName())
	u.TakeAPIFromBin(u.entry)

	change := &state.APIChange{Tenant: api.GetTenant(), Api: api.GetName(), Stage: state.APIChange_RETURN, BinSlot: u.entry.GetSlot()}
	u.runAPIBatch(change, stored)
	return command.Result{Generation: u.index}
}

// undeleteKeyManager gives a key manager its old ID, by which APIs, keys and subscriptions name it.
func (u undeletion) undeleteKeyManager(m *state.KeyManager) command.Reject {
	m.Disabled = true
	put := &command.PutKeyManager{KeyManager: m}
	verdict := u.checkReferences(put)
	if verdict != command.Accepted {
		return verdict
	}
	r := u.storeKeyManager(put, m.GetId())
	if r.Reject != command.Accepted {
		return r.Reject
	}
	u.revokeKeyManager(m, 0) // nobody could revoke its tokens while it was gone
	for _, tenant := range u.tenantsSeeing(m) {
		u.reviewSubscribers(tenant)
	}
	return command.Accepted
}

// returnSubscriptions stores the record's subscriptions and blocks again. The blocks that a client has from its application
// come last, because they cover a subscription of its own.
func (u undeletion) returnSubscriptions() {
	for _, isPassed := range [...]bool{false, true} {
		for _, p := range u.parts {
			if found := p.GetSubscription(); found != nil && isPassed == (found.GetPassedFrom() != "") {
				u.returnSubscription(p)
			}
		}
	}
}

// returnSubscription hands a subscription to its API or its holder if that is in the bin too. Only a block passes to one of the same name.
func (s step) returnSubscription(p *state.BinPart) {
	next := p.GetSubscription()
	tenant := next.GetTenant()
	api := s.API(tenant, next.GetApi())
	old := s.Subscription(tenant, next.GetApi(), next.GetHolder())
	manager, client := subscription.ClientIn(next.GetHolder())
	_, application := subscription.ApplicationIn(next.GetHolder())

	sameAPI := api != nil && api.GetCreatedAt() == p.GetApiCreatedAt()
	sameHolder := s.hasHolder(tenant, next.GetHolder()) && s.holderCreatedAt(next) == p.GetHolderCreatedAt()
	switch {
	case !sameAPI:
		s.passToBin(state.BinAPI, next.GetApi(), p)
	case !sameHolder && application != "":
		s.passToBin(state.BinApplication, application, p)
	case !sameHolder:
		s.passToBin(state.BinClient, client, p)
	}

	free := old == nil || old.IsBlock() && old.Terms() == nil
	switch {
	case sameAPI && sameHolder && free:
		s.storeReturned(api, old, cloneOf(next))
	case next.IsBlock():
		s.addBlock(next)
	}
	if next.GetPassedFrom() != "" {
		s.takeBlocksBack(state.ClientRef{Tenant: tenant, KeyManager: manager, ID: client})
	}
}

// storeReturned stores a subscription from the bin under the API's present rule. block is nil, or a block that has come first.
func (s step) storeReturned(api *state.API, block, next *state.Subscription) {
	if block != nil && !next.IsBlock() {
		next.Blocked = true
		next.PassedFrom = block.GetPassedFrom()
	} else if block != nil && block.GetPassedFrom() == "" { // its own block must outlast its application's
		next.PassedFrom = ""
	}

	switch {
	case !next.RestsOnRule():
	case api.GetSubscription() == state.SelfService:
		next.Role = api.GetSubscriptionRole()
	default: // the API's owner has closed it, and could not see this one when she reviewed its subscribers
		subscriptions.TurnIntoRequest(api, next)
	}

	s.dropDeletedScopes(api, next)
	s.storeSubscription(block, next)
	s.reviewRoles([]*state.Subscription{next})
}

// passToBin gives a subscription to the entry of its API or holder, or else to the last of that name.
func (s step) passToBin(kind, id string, p *state.BinPart) {
	var other *state.BinEntry
	for _, e := range s.BinEntries(p.GetSubscription().GetTenant(), kind, id) {
		other = e
		isItsAPI := e.GetApi() != nil && e.GetApi().GetCreatedAt() == p.GetApiCreatedAt()
		if isItsAPI || e.GetClient() != nil && e.GetClient().GetCreatedAt() == p.GetHolderCreatedAt() {
			break
		}
	}

	if other != nil {
		s.PutBinPart(other, p)
	}
}
