package gatewayapi

import (
	"encoding/json"
	"strings"

	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/internal/gateway/wire"
)

type feedRevocation struct {
	Seq          uint64 `json:"seq"`
	Tenant       string `json:"tenant"`
	Kind         string `json:"kind"`
	Target       string `json:"target"`
	IssuedBefore int64  `json:"issued_before,omitempty"`
	ExpiresAt    int64  `json:"expires_at,omitempty"`
}

// nextRevocations returns the next revocations of the cluster's own tokens as a JSON array, and sets the cursor's After and Whole.
//
// All followers that start read the same pages, so the full ones are kept for a while. Such a page can only become too long, by
// revocations that have ended since, and those match no token that is still accepted.
func (a *api) nextRevocations(log *state.Log, who *caller, cursor *feedCursor) ([]byte, error) {
	key := snapshotKey{tenants: strings.Join(who.tenants, "\x00"), epoch: log.Epoch, after: cursor.After}
	if kept := a.feedPages.find(key); kept != nil && kept.head < log.Head {
		cursor.After, cursor.Whole = kept.head, false
		return kept.body, nil
	}

	revocations, err := a.readRevocations(log, who, cursor)
	if err != nil {
		return nil, err
	}
	body, err := json.Marshal(revocations)
	if err == nil && !cursor.Whole {
		a.feedPages.keep(key, &encodedSnapshot{head: cursor.After, body: body})
	}
	return body, err
}

func (a *api) readRevocations(log *state.Log, who *caller, cursor *feedCursor) ([]feedRevocation, error) {
	const worstEscape = len(`\u0000`)
	revocations := []feedRevocation{}
	after, size := cursor.After, 0
	cursor.After = log.Head
	cursor.Whole = true
	err := log.EachAfter(after, func(e *state.Event) bool {
		if e.GetIssuer() != "" || !who.servesTenant(e.GetTenant()) || !wire.HasKind(revocationKinds, e.GetKind()) {
			return true
		}
		if len(revocations) == a.PageItems || size > a.PageBytes {
			cursor.After = e.GetSeq() - 1
			cursor.Whole = false
			return false
		}
		revocations = append(revocations, feedRevocation{
			Seq: e.GetSeq(), Tenant: e.GetTenant(), Kind: e.GetKind(), Target: e.GetTarget(), ExpiresAt: e.GetExpiresAt(),
			IssuedBefore: e.GetIssuedBefore(),
		})
		size += 160 + len(e.GetTenant()) + worstEscape*len(e.GetTarget())
		return true
	})
	return revocations, err
}
