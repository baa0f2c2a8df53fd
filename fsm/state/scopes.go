package state

import (
	"regexp"
	"slices"

	"github.com/keyraft/keyraft/internal/oauth"
	"github.com/keyraft/keyraft/storage"
)

// Scope returns one registered scope of a tenant.
func (v *View) Scope(tenant, name string) *Scope {
	var buf [192]byte
	return getRecord[*Scope](v, appendKey(buf[:0], tableScopes, tenant, name))
}

// Scopes returns a tenant's registered scopes, shortest name first.
func (v *View) Scopes(tenant string) []*Scope {
	return allRecords[*Scope](v, storage.Key(tableScopes, tenant))
}

// ScopeImplies reports whether the scope wide equals or includes the scope narrow, possibly through other
// scopes. An unregistered scope implies only itself.
func (v *View) ScopeImplies(tenant, wide, narrow string) bool {
	if wide == narrow {
		return true
	}
	s := v.Scope(tenant, wide)
	if s == nil || len(s.GetIncludes()) == 0 {
		return false
	}
	seen := []string{wide}
	for next := s.GetIncludes(); len(next) > 0; {
		name := next[len(next)-1]
		next = next[: len(next)-1 : len(next)-1] // makes append copy, so the record is not modified
		if name == narrow {
			return true
		}
		if slices.Contains(seen, name) {
			continue
		}
		seen = append(seen, name)
		if s := v.Scope(tenant, name); s != nil {
			next = append(next, s.GetIncludes()...)
		}
	}
	return false
}

// WithIncluded returns a new list of the scopes, followed by those that they include, even indirectly.
func (v *View) WithIncluded(tenant string, scopes []string) []string {
	all := slices.Clone(scopes)
	for i := 0; i < len(all); i++ {
		scope := v.Scope(tenant, all[i])
		for _, name := range scope.GetIncludes() {
			if !slices.Contains(all, name) {
				all = append(all, name)
			}
		}
	}
	return all
}

// KnowsScope reports whether a token or an API key of the tenant may have the scope at all. The state machine
// calls it, so changing its results requires a new feature level.
func (v *View) KnowsScope(t *Tenant, name string) bool {
	registered := v.Scope(t.GetId(), name) != nil
	return registered || v.AllowsUnregistered(t, name)
}

// AllowsUnregistered reports whether the tenant has the scope even without a record: it is built in or matches one
// of the scope_patterns, or the tenant does not refuse unknown scopes.
func (v *View) AllowsUnregistered(t *Tenant, name string) bool {
	isBuiltIn := oauth.IsBuiltInScope(name) && (name != oauth.ScopeRead || v.hasReaders()) ||
		name == oauth.ScopeRevoke && v.Counters().Level >= 3
	return !t.GetSettings().GetRefuseUnknownScopes() || isBuiltIn || v.MatchesScopePattern(t, name)
}

// MatchesScopePattern reports whether one of the tenant's scope_patterns matches all of name.
func (v *View) MatchesScopePattern(t *Tenant, name string) bool {
	patterns, _ := v.ScopePatterns(t, oauth.ScopePattern) // they were validated when saved; if not, none matches
	return slices.ContainsFunc(patterns, func(r *regexp.Regexp) bool { return r.MatchString(name) })
}

// tenantPatterns caches the compiled scope_patterns of one version of a tenant record.
type tenantPatterns struct {
	of       *Tenant // records are immutable, so the pointer identifies the version
	compiled []*regexp.Regexp
}

// ScopePatterns returns the tenant's scope_patterns setting, compiled with the given function.
// The result is cached until the tenant changes.
func (v *View) ScopePatterns(t *Tenant, compile func(pattern string) (*regexp.Regexp, error)) ([]*regexp.Regexp, error) {
	if len(t.GetSettings().GetScopePatterns()) == 0 {
		return nil, nil
	}
	if kept, ok := v.decoded.patterns.Load(t.GetId()); ok && kept.of == t {
		return kept.compiled, nil
	}
	p := &tenantPatterns{of: t}
	for _, text := range t.GetSettings().GetScopePatterns() {
		r, err := compile(text)
		if err != nil {
			return nil, err
		}
		p.compiled = append(p.compiled, r)
	}
	v.decoded.patterns.Store(t.GetId(), p)
	v.decoded.patterns.Sweep(v.HasTenant)
	return p.compiled, nil
}

// PutScope writes one scope.
func (b *Batch) PutScope(s *Scope) { b.put(storage.Key(tableScopes, s.GetTenant(), s.GetName()), s) }

// DeleteScope removes one scope.
func (b *Batch) DeleteScope(tenant, name string) { b.delete(storage.Key(tableScopes, tenant, name)) }

// IsRestricted reports whether the scope needs a role, or somebody who assigns it.
func (s *Scope) IsRestricted() bool { return len(s.GetRoles()) > 0 || s.GetAssignedOnly() }
