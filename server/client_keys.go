package server

import (
	"context"
	"time"

	"github.com/keyraft/keyraft/fsm/state"
)

// newKeysTimeout limits how long the response to a change of a client or tenant waits for new signing keys.
const newKeysTimeout = 20 * time.Second

// publishClientKeys publishes the signing keys that a client will need and that its tenants lack.
func (s *Services) publishClientKeys(ctx context.Context, c *state.Client) {
	for _, tenant := range append([]string{c.GetTenant()}, c.GetSharedWith()...) {
		s.changeKeys(ctx, func(own context.Context) error { return s.keyJob.PublishKeys(own, tenant, c.GetId()) })
	}
}

// settleTenantKeys brings a tenant's signing keys in line with its settings.
func (s *Services) settleTenantKeys(ctx context.Context, tenant string) {
	s.changeKeys(ctx, func(own context.Context) error { return s.keyJob.SettleKeys(own, tenant) })
}

// changeKeys runs change, except in a dry run. If it fails, the leader's job catches up.
func (s *Services) changeKeys(ctx context.Context, change func(own context.Context) error) {
	if s.SigningKeys.EnsureKey == nil {
		return
	}
	// The keys are the server's own writes, so they must not carry the request's caller or Idempotency-Key.
	own, cancel := context.WithTimeout(context.Background(), newKeysTimeout)
	defer cancel()
	defer context.AfterFunc(ctx, cancel)()
	_ = change(own)
}
