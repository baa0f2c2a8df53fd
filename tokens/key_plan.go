package tokens

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/fsm/state"
)

// A tenant has keys only for the algorithms in use, because one key of an unknown type makes some libraries refuse
// the whole set (ADR 21). This file finds these algorithms, publishes their keys and takes the others away.

// clientChoices holds the distinct choices of a tenant's clients. A tenant may have a million, so it reads only the
// changed ones, and all of them only when a choice may have lost its last client. The zero value is ready to use.
type clientChoices struct {
	view     *state.View
	examples map[state.AlgChoice]string // the ID of one client with that choice
	nextScan time.Time                  // a millisecond for each client after the last scan
}

// update adds the choices in v. Those that no client has any more may stay for a while.
func (c *clientChoices) update(v *state.View, tenant string, now time.Time) {
	count := 0
	note := func(client *state.Client) {
		count++
		for _, choice := range client.AlgChoices() {
			if _, ok := c.examples[choice]; !ok {
				c.examples[choice] = client.GetId()
			}
		}
	}
	if c.view == nil || !now.Before(c.nextScan) && c.hasLostExample(v, tenant) {
		c.examples = map[state.AlgChoice]string{}
		v.EachClient(tenant, note)
		c.nextScan = now.Add(time.Duration(count) * time.Millisecond)
	} else {
		v.ClientsSince(c.view, tenant, note)
	}
	c.view = v
}

func (c *clientChoices) hasLostExample(v *state.View, tenant string) bool {
	for choice, id := range c.examples {
		if client := v.Client(tenant, id); !slices.Contains(client.AlgChoices(), choice) {
			return true
		}
	}
	return false
}

func (c *clientChoices) list() []state.AlgChoice { return slices.Collect(maps.Keys(c.examples)) }

// keyPlan says which algorithms a tenant needs in one view.
type keyPlan struct {
	view   *state.View
	tenant *state.Tenant
	keys   []*state.SigningKey
	now    int64 // Unix milliseconds

	wanted    state.AlgSet // they sign as soon as they are ready
	inForce   state.AlgSet // they sign now
	forAccess state.AlgSet // wanted for access tokens
}

// newKeyPlan returns the plan for the settings of t, and for clients with these choices.
func newKeyPlan(v *state.View, t *state.Tenant, choices []state.AlgChoice, now time.Time) *keyPlan {
	p := &keyPlan{view: v, tenant: t, keys: v.SigningKeys(t.GetId()), now: now.UnixMilli()}
	states := v.AlgStates(t)
	for _, choice := range append(choices, state.AlgChoice{}) {
		p.wanted.Add(choice.Wanted(t))
		p.inForce.Add(choice.InForce(t, states))
		if choice.Use == state.ForAccessToken {
			p.forAccess.Add(choice.Wanted(t))
		}
	}
	// An application may fetch the keys before it registers itself, and then expect its ID token's key among them.
	if t.GetSettings().GetRegistration().GetOpen() || len(v.InitialAccessTokens(t.GetId())) > 0 {
		p.wanted.Add(state.DefaultOpenIDAlg)
	}
	return p
}

// uses reports whether a setting of the tenant or of a client asks for alg.
func (p *keyPlan) uses(alg string) bool { return p.wanted.Has(alg) || p.inForce.Has(alg) }

// keeps reports whether the tenant should have a key for alg.
func (p *keyPlan) keeps(alg string) bool {
	if p.uses(alg) || p.tenant.AllowsAlg(alg) && p.now < findNewestKey(p.keys, alg).GetKeptUntil() {
		return true
	}
	// Any client can ask for a signed response with this algorithm, so no record shows whether one does.
	return alg == state.DefaultOpenIDAlg && keyWith(p.keys, alg, keyActive) != nil && len(p.view.ClientNames(p.tenant.GetId(), "", 1)) > 0
}

// PublishKeys publishes the keys that a client needs in a tenant, without waiting for Run. Many applications fetch
// the JWK set only when they start, so a key that is made for the first token is too late.
func (j *KeyJob) PublishKeys(ctx context.Context, tenant, clientID string) error {
	v, err := j.cfg.View(ctx, state.Stale)
	if err != nil {
		return err
	}
	t := v.Tenant(tenant)
	client := v.Client(tenant, clientID)
	if choices := client.AlgChoices(); len(choices) > 0 {
		return j.publishPlan(ctx, newKeyPlan(v, t, choices, j.cfg.Now()))
	}
	return nil
}

// SettleKeys brings a tenant's keys in line with its changed settings, without waiting for Run.
func (j *KeyJob) SettleKeys(ctx context.Context, tenant string) error {
	v, err := j.cfg.View(ctx, state.Stale)
	if err != nil {
		return err
	}
	t := v.Tenant(tenant)
	if err := j.publishPlan(ctx, newKeyPlan(v, t, nil, j.cfg.Now())); err != nil {
		return err
	}
	if v, err = j.cfg.View(ctx, state.Stale); err != nil {
		return err
	}
	if t = v.Tenant(tenant); t.GetKeySet().GetFormerAlg() == "" {
		return nil // it has never changed its algorithm, so its clients need not be read
	}
	p := j.readPlan(v, t)
	for _, alg := range state.SigningAlgs() {
		if !p.keeps(alg) {
			err = errors.Join(err, j.dropUnusedKeys(ctx, p, alg))
		}
	}
	return err
}

// readPlan returns the plan for t and all its clients.
func (j *KeyJob) readPlan(v *state.View, t *state.Tenant) *keyPlan {
	var choices clientChoices
	choices.update(v, t.GetId(), j.cfg.Now())
	return newKeyPlan(v, t, choices.list(), j.cfg.Now())
}

func (j *KeyJob) publishPlan(ctx context.Context, p *keyPlan) (err error) {
	for _, alg := range state.SigningAlgs() {
		if p.uses(alg) {
			_, failure := j.ensureKey(ctx, p.view, p.tenant, alg, p.inForce.Has(alg))
			err = errors.Join(err, failure, j.noteClientAlg(ctx, p, alg))
		}
	}
	return err
}

// noteClientAlg records that a client has chosen alg for access tokens, so that its keys move to the front of the set.
func (j *KeyJob) noteClientAlg(ctx context.Context, p *keyPlan, alg string) error {
	t := p.tenant
	if !p.forAccess.Has(alg) || alg == t.WantedAlg() || slices.Contains(t.GetKeySet().GetClientAlgs(), alg) {
		return nil
	}
	return j.cfg.Propose.Commit(ctx, &command.NoteKeySetUse{Tenant: t.GetId(), ClientAlg: alg})
}

// maxRetiredKeys is the number of an algorithm's retired keys from which its unused active key stays. Otherwise
// clients that come and go could fill the set.
const maxRetiredKeys = 3

// dropUnusedKeys removes the next key for alg, and retires the active one.
func (j *KeyJob) dropUnusedKeys(ctx context.Context, p *keyPlan, alg string) error {
	if next := keyWith(p.keys, alg, keyNext); next != nil {
		if err := j.drop(ctx, next, &command.DropSigningKey{Unused: true, KeepSigner: next.GetSigner() != ""}); err != nil {
			return err
		}
	}

	active := keyWith(p.keys, alg, keyActive)
	retired := slices.DeleteFunc(slices.Clone(p.keys), func(k *state.SigningKey) bool {
		return k.GetAlg() != alg || k.GetStatus() != keyRetired
	})
	if active == nil || len(retired) >= maxRetiredKeys {
		return nil
	}
	longest := p.view.LongestTenantAccessLifetime(p.tenant.GetId())
	return j.drop(ctx, active, &command.DropSigningKey{Unused: true, LongestLifetime: longest})
}

// dropExpiredKeys removes the keys for alg whose last token has expired.
func (j *KeyJob) dropExpiredKeys(ctx context.Context, p *keyPlan, alg string) error {
	for _, k := range p.keys {
		if k.GetAlg() != alg || maySign(k) || k.GetGoneAt() > min(p.now, p.view.Clock()) {
			continue
		}
		namesSigner := k.GetSigner() != "" && k.GetId() == findPredecessor(p.keys, alg).GetId()
		awaitsDevice := k.GetStatus() == keyRevoked && p.uses(alg)
		if namesSigner && (k.GetStatus() == keyExpired || awaitsDevice) {
			continue
		}
		if err := j.drop(ctx, k, &command.DropSigningKey{KeepSigner: namesSigner}); err != nil {
			return err
		}
	}
	return nil
}

// drop proposes c for the key k. It is no error if the key has changed meanwhile.
func (j *KeyJob) drop(ctx context.Context, k *state.SigningKey, c *command.DropSigningKey) error {
	c.Tenant = k.GetTenant()
	c.Id = k.GetId()
	err := j.cfg.Propose.Commit(ctx, c)
	if err != nil && !errors.Is(err, command.NotFound) && !errors.Is(err, command.NotReady) {
		return fmt.Errorf("drop signing key %s: %w", k.GetId(), err)
	}
	return nil
}
