package state

import (
	"slices"

	"github.com/keyraft/keyraft/internal/plans"
	"github.com/keyraft/keyraft/internal/subscription"
	"github.com/keyraft/keyraft/storage"
)

func countKey(table byte, k plans.Key) []byte {
	return storage.Key(table, k.Tenant, k.API, k.Caller, subscription.KeyType(k.Sandbox))
}

// CountOf returns a count, or nil. It reads from disk.
func (v *View) CountOf(k plans.Key) (*Count, error) {
	return rowAt(v, &Count{}, tableCounts, k.Tenant, k.API, k.Caller, subscription.KeyType(k.Sandbox))
}

// EachCount calls fn for each count whose key starts with the given tenant, API and caller, of which the last may be left out. It
// reads from disk, and returns the first error.
func (v *View) EachCount(fn func(plans.Key, *Count) error, start ...string) error {
	prefix := storage.Key(tableCounts, start...)
	return v.db.Scan(prefix, storage.PrefixEnd(prefix), func(key, value []byte) error {
		c, err := decodeRow[Count](tableCounts, value)
		if err != nil {
			return err
		}
		sandbox := keyPart(key, 3) == subscription.Sandbox
		return fn(plans.Key{Tenant: keyPart(key, 0), API: keyPart(key, 1), Caller: keyPart(key, 2), Sandbox: sandbox}, c)
	})
}

// CountReporter returns what is logged of a gateway process, or nil. It reads from disk.
func (v *View) CountReporter(id string) (*CountReporter, error) {
	return rowAt(v, &CountReporter{}, tableCountReporters, id)
}

// CountReporter returns what is logged of a gateway process, or nil.
func (b *Batch) CountReporter(id string) *CountReporter {
	return readRecord[CountReporter](b, storage.Key(tableCountReporters, id))
}

// CountLanes is the number of lanes into which the leader sorts the items of reports. It sums many reports in memory, and logs the sums
// lane after lane, so that no command is large. What a leader has left half done, the next one can finish.
const CountLanes = 64

// LoggedIn returns the number of the last report whose items in a lane are logged. r may be nil.
func (r *CountReporter) LoggedIn(lane int) uint64 {
	last := r.GetLogged()
	for _, step := range r.GetAhead() {
		if lane < int(step.GetLanes()) {
			last = max(last, step.GetLast())
		}
	}
	return last
}

// Advance returns what is logged once the reports up to last are, in the first lanes. r may be nil, and does not change.
func (r *CountReporter) Advance(lanes int, last uint64) *CountReporter {
	next := &CountReporter{Logged: r.GetLogged()}
	next.Ahead = slices.DeleteFunc(slices.Clone(r.GetAhead()), func(step *LoggedLanes) bool {
		return int(step.GetLanes()) <= lanes && step.GetLast() <= last
	})

	if lanes == CountLanes {
		next.Logged = last
	} else if next.LoggedIn(lanes-1) < last {
		next.Ahead = append(next.Ahead, &LoggedLanes{Lanes: uint32(lanes), Last: last})
	}
	return next
}

// PutCountReporter writes what is logged of a gateway process. expiredAt is when the row was to expire so far, or 0.
func (b *Batch) PutCountReporter(id string, r *CountReporter, expiredAt int64) {
	b.setExpiring(storage.Key(tableCountReporters, id), encode(r), expiredAt, r.GetExpiresAt())
}

// CountOf returns a count, which is empty if it has no row.
func (b *Batch) CountOf(k plans.Key) *Count {
	c := &Count{}
	b.read(countKey(tableCounts, k), c)
	return c
}

// PutCount writes a count, and keeps it until its month ends. now is in seconds.
func (b *Batch) PutCount(k plans.Key, c *Count, now int64) {
	expiredAt := c.GetExpiresAt()
	c.ExpiresAt = plans.Month.End(max(now, c.GetDay()))
	b.setExpiring(countKey(tableCounts, k), encode(c), expiredAt, c.GetExpiresAt())
}

// setExpiring writes a row that changes much more often than its expiry.
func (b *Batch) setExpiring(key, value []byte, expiredAt, expiresAt int64) {
	b.set(key, value, nil)
	if expiresAt == expiredAt {
		return
	}
	if expiredAt != 0 {
		b.delete(expiryKey(ExpiryMinute(expiredAt), key))
	}
	b.queueExpiry(expiresAt, key)
}

// DeleteCounts removes what counts against the plans of an API, so that a later one of its name begins at zero.
func (b *Batch) DeleteCounts(tenant, api string) { b.deleteRowsOfAPI(tableCounts, tenant, api) }

// DeleteUsage removes the usage of an API that has no book.
func (b *Batch) DeleteUsage(tenant, api string) {
	b.deleteRowsOfAPI(tableRunningUsage, tenant, api)
	b.deleteRowsOfAPI(tableUsage, tenant, api)
}

func (b *Batch) deleteRowsOfAPI(table byte, tenant, api string) {
	callers := must(lastParts(b.w.Scan, table, "", 1, tenant, api))
	if len(callers) > 0 { // most calls find none, and each deleted range slows reads
		prefix := storage.Key(table, tenant, api)
		b.deleteRange(prefix, storage.PrefixEnd(prefix))
	}
}

// Used returns what counts against the plan. c may be nil.
func (c *Count) Used() plans.Used {
	return plans.Used{
		Day: c.GetDay(), DayCalls: c.GetDayCalls(), DayTokens: c.GetDayTokens(), MonthCalls: c.GetMonthCalls(), MonthTokens: c.GetMonthTokens(),
	}
}

// BeginRound sets what counts against the plan to zero.
func (c *Count) BeginRound(round int64) {
	c.SetUsed(plans.Used{})
	c.Round = max(c.GetRound(), round)
	c.QuotaNotice = nil
	c.BudgetNotice = nil
}

// SetUsed replaces what counts against the plan.
func (c *Count) SetUsed(u plans.Used) {
	c.Day = u.Day
	c.DayCalls = u.DayCalls
	c.DayTokens = u.DayTokens
	c.MonthCalls = u.MonthCalls
	c.MonthTokens = u.MonthTokens
}
