package grants

import (
	"context"
	"errors"
	"slices"
	"strings"

	"google.golang.org/protobuf/proto"

	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/internal/oauth"
	"github.com/keyraft/keyraft/internal/wording"
	"github.com/keyraft/keyraft/tokens"
)

// maxAdvisedHops limits the commands in one refusal, whose length is limited too.
const maxAdvisedHops = 3

// adviseHop adds to the refusal of an exchange the command that would allow it. To be sure of that, it decides the request again, as if
// the client had these hops.
func (p *Pipeline) adviseHop(ctx context.Context, grant Grant, req *Request, x *tokenRequest, err error) error {
	if grant.Type() != oauth.GrantTokenExchange || asksForIDJAG(grant, req.Form) || req.Form.Get("subject_token") == "" {
		return err
	}

	refusal, isRefused := errors.AsType[*oauth.Error](err)
	client := x.auth.Client
	// The advice tells that the token is active, which a stranger must not learn.
	isStranger := x.withoutClient || client.GetSelfRegistered() && !client.IsApproved()
	if !isRefused || refusal.Status() >= 500 || isStranger || !client.MayHaveHops() {
		return err
	}

	v := x.auth.View
	tenant := v.Tenant(client.GetTenant())
	isRegistered := slices.Contains(client.GetGrantTypes(), string(grant.Type()))
	if !isRegistered && len(client.GetHops()) == 0 && errors.Is(err, oauth.UnauthorizedClient) && tenantAllows(tenant, grant.Type()) {
		err = refusal.Sayingf("the client is not registered for the grant type %s, and has no hop; to let it call the next API for its "+
			"callers, an administrator can run: keyraft hop create CLIENT --from SCOPE --to SCOPE", grant.Type())
	}

	missing := p.findMissingHops(v, tenant, client, req)
	if missing == nil {
		return err
	}

	trial := &tokenRequest{auth: x.auth, dpopProof: x.dpopProof}
	trial.auth.Client = proto.CloneOf(client)
	trial.auth.Client.Hops = append(trial.auth.Client.Hops, missing...)
	if p.authorize(ctx, v, tenant, trial.auth.Client, grant, req, trial) != nil || trial.out.hops == nil {
		return err
	}

	var commands []string
	for _, h := range missing[:min(len(missing), maxAdvisedHops)] {
		commands = append(commands, describeHopCommand(v, client, h))
	}
	for ; len(commands) > 0; commands = commands[:len(commands)-1] {
		advice := oauth.Textf("no hop allows this exchange; an administrator can run: %s", strings.Join(commands, " && "))
		if text := advice.String(); len(text) <= oauth.MaxDescription && !strings.ContainsAny(text, `"\`) { // or the answer would alter it
			return refusal.Sayingf("%s", advice).Becausef("%s; without it: %s", advice, refusal.Explain(func(s string) string { return s }))
		}
	}
	return err
}

// findMissingHops returns a hop for each scope that the request names and the client has no hop for, or nil.
func (p *Pipeline) findMissingHops(v *state.View, tenant *state.Tenant, client *state.Client, req *Request) (hops []*state.Hop) {
	found, _ := p.cfg.Introspector.AccessToken(v, req.Form.Get("subject_token")) // without it, the refusal stays as it is
	issuer, errIssuer := p.cfg.Keys.Issuer(v, tenant.GetId())
	audience, errAudience := readTargets(req.Form)
	if found == nil || errIssuer != nil || errAudience != nil {
		return nil
	}

	in := &Input{View: v, Tenant: tenant, Client: client, Issuer: issuer, Audience: audience}
	s := presentOwn(found, found.Audience)
	if s.client == client.GetId() { // it has sent its own token in place of its caller's
		return nil
	}
	for _, to := range listWantedScopes(in, req.Scope) {
		in.Scope = to
		if findHops(in, client.GetHops(), s) != nil {
			continue
		}
		h := &state.Hop{To: to, ToApi: findWantedAPI(in, to)}
		if h.From, h.FromApi = guessSource(in, s, h.GetToApi()); h.GetToApi() == "" || h.GetFromApi() == "" {
			return nil
		}
		hops = append(hops, h)
	}
	return hops
}

// listWantedScopes returns the asked scopes or, without any, the first one of the API whose audience the request names.
func listWantedScopes(in *Input, asked string) (scopes []string) {
	if asked != "" || in.Audience == nil {
		scopes = strings.Fields(asked)
		slices.Sort(scopes)
		return slices.Compact(scopes[:min(len(scopes), maxScopes)])
	}

	in.View.EachAudienceRule(in.Tenant.GetId(), oauth.NormalizeAudience(in.Audience[0]), func(api *state.AudienceRule) bool {
		named := in.View.ScopesOfAPI(in.Tenant.GetId(), api.GetApi()).GetScopes()
		if len(named) > 0 && (in.Client.IsApproved() || !api.GetHidden()) {
			scopes = named[:1]
		}
		return scopes == nil
	})
	return scopes
}

// findWantedAPI returns an API that uses the scope and has the request's audiences, or "".
func findWantedAPI(in *Input, scope string) (name string) {
	in.View.EachAPIWithScope(in.Tenant.GetId(), scope, func(api *state.AudienceRule) bool {
		audience := listAudiencesOf(in, api.GetApi(), scope)
		if audience != nil && !slices.ContainsFunc(in.Audience, func(target string) bool { return !oauth.HasAudience(audience, target) }) {
			name = api.GetApi()
		}
		return name == ""
	})
	return name
}

// guessSource returns a scope of s, and the API at which it counts. Of several, it prefers an API that the client seems to serve, and
// then one that the hop does not lead to.
func guessSource(in *Input, s *presentedToken, target string) (scope, source string) {
	best := 0
	for name := range strings.FieldsSeq(s.local.Scope) {
		in.View.EachAPIWithScope(in.Tenant.GetId(), name, func(rule *state.AudienceRule) bool {
			api, rank := rule.GetApi(), 1
			isServed := func(h *state.Hop) bool { return h.GetFromApi() == api }
			if api == in.Client.GetId() || slices.ContainsFunc(in.Client.GetHops(), isServed) {
				rank = 3
			} else if api != target {
				rank = 2
			}
			if rank > best && isTokenFor(in, s, api, name) {
				best, scope, source = rank, name, api
			}
			return true
		})
	}
	return scope, source
}

// describeHopCommand returns the command line that gives the client a hop. It names an API only if the scope alone does not.
func describeHopCommand(v *state.View, client *state.Client, h *state.Hop) string {
	words := []string{"keyraft", "hop", "create", client.GetId(), "--from", h.GetFrom(), "--to", h.GetTo()}
	addAPI := func(flag, scope, api string) {
		isShared := false
		v.EachAPIWithScope(client.GetTenant(), scope, func(other *state.AudienceRule) bool {
			isShared = other.GetApi() != api
			return !isShared
		})
		if isShared {
			words = append(words, flag, api)
		}
	}
	addAPI("--from-api", h.GetFrom(), h.GetFromApi())
	addAPI("--to-api", h.GetTo(), h.GetToApi())
	if client.GetTenant() != tokens.DefaultTenant {
		words = append(words, "--tenant", client.GetTenant())
	}

	for i, word := range words {
		words[i] = wording.ShellWord(word)
	}
	return strings.Join(words, " ")
}
