package fsm

import (
	"errors"
	"slices"

	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/internal/outside"
	"github.com/keyraft/keyraft/internal/subscription"
)

// When an issuer passes to another key manager, what shuts its clients out goes with it, and what lets them in does not (ADR 33).

// noteFormerIssuers records the issuers that a key manager gives up. next is nil if it is gone.
func (s step) noteFormerIssuers(old, next *state.KeyManager) {
	if old.GetId() != next.GetId() {
		next = nil
	}
	for _, tenant := range s.tenantsSeeing(old) {
		for _, issuer := range without(old.IssuersIn(tenant), next.IssuersIn(tenant)) {
			f := s.formerOf(old)
			f.Tenant, f.Issuer, f.Claims = tenant, issuer, claimsIn(tenant, allNamingClaims(old))
			s.PutFormerIssuer(f)
		}
		for _, f := range s.FormerIssuers(tenant) {
			isUsed, err := s.KeyManagerUsed(f.GetKeyManagerId())
			isUsed = isUsed || slices.ContainsFunc(outside.IssuerScopes(tenant, f.GetIssuer()), s.HasRevocationsIn)
			isUsed = isUsed || s.tokensAfter(f, state.KeptForGood) != 0
			if s.Fail(err); !isUsed && f.GetLeftAt() < s.now { // a restore has yet to end the keys that it removes
				s.DeleteFormerIssuer(f)
			}
		}
		s.passClaimsToRules(tenant, old)
		s.followEndpoint(tenant, next)
	}
}

// followEndpoint lets m stay the successor of the key managers whose opaque tokens it took at an earlier endpoint. m may be nil.
func (s step) followEndpoint(tenant string, m *state.KeyManager) {
	endpoint, all := m.EndpointIssuer(), s.FormerIssuers(tenant)
	if !slices.Contains(m.IssuersIn(tenant), endpoint) {
		return
	}
	for _, f := range all {
		isNoted := slices.ContainsFunc(all, func(other *state.FormerIssuer) bool {
			return other.GetIssuer() == endpoint && other.GetKeyManagerId() == f.GetKeyManagerId()
		})
		if !isNoted && f.GetKeyManagerId() != m.GetId() && slices.Contains(m.GetFormerHandover(), f.GetIssuer()) {
			f = cloneOf(f)
			f.Issuer = endpoint
			s.PutFormerIssuer(f)
		}
	}
}

// formerOf returns what all issuers that m gives up now have in common.
func (s step) formerOf(m *state.KeyManager) *state.FormerIssuer {
	return &state.FormerIssuer{
		KeyManagerId: m.GetId(), LeftAt: s.now, Global: m.GetGlobal(), HadJwtRule: hasOtherJWTRule(m, nil),
		CreatedAt: m.GetCreatedAt(), TokenLifetime: m.TokenLifetime(), TokensAfter: m.GetTokensAfter(),
	}
}

// succeedFormerIssuers brings the blocks and suspensions at the stored key manager next in line with its issuers. old may be nil.
func (s step) succeedFormerIssuers(old, next *state.KeyManager) {
	for _, tenant := range s.tenantsSeeing(next) {
		for _, f := range s.FormerIssuers(tenant) {
			had, has := slices.Contains(old.IssuersIn(tenant), f.GetIssuer()), slices.Contains(next.IssuersIn(tenant), f.GetIssuer())
			if had == has || f.GetKeyManagerId() == next.GetId() {
				continue
			}
			if has {
				s.Fail(s.inheritBlocks(f, next.GetId()))
			}
			s.Fail(s.publishFormerClients(f, next.GetId()))
		}
	}
}

// inheritBlocks repeats at the key manager with this ID the blocks of a former issuer's clients, and of their applications.
func (s step) inheritBlocks(f *state.FormerIssuer, successor uint64) error {
	own, errOwn := s.SubscriptionsAt(f.GetTenant(), f.GetKeyManagerId())
	for _, block := range own {
		if block.IsBlock() {
			_, id := subscription.ClientIn(block.GetHolder())
			block = cloneOf(block)
			block.Holder = subscription.OfClient(successor, id)
			s.addBlock(block)
		}
	}
	clients, err := s.ClientsAt(f.GetTenant(), f.GetKeyManagerId())
	for _, client := range clients {
		app, key, errKey := s.findKeyOf(client, nil)
		if s.Fail(errKey); f.HadKey(key) {
			all, err := s.SubscriptionsOf(f.GetTenant(), app.HolderIn(f.GetTenant()))
			s.Fail(err)
			client.KeyManager = successor
			s.passBlocksOn(all, client)
		}
	}
	return errors.Join(errOwn, err)
}

// publishFormerClients publishes a former issuer's keys as clients of the key manager with this ID.
func (s step) publishFormerClients(f *state.FormerIssuer, manager uint64) error {
	clients, err := s.ClientsAt(f.GetTenant(), f.GetKeyManagerId())
	for _, client := range clients {
		client.KeyManager = manager
		err = errors.Join(err, s.publishClient(client, true))
	}
	return err
}

// describeAtFormerIssuers returns a client with the limits of each key that it is at an earlier key manager of its issuer, but without
// that application's subscriptions. The newest key comes first, and of two that are equally old, one for the sandbox.
func (s step) describeAtFormerIssuers(client state.ClientRef) (rows []*state.Subscriber) {
	if client.KeyManager == 0 {
		return nil
	}
	var newest int64
	for _, f := range s.FormerIssuers(client.Tenant) {
		former := state.ClientRef{Tenant: client.Tenant, KeyManager: f.GetKeyManagerId(), ID: client.ID}
		_, key, err := s.findKeyOf(former, nil)
		if s.Fail(err); !f.HadKey(key) || s.Successor(f).GetId() != client.KeyManager {
			continue
		}
		row, err := s.describeClient(former)
		if s.Fail(err); row != nil {
			row.Name, row.Holder = client.Holder(), client.Holder()
			at := len(rows)
			if created := key.GetCreatedAt(); created > newest || created == newest && row.GetSandbox() {
				at, newest = 0, created
			}
			rows = slices.Insert(rows, at, row)
		}
	}
	return rows
}

// findRelinked returns the IDs of those of an application's keys whose client goes on as another key when they are deleted.
func (s step) findRelinked(app *state.Application, deleted ...*state.ApplicationKey) (ids []string) {
	isLinked := func(client state.ClientRef) bool {
		_, link, err := s.findKeyOf(client, nil)
		s.Fail(err)
		return link != nil && !slices.ContainsFunc(deleted, func(k *state.ApplicationKey) bool { return k.FullID() == link.FullID() })
	}
	for _, k := range deleted {
		if !app.GetSuspended() && slices.ContainsFunc(s.ClientsAtSuccessors(k.GetTenant(), k), isLinked) {
			ids = append(ids, k.GetId())
		}
	}
	return ids
}
