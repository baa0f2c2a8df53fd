package state

import (
	"cmp"
	"math"

	"google.golang.org/protobuf/proto"

	"github.com/keyraft/keyraft/storage"
)

// A change in one tenant can end tokens in another, by an ID-JAG, a shared application or a global key manager. The
// receipt may be asked for long after that, when the share or even the tenant is gone. So the state keeps the tenant's
// reach: the last event of each sort that it has caused elsewhere, until those events have expired (ADR 37).

// Reach returns the events that a tenant's changes have caused beyond it. It reads from disk.
func (v *View) Reach(tenant string) (all []*Reach, err error) {
	prefix := storage.Key(tableReach, tenant)
	err = v.db.Scan(prefix, storage.PrefixEnd(prefix), func(_, value []byte) error {
		reach := &Reach{}
		if err := decode(tableReach, value, reach); err != nil {
			return err
		}
		all = append(all, reach)
		return nil
	})
	return all, err
}

// KindUnshared is the kind of a Reach that stands for all events so far of a tenant that has lost what it had from another.
const KindUnshared = "unshared"

// TakeEvents returns the events that the batch has written since the last call.
func (b *Batch) TakeEvents() []*Event {
	events := b.events
	b.events = nil
	return events
}

// PutReach records that a change of the tenant has caused the event e.
func (b *Batch) PutReach(tenant string, e *Event) {
	key := storage.Key(tableReach, tenant, e.GetTenant(), e.GetIssuer(), e.GetKind())
	old := readRecord[Reach](b, key)
	next := &Reach{Tenant: e.GetTenant(), Issuer: e.GetIssuer(), Kind: e.GetKind(), Seq: e.GetSeq(), ExpiresAt: e.GetExpiresAt()}
	if old != nil && reachExpiry(old) >= reachExpiry(next) {
		next.ExpiresAt = old.GetExpiresAt()
	} else if next.GetExpiresAt() != 0 {
		b.queueExpiry(next.GetExpiresAt(), key)
	}
	b.set(key, encode(next), nil)
}

func reachExpiry(m proto.Message) int64 { return cmp.Or(expiryInSeconds(m), math.MaxInt64) }
