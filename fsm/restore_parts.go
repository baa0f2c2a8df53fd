package fsm

import (
	"cmp"
	"errors"
	"math"
	"slices"
	"strings"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"

	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/internal/subscription"
)

// This file decides what belongs to a record that comes back from a backup. See deletion.go for the rule.

// endedBefore is the reason for a part that the record no longer had when it was deleted.
const endedBefore = "it was ended or changed before the deletion"

// narrow takes from a record of the backup the rights and secrets that it had lost by the time of its deletion, and
// warns of all other changes. It returns what the deletion has left, or nil if that is forgotten.
func (p *recordPlan) narrow(kind, id string, record proto.Message) *state.Deletion {
	defer p.dropNamesakes(record)
	d, err := p.running.Deletion(p.tenant, kind, id)
	if p.Fail(err); d == nil {
		p.warn("the cluster no longer knows what the %s %q had when it was deleted, so it has the secrets and rights of the backup; "+
			"check them before you enable it", kind, id)
		return nil
	}
	var narrowed, others []string
	m := record.ProtoReflect()
	for _, f := range comparedFields(m) {
		switch {
		case isAsDeleted(m, f, d):
		case narrowField(m, f, d):
			if hasLostAll := !m.Has(f) && d.Has(partOfField(f)); hasLostAll && allowsMoreIfEmpty(m, f) {
				p.Fail(refuseRecord(RecordConflicts, "the %s %q had other %s when it was deleted than any in the backup; "+
					"use a newer backup, or create it anew", kind, id, f.Name()))
			}
			if narrowed = append(narrowed, string(f.Name())); lacksLaterItems(m, f, d) {
				others = append(others, string(f.Name()))
			}
		default:
			others = append(others, string(f.Name()))
		}
	}
	if narrowed != nil {
		p.warn("the %s %q keeps the restrictions that these fields got after the backup: %s", kind, id, strings.Join(narrowed, ", "))
	}
	p.warnOfOldValues(kind, id, others)
	return d
}

func (r *rewrite) warnOfOldValues(kind, id string, fields []string) {
	if fields != nil {
		r.warn("the %s %q has the backup's values in these fields, which were changed later; check them before you enable it: %s",
			kind, id, strings.Join(fields, ", "))
	}
}

// narrowDeleted is narrow for a whole restore, which one record must not fail. It returns a disabled copy.
func narrowDeleted[M proto.Message](r *rewrite, kind, id string, backup M) (M, *state.Deletion) {
	record := cloneOf(backup)
	d, err := r.running.Deletion(firstText(record, "tenant"), kind, id)
	if r.Fail(err); d != nil {
		r.narrowTo(d, kind, id, record)
	}
	setField(record, "disabled", true)
	r.dropDeletedGroups(record)
	r.warnOfDoubts(record, r.findDoubts(record, nil))
	return record, d
}

// narrowTo takes from a record the rights and secrets that d lacks, and warns of all other differences.
func (r *rewrite) narrowTo(d *state.Deletion, kind, id string, record proto.Message) {
	var others []string
	m, before := record.ProtoReflect(), proto.Clone(record).ProtoReflect()
	for _, f := range comparedFields(m) {
		switch {
		case isAsDeleted(m, f, d):
		case !narrowField(m, f, d):
			others = append(others, string(f.Name()))
		case !m.Has(f) && allowsMoreIfEmpty(m, f):
			m.Set(f, before.Get(f))
			r.warn("the %s %q has the backup's %s, which it had all lost; change them before you enable it", kind, id, f.Name())
		case lacksLaterItems(m, f, d):
			others = append(others, string(f.Name()))
		}
	}
	r.warnOfOldValues(kind, id, others)
}

// dropNamesakes takes a record from an owning client and from groups that were deleted, since others may get their names.
func (p *recordPlan) dropNamesakes(record proto.Message) {
	owner := firstText(record, "owner")
	if id, isClient := strings.CutPrefix(owner, state.ClientOwner); isClient {
		older, _ := p.backup.Client(p.tenant, id)
		if newer, _ := p.running.Client(p.tenant, id); newer.GetCreatedAt() != older.GetCreatedAt() {
			setField(record, "owner", formerOwner+owner)
			p.warn("its owner, the %s, was deleted; give it another", owner)
		}
	}
	p.dropDeletedGroups(record)
}

// dropDeletedGroups does to a deleted application what the deletion of a group has done to all others.
func (r *rewrite) dropDeletedGroups(record proto.Message) {
	if a, ok := record.(*state.Application); ok {
		a.Groups = slices.DeleteFunc(a.Groups, func(name string) bool {
			older, existed := r.backup.Group(a.GetTenant(), name)
			newer, _ := r.running.Group(a.GetTenant(), name)
			return existed && older.GetCreatedAt() != newer.GetCreatedAt()
		})
	}
}

// isAsDeleted reports whether a field has the value that it had at the deletion d.
func isAsDeleted(m protoreflect.Message, f protoreflect.FieldDescriptor, d *state.Deletion) bool {
	if m.Has(f) {
		return d.Has(partOfField(f, valuesOf(m, f)...))
	}
	return !d.Has(partOfField(f))
}

// checkUnchanged refuses a scope or a group unless the backup has it as it was deleted. It cannot be disabled, so nobody
// could check it before it counts.
func (p *recordPlan) checkUnchanged(kind, name string, record dated) error {
	d, err := p.running.Deletion(p.tenant, kind, name)
	if p.Fail(err); d == nil {
		return refuseRecord(RecordConflicts, "the cluster no longer knows what the %s %q allowed when it was deleted; create it anew", kind, name)
	}
	if !d.Has(partOfCreation(record)) {
		return refuseRecord(RecordConflicts, "another %s has had the name %q since the backup; use a newer backup, or create it anew", kind, name)
	}
	m := record.ProtoReflect()
	for _, f := range comparedFields(m) {
		if !isAsDeleted(m, f, d) {
			return refuseRecord(RecordConflicts, "the %s %q was changed after the backup, in its field %s; use a newer backup, or create it anew",
				kind, name, f.Name())
		}
	}
	p.dropNamesakes(record)
	return nil
}

// narrowField makes a changed field allow no more than it did at the deletion, and reports whether it could.
func narrowField(m protoreflect.Message, f protoreflect.FieldDescriptor, d *state.Deletion) bool {
	switch name := f.Name(); {
	case ruleOf(f) == takeEither, name == "second_factor", name == "must_change_password", name == "developer_audience":
		m.Set(f, protoreflect.ValueOfBool(true))
		return d.Has(partOfField(f))
	case name == "developer_resources":
		c := m.Interface().(*state.Client)
		c.DeveloperResources = slices.DeleteFunc(slices.Clone(c.GetResources()), func(audience string) bool {
			return c.IsAssignedResource(audience) && !d.Has(partOfItem(f, protoreflect.ValueOfString(audience)))
		})
		return true
	case name == "owner": // or she could use it before anybody has checked it; an application without one has all roles
		m.Set(f, protoreflect.ValueOfString(formerOwner+cmp.Or(m.Get(f).String(), "administrators")))
		return true
	case !m.Has(f):
		return false
	case ruleOf(f) == takeBoth, provesIdentity(name):
		m.Clear(f)
		return true
	case !listsRights(f):
		return false
	}
	kept := m.NewField(f)
	for _, item := range valuesOf(m, f) {
		if d.Has(partOfItem(f, item)) {
			kept.List().Append(item)
		}
	}
	if kept.List().Len() == m.Get(f).List().Len() || kept.List().Len() == 0 && f.Name() == "only_roles" { // none admits all
		return false
	}
	m.Set(f, kept)
	return true
}

// lacksLaterItems reports whether a record has got roles or groups after the backup. One of them may have shut it out.
func lacksLaterItems(m protoreflect.Message, f protoreflect.FieldDescriptor, d *state.Deletion) bool {
	return (f.Name() == "roles" || f.Name() == "groups") && !isAsDeleted(m, f, d)
}

func allowsMoreIfEmpty(m protoreflect.Message, f protoreflect.FieldDescriptor) bool {
	if c, ok := m.Interface().(*state.Client); ok && f.Name() == "resources" {
		return c.GetAgent() != nil
	}
	return ruleOf(f) == takeOverlap && !strings.HasSuffix(string(f.Name()), "redirect_uris")
}

// provesIdentity reports whether a field vouches for its user or client, or lets somebody pass for them.
func provesIdentity(name protoreflect.Name) bool {
	switch name {
	case "password", "email", "email_verified", "phone_number_verified", "jwks", "jwks_uri", "registration_token", "approval":
		return true
	}
	return strings.HasPrefix(string(name), "tls_s")
}

// hadAtDeletion reports whether a part may come back. If not, it lists the part.
func (p *recordPlan) hadAtDeletion(d *state.Deletion, part proto.Message) bool {
	had := d == nil || d.Has(partOf(part))
	if !had {
		p.leaveOut(part, endedBefore)
	}
	return had
}

func forgetLostAddress(u *state.User) {
	if !u.GetEmailVerified() || u.GetEmail() == "" {
		u.EmailKey, u.EmailVerified = "", false
	}
}

func (p *recordPlan) addUser(u *state.User) error {
	if lookUp(p.rewrite, p.tenant, u.GetKey(), p.running.UserByName) != nil {
		return refuseRecord(RecordConflicts, "another user has the name %q now; rename or delete that one first", u.GetUsername())
	}
	d := p.narrow(deletedUser, u.GetId(), u)
	forgetLostAddress(u)
	dropStoreRights(u, d)
	older, errOlder := p.backup.UsersByAddress(p.tenant, u.GetEmailKey(), maxNames)
	newer, errNewer := p.running.UsersByAddress(p.tenant, u.GetEmailKey(), maxNames)
	credentials, err := p.backup.CredentialsOf(p.tenant, u.GetId())
	if p.Fail(errors.Join(errOlder, errNewer, err)); len(without(newer, older)) > 0 { // neither could sign in with it
		return refuseRecord(RecordConflicts, "another user has the address %q now; change that one first", u.GetEmail())
	}
	for _, c := range credentials {
		if u.GetScim() != nil && !u.GetScim().GetAdopted() {
			p.leaveOut(c, "her SCIM source may have added it")
		} else if p.hadAtDeletion(d, c) {
			p.c.Credentials = append(p.c.Credentials, p.withSpentCodes(c, d))
		}
	}
	if u.GetScim() != nil {
		p.warn("the SCIM source %q no longer manages the user, and she has left its groups", u.GetScim().GetSource())
		p.leaveSource(u)
	}
	if d != nil && !d.Has(partOfFactors(p.c.GetCredentials())) {
		p.warn("the backup lacks a second factor that protected the user, so she comes back without a password, and must set up a factor again")
		u.Password, u.SecondFactor = "", true
	}
	p.c.User, p.c.ProviderAccounts = u, p.providerAccountsOf(u)
	return p.checkNames(u)
}

func (p *recordPlan) addApplication(a *state.Application) error {
	if err := p.checkNamesakes(a); err != nil {
		return err
	}
	d := p.narrow(deletedApplication, a.GetId(), a)
	p.warnOfDoubts(a, p.findDoubts(a, p.c))
	if len(a.GetShares()) > 0 {
		p.warn("the application is no longer shared with other tenants; offer it to them again")
	}
	p.c.Application = a
	keys, err := p.backup.ApplicationKeys(p.tenant, a.GetId())
	p.Fail(err)
	for _, k := range keys {
		client, hasClient := p.backup.Client(p.tenant, k.GetConsumerKey())
		switch {
		case k.GetMapped():
			p.leaveOut(k, "its client "+k.GetConsumerKey()+" was only mapped, and lives on; map it again")
		case k.GetKeyManagerId() != 0:
			p.leaveOut(k, "its client was deleted at the key manager "+k.GetKeyManager()+"; generate a new key")
		case !hasClient || !k.HasClient():
			p.leaveOut(k, "it had no client")
		case p.hadAtDeletion(d, k):
			p.addKey(k)
			if err := p.addClient(cloneOf(client)); err != nil {
				return err
			}
		}
	}
	p.addSubscriptions(d, "", a.HolderIn(p.tenant))
	p.addAPIKeys(d, a)
	return nil
}

// addKey adds the key of a built-in client. It drops an unfinished update, because nothing would finish it.
func (p *recordPlan) addKey(k *state.ApplicationKey) {
	k.State, k.Step, k.Error, k.Until = state.KeyCreated, "", "", 0
	k.Managed = false // an administrator may have taken the mapped client's secret from the developers since
	p.c.Keys = append(p.c.Keys, k)
}

// checkNamesakes refuses an application whose owner has created another one with its name.
func (p *recordPlan) checkNamesakes(a *state.Application) error {
	all, err := p.running.ListApplications(p.tenant, "", math.MaxInt32)
	for _, other := range all {
		isNamesake := other.GetName() == a.GetName() && other.GetOwner() == a.GetOwner()
		if isNamesake && lookUp(p.rewrite, p.tenant, other.GetId(), p.backup.Application).GetName() != a.GetName() {
			return refuseRecord(RecordConflicts, "the application %s has the name %q now; rename or delete it first", other.GetId(), a.GetName())
		}
	}
	return err
}

// addAPIKeys adds the keys that only the application's deletion has ended. A later revocation of a key replaces the one
// from the deletion, so the key stays revoked once that one is gone.
func (p *recordPlan) addAPIKeys(d *state.Deletion, a *state.Application) {
	keys, err := p.backup.APIKeysOf(p.tenant, a.GetId())
	p.Fail(err)
	tenant, _ := p.running.Tenant(p.tenant)
	for _, k := range keys {
		revocation, isKnown := p.running.Revocation(p.tenant, "", revokedAPIKey, k.GetId(), 0)
		lastEnding := max(revocation.Seq, p.findLastEnding(a, k))
		switch {
		case !p.hadAtDeletion(d, k):
		case d == nil || !isKnown:
			p.leaveOut(k, "an API key comes back only within a week of the deletion")
		case d.GetEpoch() != p.running.Epoch(): // the records that tell what has ended it may have been set back
			p.leaveOut(k, "a whole backup was restored after the deletion")
		case lastEnding > d.GetHead() || k.GetCreatedAt() <= tenant.GetSessionsAfter():
			p.leaveOut(k, "it was revoked, or its owner's access was ended or changed")
		default:
			p.c.ApiKeys = append(p.c.ApiKeys, k)
		}
	}
}

// addSingleClient adds a client with its key. Without the key, a sandbox client would count as production.
func (p *recordPlan) addSingleClient(c *state.Client) error {
	if c.GetSharedBy() != "" || c.HasDocument() {
		return refuseRecord(RecordConflicts, "the client is a copy of another tenant's client or of a document, and comes back from there")
	}
	d, err := p.running.Deletion(p.tenant, deletedClient, c.GetId())
	p.Fail(err)
	if m := c.ProtoReflect(); d != nil && c.GetApplication() != "" && !isAsDeleted(m, m.Descriptor().Fields().ByName("application"), d) {
		p.warn("the client had left the application %s, and comes back without it", c.GetApplication())
		c.Application = ""
	}
	older, errOlder := p.backup.ApplicationKeys(p.tenant, c.GetApplication())
	newer, errNewer := p.running.ApplicationKeys(p.tenant, c.GetApplication())
	p.Fail(errors.Join(errOlder, errNewer))
	isItsKey := func(k *state.ApplicationKey) bool { return k.IsOwnClient(c.GetId()) }
	isItsSandboxKey := func(k *state.ApplicationKey) bool { return isItsKey(k) && k.GetKeyType() == subscription.Sandbox }
	switch at := slices.IndexFunc(older, isItsKey); {
	case d != nil && d.Has(partOfSandbox) && !slices.ContainsFunc(slices.Concat(older, newer), isItsSandboxKey):
		return refuseRecord(RecordConflicts, "the client became a sandbox key after the backup; use a newer backup, or create it anew")
	case c.BelongsToApplication() && lookUp(p.rewrite, p.tenant, c.GetApplication(), p.running.Application) == nil:
		return refuseRecord(RecordConflicts, "the client belongs to the application %s, which is deleted too; restore that first", c.GetApplication())
	case at < 0 || slices.ContainsFunc(newer, isItsKey):
	case slices.ContainsFunc(newer, older[at].HasPlaceOf):
		return refuseRecord(RecordConflicts, "the application %s has another %s key now; delete that first",
			c.GetApplication(), strings.ToLower(older[at].GetKeyType()))
	default:
		p.addKey(older[at])
	}
	return p.addClient(c)
}

func (p *recordPlan) addClient(c *state.Client) error {
	if _, isTaken := p.running.Client(p.tenant, c.GetId()); isTaken {
		return refuseRecord(RecordConflicts, "another client has the ID %q now; delete that one first", c.GetId())
	}
	if parent := c.GetAgent().Parent(); parent != "" && p.hasLostClient(parent) {
		p.warn("its parent %q was deleted after the backup, and may be another agent now; check that before you enable it", parent)
	}
	hadSecrets := len(c.GetSecrets()) > 0
	d := p.narrow(deletedClient, c.GetId(), c)
	p.warnOfDetachedIssuers(c.GetId())
	p.dropRetiredSecrets(c)
	if hadSecrets && len(c.GetSecrets()) == 0 {
		p.warn("the secret of the client %q was replaced after the backup, so give it a new one", c.GetId())
	}
	p.c.Clients = append(p.c.Clients, c)
	p.addSubscriptions(ownDeletion(d, c), "", subscription.OfClient(0, c.GetId()))
	return p.checkNames(c)
}

func (p *recordPlan) addAPI(api *state.API) error {
	all, err := p.running.ListAPIs(p.tenant, "", math.MaxInt32)
	p.Fail(err)
	for _, other := range all {
		hasSamePath := api.GetContext() != "" && other.BasePath() == api.BasePath()
		isRival := hasSamePath || overlaps(other.GetNormalAudience(), api.GetNormalAudience())
		if isRival && lookUp(p.rewrite, p.tenant, other.GetName(), p.backup.API) == nil {
			return refuseRecord(RecordConflicts, "the API %q has its path or its audience now; change or delete that one first", other.GetName())
		}
	}
	d := p.narrow(deletedAPI, api.GetName(), api)
	api.KeyManagers = slices.DeleteFunc(api.KeyManagers, func(ref *state.KeyManagerRef) bool {
		isGone := !p.running.HasKeyManager(p.tenant, ref)
		if isGone {
			p.warn("the API no longer accepts the key manager %q, which is deleted", ref.GetName())
		}
		return isGone
	})
	if api.GetKeyBinding() != 0 {
		p.warn("the API's keys stay revoked; applications must create new ones")
	}
	for _, scope := range p.backup.Scopes(p.tenant) {
		wasItsOwn := slices.Contains(api.AllScopes(), scope.GetName()) && slices.Contains(d.GetApi().GetScopes(), scope.GetName())
		if _, exists := p.running.Scope(p.tenant, scope.GetName()); !exists && wasItsOwn {
			p.c.Scopes = append(p.c.Scopes, scope)
		}
	}
	p.c.Api = api
	p.addSubscriptions(ownDeletion(d, api), api.GetName(), "")
	for _, scope := range p.c.GetScopes() {
		if err := cmp.Or(p.checkUnchanged(deletedScope, scope.GetName(), scope), p.checkNames(scope)); err != nil {
			return err
		}
	}
	return p.checkNames(api)
}

// ownDeletion returns d, or one without parts if a namesake has left it. That cannot tell what the record had. d may be nil.
func ownDeletion(d *state.Deletion, record dated) *state.Deletion {
	if d != nil && !d.Has(partOfCreation(record)) {
		return &state.Deletion{}
	}
	return d
}

// addSubscriptions adds the subscriptions to an API or those of a holder, as they were at the deletion. Every block that the
// backup or any deletion knows comes back: it went with whichever of its API and its holder was deleted first.
func (p *recordPlan) addSubscriptions(d *state.Deletion, api, holder string) {
	blocks, err := p.running.DeletedBlocks(p.tenant)
	p.Fail(err)
	blocks = limitBlocks(slices.DeleteFunc(blocks, func(s *state.Subscription) bool { return s.GetApi() != api && s.GetHolder() != holder }))
	all, _, err := p.backup.FindSubscriptions(p.tenant, api, holder, state.Query{Limit: math.MaxInt32}, func(s *state.Subscription) bool {
		return !slices.ContainsFunc(blocks, func(block *state.Subscription) bool { return block.Name() == s.Name() })
	})
	p.Fail(err)
	p.c.Subscriptions = append(p.c.Subscriptions, blocks...)
	for _, s := range all {
		switch manager, client := subscription.ClientIn(s.GetHolder()); {
		case s.GetState() == state.SubscriptionBlocked:
			p.c.Subscriptions = append(p.c.Subscriptions, s)
		case p.namesNamesake(s):
			p.leaveOut(s, "another API or client has that name now")
		case api != "" && manager == 0 && p.hasLostClient(client):
			p.leaveOut(s, holderDeleted)
		case p.hadAtDeletion(d, s):
			p.c.Subscriptions = append(p.c.Subscriptions, s)
		}
	}
}

// namesNamesake reports whether the API or the client of a subscription was deleted, and created anew.
func (p *recordPlan) namesNamesake(s *state.Subscription) bool {
	olderAPI, newerAPI := lookUp(p.rewrite, p.tenant, s.GetApi(), p.backup.API), lookUp(p.rewrite, p.tenant, s.GetApi(), p.running.API)
	if newerAPI != nil && newerAPI.GetCreatedAt() != olderAPI.GetCreatedAt() {
		return true
	}
	manager, id := subscription.ClientIn(s.GetHolder())
	older, _ := p.backup.Client(p.tenant, id)
	newer, exists := p.running.Client(p.tenant, id)
	return manager == 0 && exists && newer.GetCreatedAt() != older.GetCreatedAt()
}
