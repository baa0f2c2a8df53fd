package state

import (
	"cmp"
	"crypto/sha256"
	"encoding/hex"
	"math"
	"slices"
	"strings"

	"google.golang.org/protobuf/proto"

	"github.com/keyraft/keyraft/internal/oauth"
	"github.com/keyraft/keyraft/storage"
)

// A command's work is in proportion to the records that it changes, not to its tenant (ADR 48). So it finds records through the
// lookup table, whose rows follow from the records alone. Batch.set and Batch.delete keep them, and no command knows of that.

// Lookup is one way to find the IDs of records by a name in them. Its text is part of the stored keys.
type Lookup string

// The lookups. Rules are also found by the roles, groups and scopes that they name; see rulesNaming.
const (
	UsersByRole  Lookup = "user role"
	UsersByGroup Lookup = "user group"
	usersByEmail Lookup = "user email" // in lower case

	ClientsByRole            Lookup = "client has role"
	ClientsByGroup           Lookup = "client has group"
	ClientsByApplication     Lookup = "client app"  // also child agents, and the copies that other tenants share
	ClientsByScope           Lookup = "client asks" // only those for which NeedsRolesForItself is true
	OtherClientsByScope      Lookup = "client given"
	clientsByClaimScope      Lookup = "client claims"
	clientsByAudience        Lookup = "client audience"
	clientsByDefaultAudience Lookup = "client default"
	clientsByExchange        Lookup = "client exchange"
	ClientsByHopAPI          Lookup = "client hop api"   // at either end
	ClientsByHopScope        Lookup = "client hop scope" // at either end
	clientsByHopSource       Lookup = "client hop from"  // the from_api of a hop in force

	ApplicationsByShare    Lookup = "app shared" // under the name "", if another tenant has accepted it
	applicationsByAudience Lookup = "app audience"
	// ForeignKeysByScope finds the keys at other servers, as "application/key". One that names no scopes is under the name "".
	ForeignKeysByScope  Lookup = "key scope"
	APIKeysByScope      Lookup = "api key scope"
	APIKeysByAPI        Lookup = "api key api"       // only those that were made for named APIs
	SubscriptionsByRole Lookup = "subscription role" // the IDs are results of Subscription.Name

	APIsByOwner           Lookup = "api owner"
	apisByPlan            Lookup = "api plan"
	apisReadableByAll     Lookup = "api public"  // under the name ""
	ScopesByIncluded      Lookup = "scope scope" // rulesNaming(RefScope, RefScope)
	ScopesByRole          Lookup = "scope role"  // rulesNaming(RefScope, RefRole)
	scopesByAudience      Lookup = "scope audience"
	CrossAppRulesByClient Lookup = "cross_app_rule client" // also the one for single sign-on
	crossAppByAudience    Lookup = "cross_app_rule audience"
)

// rulesNaming returns the lookup for the rules of one kind by the records of the kind target that they name.
func rulesNaming(kind, target string) Lookup { return Lookup(kind + " " + target) }

// hasLookups reports whether the records of a table have rows in the lookup table.
func hasLookups(table byte) bool {
	switch table {
	case tableUsers, tableClients, tableApplications, tableApplicationKeys, tableAPIKeys, tableSubscriptions, tableDeletions,
		tableScopes, tableGroups, tableAPIs, tableKeyManagers, tableServiceProviders, tableCrossAppRules,
		tableTrustedIssuers, tableIdentityProviders, tableUserStores, tableKerberosRealms:
		return true
	}
	return false
}

// lookupKeys returns the sorted keys of the lookup rows for a record, which has this key in its own table. record may be nil.
func lookupKeys(key []byte, record proto.Message) (keys []string) {
	self, references := describeRule(record)
	tenant, id := keyPart(key, 0), cmp.Or(self.Name, keyPart(key, 1))
	add := func(by Lookup, names ...string) {
		for _, name := range names {
			keys = append(keys, string(storage.Key(tableLookups, tenant, string(by), shortName(name), id)))
		}
	}

	for _, r := range references {
		add(rulesNaming(self.Kind, r.kind), r.names...)
	}
	switch r := record.(type) {
	case *User:
		add(UsersByRole, r.GetRoles()...)
		add(UsersByGroup, r.GetGroups()...)
		add(usersByEmail, ifSet(strings.ToLower(r.GetEmail()))...)
	case *Client:
		r.listNames(add)
	case *Application:
		add(applicationsByAudience, normalAudiences(r.GetDefaultAudience())...)
		if len(r.ActiveShares()) > 0 {
			add(ApplicationsByShare, "")
		}
	case *ApplicationKey:
		id = r.useTarget()
		add(ForeignKeysByScope, r.foreignScopes()...)
	case *APIKey:
		add(APIKeysByScope, r.GetScopes()...)
		add(APIKeysByAPI, r.OnlyAPIs()...)
	case *Subscription:
		id = r.Name()
		add(SubscriptionsByRole, ifSet(r.GetRole())...)
	case *Scope:
		add(scopesByAudience, normalAudiences(r.GetAudiences()...)...)
	case *CrossAppRule:
		add(CrossAppRulesByClient, append(ifSet(r.GetClientId()), ifSet(r.GetSsoClientId())...)...)
		add(crossAppByAudience, normalAudiences(append(ifSet(r.GetAudience()), r.GetResources()...)...)...)
	case *API:
		add(APIsByOwner, ifSet(r.GetOwner())...)
		add(apisByPlan, r.GetPlans()...)
		r.listPlaces(livePlaces, add)
		if r.IsReadableByAll() {
			add(apisReadableByAll, "")
		}
		if r.holdsRoutes() {
			add(apisByRoute, r.routes()...)
			add(apisByEarlier, ifSet(r.EarlierVersion())...)
		}
	case *Deletion:
		if id = keyPart(key, 2); r.GetApi() != nil {
			r.GetApi().listPlaces(placesOfDeletions(keyPart(key, 1)), add)
		}
	}

	slices.Sort(keys)
	return slices.Compact(keys)
}

func (c *Client) listNames(add func(by Lookup, names ...string)) {
	add(ClientsByRole, c.GetRoles()...)
	add(ClientsByGroup, c.GetGroups()...)
	add(ClientsByApplication, ifSet(c.GetApplication())...)
	if c.NeedsRolesForItself() {
		add(ClientsByScope, c.GetScopes()...)
	} else {
		add(OtherClientsByScope, c.GetScopes()...)
	}
	for _, rule := range c.GetClaimRules() {
		add(clientsByClaimScope, ifSet(rule.GetScope())...)
	}
	add(clientsByAudience, normalAudiences(c.GetResources()...)...)
	add(clientsByDefaultAudience, normalAudiences(c.GetDefaultAudience())...)
	add(clientsByExchange, normalAudiences(c.GetExchangeSubjects()...)...)
	c.listNamesInHops(add)
}

// foreignScopes returns the key's names in ForeignKeysByScope.
func (k *ApplicationKey) foreignScopes() []string {
	switch {
	case k.GetKeyManagerId() == 0 || k.GetConsumerKey() == "":
		return nil
	case NarrowsKey(k.GetCheckedScopes()):
		return k.GetCheckedScopes()
	}
	return []string{""}
}

func ifSet(name string) []string {
	if name == "" {
		return nil
	}
	return []string{name}
}

func normalAudiences(audiences ...string) (normal []string) {
	for _, audience := range audiences {
		normal = append(normal, ifSet(oauth.NormalizeAudience(audience))...)
	}
	return normal
}

// shortName returns a name of any length in a form that fits into a key.
func shortName(name string) string {
	if len(name) < 2*sha256.Size {
		return name
	}
	sum := sha256.Sum256([]byte(name))
	return hex.EncodeToString(sum[:])
}

// reindex updates the lookups and the counts of lifetimes before a row gets a new value. value is ignored if isDeleted is true.
func (b *Batch) reindex(key, value []byte, isDeleted bool) {
	old := b.storedRecord(key)
	var next proto.Message
	if !isDeleted {
		next = must(TableByNumber(key[0]).DecodeRecord(value))
	}
	before, after := lookupKeys(key, old), lookupKeys(key, next)
	for _, row := range before {
		if _, stays := slices.BinarySearch(after, row); !stays {
			b.delete([]byte(row))
		}
	}
	for _, row := range after {
		if _, exists := slices.BinarySearch(before, row); !exists {
			b.set([]byte(row), nil, nil)
		}
	}
	if key[0] == tableClients {
		b.countLifetimes(lifetimeKeys(key, old), lifetimeKeys(key, next))
	}
}

// HasLookups reports whether a record, which has this key in its own table, has lookups or counts among the lifetimes.
func HasLookups(key []byte, record proto.Message) bool {
	return hasLookups(key[0]) && len(lookupKeys(key, record))+len(lifetimeKeys(key, record)) > 0
}

// RebuildLookups makes the lookups those that follow from the stored records. It reads all of these, but none of the batch's own writes.
func (b *Batch) RebuildLookups() {
	var wanted []string
	for _, t := range tables {
		if hasLookups(t.Number) {
			abortOn(b.db.Scan([]byte{t.Number}, []byte{t.Number + 1}, func(key, value []byte) error {
				wanted = append(wanted, lookupKeys(key, must(t.DecodeRecord(value)))...)
				return nil
			}))
		}
	}
	slices.Sort(wanted)

	isStored := make([]bool, len(wanted))
	abortOn(b.db.Scan([]byte{tableLookups}, []byte{tableLookups + 1}, func(key, _ []byte) error {
		if i, isWanted := slices.BinarySearch(wanted, string(key)); isWanted {
			isStored[i] = true
		} else {
			b.delete(key)
		}
		return nil
	}))
	for i, key := range wanted {
		if !isStored[i] {
			b.set([]byte(key), nil, nil)
		}
	}
}

// storedRecord decodes a row anew, since a caller may have changed the record that it has read. It returns nil if there is no row.
func (b *Batch) storedRecord(key []byte) proto.Message {
	if key[0] == tableClients { // spares a read from disk
		if row, ok := b.largeTables.get(key); ok {
			return decodeClient(row)
		}
		return nil
	}

	value, ok := b.get(key)
	if !ok {
		return nil
	}
	return must(TableByNumber(key[0]).DecodeRecord(value))
}

// lookUp returns the IDs of the records that have one of the names, each once and in the order of their keys. It stops reading
// when it has limit of them.
func lookUp(scan scanner, tenant string, by Lookup, limit int, names ...string) (ids []string, err error) {
	for i := 0; i < len(names) && len(ids) < limit; i++ {
		more, err := lastParts(scan, tableLookups, "", limit, tenant, string(by), shortName(names[i]))
		if err != nil {
			return nil, err
		}
		if ids = append(ids, more...); len(ids) >= limit {
			ids = SortedIDs(ids)
		}
	}
	ids = SortedIDs(ids)
	return ids[:min(len(ids), limit)], nil
}

// SortedIDs sorts ids like keys, shortest first, and removes repetitions. It changes its argument.
func SortedIDs(ids []string) []string {
	slices.SortFunc(ids, func(a, b string) int { return cmp.Or(len(a)-len(b), strings.Compare(a, b)) })
	return slices.Compact(ids)
}

// LookUp returns the IDs of a tenant's records that have one of the names, in the order of SortedIDs. It sees the batch's own
// writes. A failed read fails the batch.
func (b *Batch) LookUp(tenant string, by Lookup, names ...string) []string {
	return b.LookUpFirst(math.MaxInt, tenant, by, names...)
}

// LookUpFirst is LookUp for at most limit records.
func (b *Batch) LookUpFirst(limit int, tenant string, by Lookup, names ...string) []string {
	return must(lookUp(b.w.Scan, tenant, by, limit, names...))
}

// LookUpAll is LookUp for any name.
func (b *Batch) LookUpAll(tenant string, by Lookup) (ids []string) {
	prefix := storage.Key(tableLookups, tenant, string(by))
	abortOn(b.w.Scan(prefix, storage.PrefixEnd(prefix), func(key, _ []byte) error {
		ids = append(ids, keyPart(key, 3))
		return nil
	}))
	return SortedIDs(ids)
}
