package apply

import (
	"context"
	"path"
	"slices"
	"strings"

	"github.com/keyraft/keyraft/internal/mergepatch"
)

// A Keep document for a subscription to a new version is an item of that version's left_out.

const leftOutMember = "left_out"

// listLeftOut returns the subscribers that Keep documents name, by their API.
func (f *Folder) listLeftOut() map[identity][]string {
	byAPI := map[identity][]string{}
	for id := range f.kept {
		if name, isSubscription := strings.CutPrefix(id.record, kindSubscription+"/"); isSubscription {
			api := identity{id.tenant, kindAPI + "/" + textOf(splitSubscriptionName(name), "api")}
			_, subscriber, _ := strings.Cut(name, "/")
			byAPI[api] = append(byAPI[api], subscriber)
		}
	}
	return byAPI
}

// planLeftOut completes the document of a version that awaits its subscribers. Afterwards, Keep documents only keep --prune away.
func (p *Plan) planLeftOut(ctx context.Context, s *Step) error {
	if !s.awaitsSubscribers() {
		s.leftOut = nil
	}
	return p.resolveLeftOut(ctx, s)
}

// resolveLeftOut writes left_out into the step's document, with the IDs that its applications have by now.
func (p *Plan) resolveLeftOut(ctx context.Context, s *Step) error {
	if len(s.leftOut) == 0 {
		return nil
	}

	resolved := slices.Clone(s.leftOut)
	for i, subscriber := range resolved {
		if name, isApplication := strings.CutPrefix(subscriber, "application/"); isApplication {
			id, _, err := p.cluster.resolveApplication(ctx, s.tenant, name)
			if err != nil {
				return err
			}
			resolved[i] = "application/" + id
		}
	}

	slices.Sort(resolved)
	var items []any
	for _, subscriber := range slices.Compact(resolved) {
		items = append(items, subscriber)
	}
	s.doc.spec[leftOutMember] = items
	return nil
}

// noteUnstoredLeftOut passes on the warning of a server that has not stored left_out.
func (s *Step) noteUnstoredLeftOut(result *stored) {
	for _, warning := range result.warnings {
		if strings.HasPrefix(warning, leftOutMember+":") {
			s.addException("%s", warning)
		}
	}
}

// keepCopiesOut adds a Keep document for each subscriber that a version leaves out, or that it lacks although its predecessor has her.
// Otherwise a cluster that is set up from the export would let her in.
func (e *Export) keepCopiesOut(ctx context.Context, tenant string, all []*candidate) error {
	byIdentity, subscriptions := map[identity]*candidate{}, map[string][]*candidate{}
	isOnlyBlock := func(c *candidate) bool { return c.raw["state"] == "blocked" && c.raw["key_type"] == nil }
	for _, c := range all {
		byIdentity[c.identify()] = c
		if c.kind.name == kindSubscription && !c.isLeftOut() {
			api := textOf(splitSubscriptionName(c.name), "api")
			subscriptions[api] = append(subscriptions[api], c)
		}
	}

	for _, version := range all {
		if version.kind.name != kindAPI {
			continue
		}
		isListed := map[string]bool{}
		for _, subscriber := range collectTexts(version.raw[leftOutMember], nil) {
			isListed[subscriber] = true
		}

		for _, c := range subscriptions[textOf(version.raw, "succeeds")] {
			copied := target{c.kind, tenant, nameSubscription(mergepatch.Apply(splitSubscriptionName(c.name), object{"api": version.name}))}
			own := byIdentity[copied.identify()]
			isLeftOut := own == nil || isOnlyBlock(own) && !isOnlyBlock(c) // she would have the terms once the block is lifted
			if version.raw["awaits_subscribers"] == true {
				members, err := e.cluster.resolveSubscriber(ctx, copied)
				if err != nil {
					return err
				}
				_, subscriber, _ := strings.Cut(nameSubscription(members), "/")
				isLeftOut = isListed[subscriber]
			}

			if isLeftOut {
				name := escapeVariables(HideURLPasswords(kindSubscription + "/" + copied.name))
				e.Documents = append(e.Documents, Exported{Kind: kindKeep, Name: name, Tenant: tenant, file: path.Join(tenant, "keep.yaml")})
			}
		}
	}
	return nil
}
