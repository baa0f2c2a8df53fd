package state

import (
	"cmp"
	"slices"
	"strings"

	"github.com/keyraft/keyraft/internal/outside"
	"github.com/keyraft/keyraft/storage"
)

const (
	// DefaultForeignLifetime is how long the tokens of another key manager may live unless its record says
	// otherwise, in seconds.
	DefaultForeignLifetime = 30 * 86_400
	// KeptForGood is the expiry of a revocation that is never deleted. No token has a later exp.
	KeptForGood = 1<<33 + RevocationGrace
)

// RevocationsIn returns the stored revocations of one namespace.
func (v *View) RevocationsIn(namespace outside.Namespace) (all []*Event, err error) {
	err = v.eachRevocationAt(storage.Key(tableRevocations, namespace.Tenant, namespace.Issuer), "", func(e *Event) { all = append(all, e) })
	return all, err
}

// DeleteRevocationsIn removes the revocations of a namespace in which no token is looked up any more.
func (b *Batch) DeleteRevocationsIn(namespace outside.Namespace) {
	for _, e := range must(b.RevocationsIn(namespace)) {
		b.DeleteEvent(e.GetSeq())
		b.delete(revocationKey(e.GetTenant(), e.GetIssuer(), e.GetKind(), e.GetTarget(), e.GetIssuedBefore()))
	}
}

// Principal says whose tokens a tenant ends at other key managers: those of an application's Keys, or those that Kind
// and Target select at Manager. Without Manager they count at each, and the kind "keymanager" then needs no Target.
type Principal struct {
	Tenant string

	Keys []*ApplicationKey
	// IsDeleted means that the keys go, and with them the clients that were created for them.
	IsDeleted bool
	// Remains means that those clients could not be deleted.
	Remains bool

	Manager      *KeyManager
	Kind, Target string
	OnlyHere     bool // even if Tenant owns the global Manager
	IsOwnClient  bool // Target is a client that Keyraft has created for Tenant; see NoteOwnClient

	// ByAdmin lets the revocation reach the tokens of a mapped client, which may be another's.
	ByAdmin bool
}

// PrincipalOf returns an application's keys, for an administrator of the tenant who ends their tokens.
func PrincipalOf(tenant string, keys []*ApplicationKey) *Principal {
	return &Principal{Tenant: tenant, Keys: keys, ByAdmin: true}
}

// AsSuspended returns what ends when the application with these keys is suspended.
func (a *Application) AsSuspended(keys []*ApplicationKey) *Principal {
	keys = slices.DeleteFunc(slices.Clone(keys), func(k *ApplicationKey) bool { return !k.EndsWithSuspension() })
	return PrincipalOf(a.GetTenant(), keys)
}

// RevocationsOfSuspension returns the result of ExternalRevocations for the suspension of one application.
func (v *View) RevocationsOfSuspension(app *Application) ([]ExternalRevocation, error) {
	keys, err := v.ApplicationKeys(app.GetTenant(), app.GetId())
	return v.ExternalRevocations(app.AsSuspended(keys)), err
}

// ExternalRevocation is one thing that ends at one key manager, or that cannot be ended there.
type ExternalRevocation struct {
	KeyManager   string
	Manager      *KeyManager // nil if it is gone
	Kind, Target string
	Everywhere   bool // it counts in all tenants, and not only in that of the Principal
	IsDeleted    bool // the client is being deleted, so its later tokens end too
	Gap          Gap
}

// Gap says why tokens stay valid. It is empty if none does.
type Gap string

// The gaps of an ExternalRevocation.
const (
	GapManagerGone Gap = "key_manager_gone" // its server may be trusted again under another record
	GapNoSubject   Gap = "no_subject_claim"
	GapUnconfirmed Gap = "token_unconfirmed" // the text is revoked, but may not be the token that was meant
)

// Namespace returns where the events are stored for e, which is one of the ExternalRevocations of p.
func (e *ExternalRevocation) Namespace(p *Principal) outside.Namespace {
	if e.Everywhere {
		return outside.Everywhere(e.Manager.GetId())
	}
	return outside.InTenant(p.Tenant, e.Manager.GetId())
}

// ExternalRevocations returns all that it takes to end p at the other key managers. The state machine writes its events from
// this list, and previews, counts and receipts report it.
func (v *View) ExternalRevocations(p *Principal) (all []ExternalRevocation) {
	add := func(e ExternalRevocation) {
		if !slices.Contains(all, e) {
			all = append(all, e)
		}
	}
	switch {
	case p.Manager != nil:
		e := revocationAt(p.Manager, p.Kind, p.Target)
		speaksForAll := p.Manager.GetTenant() == p.Tenant && !p.OnlyHere
		e.Everywhere = p.Manager.GetGlobal() && (speaksForAll || p.IsOwnClient)
		if p.Kind == "subject" && !p.Manager.NamesUsers() {
			e.Gap = GapNoSubject
		}
		add(e)
	case p.Kind != "":
		for _, m := range v.KeyManagers(p.Tenant) {
			if m.GetName() != ResidentKeyManager {
				all = append(all, revocationAt(m, p.Kind, cmp.Or(p.Target, outside.AllTokens)))
			}
		}
	}
	for _, k := range p.Keys {
		v.addRevocationOfKey(p, k, add)
	}
	return all
}

func revocationAt(m *KeyManager, kind, target string) ExternalRevocation {
	return ExternalRevocation{KeyManager: m.GetName(), Manager: m, Kind: kind, Target: target}
}

// addRevocationOfKey ends a key's client at another key manager. Sharing an application does not share such a client.
func (v *View) addRevocationOfKey(p *Principal, k *ApplicationKey, add func(ExternalRevocation)) {
	elsewhere := k.GetKeyManagerId() != 0 && k.GetConsumerKey() != ""
	mayEnd := p.ByAdmin || !k.GetMapped() || k.GetManaged() // anybody who knows a client's secret can map it
	if !elsewhere || !mayEnd || k.GetTenant() != p.Tenant {
		return
	}

	m := v.FindKeyManager(k.GetTenant(), k.GetKeyManager(), k.GetKeyManagerId())
	e := ExternalRevocation{KeyManager: k.GetKeyManager(), Manager: m, Kind: "client", Target: k.GetConsumerKey()}
	e.Everywhere = m.GetGlobal() && !k.GetMapped()
	e.IsDeleted = p.IsDeleted && !k.GetMapped()
	switch {
	case m != nil:
		add(e)
	case !p.IsDeleted:
		e.Gap = GapManagerGone
		add(e)
	}
}

// NoteOwnClient sets p.IsOwnClient. It sees the batch's own writes.
func (b *Batch) NoteOwnClient(p *Principal) {
	if p.Kind != "client" || !p.Manager.GetGlobal() {
		return
	}
	holder := b.readString(consumerKeyKey(p.Manager.GetId(), p.Tenant, p.Target))
	ids := strings.Split(holder, "/")
	if len(ids) != 3 || ids[0] != p.Tenant {
		return
	}
	key := b.ApplicationKey(p.Tenant, ids[1], ids[2])
	p.IsOwnClient = key != nil && !key.GetMapped()
}

// NoteOwnClient sets p.IsOwnClient.
func (v *View) NoteOwnClient(p *Principal) (err error) {
	b := NewBatch(v)
	defer b.Close()
	defer CatchAbort(&err)

	b.NoteOwnClient(p)
	return nil
}
