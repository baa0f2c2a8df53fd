package applications

import (
	"context"
	"fmt"
	"math"
	"slices"
	"strings"

	"google.golang.org/protobuf/proto"

	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/keymanagers"
	"github.com/keyraft/keyraft/tenants/authz"
)

// Values of Difference.Only: the side on which an unmatched client exists.
const (
	OnlyHere  = "here"  // a key whose client no longer exists at the key manager
	OnlyThere = "there" // a client created by this cluster that has no key
)

// Difference describes an OAuth client that exists only in Keyraft's application records, or only at the key
// manager (authorization server). The field Only says which.
type Difference struct {
	Only                    string
	Application, Key        string // set for OnlyHere
	ConsumerKey, ClientName string
	Detail                  string
	Repaired                bool
}

// maxCompared limits how many application keys are compared with a key manager's clients in one call.
const maxCompared = 100_000

// ReconcileKeys returns the differences between a tenant's records of OAuth clients and the actual clients at
// a key manager. If repair is true, it makes two repairs. It deletes clients that this cluster created but
// has no record of, and it marks records without a client as failed. complete is false if the key manager
// cannot list clients, or belongs to another tenant: a client without a record could be anybody's.
func (s *Service) ReconcileKeys(
	ctx context.Context, v *state.View, tenant, manager string, repair bool,
) (found []Difference, complete bool, err error) {
	m, ok := s.cfg.Registry.Get(v, tenant, manager)
	if !ok {
		return nil, false, command.NotFound
	}
	if repair {
		if err := authz.CheckEffectsIn(ctx, tenant, authz.OwnApplications); err != nil {
			return nil, false, err
		}
	}

	connector, err := s.cfg.Registry.ConnectorFor(v, m)
	if err != nil {
		return nil, false, err
	}
	keys, err := s.keysAt(v, tenant, managerID(m))
	if err != nil {
		return nil, false, err
	}

	ids, strays, complete, err := listClients(ctx, connector, clusterMarker(v, managerID(m)), keys)
	if err != nil {
		return nil, false, &KeyError{m.GetName(), nil, err}
	}
	if m.GetTenant() != tenant {
		strays, complete = nil, false
	}
	if strays, err = s.filterOrphans(ctx, m, strays); err != nil {
		return nil, false, err
	}

	for _, k := range keys {
		if k.GetState() != state.KeyCreated {
			continue
		}
		if ids[k.GetConsumerKey()] {
			continue
		}

		exists, err := s.clientExists(ctx, v, connector, k)
		if err != nil {
			return found, complete, &KeyError{m.GetName(), k, err}
		}
		if !exists {
			d := Difference{
				Only: OnlyHere, Application: k.GetApplication(), Key: k.GetId(), ConsumerKey: k.GetConsumerKey(), ClientName: k.GetClientName(),
			}
			if repair {
				d.recordRepair(s.markClientLost(ctx, k))
			}
			found = append(found, d)
		}
	}

	for _, c := range strays {
		d := Difference{Only: OnlyThere, ConsumerKey: c.ID, ClientName: c.Name}
		if repair {
			d.recordRepair(deleteClient(ctx, connector, managerID(m), &c))
		}
		found = append(found, d)
	}
	return found, complete, nil
}

func (d *Difference) recordRepair(err error) {
	d.Repaired = err == nil
	if !d.Repaired {
		d.Detail = truncateError(err.Error())
	}
}

// keysAt returns the records of a tenant's OAuth clients (application keys) at a key manager, by key ID.
func (s *Service) keysAt(v *state.View, tenant string, manager uint64) (map[string]*state.ApplicationKey, error) {
	owners, err := v.KeysAt(manager, tenant, maxCompared)
	if err != nil {
		return nil, err
	}
	out := make(map[string]*state.ApplicationKey, len(owners))
	for _, o := range owners {
		k, err := v.ApplicationKey(tenant, o.Application, o.Key)
		if err != nil {
			return nil, err
		}
		if k != nil {
			out[k.GetId()] = k
		}
	}
	return out, nil
}

// clientExists asks the key manager whether the OAuth client of k exists. It reads the client directly,
// because the key manager's client list may be out of date.
func (s *Service) clientExists(ctx context.Context, v *state.View, connector keymanagers.Connector, k *state.ApplicationKey) (bool, error) {
	lost := false
	_, _, err := s.callClient(ctx, v, connector, "", k, func(ctx context.Context, c keymanagers.Client) (keymanagers.Client, error) {
		found, err := connector.Read(ctx, c)
		lost, err = keymanagers.IsLost(ctx, connector, c, err)
		return found, err
	})
	return !lost, err
}

// listClients returns the IDs of all OAuth clients at a key manager. complete is false if the connector
// cannot list clients. strays are the clients that this cluster created but that have no record in keys.
// marker is the tag that this cluster puts into the name of each client it creates.
func listClients(
	ctx context.Context, connector keymanagers.Connector, marker string, keys map[string]*state.ApplicationKey,
) (ids map[string]bool, strays []keymanagers.Client, complete bool, err error) {
	lister, ok := connector.(keymanagers.Lister)
	if !ok {
		return nil, nil, false, nil
	}
	ids = map[string]bool{}
	err = lister.List(ctx, func(c keymanagers.Client) error {
		ids[c.ID] = true
		if len(ids) > maxCompared*10 {
			return fmt.Errorf("%w: it has more than a million clients", keymanagers.ErrBadResponse)
		}
		if key, isOurs := keyIn(c.Name, marker); isOurs && keys[key] == nil {
			strays = append(strays, c)
		}
		return nil
	})
	return ids, strays, true, err
}

// filterOrphans returns those OAuth clients in strays, found at key manager m, that no application has a
// record of. It uses a linearizable read. It never returns a client that is being created, because the
// application's record is stored before the client is created.
func (s *Service) filterOrphans(ctx context.Context, m *state.KeyManager, strays []keymanagers.Client) ([]keymanagers.Client, error) {
	if len(strays) == 0 {
		return nil, nil
	}
	v, err := s.cfg.View(ctx, state.Linearizable)
	if err != nil {
		return nil, err
	}
	tenant := ""
	if managerID(m) == 0 {
		tenant = m.GetTenant()
	}
	all, err := v.KeysAt(managerID(m), tenant, math.MaxInt)
	if err != nil {
		return nil, err
	}
	keyIDs := make(map[string]bool, len(all))
	for _, k := range all {
		keyIDs[k.Key] = true
	}
	return slices.DeleteFunc(strays, func(c keymanagers.Client) bool {
		key, _ := keyIn(c.Name, clusterMarker(v, managerID(m)))
		isMapped, errRead := v.IsKey(managerID(m), tenant, c.ID)
		return keyIDs[key] || isMapped || errRead != nil
	}), nil
}

// keyIn parses a name that Keyraft gave to an OAuth client at an external server: "..._<mark>_<ID>". It
// returns the ID, which identifies Keyraft's record of the client. mark identifies this cluster and that
// server. ok is false if the name has another form or mark.
func keyIn(name, mark string) (key string, ok bool) {
	parts := strings.Split(name, "_")
	if len(parts) < 4 || parts[len(parts)-2] != mark {
		return "", false
	}
	return parts[len(parts)-1], true
}

// markClientLost marks an application key as failed because the key manager no longer has its OAuth client.
// The key keeps the client's ID, so that whatever ends the application still reaches its tokens.
func (s *Service) markClientLost(ctx context.Context, k *state.ApplicationKey) error {
	next := proto.CloneOf(k)
	next.State = state.KeyFailed
	next.Step = state.KeyStepRegister
	next.Error = "the client no longer exists at the key manager; create the key again, or clean it up"
	next.Sealed = ""
	_, err := s.storeKey(ctx, next, k.GetGeneration())
	return err
}
