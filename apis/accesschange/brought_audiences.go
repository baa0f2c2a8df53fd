package accesschange

import (
	"cmp"
	"maps"
	"slices"

	"github.com/keyraft/keyraft/fsm/policy"
	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/internal/oauth"
	"github.com/keyraft/keyraft/tokens"
)

// A request that names no audience gets those of its APIs, so one more API or subscription can cost a client a call elsewhere: if the
// token has no room for both, if the two give it different parts of the scopes that they share, or if a scope that belongs to the new
// one no longer brings the default audience.

// reach says where the tokens of one of our clients go, if it names no audience.
type reach struct {
	plain []string // the audiences that a request without a scope brings
	// Its scopes, by whether a request for one of them alone gets the default audience.
	withDefault, withoutDefault []string
}

func (s *side) findReach(ref state.ClientRef) (r reach, err error) {
	client := s.v.Client(s.id, ref.ID)
	if ref.KeyManager != 0 || client == nil {
		return r, nil
	}
	who, err := policy.CallerOfClient(s.v, ref)
	if err != nil {
		return r, err
	}

	holder := policy.ForClient(s.v, s.tenant, client)
	if !s.findTokenKinds(caller{client: ref}).forItself {
		holder = policy.ForUser(s.v, s.tenant, client, nil)
	}
	var scopes []string
	if scopes, r.plain, err = who.FindPlainToken(&holder); err != nil {
		return r, err
	}

	for _, name := range scopes {
		if !policy.BelongsToAudience(s.v, s.id, name) {
			r.withDefault = append(r.withDefault, name)
		} else if own := who.FindAudiences(policy.AudienceRequest{Scope: name}); own.IsEmpty() || own.HasAPIWithout {
			r.withDefault = append(r.withDefault, name)
		} else {
			r.withoutDefault = append(r.withoutDefault, name)
		}
	}
	return r, nil
}

// lostReach is what a client's tokens lose by the writes.
type lostReach struct {
	audiences []string // of its plain request
	scopes    []string // that no longer bring the default audience
}

// askAboutReach asks about all the APIs of those holders whose tokens lose an audience, because of an API or a subscription to it.
func (x *comparison) askAboutReach(api *state.API, holders []string, isWhole bool) error {
	if len(api.GetAudience()) == 0 {
		return nil
	}
	if isWhole && admitsEverybody(api) && len(api.SubscribableScopes()) > 0 {
		if err := x.readEverybody(); err != nil {
			return err
		}
		holders = slices.AppendSeq(slices.Clip(holders), maps.Keys(x.everybody))
		holders = slices.Compact(slices.Sorted(slices.Values(holders)))
	}
	if len(holders) > *x.budget { // the report will be incomplete in any case
		return nil
	}

	for _, holder := range holders {
		if err := x.ctx.Err(); err != nil {
			return err
		}
		callers, err := x.callersOf(holder)
		if err != nil {
			return err
		}
		for _, c := range callers {
			if err := x.noteLostReach(holder, c); err != nil {
				return err
			}
		}
	}
	return nil
}

func (x *comparison) noteLostReach(holder string, c caller) error {
	if _, isKnown := x.lostReaches[c.client]; isKnown || c.app != nil {
		return nil
	}
	before, err := x.before.findReach(c.client)
	if err != nil {
		return err
	}
	after, err := x.after.findReach(c.client)
	if err != nil {
		return err
	}

	lost := lostReach{
		audiences: without(before.plain, after.plain),
		scopes:    slices.DeleteFunc(after.withoutDefault, func(name string) bool { return !slices.Contains(before.withDefault, name) }),
	}
	x.lostReaches[c.client] = lost
	if len(lost.audiences)+len(lost.scopes) == 0 {
		return nil
	}
	return x.askAboutHolder(holder)
}

// findLostReach returns a loss if a request of the caller, who has these rights, no longer gets an audience that the API takes.
func (p *apiPair) findLostReach(c caller, has rights) *change {
	lost, audiences := p.lostReaches[c.client], p.after.api.GetAudience()
	if c.app != nil || len(lost.audiences)+len(lost.scopes) == 0 {
		return nil
	}

	ofClient := p.after.defaultAudience(p.after.v.Client(c.client.Tenant, c.client.ID))
	takesDefault := oauth.HasAudience(audiences, ofClient)
	if oauth.ShareAudience(audiences, lost.audiences) && !takesDefault {
		return &change{Reason: audienceNeeded, Audience: audiences[0]}
	}

	if len(audiences) == 0 {
		takesDefault = ofClient == p.after.tenant.GetSettings().GetDefaultAudience()
	}
	has.ownScope = "" // an API that uses the scope is still among the token's
	has.userScope = ""
	isUsed := func(name string) bool { return slices.Contains(p.after.scopes, name) }
	if !takesDefault || !p.after.allowsAny(has) || len(slices.DeleteFunc(slices.Clone(lost.scopes), isUsed)) == 0 {
		return nil
	}
	if len(audiences) > 0 {
		return &change{Reason: audienceNeeded, Audience: audiences[0]}
	}
	return &change{Reason: audienceNeeded, Audience: cmp.Or(ofClient, tokens.IssuerOf(p.after.v.Cluster(), p.after.id))}
}
