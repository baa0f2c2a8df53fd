package apply

import (
	"context"
	"slices"

	"github.com/keyraft/keyraft/internal/oauth"
)

// needsNoRecord reports whether a name is that of a role or a scope that works without an object.
func (p *Plan) needsNoRecord(ctx context.Context, tenant string, r reference, name string) (bool, error) {
	if r.kind == kindRole {
		return oauth.IsBuiltInRole(name), nil
	}
	if r.kind != kindScope || r.path == "includes" {
		return false, nil
	}
	if oauth.IsBuiltInScope(name) {
		return true, nil
	}
	settings, err := p.finalSettings(ctx, tenant)
	matches := func(pattern string) bool {
		compiled, err := oauth.ScopePattern(pattern)
		return err == nil && compiled.MatchString(name)
	}
	return settings["refuse_unknown_scopes"] == false || slices.ContainsFunc(collectTexts(settings["scope_patterns"], nil), matches), err
}

// finalSettings returns the settings that a tenant has after the plan.
func (p *Plan) finalSettings(ctx context.Context, tenant string) (object, error) {
	t := target{findKind(kindTenant), tenant, tenant}
	if s := p.described[t.identify()]; s != nil {
		return s.finalMembers(), nil
	}
	live, err := p.cluster.read(ctx, t)
	if live == nil {
		return nil, err
	}
	return live.members, err
}
