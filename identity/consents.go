package identity

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/fsm/state"
)

// Consents stores and revokes the consents that users give to clients.
type Consents struct {
	Propose command.Propose
	View    state.ViewFunc
}

// maxRaces is the maximum number of attempts for a write that conflicts with concurrent changes.
const maxRaces = 3

// AddConsent merges the given consent into the user's stored consent for the same client. It writes nothing
// if the stored consent already covers it.
func (c *Consents) AddConsent(ctx context.Context, allowed *state.Consent) error {
	for range maxRaces {
		v, err := c.View(ctx, state.Linearizable)
		if err != nil {
			return err
		}
		old, err := v.Consent(allowed.GetTenant(), allowed.GetUser(), allowed.GetClientId())
		if err != nil {
			return err
		}
		expect := old.GetGeneration()
		old, err = v.ValidConsent(allowed.GetTenant(), allowed.GetUser(), allowed.GetClientId())
		if err != nil {
			return err
		}

		next := &state.Consent{
			Tenant: allowed.GetTenant(), User: allowed.GetUser(), ClientId: allowed.GetClientId(),
			Scopes:    mergeUnique(old.GetScopes(), allowed.GetScopes()),
			Resources: mergeUnique(old.GetResources(), allowed.GetResources()), Claims: mergeUnique(old.GetClaims(), allowed.GetClaims()),
			ScopesWithDetails: mergeUnique(old.GetScopesWithDetails(), allowed.GetScopesWithDetails()),
			Approvals:         mergeApprovals(old.GetApprovals(), allowed.GetApprovals()),
		}
		if old != nil && countItems(next) == countItems(old) && slices.Equal(next.GetApprovals(), old.GetApprovals()) {
			return nil // it was allowed before
		}
		if !next.FitsLimits() { // too large: drop the older consent; the user is asked again when needed
			next.Scopes = allowed.GetScopes()
			next.ScopesWithDetails = allowed.GetScopesWithDetails()
			next.Resources = allowed.GetResources()
			next.Claims = allowed.GetClaims()
		}

		err = c.Propose.Commit(ctx, &command.PutConsent{Consent: next, Expect: expect})
		if !errors.Is(err, command.Stale) && !errors.Is(err, command.Exists) {
			if err != nil {
				return fmt.Errorf("remember a consent: %w", err)
			}
			return nil
		}
	}
	return fmt.Errorf("remember a consent: %w", command.Stale)
}

func countItems(c *state.Consent) int {
	return len(c.GetScopes()) + len(c.GetScopesWithDetails()) + len(c.GetResources()) + len(c.GetClaims())
}

// maxApprovals limits the approvals in one consent. The user is asked again for those that were dropped.
const maxApprovals = 256

// mergeApprovals returns the newest approvals of both lists.
func mergeApprovals(have, additions []string) []string {
	all := mergeUnique(have, additions)
	return all[max(0, len(all)-maxApprovals):]
}

func mergeUnique(have, additions []string) []string {
	out := slices.Clone(have)
	for _, s := range additions {
		if !slices.Contains(out, s) {
			out = append(out, s)
		}
	}
	return out
}

// Limits on the work of one RevokeConsent call: refresh token families per command, and number of commands.
const (
	familyPage  = 256 // refresh token families per read and per command
	forgetRound = 64  // commands
)

// RevokeConsent deletes a user's consent for a client. It revokes the client's tokens for her, even if it needed no
// consent, and repeats to catch tokens issued concurrently. It returns command.NotFound if the client is unknown and
// has left nothing to revoke.
func (c *Consents) RevokeConsent(ctx context.Context, tenant, user, client string) error {
	v, err := c.View(ctx, state.Linearizable)
	if err != nil {
		return err
	}
	consent, err := v.Consent(tenant, user, client)
	if err != nil {
		return err
	}
	missing := consent == nil && v.Client(tenant, client) == nil // a client's access tokens leave no record

	for round := range forgetRound {
		families, err := c.listFamilies(v, tenant, user, client)
		if err != nil {
			return err
		}
		if len(families) == 0 && (round > 0 || missing) {
			if round == 0 {
				return fmt.Errorf("revoke a consent: %w", command.NotFound)
			}
			return nil
		}

		err = c.Propose.Commit(ctx, &command.DeleteConsent{Tenant: tenant, User: user, ClientId: client, Families: families})
		if err != nil {
			return fmt.Errorf("revoke a consent: %w", err)
		}

		// This node has applied the command, so the local view includes it.
		if v, err = c.View(ctx, state.Stale); err != nil {
			return err
		}
	}
	return fmt.Errorf("revoke a consent: %w", command.ErrUnavailable)
}

// listFamilies returns the IDs of up to familyPage refresh token families of a user at a client.
func (c *Consents) listFamilies(v *state.View, tenant, user, client string) ([]string, error) {
	var out []string
	for after := ""; ; {
		ids, err := v.FamiliesOf(tenant, user, after, familyPage)
		if err != nil {
			return nil, err
		}
		for _, id := range ids {
			f, err := v.RefreshFamily(tenant, id)
			if err != nil {
				return nil, err
			}
			if f != nil && f.GetAuthorization().GetClientId() == client {
				if out = append(out, id); len(out) == familyPage {
					return out, nil
				}
			}
		}
		if len(ids) < familyPage {
			return out, nil
		}
		after = ids[len(ids)-1]
	}
}
