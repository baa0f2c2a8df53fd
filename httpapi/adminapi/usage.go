package adminapi

import (
	"github.com/valyala/fasthttp"

	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/internal/match"
	"github.com/keyraft/keyraft/internal/subscription"
)

const (
	// maxUsageScan limits the rows of each kind that are scanned for references to a resource.
	maxUsageScan = 100_000
	// maxListedUses limits the references of each kind that are listed by name.
	maxListedUses = 10
)

// usage lists the references to a resource. The API returns it on request, and when it rejects a deletion.
type usage struct {
	Counts map[string]int `json:"counts"`  // by kind
	UsedBy []use          `json:"used_by"` // the first few of each kind
	Whole  bool           `json:"whole"`   // false if the scan stopped at its limit
}

type use struct {
	Kind   string `json:"kind"`
	Tenant string `json:"tenant"`
	Name   string `json:"name"`
}

func (u *usage) add(kind, tenant, name string) {
	if u.Counts[kind]++; u.Counts[kind] <= maxListedUses {
		u.UsedBy = append(u.UsedBy, use{kind, tenant, name})
	}
}

func (g *collection[T]) handleUsage(_ *api, r *request) error {
	line, err := g.pathRow(r)
	if err != nil {
		return err
	}
	u, err := g.uses(r, line.Name)
	if err != nil {
		return err
	}
	return r.writeJSON(fasthttp.StatusOK, u)
}

// usesOfKeyManager returns the APIs, application keys and subscriptions that use a key manager. If all tenants share
// the key manager, a tenant sees only its own.
func usesOfKeyManager(r *request, name string) (*usage, error) {
	u := &usage{Counts: map[string]int{}, UsedBy: []use{}, Whole: true}
	if name == match.Resident { // every API may use the built-in key manager, and it cannot be deleted
		keys, err := r.view.KeysAt(0, r.tenant, maxUsageScan)
		for _, k := range keys {
			u.add(state.UseKey, r.tenant, k.Application+"/"+k.Key)
		}
		u.Whole = len(keys) < maxUsageScan
		return u, err
	}

	m := r.view.KeyManager(r.tenant, name)
	owner := ""
	if r.caller.Tenant != "" || m.GetTenant() != r.tenant {
		owner = r.tenant
	}

	for _, kind := range []string{state.UseAPI, state.UseKey, state.UseSubscription} {
		uses, err := r.view.KeyManagerUses(m.GetId(), kind, owner, maxUsageScan)
		if err != nil {
			return nil, err
		}
		for _, item := range uses {
			if kind == state.UseSubscription {
				api, holder := subscription.SplitName(item.Target)
				_, client := subscription.ClientIn(holder)
				item.Target = api + "/" + client
			}
			u.add(kind, item.Tenant, item.Target)
		}
		u.Whole = u.Whole && len(uses) < maxUsageScan
	}
	return u, nil
}

// usesOfScope returns the rules and clients that name a scope. Only the rules prevent deleting it.
func usesOfScope(r *request, name string) (*usage, error) {
	u := &usage{Counts: map[string]int{}, UsedBy: []use{}}
	rules, err := r.view.Rules(r.tenant).UsersOf(state.Ref{Kind: state.RefScope, Name: name})
	if err != nil {
		return nil, err
	}
	for _, rule := range rules {
		u.add(rule.Kind, r.tenant, rule.Name)
	}

	clients, err := r.view.Rules(r.tenant).ClientsWithScope(name, maxUsageScan)
	if err != nil {
		return nil, err
	}
	for _, id := range clients {
		u.add("client", r.tenant, id)
	}
	u.Whole = len(clients) < maxUsageScan
	return u, nil
}
