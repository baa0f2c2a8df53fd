package policy

import (
	"cmp"
	"slices"
	"strings"

	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/internal/oauth"
)

// MaxAudiences limits the audiences of a token.
const MaxAudiences = 16

// maxCompared limits the audiences among which KeepOldest chooses.
const maxCompared = 256

// AudienceRequest describes a token whose request names no audience.
type AudienceRequest struct {
	Scope   string // that the token gets, separated by spaces
	IsPlain bool   // the request names no scope either
	// Allows, if set, reports whether the token may have the audience of an API that admits its caller.
	Allows func(audience string) bool

	isWhole bool // the search goes on after the token is full
}

// Brought says which APIs a token is for without naming them.
type Brought struct {
	Audiences []string // it may be incomplete once there are more than MaxAudiences
	// HasAPIWithout means that one of the APIs has no audience, and so takes tokens for the issuer or for the tenant's default.
	HasAPIWithout bool
}

// IsEmpty reports whether the token is for no API.
func (b Brought) IsEmpty() bool { return len(b.Audiences) == 0 && !b.HasAPIWithout }

// FindAudiences returns the audiences of the enabled APIs that use one of a token's scopes, admit the caller, and count that scope
// for it (RFC 9068 §3). A plain request also gets those of the caller's subscribed APIs that need no scope. It reads only memory.
//
// A token has only the scopes that count at all its audiences; see NarrowScope. So where APIs share their scopes, one that gives only
// read is left out, rather than cost the token its write at the others.
func (c *Caller) FindAudiences(r AudienceRequest) Brought {
	isLeftOut := false
	found := c.collectAudiences(r, func(audience string) bool {
		kept := c.NarrowScope(oauth.NormalizeAudience(audience), r.Scope)
		fits := kept == r.Scope || r.IsPlain && !c.usesScopeBeyond(r.Scope, kept)
		isLeftOut = isLeftOut || !fits
		return fits
	})
	if found.IsEmpty() && isLeftOut && !r.IsPlain {
		return c.collectAudiences(r, func(string) bool { return true })
	}
	return found
}

// FindPlainToken returns the scopes, sorted, and the audiences beside the default that a request of the caller gets if it names
// neither. holder is the caller's client or key. It fails only if the store cannot be read.
func (c *Caller) FindPlainToken(holder *Holder) (scopes, audiences []string, err error) {
	scopes = slices.Compact(slices.Sorted(slices.Values(holder.AppendScopes(nil))))
	scopes = slices.DeleteFunc(scopes, func(name string) bool { return holder.CheckScope(name) != nil })

	plain := AudienceRequest{Scope: strings.Join(scopes, " "), IsPlain: true}
	found := c.FindAudiences(plain)
	if len(found.Audiences) >= MaxAudiences { // the default takes one place
		found, err = c.KeepOldest(plain, MaxAudiences-1)
	}
	return scopes, found.Audiences, err
}

// KeepOldest returns up to limit of the audiences that FindAudiences has for a plain request, for a token that has no room for all.
// Those of the oldest subscriptions stay, so that a new one costs the caller none of her APIs. It reads from disk.
func (c *Caller) KeepOldest(r AudienceRequest, limit int) (Brought, error) {
	r.isWhole = true
	found := c.FindAudiences(r)

	var err error
	var all []*state.Subscription
	c.eachSubscription(func(rule *state.Subscription) bool {
		var s *state.Subscription
		if s, err = c.v.Subscription(c.tenant, rule.GetApi(), rule.GetHolder()); s != nil {
			all = append(all, s)
		}
		return err == nil
	})
	slices.SortStableFunc(all, func(a, b *state.Subscription) int { return cmp.Compare(a.GetCreatedAt(), b.GetCreatedAt()) })

	var kept []string
	keep := func(audiences []string) {
		for _, audience := range audiences {
			if len(kept) < limit && slices.Contains(found.Audiences, audience) && !slices.Contains(kept, audience) {
				kept = append(kept, audience)
			}
		}
	}
	for _, s := range all {
		keep(cmp.Or(c.v.ScopesOfAPI(c.tenant, s.GetApi()), c.v.RuleOfAPIWithoutScope(c.tenant, s.GetApi())).GetBrings())
	}
	keep(found.Audiences) // those of open APIs
	found.Audiences = kept
	return found, err
}

func (c *Caller) collectAudiences(r AudienceRequest, fits func(audience string) bool) (found Brought) {
	add := func(api *state.AudienceRule) (wantsMore bool) {
		for _, audience := range api.GetBrings() {
			switch {
			case audience == state.DefaultAudience:
				found.HasAPIWithout = true
			case !oauth.HasAudience(found.Audiences, audience) && (r.Allows == nil || r.Allows(audience)) && fits(audience):
				found.Audiences = append(found.Audiences, audience)
			}
		}
		return len(found.Audiences) <= MaxAudiences || r.isWhole && len(found.Audiences) < maxCompared
	}

	for name := range strings.FieldsSeq(r.Scope) {
		if !c.eachAPICounting(name, add) {
			return found
		}
	}
	if r.IsPlain {
		c.eachSubscription(func(s *state.Subscription) bool {
			api := c.v.RuleOfAPIWithoutScope(c.tenant, s.GetApi())
			return api == nil || s.Terms() == nil || !c.isAdmittedBy(api) || add(api) // at an open API, a request is enough
		})
	}
	return found
}

// eachAPICounting calls fn for the APIs that use a scope, admit the caller, and count that scope for it. Of several with the same
// audiences, it may choose one. It stops, and returns false, when fn does.
func (c *Caller) eachAPICounting(scope string, fn func(*state.AudienceRule) bool) (wantsMore bool) {
	if !c.v.IsScopeOfAPI(c.tenant, scope) {
		return true
	}
	counts := func(api *state.AudienceRule) bool {
		return api.HasScope(scope) && c.isAdmittedBy(api) && c.CountsScope(api.GetApi(), scope)
	}

	// Thousands of APIs may share a scope, of which only these can admit the caller.
	wantsMore = c.eachSubscription(func(s *state.Subscription) bool {
		api := c.v.ScopesOfAPI(c.tenant, s.GetApi())
		return !counts(api) || fn(api)
	})
	if wantsMore {
		c.v.EachOpenAPIWithScope(c.tenant, scope, func(api *state.AudienceRule) (bool, bool) {
			isCounted := counts(api)
			wantsMore = !isCounted || fn(api)
			return isCounted, wantsMore
		})
	}
	return wantsMore
}

// eachSubscription calls fn for the subscriptions of all the caller's holders. It stops, and returns false, when fn does.
func (c *Caller) eachSubscription(fn func(*state.Subscription) bool) bool {
	wantsMore := true
	for _, holder := range c.Holders {
		c.v.EachSubscriptionRule(c.tenant, holder, func(s *state.Subscription) { wantsMore = wantsMore && fn(s) })
	}
	return wantsMore
}

func (c *Caller) isAdmittedBy(api *state.AudienceRule) bool {
	return c.CheckAPI(api.GetApi(), api.Rule()) == nil && !c.hasEnded(api)
}

// usesScopeBeyond reports whether an enabled API counts for the caller an item of scope that is not in kept.
func (c *Caller) usesScopeBeyond(scope, kept string) bool {
	isOffline := func(api *state.AudienceRule) bool { return len(api.GetBrings()) == 0 }
	remaining := strings.Fields(kept)
	return slices.ContainsFunc(strings.Fields(scope), func(name string) bool {
		return !slices.Contains(remaining, name) && !c.eachAPICounting(name, isOffline)
	})
}

// BelongsToAudience reports whether a scope belongs to an API with an audience. Whoever asks only for such scopes needs no default
// audience. A shared scope may mean something to any service, whichever APIs use it.
func BelongsToAudience(v *state.View, tenant, name string) bool {
	owner := v.Scope(tenant, name).GetApi()
	if owner == "" || !v.IsScopeOfAPI(tenant, name) {
		return false
	}
	return !slices.Contains(v.ScopesOfAPI(tenant, owner).GetBrings(), state.DefaultAudience)
}
