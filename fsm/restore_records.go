package fsm

import (
	"bytes"
	"cmp"
	"fmt"
	"math"
	"slices"
	"strings"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"

	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/internal/subscription"
)

// mergeRecords applies the closed list of what never goes back, unless the restore is exact: `disabled`, secrets, passwords and
// factors, a user's lost roles and groups, and the newer records that carry a restriction. Each table may read those before it.
func (r *restore) mergeRecords() {
	if !r.isRelated {
		return
	}

	merge(r, r.DeleteTenant, func(t *state.Tenant) {
		r.PutTenant(t)
		r.PutHosts(nil, t)
		r.tenantChanged(t.GetId())
	})
	merge(r, r.DeleteKeyManager, func(m *state.KeyManager) {
		r.PutKeyManager(nil, m)
		r.keyManagerChanged(m)
	})
	merge(r, r.DeleteAPI, func(a *state.API) {
		r.dropMissingPlans(a)
		r.PutAPI(nil, a)
		if must(r.backup.API(a.GetTenant(), a.GetName())) == nil { // it is newer than the backup, and stays
			r.PutAPIDocumentation(a, must(r.running.APIDocumentation(a.GetTenant(), a.GetName())))
		}
		r.emitChanged(a.GetTenant(), eventAPI, a.GetName())
	})

	merge(r, nil, r.PutTrustedIssuer)
	merge(r, nil, r.PutIdentityProvider)
	merge(r, nil, r.PutUserStore)
	merge(r, nil, r.PutKerberosRealm)
	merge(r, nil, r.PutServiceProvider)
	merge(r, r.DeleteCrossAppRule, func(c *state.CrossAppRule) { r.PutCrossAppRule(nil, c) })

	merge(r, r.UnindexUser, func(u *state.User) { r.PutUser(nil, u) })
	r.mergeCredentials()
	merge(r, r.DeleteApplication, func(a *state.Application) { r.PutApplication(nil, a) })
	merge(r, r.DeleteApplicationKey, func(k *state.ApplicationKey) { r.PutApplicationKey(nil, k) })
	merge(r, nil, r.PutClient)
}

// merge restores the table of M. unindex, if set, removes the index rows of the backup's record before put stores the result.
func merge[M proto.Message](r *restore, unindex, put func(M)) {
	eachChanged(r, func(tenant string, backup, running M) {
		var next proto.Message
		switch {
		case exists(backup):
			next = r.mergeVersions(tenant, backup, running)
		case !r.plan.Exact && r.continues(tenant) && r.carriesRestriction(running):
			next = r.fitIn(running)
		}
		if next == nil || proto.Equal(next, backup) {
			return
		}
		if exists(backup) && unindex != nil {
			unindex(backup)
		}
		setField(next, "generation", r.index)
		put(next.(M))
	})
}

// mergeVersions returns the backup's record with what never goes back. running may be nil, or another record of the same name.
func (r *restore) mergeVersions(tenant string, backup, running proto.Message) proto.Message {
	client, _ := backup.(*state.Client)
	_, isTenant := backup.(*state.Tenant)
	if !r.continues(tenant) && !isTenant && client.GetSharedBy() == "" {
		return nil // the tenant as a whole comes back suspended
	}

	next, newest := proto.Clone(backup), running
	deleted := !r.continues(tenant) || !isSameRecord(backup, running)
	if deleted {
		newest = r.takeFromBin(tenant, backup)
	}
	if exists(newest) {
		keepBookkeeping(next.ProtoReflect(), newest.ProtoReflect())
	}
	if u, ok := next.(*state.User); ok && deleted {
		r.reconnectUser(u)
	}

	switch {
	case r.plan.Exact:
	case deleted && client.GetSharedBy() != "": // a copy has the secrets and the state of its original
		r.followOriginal(next.(*state.Client))
	default:
		if deleted && !r.returnsEnabled(client) || isDisabled(newest) {
			r.disable(next, newest, deleted)
		}
		r.keepSecrets(next, newest)
		switch m := newest.(type) {
		case *state.User:
			dropLostRights(next.(*state.User), m)
			if deleted {
				r.leaveSource(next.(*state.User))
			}
		case *state.Client: // it may have a newer key that stays
			holder := r.ConsumerKeyOf(&state.ApplicationKey{Tenant: tenant, ConsumerKey: client.GetId()})
			if holder != "" && client.GetApplication() == "" {
				next.(*state.Client).Application = m.GetApplication()
			}
		}
	}
	return next
}

// returnsEnabled reports whether c, which may be nil, comes back as it was: an expired client by document would return by itself, and
// the disabled application with which a key comes back stops it.
func (r *restore) returnsEnabled(c *state.Client) bool {
	_, key := r.findKeyOf(state.ClientRef{Tenant: c.GetTenant(), ID: c.GetId()}, c)
	withApplication := key != nil && !key.GetMapped() && must(r.running.Application(c.GetTenant(), c.GetApplication())) == nil
	return withApplication || c.HasDocument() && c.GetUnusedUntil() != 0
}

func isDisabled(record proto.Message) bool {
	m, ok := record.(interface{ GetDisabled() bool })
	return ok && m.GetDisabled()
}

// disable disables a record that has such a state. newest is its newest version, and may be nil.
func (r *restore) disable(record, newest proto.Message, isDeleted bool) {
	setField(record, "disabled", true)
	switch m := record.(type) {
	case *state.User:
		m.DisabledBy = append(m.DisabledBy, without(newest.(*state.User).GetDisabledBy(), m.DisabledBy)...)
		if isDeleted {
			m.SetDisabledBy(state.ByAdministrator, true)
		}
	case *state.Client:
		if m.GetAgent() != nil {
			r.markStopped(m, cmp.Or(newest.(*state.Client).GetAgent().GetStopReason(), state.StoppedDirectly))
		}
	case *state.API:
		m.Restored = isDeleted || m.GetRestored() || newest.(*state.API).GetRestored()
		m.DisabledByAdmin = m.GetDisabledByAdmin() || newest.(*state.API).GetDisabledByAdmin()
	case *state.KeyManager:
		m.Disabled = m.GetName() != state.ResidentKeyManager || !isDeleted // that one has only lost its settings
	}
}

// keepSecrets gives a record the secrets of its newest version, which may be nil.
func (r *restore) keepSecrets(record, newest proto.Message) {
	switch m := record.(type) {
	case *state.Client:
		r.keepClientSecrets(m, newest.(*state.Client))
		return
	case *state.KeyManager:
		km := newest.(*state.KeyManager)
		m.NotifyCredential = km.GetNotifyCredential()
		for _, setting := range m.GetConnection() {
			newer := func(s *state.ConnectorSetting) bool {
				return s.GetName() == setting.GetName() && !bytes.Equal(s.GetSealed(), setting.GetSealed())
			}
			if m.GetIssuer() == km.GetIssuer() && slices.ContainsFunc(km.GetConnection(), newer) {
				m.Connection = km.GetConnection() // the secret with its account
			}
		}
	}
	copySecrets(record.ProtoReflect(), newest.ProtoReflect())
}

// copySecrets copies the proofs at any depth, unless they are for another server or another account there.
func copySecrets(to, from protoreflect.Message) {
	if !from.IsValid() {
		return
	}

	fields := to.Descriptor().Fields()
	for i := range fields.Len() {
		if f := fields.Get(i); state.ClassOf(f).Credential == state.CredentialPart_ACCOUNT && !to.Get(f).Equal(from.Get(f)) {
			return
		}
	}

	copyCredentialPart(to, from, state.CredentialPart_PROOF)
	for i := range fields.Len() {
		if f := fields.Get(i); f.Message() != nil && !f.IsList() && to.Has(f) {
			copySecrets(to.Mutable(f).Message(), from.Get(f).Message())
		}
	}
}

func copyCredentialPart(to, from protoreflect.Message, part state.CredentialPart) {
	fields := to.Descriptor().Fields()
	for i := range fields.Len() {
		if f := fields.Get(i); state.ClassOf(f).Credential == part {
			copyField(to, from, f)
		}
	}
}

// keepClientSecrets lets a client authenticate as its newest version does. Without one, it loses the secrets that were replaced.
func (r *restore) keepClientSecrets(c, newest *state.Client) {
	if newest == nil {
		retired := must(r.running.RetiredSecrets(cmp.Or(c.GetSharedBy(), c.GetTenant()), c.GetId()))
		c.Secrets = slices.DeleteFunc(c.Secrets, func(s *state.SecretHash) bool { return slices.ContainsFunc(retired, s.IsSameAs) })
		return
	}

	copyCredentialPart(c.ProtoReflect(), newest.ProtoReflect(), state.CredentialPart_PROOF)
	if newest.GetAuthMethod() != "none" { // the backup's rights were not given to a public client
		copyCredentialPart(c.ProtoReflect(), newest.ProtoReflect(), state.CredentialPart_METHOD)
	}
}

// followOriginal applies the closed list to the copy of a shared client, if that copy was deleted.
func (r *restore) followOriginal(c *state.Client) {
	older := r.backup.Client(c.GetSharedBy(), c.GetId())
	newer := r.running.Client(c.GetSharedBy(), c.GetId())
	if original, ok := r.mergeVersions(c.GetSharedBy(), older, newer).(*state.Client); ok && original != nil {
		r.keepClientSecrets(c, original)
		c.Disabled = original.GetDisabled()
	}
}

// dropLostRights leaves u only the roles and groups that her newest version has, if there is one.
func dropLostRights(u, newest *state.User) {
	if newest == nil {
		return
	}
	common := func(a, b []string) []string { return without(a, without(a, b)) }
	u.Roles = common(u.Roles, newest.GetRoles())
	u.Groups = common(u.Groups, newest.GetGroups())
	// Her directory or provider must be able to take away what she now has only from there.
	u.StoreRoles = common(newest.GetStoreRoles(), u.Roles)
	u.StoreGroups = common(newest.GetStoreGroups(), u.Groups)
	u.MappedRoles = common(newest.GetMappedRoles(), u.Roles)
	u.MappedBy = slices.DeleteFunc(newest.GetMappedBy(), func(m *state.MappingRule) bool { return !slices.Contains(u.Roles, m.GetRole()) })
	u.LinkedRoles = cloneOf(newest).GetLinkedRoles()
	u.ForgetLostRoles()
}

// reconnectUser lets the events of her providers find a deleted user again, and keeps her earlier logins ended.
func (r *restore) reconnectUser(u *state.User) {
	u.SessionsAfter = r.sessionsEnd(u.GetSessionsAfter(), 0)
	for _, p := range r.backup.IdentityProviders(u.GetTenant()) {
		for _, account := range must(r.backup.ProviderAccounts(u.GetTenant(), u.GetId(), p.GetId())) {
			r.ReplaceProviderAccount(nil, account)
		}
	}
}

// leaveSource takes a deleted user from her SCIM source, which may have given her userName to somebody else. She leaves
// its groups too, since the source could no longer remove her from them.
func (r *restore) leaveSource(u *state.User) {
	if u.GetScim() == nil {
		return
	}
	u.Groups = slices.DeleteFunc(u.Groups, func(name string) bool {
		g := r.backup.Group(u.GetTenant(), name)
		return g.GetScim().GetSource() == u.GetScim().GetSource()
	})
	if u.HasPasswordOfSource() {
		u.Password = ""
	}
	u.Scim = nil
}

// mergeCredentials leaves each user the second factors and linked accounts of her newest version. If there is none, or the
// restore is exact, she has the backup's, whose used codes stay used.
func (r *restore) mergeCredentials() {
	eachChanged(r, func(tenant string, backup, _ *state.Credential) {
		if backup != nil && r.continues(tenant) {
			r.DeleteCredential(backup)
		}
	})

	// The newest come first, because a passkey or an account may have passed to another user.
	if !r.plan.Exact {
		eachChanged(r, func(tenant string, _, running *state.Credential) {
			if running != nil && r.continues(tenant) {
				r.addCredential(running)
			}
		})
		r.addCredentialsIn(r.binParts)
		eachChanged(r, func(tenant string, backup, running *state.User) {
			if backup != nil && r.continues(tenant) && !isSameRecord(backup, running) {
				_, parts := r.findInBinOf(r.running, tenant, backup)
				r.addCredentialsIn(parts)
			}
		})
	}

	eachChanged(r, func(tenant string, backup, running *state.Credential) {
		if backup == nil || !r.continues(tenant) {
			return
		}
		binned, parts := r.findInBinOf(r.running, tenant, &state.User{Id: backup.GetUser()})
		if i := slices.IndexFunc(parts, func(p *state.BinPart) bool { return isSameRecord(backup, p.GetCredential()) }); i >= 0 {
			running = parts[i].GetCredential()
		}

		if backup.GetKind() == state.KindRecovery { // a bit for each code
			backup.Counter |= running.GetCounter()
		}
		backup.Counter = max(backup.GetCounter(), running.GetCounter())
		if r.plan.Exact || binned == nil && must(r.running.User(tenant, backup.GetUser())) == nil {
			r.addCredential(backup)
		}
	})
}

func (r *restore) addCredentialsIn(parts []*state.BinPart) {
	for _, part := range parts {
		if c := part.GetCredential(); c != nil {
			r.addCredential(c)
		}
	}
}

// addCredential stores c, unless its user is gone or another has it.
func (r *restore) addCredential(c *state.Credential) {
	taken := c.HasUniqueID() && r.UserByPasskey(c.GetTenant(), c.GetId()) != ""
	if !taken && r.User(c.GetTenant(), c.GetUser()) != nil {
		r.PutCredential(c)
	}
}

// carriesRestriction reports whether a record from after the backup stays: it is disabled, or a block or a suspension needs it.
// Without it, a login or a file of "keyraft apply" could create it anew, free of that.
func (r *restore) carriesRestriction(record proto.Message) bool {
	switch m := record.(type) {
	case *state.Client:
		standalone := m.GetSharedBy() == "" && m.GetAgent() == nil // the others cannot be without their original or their owner
		isRestricted := standalone && (m.GetDisabled() || r.hasBlock(m.GetTenant(), "", subscription.OfClient(0, m.GetId())))
		return isRestricted || r.staysWithItsApplication(m)
	case *state.API:
		return m.GetDisabled() || r.hasBlock(m.GetTenant(), m.GetName(), "")
	case *state.Application:
		keys := must(r.running.ApplicationKeys(m.GetTenant(), m.GetId()))
		stopsClients := m.GetSuspended() && slices.ContainsFunc(keys, (*state.ApplicationKey).GetMapped)
		return m.GetDisabled() || stopsClients || r.hasBlock(m.GetTenant(), "", m.HolderIn(m.GetTenant()))
	case *state.ApplicationKey:
		return r.isKeyRestricted(m)
	case *state.KeyManager:
		return m.GetDisabled() && !r.HasRival(m)
	}
	return isDisabled(record)
}

// isKeyRestricted reports whether a newer key belongs to a newer client that stays, or maps a client to an application that stops it.
func (r *restore) isKeyRestricted(k *state.ApplicationKey) bool {
	tenant := k.GetTenant()
	if r.ConsumerKeyOf(k) != "" || r.Application(tenant, k.GetApplication()) == nil {
		return false
	}
	older := r.backup.Client(tenant, k.GetConsumerKey())
	newer := r.running.Client(tenant, k.GetConsumerKey())
	if k.GetKeyManagerId() == 0 && (!isSameRecord(older, newer) || older.GetApplication() != "") {
		return older == nil && newer != nil && r.carriesRestriction(newer)
	}
	app := must(r.running.Application(tenant, k.GetApplication()))
	return k.GetMapped() && (app.GetSuspended() || r.hasBlock(tenant, "", app.HolderIn(tenant)))
}

func (r *restore) hasBlock(tenant, api, holder string) bool {
	return len(r.findBlocks(tenant, api, holder)) > 0
}

// findBlocks returns the running cluster's blocks in a tenant. api and holder narrow the search, unless they are "".
func (r *restore) findBlocks(tenant, api, holder string) []*state.Subscription {
	blocks, _, err := r.running.FindSubscriptions(tenant, api, holder, state.Query{Limit: math.MaxInt32}, (*state.Subscription).IsBlock)
	abortOn(err)
	return blocks
}

// fitIn returns a newer record without its ties to what the restore removes, and without a name that the backup needs.
func (r *restore) fitIn(record proto.Message) proto.Message {
	switch m := record.(type) {
	case *state.User:
		if r.UserIDByName(m.GetTenant(), m.GetKey()) != "" {
			suffix := fmt.Sprintf(".newer-%d", r.index)
			m.Username += suffix
			m.Key += suffix
			m.Scim = nil
		}
	case *state.Application:
		m.Shares = nil
	case *state.Client:
		m.SharedWith = nil
		if m.IsCountedAsRegistered() {
			r.countRegistered(m.GetTenant(), 1)
		}
		if m.GetApplication() != "" && r.Application(m.GetTenant(), m.GetApplication()) == nil {
			m.Application = ""
			m.Disabled = true // neither a sandbox nor an owner limits it any more
		}
	}
	return record
}

// keepBlocks adds a tenant's newer blocks, also those in the bin. A client that the restore takes out of a blocked application
// keeps that block.
func (r *restore) keepBlocks(tenant string) {
	if r.plan.Exact || !r.continues(tenant) {
		return
	}
	blocks := r.findBlocks(tenant, "", "")
	for _, part := range r.binParts {
		if s := part.GetSubscription(); s.GetTenant() == tenant && s.IsBlock() {
			blocks = append(blocks, s)
		}
	}
	for _, block := range blocks {
		r.addBlock(block)
	}
	for _, block := range blocks {
		if manager, id := subscription.ClientIn(block.GetHolder()); block.GetPassedFrom() != "" {
			r.takeBlocksBack(state.ClientRef{Tenant: tenant, KeyManager: manager, ID: id})
		}
	}
	for _, old := range must(r.running.FindSubscribers(tenant, "", math.MaxInt32)) {
		_, application := subscription.ApplicationIn(old.GetHolder())
		if application != "" && old.GetOwner() == "" && r.Subscriber(tenant, old.GetName()).GetHolder() != old.GetHolder() {
			manager, id := subscription.ClientIn(old.GetName())
			r.passBlocksOn(r.findBlocks(tenant, "", old.GetHolder()), state.ClientRef{Tenant: tenant, KeyManager: manager, ID: id})
		}
	}
}

// takeFromBin returns the version of a record that the running cluster has in its bin, or a nil pointer of its type. The record
// leaves the bin, since it comes back.
func (r *restore) takeFromBin(tenant string, record proto.Message) proto.Message {
	if c, isClient := record.(*state.Client); isClient {
		if i := slices.IndexFunc(r.binParts, func(p *state.BinPart) bool { return isSameRecord(c, p.GetClient()) }); i >= 0 {
			return r.binParts[i].GetClient() // it was deleted with its application
		}
	}
	e, parts := r.findInBinOf(r.running, tenant, record)
	if e == nil || !r.continues(tenant) {
		return r.decode(tableOf(record), nil)
	}
	if _, isUser := record.(*state.User); isUser { // there may be millions, so mergeCredentials reads those again
		parts = slices.DeleteFunc(parts, func(p *state.BinPart) bool { return p.GetClient() == nil && p.GetSubscription() == nil })
	}
	r.binParts = append(r.binParts, parts...)
	r.RemoveFromBin(e)
	return e.Record()
}

// findInBinOf returns the entry of a record in the bin of v, or nil. The bin's kinds are named after the tables.
func (r *restore) findInBinOf(v *state.View, tenant string, record proto.Message) (*state.BinEntry, []*state.BinPart) {
	id := firstText(record, "id", "name")
	if p, isProvider := record.(*state.IdentityProvider); isProvider {
		id = p.GetName()
	}
	for _, e := range slices.Backward(must(v.BinEntries(tenant, strings.ReplaceAll(tableOf(record).Name, " ", "-"), id))) {
		if isSameRecord(record, e.Record()) {
			return e, must(v.BinParts(e))
		}
	}
	return nil, nil
}

// isSameRecord reports whether a and b are versions of one record, and not two that have had the same name. Either may be nil.
func isSameRecord(a, b proto.Message) bool {
	if !exists(a) || !exists(b) {
		return false
	}
	switch m := a.(type) {
	case *state.Tenant:
		return (m.GetDeletion() == nil) == (b.(*state.Tenant).GetDeletion() == nil)
	case *state.Client: // one by document comes and goes under the same ID
		other := b.(*state.Client)
		sameID := m.GetId() == other.GetId() && m.GetTenant() == other.GetTenant()
		return sameID && (m.HasDocument() && other.HasDocument() || m.GetCreatedAt() == other.GetCreatedAt())
	case *state.API:
		return m.GetCreatedAt() == b.(*state.API).GetCreatedAt()
	case *state.KeyManager:
		return m.GetId() == b.(*state.KeyManager).GetId()
	}
	return firstText(a, "id") == firstText(b, "id")
}
