package apply

import (
	"context"
	"slices"
	"strings"

	"github.com/keyraft/keyraft/internal/oauth"
)

// An approved subscription gets no later scope by itself. One that a file describes without scopes is granted all of its API's anew,
// and the plan says what it gains.

// grantedScopes holds the scopes that a stored subscription is for.
type grantedScopes struct {
	held         []string
	unregistered []string // its client does not get these while it is registered for others of the API
}

func readGrantedScopes(raw object) (g grantedScopes) {
	g.held = collectTexts(raw["scopes"], nil)
	missing, _ := raw["missing_scopes"].([]any)
	for _, item := range missing {
		if m, _ := item.(object); m["reason"] == "not_registered" {
			g.unregistered = append(g.unregistered, textOf(m, "scope"))
		} else {
			g.held = append(g.held, textOf(m, "scope"))
		}
	}
	return g
}

// planGainedScopes makes a change of each subscription that is to have all scopes, and lacks some once the other steps are done.
func (p *Plan) planGainedScopes(ctx context.Context, _ *Folder) error {
	changesScope := slices.ContainsFunc(p.Steps, func(s *Step) bool { return s.kind.name == kindScope && s.Action == Update })
	offered := map[identity][]string{}
	for _, s := range p.Steps {
		if s.kind.name != kindSubscription || s.live == nil || s.live.isRequest {
			continue
		}
		api := target{findKind(kindAPI), s.tenant, textOf(s.live.members, "api")}
		client := p.findSubscribedClient(s)
		isChanged := func(other *Step) bool { return other != nil && other.IsChange() }
		s.scopesMayMove = changesScope || isChanged(p.described[api.identify()]) || isChanged(client)

		wantsAll := s.doc != nil && s.doc.spec["all_scopes"] == true
		if !wantsAll || !s.scopesMayMove && s.live.members["all_scopes"] == true {
			continue
		}
		scopes, isKnown := offered[api.identify()]
		if !isKnown {
			var err error
			if scopes, err = p.listOfferedScopes(ctx, api); err != nil {
				return err
			}
			offered[api.identify()] = scopes
		}
		s.planGain(scopes, client)
	}
	return nil
}

// findSubscribedClient returns the step of the client that holds a subscription, or nil if the files describe none.
func (p *Plan) findSubscribedClient(s *Step) *Step {
	if s.live.members["key_manager"] != residentManager {
		return nil
	}
	client := p.described[identity{s.tenant, kindClient + "/" + textOf(s.live.members, "client_id")}]
	if client == nil || client.kind.name != kindClient {
		return nil
	}
	return client
}

// planGain plans to grant a subscription all of the offered scopes, if it lacks some. client may be nil.
func (s *Step) planGain(offered []string, client *Step) {
	keepsToRegistration := len(s.live.grant.unregistered) > 0
	var registered []string
	if client != nil {
		registered = strings.Fields(textOf(client.doc.spec, "scope"))
		keepsToRegistration = slices.ContainsFunc(registered, func(name string) bool { return slices.Contains(offered, name) })
	}

	lacked := slices.DeleteFunc(slices.Clone(offered), func(name string) bool {
		return slices.Contains(s.live.grant.held, name) || keepsToRegistration && slices.Contains(s.live.grant.unregistered, name)
	})
	if len(lacked) == 0 {
		return
	}

	s.live.members["all_scopes"] = false
	s.Changes = s.doc.compare(s.live.members)
	s.Action = Update
	gained := slices.DeleteFunc(lacked, func(name string) bool { return keepsToRegistration && !slices.Contains(registered, name) })
	if len(gained) > 0 {
		s.addNote("it gains the scopes %s; to keep them from it, list its scopes in the file", strings.Join(gained, ", "))
	}
}

// listOfferedScopes returns the scopes that a subscription without a list has at an API once the files are applied, sorted.
func (p *Plan) listOfferedScopes(ctx context.Context, api target) (scopes []string, err error) {
	members, err := p.readPlanned(ctx, api)
	if err != nil {
		return nil, err
	}
	var named []string
	for _, path := range [][]string{{"scopes"}, {"operations", "scopes"}, {"operations", "scope_sets"}} {
		named = append(named, collectTexts(members, path)...)
	}

	for _, name := range slices.Compact(slices.Sorted(slices.Values(named))) {
		if oauth.IsStandardScope(name) || strings.HasPrefix(name, oauth.OwnScopes) {
			continue
		}
		scope, err := p.readPlanned(ctx, target{findKind(kindScope), api.tenant, name})
		if err != nil {
			return nil, err
		}
		if scope["assigned_only"] != true {
			scopes = append(scopes, name)
		}
	}
	return scopes, nil
}

// readPlanned returns the members of an object as its file has them, or else as they are stored. It returns nil if there is neither.
func (p *Plan) readPlanned(ctx context.Context, t target) (object, error) {
	if s := p.described[t.identify()]; s != nil {
		return s.doc.spec, nil
	}
	found, err := p.cluster.read(ctx, t)
	if found == nil {
		return nil, err
	}
	return found.members, nil
}

// overlookMovedScopes gives current, which may be nil, the scopes that the plan has seen, so that the run's own changes do not count as
// somebody else's.
func (s *Step) overlookMovedScopes(current *stored) {
	if !s.scopesMayMove || current == nil {
		return
	}
	for _, member := range []string{"scopes", "all_scopes"} {
		if value, ok := s.live.members[member]; ok {
			current.members[member] = value
		} else {
			delete(current.members, member)
		}
	}
}

// withNewScopesAnswer returns the path of a step's write with Options.NewScopes, if it is an API's.
func (p *Plan) withNewScopesAnswer(s *Step, path string) string {
	switch {
	case s.kind.name != kindAPI || p.options.NewScopes == "":
		return path
	case strings.Contains(path, "?"):
		return path + "&" + p.options.NewScopes
	}
	return path + "?" + p.options.NewScopes
}
