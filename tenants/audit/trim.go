package audit

import (
	"cmp"
	"context"
	"encoding/json"
	"time"

	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/fsm/state"
)

// trimBatchSize is the maximum number of audit rows that one command deletes.
const trimBatchSize = 100_000

// Trimmer is a job on the leader that deletes audit rows older than Keep.
type Trimmer struct {
	View    state.ViewFunc
	Propose command.Propose
	Keep    time.Duration // 0 keeps rows forever

	batch uint64 // rows in one command; 0: trimBatchSize
}

// Run deletes audit rows older than t.Keep. Each deletion writes an audit row itself, so Run lets old rows
// accumulate first. It waits until the oldest row is overdue by 10% of t.Keep or by one day, whichever is
// less.
func (t *Trimmer) Run(ctx context.Context) error {
	if t.Keep == 0 {
		return nil
	}
	v, err := t.View(ctx, state.Stale)
	if err != nil {
		return err
	}
	before := float64(v.Clock()-t.Keep.Milliseconds()) / 1000
	due := before - min(t.Keep/10, 24*time.Hour).Seconds()
	// The feed comes first, so that a reader who is too late gets an error and no holes.
	if err := t.trimFeed(ctx, v); err != nil {
		return err
	}
	for _, tenant := range v.Tenants() {
		if err := t.trimTenant(ctx, v, tenant.GetId(), before, due); err != nil {
			return err
		}
	}
	return nil
}

// trimFeed deletes the feed's positions that are older than t.Keep.
func (t *Trimmer) trimFeed(ctx context.Context, v *state.View) error {
	logs, err := v.OpenAuditLogs()
	if err != nil {
		return err
	}
	old := uint64(0)
	err = logs.EachSpan(0, func(last uint64, span *state.AuditSpan) bool {
		if span.GetAddedAt() < v.Clock()-t.Keep.Milliseconds() {
			old = last
		}
		return old == last && ctx.Err() == nil
	})
	logs.Close()
	if err != nil || old == 0 {
		return err
	}
	return t.Propose.Commit(ctx, &command.TrimAudit{Tenant: state.AuditFeed, UpTo: old})
}

// trimTenant deletes a tenant's rows that are older than before, if its oldest row is older than due. Both
// times are Unix seconds. It deletes batch after batch, because a busy tenant writes more than one batch
// between two runs.
func (t *Trimmer) trimTenant(ctx context.Context, v *state.View, tenant string, before, due float64) error {
	head, err := v.AuditHead(tenant)
	if err != nil {
		return err
	}

	batch := cmp.Or(t.batch, trimBatchSize)
	for from := head.GetTrimmed() + 1; ; from += batch {
		old := uint64(0)
		last := from + batch - 1
		err := v.AuditRows(tenant, from, last, func(seq uint64, line []byte) bool {
			at := struct {
				Time float64 `json:"time"`
			}{}
			expired := json.Unmarshal(line, &at) == nil && at.Time < before
			tooEarly := seq == head.GetTrimmed()+1 && at.Time >= due
			if !expired || tooEarly || seq >= head.GetSeq() {
				return false
			}
			old = seq
			return true
		})
		if err != nil || old == 0 {
			return err
		}

		if err := t.Propose.Commit(ctx, &command.TrimAudit{Tenant: tenant, UpTo: old}); err != nil || old < last {
			return err
		}
	}
}
