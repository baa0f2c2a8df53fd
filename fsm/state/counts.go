package state

import (
	"cmp"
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
	return nilIfNotFound(rowAt(v, &Count{}, tableCounts, k.Tenant, k.API, k.Caller, subscription.KeyType(k.Sandbox)))
}

// Usage returns the finished hours of a count, or nil. It reads from disk.
func (v *View) Usage(k plans.Key) (*Usage, error) {
	return nilIfNotFound(rowAt(v, &Usage{}, tableUsage, k.Tenant, k.API, k.Caller, subscription.KeyType(k.Sandbox)))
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
		isSandbox := keyPart(key, 3) == subscription.Sandbox
		return fn(plans.Key{Tenant: keyPart(key, 0), API: keyPart(key, 1), Caller: keyPart(key, 2), Sandbox: isSandbox}, c)
	})
}

// CountReporter returns what is logged of a gateway process, or nil. It reads from disk.
func (v *View) CountReporter(id string) (*CountReporter, error) {
	return nilIfNotFound(rowAt(v, &CountReporter{}, tableCountReporters, id))
}

// CountReporter returns what is logged of a gateway process, or nil.
func (b *Batch) CountReporter(id string) (*CountReporter, error) {
	r := &CountReporter{}
	return nilIfNotFound(r, b.read(storage.Key(tableCountReporters, id), r))
}

// PutCountReporter writes what is logged of a gateway process. expiredAt is when the row was to expire so far, or 0.
func (b *Batch) PutCountReporter(id string, r *CountReporter, expiredAt int64) {
	b.setExpiring(storage.Key(tableCountReporters, id), encode(r), expiredAt, r.GetExpiresAt())
}

// CountOf returns a count, which is empty if it has no row.
func (b *Batch) CountOf(k plans.Key) (*Count, error) {
	c := &Count{}
	_, err := nilIfNotFound(c, b.read(countKey(tableCounts, k), c))
	return c, err
}

// PutCount writes a count, and keeps it for as long as something in it matters. now is in seconds.
func (b *Batch) PutCount(k plans.Key, c *Count, now int64) {
	expiredAt := c.GetExpiresAt()
	if c.ExpiresAt = plans.Month.End(max(now, c.GetDay())); c.GetHour() != nil {
		c.ExpiresAt = max(c.GetExpiresAt(), usageExpiry(c.GetHour().GetStart()))
	}
	b.setExpiring(countKey(tableCounts, k), encode(c), expiredAt, c.GetExpiresAt())
}

// AddUsage adds a finished hour to the usage of a count. now is in seconds.
func (b *Batch) AddUsage(k plans.Key, hour *UsageInterval, now int64) error {
	u := &Usage{}
	if _, err := nilIfNotFound(u, b.read(countKey(tableUsage, k), u)); err != nil {
		return err
	}
	u.Add(hour, now)
	expiredAt := u.GetExpiresAt()
	u.ExpiresAt = max(expiredAt, usageExpiry(hour.GetStart()))
	b.setExpiring(countKey(tableUsage, k), encode(u), expiredAt, u.GetExpiresAt())
	return nil
}

func usageExpiry(hour int64) int64 { return plans.Month.Shift(hour, plans.Month.Retention()) }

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

// DeleteCounts removes the counts and the usage of an API, so that a later one of its name has none.
func (b *Batch) DeleteCounts(tenant, api string) {
	for _, table := range []byte{tableCounts, tableUsage} {
		callers, err := lastParts(b.w.Scan, table, "", 1, tenant, api)
		if b.Fail(err); len(callers) > 0 { // most calls find none, and each deleted range slows reads
			prefix := storage.Key(table, tenant, api)
			b.deleteRange(prefix, storage.PrefixEnd(prefix))
		}
	}
}

// Used returns what counts against the plan. c may be nil.
func (c *Count) Used() plans.Used {
	return plans.Used{
		Day: c.GetDay(), DayCalls: c.GetDayCalls(), DayTokens: c.GetDayTokens(), MonthCalls: c.GetMonthCalls(), MonthTokens: c.GetMonthTokens(),
	}
}

// SetUsed replaces what counts against the plan.
func (c *Count) SetUsed(u plans.Used) {
	c.Day, c.DayCalls, c.DayTokens, c.MonthCalls, c.MonthTokens = u.Day, u.DayCalls, u.DayTokens, u.MonthCalls, u.MonthTokens
}

// AddHour adds the figures of an hour. It returns an hour that belongs into the count's Usage, or nil.
func (c *Count) AddHour(hour *UsageInterval) (finished *UsageInterval) {
	switch start := hour.GetStart(); {
	case hour.Figures() == plans.Figures{}:
	case start < c.GetHour().GetStart():
		return hour
	case start == c.GetHour().GetStart():
		c.Hour = NewUsageInterval(start, c.GetHour().Figures().Plus(hour.Figures()))
	default:
		finished, c.Hour = c.GetHour(), hour
	}
	return finished
}

// MergeRefusals returns the latest refusal for each of the latest reasons, newest first like both lists. It may change old.
func MergeRefusals(old, more []*LatestRefusal) []*LatestRefusal {
	for _, r := range slices.Backward(more) {
		i := slices.IndexFunc(old, func(known *LatestRefusal) bool { return known.GetReason() == r.GetReason() })
		if i >= 0 && old[i].GetAt() > r.GetAt() {
			continue
		}
		if i >= 0 {
			old = slices.Delete(old, i, i+1)
		}
		old = slices.Insert(old, 0, r)
	}
	slices.SortStableFunc(old, func(a, b *LatestRefusal) int { return cmp.Compare(b.GetAt(), a.GetAt()) })
	return old[:min(len(old), plans.MaxReasons)]
}

// NewUsageInterval returns the interval that starts at a time in seconds.
func NewUsageInterval(start int64, f plans.Figures) *UsageInterval {
	return &UsageInterval{
		Start: start, Accepted: f.Accepted, Refused: f.Refused, Throttled: f.Throttled,
		ModelTokens: f.ModelTokens, EstimatedTokens: f.EstimatedTokens,
	}
}

// Figures returns the figures of the interval, which may be nil.
func (i *UsageInterval) Figures() plans.Figures {
	return plans.Figures{
		Accepted: i.GetAccepted(), Refused: i.GetRefused(), Throttled: i.GetThrottled(),
		ModelTokens: i.GetModelTokens(), EstimatedTokens: i.GetEstimatedTokens(),
	}
}

// By returns the hours, days or months. u may be nil.
func (u *Usage) By(p plans.Period) []*UsageInterval {
	switch p {
	case plans.Hour:
		return u.GetHours()
	case plans.Day:
		return u.GetDays()
	}
	return u.GetMonths()
}

// Add adds an hour to its hour, day and month, and drops what is too old at the time now, in seconds.
func (u *Usage) Add(hour *UsageInterval, now int64) {
	add := func(p plans.Period) []*UsageInterval {
		all, start := u.By(p), p.Start(hour.GetStart())
		i, found := slices.BinarySearchFunc(all, start, func(in *UsageInterval, start int64) int { return cmp.Compare(in.GetStart(), start) })
		if !found {
			all = slices.Insert(all, i, nil)
		}
		all[i] = NewUsageInterval(start, all[i].Figures().Plus(hour.Figures()))
		first := p.Shift(now, 1-p.Retention())
		return slices.DeleteFunc(all, func(in *UsageInterval) bool { return in.GetStart() < first })
	}
	u.Hours, u.Days, u.Months = add(plans.Hour), add(plans.Day), add(plans.Month)
}
