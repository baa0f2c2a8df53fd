package apply

import (
	"context"
	"net/http"
	"slices"

	"github.com/keyraft/keyraft/internal/oauth"
)

// candidate is an object of the cluster that an export may have.
type candidate struct {
	target
	raw     object
	reason  string // why it is no configuration, or ""
	missing string // a client that it names and that the export lacks, or ""
}

func (c *candidate) isLeftOut() bool { return c.reason != "" || c.missing != "" }

// selection decides which objects of one tenant an export has. It reads each kind once, so that an agent that is
// stopped meanwhile has the same state in all decisions.
type selection struct {
	export  *Export
	tenant  string
	byKind  map[*kind][]*candidate
	clients map[string]bool // the IDs of the clients and agents that a whole export has; nil until it is needed

	issuers int // the trusted issuers and external key managers that it has read, with the inherited ones
}

// selectKind returns the objects of a kind, sorted by name, and marks those that the export leaves out.
//
// An object that names a missing client is left out whole, because removing only the name could widen it. For
// example, a trusted issuer gives the tokens of a removed client_mapping rule to its client_id.
func (s *selection) selectKind(ctx context.Context, k *kind) ([]*candidate, error) {
	all, err := s.readKind(ctx, k)
	if err != nil {
		return nil, err
	}
	for _, c := range all {
		if c.isLeftOut() || len(c.listNeededClients()) == 0 {
			continue
		}
		if err := s.selectClients(ctx); err != nil {
			return all, ignoreStatus(err, http.StatusForbidden) // an API developer names clients that she cannot read
		}
		c.markMissing(s.clients)
	}
	return all, nil
}

// selectClients sets s.clients. It ignores the kinds that the caller has chosen, because other files may have
// the clients.
func (s *selection) selectClients(ctx context.Context) error {
	if s.clients != nil {
		return nil
	}

	clients, err := s.readKind(ctx, findKind(kindClient))
	if err != nil {
		return err
	}
	agents, err := s.readKind(ctx, findKind(kindAgent))
	if err != nil {
		return err
	}

	all := slices.Concat(clients, agents)
	s.clients = map[string]bool{}
	for _, c := range all {
		s.clients[c.name] = !c.isLeftOut()
	}

	for changed := true; changed; { // another client may encrypt its tokens for one that has just been left out
		changed = false
		for _, c := range all {
			if c.markMissing(s.clients) {
				s.clients[c.name] = false
				changed = true
			}
		}
	}
	return nil
}

// markMissing leaves the object out if it needs a client that is not exported. It reports whether that is new.
func (c *candidate) markMissing(isExported map[string]bool) bool {
	if c.isLeftOut() {
		return false
	}
	for _, id := range c.listNeededClients() {
		if !isExported[id] {
			c.missing = id
			return true
		}
	}
	return false
}

// listNeededClients returns the clients that must exist before a server creates the object.
func (c *candidate) listNeededClients() (ids []string) {
	if mayNameMissingObjects(c.kind, c.raw) {
		return nil
	}
	for _, r := range c.kind.references {
		if r.kind == kindClient {
			ids = append(ids, r.namesIn(c.raw)...)
		}
	}
	return ids
}

// readKind returns the objects of a kind, and marks those that are no configuration.
func (s *selection) readKind(ctx context.Context, k *kind) ([]*candidate, error) {
	if found, ok := s.byKind[k]; ok {
		return found, nil
	}

	all, err := s.export.readAll(ctx, k, s.tenant)
	if err != nil {
		return nil, err
	}

	var found []*candidate
	for _, raw := range all {
		name, _ := raw[k.key].(string)
		if k.name == kindRole && oauth.IsBuiltInRole(name) && isEmpty(raw["created_at"]) { // every tenant has it
			continue
		}
		if k.name == kindIssuer || k.name == kindKeyManager && name != residentManager {
			s.issuers++
		}
		if t := (target{k, s.tenant, name}); !isInherited(t, raw) { // the default tenant's files have an inherited one
			found = append(found, &candidate{target: t, raw: raw, reason: s.reasonToSkip(t, raw)})
		}
	}

	if k.name == kindClient {
		if found, err = s.sortOutDerivedClients(ctx, found); err != nil {
			return nil, err
		}
	}
	s.byKind[k] = found
	return found, nil
}

// sortOutDerivedClients removes the clients that are agents, and marks the keys of applications.
func (s *selection) sortOutDerivedClients(ctx context.Context, clients []*candidate) ([]*candidate, error) {
	agents, err := s.readKind(ctx, findKind(kindAgent))
	if err != nil {
		return nil, err
	}
	applications, err := s.export.cluster.listApplications(ctx, s.tenant)
	if err != nil {
		return nil, err
	}

	agentNames := map[string]bool{}
	for _, agent := range agents {
		agentNames[agent.name] = true
	}

	for _, c := range clients {
		if applications.hasID[textOf(c.raw, "application")] {
			c.reason = "keys of applications"
		}
	}
	return slices.DeleteFunc(clients, func(c *candidate) bool {
		return agentNames[c.name] || oauth.IsOwnClient(c.name)
	}), nil
}

// reasonToSkip says why an object is not configuration, or returns "".
func (s *selection) reasonToSkip(t target, raw object) string {
	switch {
	case t.kind.name == kindSubscription:
		return reasonToSkipSubscription(raw)
	case t.kind.name == kindApplication && !isManageable(raw):
		return "applications of developers or of other tenants"
	case t.kind.name == kindApplication && len(s.export.cluster.applications.peek(s.tenant).idsOf[t.name]) > 1:
		return "applications that share their name"
	case t.kind.name == kindAgent && (raw["parent"] != nil || raw["status"] != "active"):
		return "agents that are stopped, have ended, or were started by an agent"
	case raw["self_registered"] == true || raw["client_id_metadata_document"] == true:
		return "clients that registered themselves"
	case t.kind.name == kindGateway && raw["revocations_only"] != true:
		return "gateways that read more than revocations"
	case raw["shared_by"] != nil:
		return "clients that another tenant shares"
	}
	return ""
}
