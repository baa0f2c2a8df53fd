package apply

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"net/http"
	"net/url"
	"slices"
	"strings"
)

// maxNamedCallers limits the subscribers that one note names.
const maxNamedCallers = 5

// noteOtherCallers tells who may call the folder's APIs by a subscription that the files do not describe.
func (p *Plan) noteOtherCallers(ctx context.Context, _ *Folder) error {
	known := map[string]bool{} // the subscriptions that have a step, by tenant and ID
	var apis []*Step
	for _, s := range p.Steps {
		switch {
		case s.kind.name == kindSubscription && s.live != nil:
			known[s.tenant+"/"+s.live.id] = true
		case s.kind.name == kindSubscription && s.record != nil:
			known[s.tenant+"/"+s.record.ObjectID] = true
		case s.kind.name == kindAPI && s.doc != nil && s.live != nil && s.first == nil:
			apis = append(apis, s)
		}
	}

	return p.inspect(apis, func(p *Plan, s *Step) error {
		others, err := p.listOtherCallers(ctx, s.tenant, s.name, known)
		if err != nil {
			return fmt.Errorf("read the subscriptions to %s: %w", s.target, err)
		}
		if len(others) == 0 {
			return nil
		}

		names := strings.Join(others[:min(len(others), maxNamedCallers)], ", ")
		if more := len(others) - maxNamedCallers; more > 0 {
			names += fmt.Sprintf(" and %d more", more)
		}
		s.hasOtherCallers = true
		s.addNote("%s may call it too, by a subscription that is not in these files", names)
		return nil
	})
}

// listOtherCallers names the active subscribers of an API whose subscription is neither known nor the copy of one that is.
func (p *Plan) listOtherCallers(ctx context.Context, tenant, api string, known map[string]bool) ([]string, error) {
	var versions []string // the API and its predecessors
	for name := api; name != "" && !slices.Contains(versions, name); {
		versions = append(versions, name)
		s := p.described[identity{tenant, kindAPI + "/" + name}]
		if s == nil || s.doc == nil {
			break
		}
		name = textOf(s.doc.spec, "succeeds")
	}

	var callers []string
	isDescribed := map[string]bool{}
	for _, version := range slices.Backward(versions) {
		all, err := p.cluster.listActiveSubscriptions(ctx, tenant, version)
		if err != nil {
			return nil, ignoreStatus(err, http.StatusForbidden, http.StatusNotFound)
		}

		for _, raw := range all {
			_, holder, _ := strings.Cut(nameSubscription(raw), "/")
			if isDescribed[holder] = isDescribed[holder] || known[tenant+"/"+textOf(raw, "id")]; !isDescribed[holder] && version == api {
				named := maps.Clone(raw)
				named["application"] = cmp.Or(raw["application_name"], raw["application"])
				callers = append(callers, describeSubscriber(named))
			}
		}
	}
	return callers, nil
}

// listActiveSubscriptions returns those to one API. The caller must not modify them.
func (c *cluster) listActiveSubscriptions(ctx context.Context, tenant, api string) ([]object, error) {
	k := findKind(kindSubscription)
	if l := c.listings[collectionOf{k, tenant}]; l != nil && l.isWhole {
		return slices.DeleteFunc(slices.Clone(l.ofAPI[api]), func(raw object) bool { return raw["state"] != "active" }), nil
	}
	return listAll[object](ctx, c, k.collectionPath(tenant)+"?"+url.Values{"api": {api}, "state": {"active"}}.Encode())
}
