package fsm

import (
	"crypto/sha256"
	"encoding/binary"
	"errors"
	"fmt"
	"slices"
	"strings"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"

	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/internal/subscription"
)

// A backup cannot tell a password that ended with its user from one that had been replaced before. So a deletion leaves
// a hash of each part that the record still had, and only these parts come back with it (ADR 18).

// The kinds of records that leave a state.Deletion.
const (
	deletedApplication = "application"
	deletedClient      = "client"
	deletedUser        = state.DeletedUser
	deletedAPI         = "api"
	deletedScope       = state.RefScope
	deletedGroup       = state.RefGroup
	deletedRole        = state.RefRole
)

// These limits keep a state.Deletion within a row of a snapshot. Parts beyond them cannot come back.
const (
	maxParts      = 50_000
	maxBlockBytes = 512 << 10
)

// noteDeletion stores what a record had when it was deleted.
func (s step) noteDeletion(tenant, kind, id string, d *state.Deletion) {
	d.Head, d.Epoch = s.Head(), s.Epoch()
	s.storeDeletion(tenant, kind, id, d)
}

// deletedAt returns when a record was last deleted, in Unix milliseconds that are rounded down to seconds, or 0.
func (s step) deletedAt(tenant, kind, id string) int64 {
	d, err := s.Deletion(tenant, kind, id)
	s.Fail(err)
	return min(d.DeletedAt(), s.now/1000) * 1000
}

// storeDeletion keeps the blocks and the head of an earlier record with that ID, which may be the one that comes back.
func (s step) storeDeletion(tenant, kind, id string, d *state.Deletion) {
	earlier, err := s.Deletion(tenant, kind, id)
	s.Fail(err)
	d.Blocks = limitBlocks(append(d.Blocks, earlier.GetBlocks()...))
	d.Parts = d.Parts[:min(len(d.Parts), maxParts)]
	slices.Sort(d.Parts)
	d.Head, d.ExpiresAt = max(d.GetHead(), earlier.GetHead()), s.now/1000+state.DeletionRetention
	s.PutDeletion(tenant, kind, id, d)
}

// noteRemovals is noteDeletion for the records that a whole restore removes, since each could come back from another backup.
// It sets no head, because an undo returns their API keys.
func (r *rewrite) noteRemovals() error {
	was := step{Batch: state.NewBatch(r.running)}
	defer was.Close()
	note := func(stays bool, tenant, kind, id string, d *state.Deletion) {
		if d.Epoch = was.Epoch(); !stays && r.continues(tenant) {
			r.storeDeletion(tenant, kind, id, d)
		}
	}
	return errors.Join(
		eachRemoved(r, func(u *state.User) error {
			kept, err := r.User(u.GetTenant(), u.GetId())
			note(kept != nil, u.GetTenant(), deletedUser, u.GetId(), was.describeUser(u))
			return err
		}),
		eachRemoved(r, func(c *state.Client) error {
			note(r.isClient(c.GetTenant(), c.GetId()), c.GetTenant(), deletedClient, c.GetId(), was.describeDeletedClient(c))
			return nil
		}),
		eachRemoved(r, func(a *state.Application) error {
			kept, errKept := r.Application(a.GetTenant(), a.GetId())
			keys, errKeys := was.ApplicationKeys(a.GetTenant(), a.GetId())
			note(kept != nil, a.GetTenant(), deletedApplication, a.GetId(), was.describeApplication(a, keys))
			return errors.Join(errKept, errKeys)
		}),
		eachRemoved(r, func(a *state.API) error {
			kept, err := r.API(a.GetTenant(), a.GetName())
			note(kept != nil, a.GetTenant(), deletedAPI, a.GetName(), was.describeAPI(a))
			return err
		}),
		eachRemoved(r, func(s *state.Scope) error {
			_, stays := r.Scope(s.GetTenant(), s.GetName())
			note(stays, s.GetTenant(), deletedScope, s.GetName(), describeWith(s, nil))
			return nil
		}),
		eachRemoved(r, func(role *state.Role) error {
			_, stays := r.Role(role.GetTenant(), role.GetName())
			note(stays, role.GetTenant(), deletedRole, role.GetName(), describeWith(role, nil))
			return nil
		}),
		eachRemoved(r, func(g *state.Group) error {
			_, stays := r.Group(g.GetTenant(), g.GetName())
			note(stays, g.GetTenant(), deletedGroup, g.GetName(), describeWith(g, nil))
			return nil
		}))
}

func (s step) describeUser(u *state.User) *state.Deletion {
	credentials, err := s.CredentialsOf(u.GetTenant(), u.GetId())
	s.Fail(err)
	d := &state.Deletion{Parts: append(partsOfFields(u), partOfFactors(credentials))}
	for _, c := range credentials {
		d.Parts = append(d.Parts, partOf(c))
		if c.GetKind() == state.KindTOTP {
			d.Parts = append(d.Parts, partOfLastStep(c, c.GetCounter()))
		}
	}
	for _, role := range u.GetStoreRoles() {
		d.Parts = append(d.Parts, hashPart(storeRole, role))
	}
	for _, group := range u.GetStoreGroups() {
		d.Parts = append(d.Parts, hashPart(storeGroup, group))
	}
	return d
}

func partOfLastStep(c *state.Credential, step uint64) uint64 {
	return hashPart("last step", c.GetId(), step)
}

// withSpentCodes returns a deleted credential, for which the TOTP codes that were used after the backup stay used. d may be nil.
func (s step) withSpentCodes(c *state.Credential, d *state.Deletion) *state.Credential {
	present := uint64(s.now/1000) / state.TOTPStep
	for at := present - state.TOTPDrift; at <= present+state.TOTPDrift; at++ {
		if d.Has(partOfLastStep(c, at)) {
			c = cloneOf(c)
			c.Counter = at
		}
	}
	return c
}

// The kinds of parts that say what a user had from her directory or provider.
const (
	storeRole  = "store role"
	storeGroup = "store group"
)

// dropStoreRights takes from a deleted user the roles and groups that the backup assigns to her, but that only her store gave
// her in the end. They would otherwise outlast its withdrawal. d may be nil.
func dropStoreRights(u *state.User, d *state.Deletion) {
	drop := func(kind string, all, ofStore []string) []string {
		return slices.DeleteFunc(all, func(name string) bool { return d.Has(hashPart(kind, name)) && !slices.Contains(ofStore, name) })
	}
	u.Roles, u.Groups = drop(storeRole, u.Roles, u.GetStoreRoles()), drop(storeGroup, u.Groups, u.GetStoreGroups())
}

func (s step) describeApplication(a *state.Application, keys []*state.ApplicationKey) *state.Deletion {
	tenant := a.GetTenant()
	d := s.describeHolder(a, tenant, a.HolderIn(tenant))
	for _, k := range keys {
		if _, hasClient := s.residentClient(k); hasClient {
			d.Parts = append(d.Parts, partOf(k))
		}
	}
	ids, err := s.APIKeysHeldBy(tenant, state.HeldByApplication(a.GetId()), state.MaxAPIKeysOfApplication)
	s.Fail(err)
	for _, id := range ids {
		d.Parts = append(d.Parts, partOf(&state.APIKey{Id: id}))
	}
	return d
}

// describeHolder describes an application or a client with its subscriptions.
func (s step) describeHolder(record dated, tenant, holder string) *state.Deletion {
	all, err := s.SubscriptionsOf(tenant, holder)
	s.Fail(err)
	return describeWith(record, all)
}

// describeDeletedClient adds the blocks of a client's application, because a backup may not know that it has one.
func (s step) describeDeletedClient(c *state.Client) *state.Deletion {
	ref := state.ClientRef{Tenant: c.GetTenant(), ID: c.GetId()}
	d := s.describeHolder(c, ref.Tenant, ref.Holder())
	row, err := s.Subscriber(ref.Tenant, ref.Holder())
	if s.Fail(err); row.GetSandbox() {
		d.Parts = append(d.Parts, partOfSandbox)
	}
	if c.BelongsToApplication() {
		all, err := s.SubscriptionsOf(ref.Tenant, subscription.OfApplication("", c.GetApplication()))
		s.Fail(err)
		d.Blocks = append(d.Blocks, copyBlocks(all, ref)...)
	}
	return d
}

func (s step) describeAPI(api *state.API) *state.Deletion {
	holders, err := s.HoldersOf(api.GetTenant(), api.GetName())
	s.Fail(err)
	var all []*state.Subscription
	for _, holder := range holders {
		found, err := s.Subscription(api.GetTenant(), api.GetName(), holder)
		s.Fail(err)
		all = append(all, found)
	}
	d := describeWith(api, all)
	for _, block := range slices.Clone(d.GetBlocks()) {
		isHere, err := s.hasHolder(api.GetTenant(), block.GetHolder())
		if s.Fail(err); !isHere {
			continue
		}
		for _, client := range s.linkedClients(api.GetTenant(), block.GetHolder()) { // they may leave before the API comes back
			d.Blocks = append(d.Blocks, copyBlocks([]*state.Subscription{block}, client)...)
		}
	}
	d.Api = &state.API{
		Name: api.GetName(), Owner: api.GetOwner(), Context: api.GetContext(), Version: api.GetVersion(), NormalAudience: api.GetNormalAudience(),
		Scopes: api.AllScopes(),
	}
	return d
}

// noteLeftPlace keeps other API developers from the context and the audiences that an API gives up, as after its deletion.
// old may be nil.
func (s step) noteLeftPlace(old, next *state.API) {
	left := &state.API{Name: old.GetName(), Owner: next.GetOwner(), NormalAudience: old.AudiencesBeyond(next)}
	if old.BasePath() != next.BasePath() {
		left.Context, left.Version = old.GetContext(), old.GetVersion()
	}
	if left.GetContext() != "" || len(left.GetNormalAudience()) > 0 {
		id := fmt.Sprint(hashPart(left.GetName(), left.BasePath(), left.GetNormalAudience()))
		s.storeDeletion(old.GetTenant(), state.LeftByAPI, id, &state.Deletion{Api: left})
	}
}

// dated is a record that knows when it was created.
type dated interface {
	proto.Message
	GetCreatedAt() int64
}

// partOfCreation tells a record from a namesake.
func partOfCreation(record dated) uint64 { return hashPart("created", record.GetCreatedAt()) }

func describeWith(record dated, subscriptions []*state.Subscription) *state.Deletion {
	d := &state.Deletion{Parts: append(partsOfFields(record), partOfCreation(record))}
	for _, s := range subscriptions {
		if s.GetState() != state.SubscriptionBlocked {
			d.Parts = append(d.Parts, partOf(s))
		} else {
			d.Blocks = append(d.Blocks, s)
		}
	}
	return d
}

// limitBlocks returns the first block of each name, as far as they fit into maxBlockBytes.
func limitBlocks(blocks []*state.Subscription) (kept []*state.Subscription) {
	byName := func(a, b *state.Subscription) int { return strings.Compare(a.Name(), b.Name()) }
	slices.SortStableFunc(blocks, byName)
	room := maxBlockBytes
	for _, block := range slices.CompactFunc(blocks, func(a, b *state.Subscription) bool { return byName(a, b) == 0 }) {
		if room -= proto.Size(block); room >= 0 {
			kept = append(kept, block)
		}
	}
	return kept
}

// partOf returns the hash of a record that belongs to another. It covers only what decides access.
func partOf(record proto.Message) uint64 {
	switch m := record.(type) {
	case *state.Subscription:
		return hashPart("subscription", m.Name(), m.GetState(), m.GetSandboxOnly(), m.GetSelfMade(), m.GetRole())
	case *state.ApplicationKey:
		return hashPart("key", m.GetId(), m.GetConsumerKey())
	case *state.Credential:
		if m.GetKind() == state.KindRecovery { // its counter says which codes are used up
			return hashPart("credential", m.GetId(), m.GetCounter())
		}
	}
	return hashPart(record.ProtoReflect().Descriptor().Name(), firstText(record, "id"))
}

// partOfSandbox says that a client was a sandbox key.
var partOfSandbox = hashPart("sandbox")

// partOfFactors stands for the number of a user's second factors.
func partOfFactors(credentials []*state.Credential) uint64 {
	count := 0
	for _, c := range credentials {
		if c.IsFactor() {
			count++
		}
	}
	return hashPart("factors", count)
}

// partsOfFields returns three kinds of parts: that a field is set, its value, and each item of a list of rights.
func partsOfFields(record proto.Message) (parts []uint64) {
	m := record.ProtoReflect()
	for _, f := range comparedFields(m) {
		if !m.Has(f) {
			continue
		}
		parts = append(parts, partOfField(f), partOfField(f, valuesOf(m, f)...))
		if listsRights(f) {
			for _, item := range valuesOf(m, f) {
				parts = append(parts, partOfItem(f, item))
			}
		}
	}
	return parts
}

// comparedFields returns a record's fields without its bookkeeping and its descriptions.
func comparedFields(m protoreflect.Message) (compared []protoreflect.FieldDescriptor) {
	fields := m.Descriptor().Fields()
	for i := range fields.Len() {
		if rule := ruleOf(fields.Get(i)); rule != keepQuietly && rule != takeOlder {
			compared = append(compared, fields.Get(i))
		}
	}
	return compared
}

func listsRights(f protoreflect.FieldDescriptor) bool {
	if ruleOf(f) == takeCommon || ruleOf(f) == takeOverlap {
		return true
	}
	return f.Parent().Name() == "Client" &&
		slices.Contains([]protoreflect.Name{"secrets", "grant_types", "resources", "developer_resources", "exchange_audiences"}, f.Name())
}

// valuesOf returns the items of a list, or the one value of another field.
func valuesOf(m protoreflect.Message, f protoreflect.FieldDescriptor) []protoreflect.Value {
	if f.IsList() {
		return itemsOf(m.Get(f).List())
	}
	return []protoreflect.Value{m.Get(f)}
}

// partOfItem differs from the part of a list that has only this item.
func partOfItem(f protoreflect.FieldDescriptor, item protoreflect.Value) uint64 {
	return hashPart("item", partOfField(f, item))
}

func partOfField(f protoreflect.FieldDescriptor, values ...protoreflect.Value) uint64 {
	texts := []any{f.Number()}
	for _, value := range values {
		text := value.Interface()
		if m, ok := text.(protoreflect.Message); ok {
			text, _ = proto.MarshalOptions{Deterministic: true}.Marshal(m.Interface()) // it was decoded from a row
		}
		texts = append(texts, text)
	}
	return hashPart(texts...)
}

func hashPart(values ...any) uint64 {
	var text []byte
	for _, value := range values {
		raw, isRaw := value.([]byte)
		if !isRaw {
			raw = fmt.Append(nil, value)
		}
		text = append(binary.AppendUvarint(text, uint64(len(raw))), raw...)
	}
	sum := sha256.Sum256(text)
	return binary.BigEndian.Uint64(sum[:])
}
