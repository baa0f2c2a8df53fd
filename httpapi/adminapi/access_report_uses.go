package adminapi

import (
	"slices"

	"github.com/keyraft/keyraft/apis/accesschange"
	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/internal/match"
	"github.com/keyraft/keyraft/internal/plans"
)

// usesPerQuery limits the credentials about which the other nodes are asked at once.
const usesPerQuery = 500

// narrowLastUses corrects the rows of an application's credentials. Gateways count calls by application, so each would otherwise
// have the time of the one that has called last.
func (a *api) narrowLastUses(r *request, rows []accesschange.Access) error {
	// With a former server's tokens, a client can call without having been here.
	knowsAllTokens := len(r.view.Tenant(r.tenant).GetSettings().GetFormerKeys()) == 0

	var ofKeys, ofClients []*accesschange.Access
	for i := range rows {
		switch row := &rows[i]; {
		case row.Application == "" || row.LastUsedAt == 0:
		case row.APIKey != "":
			ofKeys = append(ofKeys, row)
		case row.KeyManager == match.Resident && knowsAllTokens:
			ofClients = append(ofClients, row)
		}
	}

	if err := a.narrowUsesOfAPIKeys(r, ofKeys); err != nil {
		return err
	}
	return a.narrowUsesOfClients(r, ofClients)
}

func (a *api) narrowUsesOfAPIKeys(r *request, all []*accesschange.Access) error {
	for rows := range slices.Chunk(all, usesPerQuery) {
		keys := make([]*state.APIKey, len(rows))
		for i, row := range rows {
			keys[i] = &state.APIKey{Tenant: r.tenant, Id: row.APIKey}
		}
		times, err := a.Traffic.FindAPIKeyUses(r.ctx, r.view, keys)
		if err != nil {
			return err
		}

		for i, row := range rows {
			switch {
			case times[i] == 0:
				row.LastUsedAt, row.LastUsedWithin = 0, "never"
			case times[i] < row.LastUsedAt:
				row.LastUsedAt, row.LastUsedWithin = plans.Hour.Start(times[i]), string(plans.Hour)
			}
		}
	}
	return nil
}

// narrowUsesOfClients finds those that have never got a token. Of the others, a token may be much older than its last call.
func (a *api) narrowUsesOfClients(r *request, all []*accesschange.Access) error {
	for rows := range slices.Chunk(all, usesPerQuery) {
		clients := make([]*state.Client, len(rows))
		for i, row := range rows {
			clients[i] = r.view.Client(r.tenant, row.ClientID)
		}
		times, err := a.Traffic.FindClientUses(r.ctx, r.view, clients)
		if err != nil {
			return err
		}

		for i, row := range rows {
			if times[i] == 0 {
				row.LastUsedAt, row.LastUsedWithin = 0, "never"
			}
		}
	}
	return nil
}
