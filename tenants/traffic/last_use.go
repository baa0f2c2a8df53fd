package traffic

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"time"

	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/fsm/state"
)

const (
	// batchPause is the time between two batches, and so the longest that a first use stays unsaved.
	batchPause = 30 * time.Second
	// resaveAfter is how many milliseconds a credential in steady use goes without a write.
	resaveAfter = 10 * 60 * 1000
	// usesPerCommand keeps a command within its size limit, even with the longest client IDs.
	usesPerCommand = 150
	// Beyond manyUses, a batch saves and forgets everything. Beyond maxUses, as in a long outage, new ones are lost.
	manyUses, maxUses = 150_000, 200_000
)

// lastUse holds the time of a credential's latest use at this node, and of the latest that this node has saved.
type lastUse struct{ at, saved int64 }

// NoteClient notes that a client was used just now. secretID names the secret that it used, or is "".
func (t *Tracker) NoteClient(client *state.Client, secretID string) {
	if client.GetGeneration() == 0 { // a client by document that is not stored
		return
	}
	now := t.cfg.Now().UnixMilli()
	t.note(credentialOf(client, secretID), now)
	if client.GetSharedBy() != "" && secretID != "" { // the owner rotates the secret, and must know that it is in use
		if original := t.cfg.View().Client(client.GetSharedBy(), client.GetId()); original != nil {
			t.note(credentialOf(original, secretID), now)
		}
	}
}

// NoteAPIKey notes that a gateway accepted the key some time ago.
func (t *Tracker) NoteAPIKey(key *state.APIKey, ago time.Duration) {
	t.note(Credential{Tenant: key.GetTenant(), ID: key.GetId()}, max(t.cfg.Now().Add(-ago).UnixMilli(), key.GetCreatedAt()))
}

func (t *Tracker) note(c Credential, at int64) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if use, found := t.uses[c]; at > use.at && (found || len(t.uses) < maxUses) {
		t.uses[c] = lastUse{at, use.saved}
	}
	if !t.wasUsed {
		t.wasUsed = true
		select {
		case t.wake <- struct{}{}:
		default:
		}
	}
}

// Run saves the times of last use in batches until ctx ends. It sleeps while nothing is unsaved.
func (t *Tracker) Run(ctx context.Context) {
	var due <-chan time.Time
	for {
		select {
		case <-ctx.Done():
			return
		case <-t.wake:
			if due == nil {
				due = time.After(batchPause)
			}
		case <-due:
			due = nil
			if done := t.saveBatch(ctx, false); !done {
				due = time.After(batchPause)
			}
		}
	}
}

// Flush saves all times of last use, as far as the cluster accepts writes. Call it when the node stops.
func (t *Tracker) Flush(ctx context.Context) { t.saveBatch(ctx, true) }

// saveBatch saves the uses that are due, or all of them. It reports whether none is left.
func (t *Tracker) saveBatch(ctx context.Context, all bool) (isDone bool) {
	due, isDone := t.listDue(all)
	slices.SortFunc(due, func(a, b *command.CredentialUse) int {
		return cmp.Or(cmp.Compare(a.Tenant, b.Tenant), cmp.Compare(a.Client, b.Client), cmp.Compare(a.Credential, b.Credential))
	})
	for uses := range slices.Chunk(due, usesPerCommand) {
		if t.cfg.Propose.Commit(ctx, &command.RecordUses{Uses: uses}) != nil {
			return false // the node reports the lack of a leader or of disk space itself
		}
		t.markSaved(uses)
	}
	t.forgetSaved()
	return isDone
}

func (t *Tracker) listDue(all bool) (due []*command.CredentialUse, isAll bool) {
	old := t.cfg.Now().UnixMilli() - resaveAfter
	t.mu.Lock()
	defer t.mu.Unlock()
	all = all || !t.wasUsed || len(t.uses) > manyUses
	t.wasUsed = false
	isAll = true
	for c, use := range t.uses {
		switch {
		case use.at <= use.saved:
		case all || use.saved <= old:
			due = append(due, &command.CredentialUse{
				Tenant: c.Tenant, Client: c.Client, ClientCreatedAt: c.CreatedAt, Credential: c.ID, UsedAt: use.at,
			})
		default:
			isAll = false
		}
	}
	return due, isAll
}

func (t *Tracker) markSaved(uses []*command.CredentialUse) {
	t.mu.Lock()
	defer t.mu.Unlock()
	for _, u := range uses {
		c := Credential{u.Tenant, u.Client, u.ClientCreatedAt, u.Credential}
		if use, found := t.uses[c]; found {
			t.uses[c] = lastUse{use.at, u.UsedAt}
		}
	}
}

// forgetSaved drops the entries that no longer hold back a write.
func (t *Tracker) forgetSaved() {
	old := t.cfg.Now().UnixMilli() - resaveAfter
	t.mu.Lock()
	defer t.mu.Unlock()
	crowded := len(t.uses) > manyUses
	maps.DeleteFunc(t.uses, func(_ Credential, use lastUse) bool { return use.at <= use.saved && (crowded || use.saved <= old) })
}
