package identity

import (
	"context"
	"errors"
	"fmt"

	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/fsm/state"
)

// indexPage is the number of users that AddressIndexer reads at a time.
const indexPage = 500

// AddressIndexer adds users from before MailLevel to the address index, so that they can sign in by address.
// Such users come from an upgrade or from an old backup. The zero value is ready. It is not safe for concurrent
// use.
type AddressIndexer struct {
	seen, done uint64 // View.Epoch when Run last saw MailLevel, and when it last finished
}

// Run checks all users once after each start of the node and after each restore. The leader calls it
// periodically. After an error, the next call starts again.
func (a *AddressIndexer) Run(ctx context.Context, users *Users) error {
	v, err := users.cfg.View(ctx, state.Stale)
	if err != nil || v.Counters().Level < MailLevel || a.done == v.Epoch() {
		return err
	}
	if a.seen != v.Epoch() { // wait for the next call, because writes from before the new level may still arrive
		a.seen = v.Epoch()
		return nil
	}
	for _, tenant := range v.Tenants() {
		if tenant.GetDeletion() != nil {
			continue
		}
		if err := users.indexAddresses(ctx, tenant.GetId()); err != nil {
			return fmt.Errorf("index the addresses of the tenant %q: %w", tenant.GetId(), err)
		}
	}
	a.done = v.Epoch()
	return nil
}

// indexAddresses stores each user of the tenant again whose address is missing in the index.
func (u *Users) indexAddresses(ctx context.Context, tenant string) error {
	for after := ""; ctx.Err() == nil; {
		v, err := u.cfg.View(ctx, state.Stale)
		if err != nil {
			return err
		}
		page, err := v.ListUsers(tenant, after, indexPage)
		if err != nil {
			return err
		}
		for _, user := range page {
			if user.GetEmailKey() == addressKey(v, user) {
				continue
			}
			// A concurrent change indexes the user too, and a deleted user needs no index.
			_, err := u.put(ctx, user, user.GetGeneration(), false)
			if err != nil && !errors.Is(err, command.Stale) && !errors.Is(err, command.NotFound) {
				return err
			}
		}
		if len(page) < indexPage {
			return nil
		}
		after = page[indexPage-1].GetId()
	}
	return ctx.Err()
}
