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

// TokenLifetime returns how long the key manager's tokens may live, in seconds.
func (m *KeyManager) TokenLifetime() int64 {
	return cmp.Or(m.GetMaxTokenLifetime(), DefaultForeignLifetime)
}

// RevocationIssuers returns the issuers under which the key manager's revocations are stored.
func (m *KeyManager) RevocationIssuers() []string {
	return outside.Issuers(m.GetName(), m.AllIssuers())
}

// HandoverIssuers returns where the key manager's revocations are also stored, for a later record that gets the tokens which none
// of its issuers identifies.
func (m *KeyManager) HandoverIssuers() (issuers []string) {
	if slices.ContainsFunc(m.GetTokenHandling(), func(h *TokenHandling) bool { return h.GetKind() == "jwt" }) {
		issuers = append(issuers, outside.AnyIssuer)
	}
	takesOpaque := slices.ContainsFunc(m.GetTokenHandling(), func(h *TokenHandling) bool { return h.GetKind() != "jwt" })
	if (takesOpaque || m.GetIssuer() == "") && m.EndpointIssuer() != "" {
		issuers = append(issuers, m.EndpointIssuer())
	}
	return issuers
}

// AllHandoverIssuers adds those that the key manager has given up, since a later record or a restore may take their tokens again.
func (m *KeyManager) AllHandoverIssuers() []string {
	return append(m.HandoverIssuers(), m.GetFormerHandover()...)
}

// EndpointIssuer returns what identifies the key manager's server in place of an issuer, or "".
func (m *KeyManager) EndpointIssuer() string {
	return outside.EndpointIssuer(m.GetEndpoints().GetIntrospect())
}

// KeyManagerOfRevocation is KeyManagerOf for any of the RevocationIssuers.
func (v *View) KeyManagerOfRevocation(tenant, issuer string) (*KeyManager, bool) {
	if name, ok := outside.NameIn(issuer); ok {
		return v.KeyManager(tenant, name)
	}
	return v.KeyManagerOf(tenant, issuer)
}

// RevocationsIn returns the stored revocations of one scope.
func (v *View) RevocationsIn(scope outside.Scope) (all []*Event, err error) {
	err = v.eachRevocationAt(storage.Key(tableRevocations, scope.Tenant, scope.Issuer), "", func(e *Event) { all = append(all, e) })
	return all, err
}

// HasRevocationsIn reports whether a scope has a stored revocation.
func (v *View) HasRevocationsIn(scope outside.Scope) (found bool) {
	v.largeTables.scanPrefix(storage.Key(tableRevocations, scope.Tenant, scope.Issuer), func(string) bool {
		found = true
		return false
	})
	return found
}

// Principal says whose tokens a tenant ends at other key managers: those of an application's Keys, or those that Kind
// and Target select at Manager. Without Manager they count at each, and the kind "keymanager" then needs no Target.
type Principal struct {
	Tenant string

	Keys   []*ApplicationKey
	Shares []string // the other tenants that have the application from Tenant
	// IsDeleted means that the keys go, and with them the clients that were created for them.
	IsDeleted bool
	// Remains means that those clients could not be deleted.
	Remains bool
	// Relinked lists the IDs of the keys whose client is linked anew at a former issuer, where its later tokens are spared.
	Relinked []string

	Manager      *KeyManager
	Kind, Target string
	OnlyHere     bool // even if Tenant owns the global Manager

	// ByAdmin lets the ending reach tokens that may be another's: those of a linked client, and those that name nobody.
	ByAdmin bool
}

// AsPrincipal returns the application with these keys, for an administrator of the tenant who ends its tokens.
func (a *Application) AsPrincipal(tenant string, keys []*ApplicationKey) *Principal {
	p := &Principal{Tenant: tenant, Keys: keys, ByAdmin: true}
	if a.GetTenant() == tenant {
		p.Shares = a.ActiveShares()
	}
	return p
}

// AsSuspended returns what ends when the application with these keys is suspended.
func (a *Application) AsSuspended(keys []*ApplicationKey) *Principal {
	keys = slices.DeleteFunc(slices.Clone(keys), func(k *ApplicationKey) bool { return !k.EndsWithSuspension() })
	return a.AsPrincipal(a.GetTenant(), keys)
}

// SuspensionEndings returns the result of Endings for the suspension of one application.
func (v *View) SuspensionEndings(app *Application) ([]Ending, error) {
	keys, err := v.ApplicationKeys(app.GetTenant(), app.GetId())
	return v.Endings(app.AsSuspended(keys)), err
}

// OpenEndings returns the clients of the tenant's suspended applications whose tokens still pass, because these name no
// client. No receipt for the whole tenant is complete while there are any.
func (v *View) OpenEndings(tenant string) (open []Ending, err error) {
	if t, _ := v.Tenant(tenant); t.GetDisabled() {
		return v.OpenEndingsWhereShared(tenant)
	}
	namesNoClient := func(m *KeyManager) bool { return m.GetConsumerKeyClaim() == outside.NoClaim }
	if !slices.ContainsFunc(v.KeyManagers(tenant), namesNoClient) {
		return nil, nil
	}
	treeOf(v).Root().WalkPrefix(storage.Key(tableAudienceRules, tenant, ruleOfApplication), func(key []byte, rule any) bool {
		if !rule.(*AudienceRule).GetSuspended() {
			return false
		}
		var app *Application
		var all []Ending
		if app, err = nilIfNotFound(v.Application(tenant, keyPart(key, 3))); app != nil {
			all, err = v.SuspensionEndings(app)
		}
		open = append(open, slices.DeleteFunc(all, func(e Ending) bool { return e.Gap != GapNoClient })...)
		return err != nil
	})
	return open, err
}

// OpenEndingsWhereShared returns the clients whose tokens pass in other tenants although their own is suspended or deleted,
// because these name no client. It reads all applications of the tenant.
func (v *View) OpenEndingsWhereShared(tenant string) (open []Ending, err error) {
	if t, _ := v.Tenant(tenant); t.GetDeletion() != nil { // its applications may be gone
		for _, name := range t.GetDeletion().GetNotEndedAt() {
			open = append(open, Ending{KeyManager: name, Kind: "client", Gap: GapNoClient})
		}
		return open, nil
	}
	for after := ""; ; {
		page, err := v.ListApplications(tenant, after, 1000)
		if len(page) == 0 || err != nil {
			return open, err
		}
		for _, app := range page {
			after = app.GetId()
			for _, other := range app.ActiveShares() {
				keys, err := v.ApplicationKeys(tenant, app.GetId())
				if err != nil {
					return nil, err
				}
				all := v.Endings(&Principal{Tenant: other, Keys: keys})
				open = append(open, slices.DeleteFunc(all, func(e Ending) bool { return e.Gap != GapNoClient })...)
			}
		}
	}
}

// Ending is one thing that ends at one key manager, or that cannot be ended there.
type Ending struct {
	KeyManager   string
	Manager      *KeyManager // nil if it is gone
	Kind, Target string
	Tenants      []string // where it counts; nil: wherever the key manager is used
	IsDeleted    bool     // the client is being deleted, so its later tokens end too
	IsFormer     bool     // it is at a former issuer, where nobody deletes the client
	Gap          Gap
}

// Gap says why tokens stay valid. It is empty if none does.
type Gap string

// The gaps of an Ending.
const (
	GapManagerGone Gap = "key_manager_gone" // its server may be trusted again under another record
	GapNoClient    Gap = "no_client_claim"
	GapNoSubject   Gap = "no_subject_claim"
	GapUnconfirmed Gap = "token_unconfirmed" // the text is revoked, but may not be the token that was meant
)

// Scopes returns where the events are stored for e, which is one of the Endings of p.
func (e *Ending) Scopes(p *Principal) (scopes []outside.Scope) {
	handover := e.Manager.AllHandoverIssuers()
	if p.ByAdmin && e.Kind == "token" && outside.IsHashed(e.Target) {
		handover = append(handover, outside.AnyEndpoint)
	}
	for _, issuer := range slices.Concat(handover, e.Manager.RevocationIssuers()) {
		if e.Tenants == nil {
			scopes = append(scopes, outside.Main(e.Manager.GetTenant(), e.Manager.GetGlobal(), issuer))
		}
		for _, tenant := range e.Tenants {
			scopes = append(scopes, outside.Local(tenant, issuer))
		}
	}
	return scopes
}

// Endings returns all that it takes to end p at the other key managers. The state machine writes its events from
// this list, and previews, counts and receipts report it.
func (v *View) Endings(p *Principal) (all []Ending) {
	add := func(e Ending) {
		isSame := func(o Ending) bool {
			hasSameTarget := o.Kind == e.Kind && o.Target == e.Target
			return o.Manager == e.Manager && hasSameTarget && slices.Equal(o.Tenants, e.Tenants)
		}
		if !slices.ContainsFunc(all, isSame) {
			all = append(all, e)
		}
	}
	switch {
	case p.Manager != nil:
		e := p.endingAt(p.Manager, p.Kind, p.Target)
		e.Tenants = append(e.Tenants, p.Shares...)
		if p.Manager.GetTenant() == p.Tenant && !p.OnlyHere { // its owner
			e.Tenants = nil
		}
		targets := []string{p.Target}
		if p.Kind == "subject" {
			targets = SpellingsOfSubject(p.Target)
		}
		for _, e.Target = range targets {
			p.addWithUnnamed(e, e.Tenants, add)
		}
	case p.Kind != "":
		for _, m := range v.otherKeyManagers(p.Tenant) {
			all = append(all, p.endingAt(m, p.Kind, cmp.Or(p.Target, outside.AllTokens)))
		}
	}
	for _, k := range p.Keys {
		v.addEndingsOfKey(p, k, add)
	}
	return all
}

// SpellingsOfSubject returns the targets that stand for another server's subject. An address also counts in lower case.
func SpellingsOfSubject(subject string) []string {
	if !strings.Contains(subject, "@") {
		return []string{subject}
	}
	return slices.Compact([]string{subject, strings.ToLower(subject)})
}

func (p *Principal) endingAt(m *KeyManager, kind, target string) Ending {
	e := Ending{KeyManager: m.GetName(), Manager: m, Kind: kind, Target: target}
	if m.GetGlobal() {
		e.Tenants = []string{p.Tenant}
	}
	return e
}

// addWithUnnamed adds e. For an administrator, it also ends in the given tenants the tokens that do not say whether
// they belong to e's target. If the record says that tokens never do, that would be all of them, so the
// administrator is told instead. A deletion has no answer in which to tell.
func (p *Principal) addWithUnnamed(e Ending, tenants []string, add func(Ending)) {
	unnamed := Ending{KeyManager: e.KeyManager, Manager: e.Manager, Kind: "keymanager", Tenants: tenants}
	switch {
	case e.Kind == "client" && e.Manager.GetConsumerKeyClaim() == outside.NoClaim && !p.IsDeleted:
		e.Gap = GapNoClient
	case e.Kind == "subject" && e.Manager.GetSubjectClaim() == outside.NoClaim:
		e.Gap = GapNoSubject
	case e.Kind == "client":
		unnamed.Target = outside.NoClient
	case e.Kind == "subject":
		unnamed.Target = outside.Nobody
	}
	add(e)
	if p.ByAdmin && unnamed.Target != "" {
		add(unnamed)
	}
}

func (v *View) addEndingsOfKey(p *Principal, k *ApplicationKey, add func(Ending)) {
	isOwn := !k.GetMapped() || k.GetManaged() // anybody who knows a client's secret can link it
	if k.GetTenant() != p.Tenant {            // a shared application leaves, or is suspended with its tenant
		isOwn = k.EndsWithSuspension()
	}
	isElsewhere := k.GetKeyManagerId() != 0 && k.GetConsumerKey() != ""
	if !isElsewhere || !isOwn && !p.ByAdmin {
		return
	}
	m := v.keyManagerOfKey(k)
	if m == nil && v.ClientsAtSuccessors(p.Tenant, k) == nil && !p.IsDeleted {
		add(Ending{KeyManager: k.GetKeyManager(), Kind: "client", Target: k.GetConsumerKey(), Gap: GapManagerGone})
	}
	if v.addEndingsAtFormerIssuers(p, k, add); m == nil {
		return
	}
	isOwners := !m.GetGlobal() && m.GetTenant() != p.Tenant
	if isOwners && !p.ByAdmin { // the owner's record can claim any issuer
		return
	}
	records := v.keyManagersIn(p.Tenant, m)
	if len(records) == 0 && slices.ContainsFunc(m.AllIssuers(), func(issuer string) bool { return v.HasTrustedIssuer(p.Tenant, issuer) }) {
		add(Ending{KeyManager: k.GetKeyManager(), Kind: "client", Target: k.GetConsumerKey(), Gap: GapManagerGone})
	}
	for _, m := range records {
		p.addEndingsAt(m, k, add)
	}
}

// addEndingsAtFormerIssuers ends a key's tokens at the issuers that its key manager has given up.
func (v *View) addEndingsAtFormerIssuers(p *Principal, k *ApplicationKey, add func(Ending)) {
	tenants := append([]string{p.Tenant}, p.sharesOf(k)...)
	isDeleted := p.IsDeleted && !k.GetMapped()
	for _, f := range allRecords[*FormerIssuer](v, storage.Key(tableFormerIssuers)) {
		if tenant := f.GetTenant(); f.HadKey(k) && (isDeleted || slices.Contains(tenants, tenant)) {
			m := cmp.Or(v.Successor(f), &KeyManager{Issuer: f.GetIssuer()})
			e := Ending{KeyManager: k.GetKeyManager(), Manager: m, Kind: "client", Target: k.GetConsumerKey(), Tenants: []string{tenant}}
			if m.GetId() == 0 && v.HasTrustedIssuer(tenant, f.GetIssuer()) { // which knows no clients
				e.Gap = GapManagerGone
			}
			e.IsDeleted, e.IsFormer = isDeleted && !slices.Contains(p.Relinked, k.GetId()), true
			if slices.Contains(tenants, tenant) {
				p.addWithUnnamed(e, e.Tenants, add)
			} else {
				add(e)
			}
			if isDeleted && f.GetGlobal() && tenant == GlobalTenant { // for later tenants
				e.Manager, e.Tenants = &KeyManager{Tenant: tenant, Global: true, Issuer: f.GetIssuer(), MaxTokenLifetime: m.TokenLifetime()}, nil
				add(e)
			}
		}
	}
}

// AddShares sets p.Shares if p names a client of a global key manager that is the key of one of its tenant's applications.
func (b *Batch) AddShares(p *Principal) error {
	if p.Kind != "client" || !p.Manager.GetGlobal() {
		return nil
	}
	holder, err := b.readString(consumerKeyKey(p.Manager.GetId(), p.Tenant, p.Target))
	ids := strings.Split(holder, "/")
	if len(ids) != 3 || ids[0] != p.Tenant {
		return err
	}
	app, errApp := b.Application(p.Tenant, ids[1])
	key, errKey := b.ApplicationKey(p.Tenant, ids[1], ids[2])
	p.Shares = app.AsPrincipal(p.Tenant, nil).sharesOf(key)
	return cmp.Or(errApp, errKey)
}

// sharesOf returns the Shares in which a key's client counts as the application's. A developer's link counts once it is accepted.
func (p *Principal) sharesOf(k *ApplicationKey) []string {
	if k.EndsWithSuspension() {
		return p.Shares
	}
	return slices.DeleteFunc(slices.Clone(p.Shares), func(tenant string) bool { return k.AcceptedIn(tenant) == nil })
}

// addEndingsAt adds the endings of a key at one record of its server.
func (p *Principal) addEndingsAt(m *KeyManager, k *ApplicationKey, add func(Ending)) {
	e := p.endingAt(m, "client", k.GetConsumerKey())
	if m.GetGlobal() {
		e.Tenants = slices.Concat(e.Tenants, p.sharesOf(k))
	}
	users := e.Tenants // of the application; the tokens that name no client end only there
	if p.IsDeleted && !k.GetMapped() {
		e.Tenants, e.IsDeleted = nil, true
	}
	p.addWithUnnamed(e, users, add)
}

// keyManagersIn returns the records by which a tenant trusts the server m, which may be that of a shared application's owner.
func (v *View) keyManagersIn(tenant string, m *KeyManager) []*KeyManager {
	if m.GetGlobal() || m.GetTenant() == tenant {
		return []*KeyManager{m}
	}
	return slices.DeleteFunc(v.otherKeyManagers(tenant), func(other *KeyManager) bool { return !m.mayShareServer(other) })
}

// mayShareServer compares the issuers of two records, or failing those their introspection endpoints. A plugin may have neither.
func (m *KeyManager) mayShareServer(other *KeyManager) bool {
	switch {
	case slices.Contains(other.HandoverIssuers(), m.EndpointIssuer()): // it takes opaque tokens there, which have no issuer
		return true
	case m.GetIssuer() != "" && other.GetIssuer() != "":
		return slices.ContainsFunc(other.AllIssuers(), func(issuer string) bool { return slices.Contains(m.AllIssuers(), issuer) })
	case m.EndpointIssuer() != "" && other.EndpointIssuer() != "":
		return m.EndpointIssuer() == other.EndpointIssuer()
	}
	return m.GetIssuer() == other.GetIssuer()
}

// ClientsOfKey returns k's client as a tenant knows it, once for each record by which it trusts that server. It returns none if k
// has no client yet.
func (v *View) ClientsOfKey(tenant string, k *ApplicationKey) (clients []ClientRef) {
	client, m := k.ClientIn(tenant), v.keyManagerOfKey(k)
	switch {
	case client.ID == "":
		return nil
	case m == nil || client.KeyManager == 0:
		return []ClientRef{client}
	}
	for _, record := range v.keyManagersIn(tenant, m) {
		client.KeyManager = record.GetId()
		clients = append(clients, client)
	}
	return clients
}

// FindKeyManager returns the key manager with this name and ID that a tenant uses, or nil. The tenant may have hidden a global one.
func (v *View) FindKeyManager(tenant, name string, id uint64) *KeyManager {
	for _, owner := range [...]string{tenant, GlobalTenant} {
		m, ok := v.KeyManager(owner, name)
		isUsable := owner == tenant || m.GetGlobal()
		if ok && m.GetId() == id && isUsable {
			return m
		}
	}
	return nil
}

// keyManagerOfKey returns the key manager that holds k's client, or nil.
func (v *View) keyManagerOfKey(k *ApplicationKey) *KeyManager {
	return v.FindKeyManager(k.GetTenant(), k.GetKeyManager(), k.GetKeyManagerId())
}

// otherKeyManagers returns the tenant's key managers but the built-in one. It includes those that are disabled or
// hidden, whose tokens could otherwise come back.
func (v *View) otherKeyManagers(tenant string) []*KeyManager {
	all := allRecords[*KeyManager](v, storage.Key(tableKeyManagers, tenant))
	if tenant != GlobalTenant {
		all = append(all, v.KeyManagers(GlobalTenant)...)
	}
	return slices.DeleteFunc(all, func(m *KeyManager) bool {
		return m.GetName() == ResidentKeyManager || m.GetTenant() != tenant && !m.GetGlobal()
	})
}
