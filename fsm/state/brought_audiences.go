package state

import (
	"bytes"
	"math"
	"slices"
	"strings"

	"github.com/keyraft/keyraft/internal/oauth"
	"github.com/keyraft/keyraft/storage"
)

// A token gets audiences that its request has not named (ADR 25). From feature level 2 on, two indexes in memory find them in a time
// that does not grow with the tenant.

// RuleOfAPIWithoutScope returns the rule of an API that takes our tokens and can be called without any of its scopes, or nil.
func (v *View) RuleOfAPIWithoutScope(tenant, api string) *AudienceRule {
	var buf [256]byte
	return getRecord[*AudienceRule](v, storage.AppendString(appendRuleKey(buf[:0], tenant, ruleOfNoScope, ""), api))
}

// OpenAPINames returns the sorted names of the open APIs that take our tokens or have scopes.
func (v *View) OpenAPINames(tenant string) (names []string) {
	for _, index := range [...]string{ruleOfScopes, ruleOfNoScope} {
		treeOf(v).Root().WalkPrefix(appendRuleKey(nil, tenant, index, ""), func(_ []byte, record any) bool {
			if rule := record.(*AudienceRule); rule.GetOpen() {
				names = append(names, rule.GetApi())
			}
			return false
		})
	}
	return SortedIDs(names)
}

// EachOpenAPIWithScope is EachAPIWithScope for the APIs that need no subscription. Once fn is done with an API, it may be spared the
// others that have the same audiences.
func (v *View) EachOpenAPIWithScope(tenant, scope string, fn func(*AudienceRule) (isDone, wantsMore bool)) {
	if v.Counters().Level < 2 {
		v.eachAPIIn(ruleOfOpenScope, tenant, scope, func(api *AudienceRule) bool {
			_, wantsMore := fn(api)
			return wantsMore
		})
		return
	}
	if !v.hasRule(tenant, ruleOfOpenAudience, scope) {
		return
	}

	prefix := appendRuleKey(nil, tenant, ruleOfOpenAudience, scope)
	it := treeOf(v).Root().Iterator()
	it.SeekLowerBound(prefix)
	for key, pointer, ok := it.Next(); ok && bytes.HasPrefix(key, prefix); key, pointer, ok = it.Next() {
		isDone, wantsMore := fn(v.ScopesOfAPI(tenant, pointer.(*AudienceRule).GetApi()))
		if !wantsMore {
			return
		}
		if isDone {
			it = treeOf(v).Root().Iterator()
			it.SeekLowerBound(storage.PrefixEnd(storage.AppendString(slices.Clip(prefix), keyPart(key, 3))))
		}
	}
}

// IndexBroughtAudiences indexes a tenant's APIs from before feature level 2.
func (b *Batch) IndexBroughtAudiences(tenant string) {
	for _, name := range must(lastParts(b.w.Scan, tableAPIs, "", math.MaxInt, tenant)) {
		b.indexBroughtAudiences(nil, b.API(tenant, name))
	}
}

// indexBroughtAudiences updates both indexes when an API changes from old to next. Either may be nil.
func (b *Batch) indexBroughtAudiences(old, next *API) {
	if b.Counters().Level < 2 {
		return
	}

	if old.takesTokensWithoutScope() {
		b.delete(storage.Key(tableAudienceRules, old.GetTenant(), ruleOfNoScope, "", old.GetName()))
	}
	for _, key := range old.keysByOpenAudience() {
		b.delete(key)
	}

	if next.takesTokensWithoutScope() {
		b.put(storage.Key(tableAudienceRules, next.GetTenant(), ruleOfNoScope, "", next.GetName()), &AudienceRule{
			Api: next.GetName(), Open: next.IsOpen(), Sandbox: next.GetSandbox(), NoPartners: next.keepsPartnersOut(),
			Brings: next.audiencesOfScopes(),
		})
	}
	pointer := &AudienceRule{Api: next.GetName()}
	for _, key := range next.keysByOpenAudience() {
		b.put(key, pointer)
	}
}

// keysByOpenAudience returns the keys under which an open API is found by its scopes, beside the others with its audiences.
func (a *API) keysByOpenAudience() (keys [][]byte) {
	if !a.IsOpen() || !a.AcceptsOwnTokens() {
		return nil
	}

	audiences := shortName(strings.Join(a.GetAudience(), " "))
	for _, scope := range a.SubscribableScopes() {
		keys = append(keys, storage.Key(tableAudienceRules, a.GetTenant(), ruleOfOpenAudience, scope, audiences, a.GetName()))
	}
	return keys
}

// takesTokensWithoutScope reports whether some call needs one of our tokens, but no scope that would bring the API's audience.
func (a *API) takesTokensWithoutScope() bool {
	if !a.AcceptsOwnTokens() || a.GetDeleting() {
		return false
	}

	areStandard := func(scopes []string) bool {
		return !slices.ContainsFunc(scopes, func(name string) bool { return !oauth.IsStandardScope(name) })
	}
	needsNoScope := func(op *Operation) bool {
		if op.GetPublic() || op.GetClosed() {
			return false
		}
		return len(op.GetScopes())+len(op.GetScopeSets()) == 0 || slices.ContainsFunc(op.GetScopes(), oauth.IsStandardScope) ||
			slices.ContainsFunc(op.GetScopeSets(), func(set *ScopeSet) bool { return areStandard(set.GetScopes()) })
	}
	return areStandard(a.GetScopes()) && (a.IsMCP() || areStandard(a.AllScopes()) || slices.ContainsFunc(a.GetOperations(), needsNoScope))
}
