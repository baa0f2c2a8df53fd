package state

import (
	"strconv"
	"strings"

	"github.com/keyraft/keyraft/storage"
)

// MaxCrossAppRules limits the cross-app rules of a tenant.
const MaxCrossAppRules = 1000

// CrossAppRule returns one rule, or nil. It reads from disk.
func (v *View) CrossAppRule(tenant, name string) (*CrossAppRule, error) {
	return rowAt(v, &CrossAppRule{}, tableCrossAppRules, tenant, name)
}

// CrossAppRules returns all rules of a tenant, shortest name first. It reads from disk.
func (v *View) CrossAppRules(tenant string) ([]*CrossAppRule, error) {
	return v.readCrossAppRules(tenant, tableCrossAppRules, tenant)
}

// CrossAppRulesOf returns the rules that name a client, shortest name first. It reads from disk.
func (v *View) CrossAppRulesOf(tenant, client string) ([]*CrossAppRule, error) {
	return v.readCrossAppRules(tenant, tableCrossAppByClient, tenant, client)
}

// readCrossAppRules returns the rules whose names end the keys of table that start with prefix.
func (v *View) readCrossAppRules(tenant string, table byte, prefix ...string) ([]*CrossAppRule, error) {
	names, err := v.lastParts(table, "", MaxCrossAppRules, prefix...)
	if err != nil {
		return nil, err
	}
	out := make([]*CrossAppRule, 0, len(names))
	for _, name := range names {
		r, err := v.CrossAppRule(tenant, name)
		if err != nil {
			return nil, err
		}
		if r == nil { // deleted since the scan
			continue
		}
		out = append(out, r)
	}
	return out, nil
}

// CrossAppRule returns one rule, or nil if there is none.
func (b *Batch) CrossAppRule(tenant, name string) *CrossAppRule {
	return readRecord[CrossAppRule](b, storage.Key(tableCrossAppRules, tenant, name))
}

// CountCrossAppRules returns the number of a tenant's rules.
func (b *Batch) CountCrossAppRules(tenant string) int {
	return len(must(lastParts(b.w.Scan, tableCrossAppRules, "", MaxCrossAppRules, tenant)))
}

// PutCrossAppRule writes a rule and its index row. old is the previous record, or nil.
func (b *Batch) PutCrossAppRule(old, r *CrossAppRule) {
	if old != nil {
		b.delete(crossAppIndexKey(old))
	}
	b.set(storage.Key(tableCrossAppRules, r.GetTenant(), r.GetName()), encode(r), nil)
	b.set(crossAppIndexKey(r), nil, nil)
}

// DeleteCrossAppRule removes a rule and its index row.
func (b *Batch) DeleteCrossAppRule(r *CrossAppRule) {
	b.delete(crossAppIndexKey(r))
	b.delete(storage.Key(tableCrossAppRules, r.GetTenant(), r.GetName()))
}

func crossAppIndexKey(r *CrossAppRule) []byte {
	return storage.Key(tableCrossAppByClient, r.GetTenant(), r.GetClientId(), r.GetName())
}

// IDJAGRoute records that a tenant has issued ID-JAGs for another tenant of this cluster. Its revocations follow
// the route, and end the tokens that the other tenant made from those ID-JAGs. A route is a row among the
// provider's used one-time values, so it expires by itself.
type IDJAGRoute struct {
	Provider string // the tenant that issued the ID-JAGs
	Receiver string // the tenant that accepts them
}

const (
	// IDJAGLifetime is the longest lifetime of an ID-JAG, in seconds. Another server cannot learn of a revocation.
	IDJAGLifetime = 300
	// idJAGRoutePeriod is the time in seconds for which one row covers the ID-JAGs of a route.
	idJAGRoutePeriod = 3600
	// maxIDJAGRoutes limits the rows that one revocation follows. A route has at most three rows at a time.
	maxIDJAGRoutes = 3 * MaxCrossAppRules
	// idJAGRouteKind marks the routes among the one-time values.
	idJAGRouteKind = "id-jag"
)

// Row returns the kind, the ID and the expiry of the one-time value that covers an ID-JAG with the given exp.
// Times are Unix seconds.
func (l IDJAGRoute) Row(exp int64) (kind, id string, expiresAt int64) {
	period := exp / idJAGRoutePeriod
	id = l.Receiver + " " + strconv.FormatInt(period, 10)
	return idJAGRouteKind, id, (period+1)*idJAGRoutePeriod + RevocationGrace
}

// Target returns the marker that stands at the receiver for a revocation target of the provider.
func (l IDJAGRoute) Target(kind, target string) string {
	return SourceMarker("id-jag "+l.Provider+" "+l.Receiver, kind, target)
}

// IDJAGRoutes returns a tenant's routes. A route can appear more than once.
func (b *Batch) IDJAGRoutes(tenant string) []IDJAGRoute {
	ids := must(lastParts(b.w.Scan, tableConsumed, "", maxIDJAGRoutes, tenant, idJAGRouteKind))
	routes := make([]IDJAGRoute, 0, len(ids))
	for _, id := range ids {
		receiver, _, _ := strings.Cut(id, " ")
		routes = append(routes, IDJAGRoute{Provider: tenant, Receiver: receiver})
	}
	return routes
}
