package state

import (
	"cmp"
	"errors"
	"slices"

	"google.golang.org/protobuf/encoding/protowire"

	"github.com/keyraft/keyraft/internal/plans"
	"github.com/keyraft/keyraft/internal/subscription"
	"github.com/keyraft/keyraft/storage"
)

// A caller's usage has four rows. The usual change touches only the small one with the running hour, day and month. When one of these
// is over, it moves to the row for its kind of period, and a query reads only that one beside the first. So does a month
// when its caller changes her plan. In the keys of these rows, the API is a UsageBook.RowName.

func usageKey(k plans.Key, by plans.Period) []byte {
	return storage.Key(tableUsage, k.Tenant, k.API, string(by), k.Caller, subscription.KeyType(k.Sandbox))
}

// recentHours is for how many hours an API has the sum of all its callers. That row makes a list of busy APIs cheap.
const recentHours = 24

func recentUsageKey(tenant, api string) []byte {
	return storage.Key(tableUsage, tenant, api, "recent", "", "")
}

// RecentUsage returns the figures of all an API's callers in the running hour and the 23 before. now is in seconds. It reads from
// disk.
func (v *View) RecentUsage(api *API, now int64) (sum plans.Figures, err error) {
	book, err := v.UsageBook(api.GetTenant(), api.GetName(), api.GetCreatedAt())
	if err != nil {
		return sum, err
	}

	u, err := rowAt(v, &Usage{}, tableUsage, api.GetTenant(), book.RowName(api.GetName()), "recent", "", "")
	for _, hour := range u.GetIntervals() {
		if hour.GetStart() >= plans.Hour.Shift(now, 1-recentHours) {
			sum = sum.Plus(hour.Figures())
		}
	}
	return sum, err
}

// AddRecentUsage adds the changes of some callers to the sum of their API. now is in seconds.
func (b *Batch) AddRecentUsage(tenant, api string, changes []*CountChange, now int64) {
	u := &Usage{}
	b.read(recentUsageKey(tenant, api), u)

	oldest := plans.Hour.Shift(now, 1-recentHours)
	u.Intervals = slices.DeleteFunc(u.Intervals, func(in *UsageInterval) bool { return in.GetStart() < oldest })
	for _, change := range changes {
		hour := Interval{Start: change.GetHour().GetStart(), Figures: change.GetHour().Figures()}
		if hour.Start >= oldest && hour.Figures != (plans.Figures{}) {
			u.add(hour.Record(), false)
		}
	}
	if len(u.Intervals) == 0 {
		return
	}

	expiredAt := u.GetExpiresAt()
	u.ExpiresAt = max(expiredAt, usageExpiry(plans.Hour, now))
	b.setExpiring(recentUsageKey(tenant, api), encode(u), expiredAt, u.GetExpiresAt())
}

// RunningUsage returns the latest usage of a caller, or nil. It reads from disk.
func (v *View) RunningUsage(k plans.Key) (*RunningUsage, error) {
	return rowAt(v, &RunningUsage{}, tableRunningUsage, k.Tenant, k.API, k.Caller, subscription.KeyType(k.Sandbox))
}

// CallersOf returns the sorted callers that have a usage of their own at an API. It reads from disk.
func (v *View) CallersOf(api *API) (callers []string, err error) {
	book, err := v.UsageBook(api.GetTenant(), api.GetName(), api.GetCreatedAt())
	if err != nil {
		return nil, err
	}
	prefix := storage.Key(tableRunningUsage, api.GetTenant(), book.RowName(api.GetName()))
	err = v.db.Scan(prefix, storage.PrefixEnd(prefix), func(key, _ []byte) error {
		callers = append(callers, keyPart(key, 2))
		return nil
	})
	return SortedIDs(callers), err
}

// RunningUsage returns the latest usage of a caller, which is empty if it has no row.
func (b *Batch) RunningUsage(k plans.Key) *RunningUsage {
	u := &RunningUsage{}
	b.read(countKey(tableRunningUsage, k), u)
	return u
}

// AddUsage adds an hour to u, which is the caller's, and writes it. now is in seconds.
func (b *Batch) AddUsage(k plans.Key, u *RunningUsage, hour *UsageInterval, now int64) {
	for _, by := range [...]plans.Period{plans.Hour, plans.Day, plans.Month} {
		running := u.slot(by)
		more := &UsageInterval{Start: by.Start(hour.GetStart())}
		if more = more.Plus(hour); by != plans.Month {
			more.Plan = ""
		}

		var finished *UsageInterval
		switch {
		case more.isPartOf(*running, b.keepsPlansApart()):
			*running = (*running).Plus(more)
		case more.GetStart() >= (*running).GetStart():
			finished = *running
			*running = more
		default:
			finished = more
		}
		if finished == nil {
			continue
		}
		b.addFinished(k, by, finished, now)
	}

	expiredAt := u.GetExpiresAt()
	u.ExpiresAt = usageExpiry(plans.Month, u.GetMonth().GetStart())
	b.setExpiring(countKey(tableRunningUsage, k), encode(u), expiredAt, u.GetExpiresAt())
}

// keepsPlansApart is false at feature level 1, where a month has the plan of its last call.
func (b *Batch) keepsPlansApart() bool { return b.Counters().Level >= 2 }

func (i *UsageInterval) isPartOf(other *UsageInterval, byPlan bool) bool {
	return i.GetStart() == other.GetStart() && (!byPlan || i.GetPlan() == other.GetPlan())
}

// addFinished adds an interval to the earlier ones of its kind, and drops those that are too old.
func (b *Batch) addFinished(k plans.Key, by plans.Period, finished *UsageInterval, now int64) {
	oldest := by.Shift(now, 1-by.Retention())
	if finished.GetStart() < oldest {
		return
	}

	u := &Usage{}
	b.read(usageKey(k, by), u)

	u.Intervals = slices.DeleteFunc(u.Intervals, func(in *UsageInterval) bool { return in.GetStart() < oldest })
	u.add(finished, b.keepsPlansApart())

	expiredAt := u.GetExpiresAt()
	u.ExpiresAt = max(expiredAt, usageExpiry(by, finished.GetStart()))
	b.setExpiring(usageKey(k, by), encode(u), expiredAt, u.GetExpiresAt())
}

// add adds an interval to the one of which it is a part, or inserts it after the others with its start.
func (u *Usage) add(more *UsageInterval, byPlan bool) {
	i, _ := slices.BinarySearchFunc(u.Intervals, more.GetStart(), func(in *UsageInterval, start int64) int {
		return cmp.Compare(in.GetStart(), start)
	})
	for ; i < len(u.Intervals) && u.Intervals[i].GetStart() == more.GetStart(); i++ {
		if more.isPartOf(u.Intervals[i], byPlan) {
			u.Intervals[i] = u.Intervals[i].Plus(more)
			return
		}
	}
	u.Intervals = slices.Insert(u.Intervals, i, more)
}

// usageExpiry returns when a row may go whose latest interval begins at start. It is the end of a month, so that it seldom changes.
func usageExpiry(by plans.Period, start int64) int64 {
	return plans.Month.End(by.Shift(start, by.Retention()) - 1)
}

func (u *RunningUsage) slot(by plans.Period) **UsageInterval {
	switch by {
	case plans.Hour:
		return &u.Hour
	case plans.Day:
		return &u.Day
	}
	return &u.Month
}

// By returns the latest hour, day or month.
func (u *RunningUsage) By(by plans.Period) *UsageInterval { return *u.slot(by) }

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

// Interval is a UsageInterval in the form by which it is summed.
type Interval struct {
	Start   int64 // seconds
	Figures plans.Figures
	Models  plans.Models
	Plan    string // of the latest admitted call, or else of the latest other, or ""
}

// Add adds the figures of later calls, and keeps the start.
func (in *Interval) Add(more *Interval) {
	if more.Plan != "" && (more.Figures.Accepted > 0 || in.Figures.Accepted == 0) {
		in.Plan = more.Plan
	}
	in.Figures = in.Figures.Plus(more.Figures)
	in.Models.AddAll(more.Models)
}

// Record returns the interval in the form in which it is stored.
func (in *Interval) Record() *UsageInterval {
	f := in.Figures
	out := &UsageInterval{
		Start: in.Start, Accepted: f.Accepted, Failed: f.Failed, Refused: f.Refused, Throttled: f.Throttled,
		ModelTokens: f.ModelTokens, EstimatedTokens: f.EstimatedTokens, Plan: in.Plan,
	}
	for _, use := range in.Models {
		out.Models = append(out.Models, &ModelUse{
			Model: use.Model, Input: use.Input, Output: use.Output, Cached: use.Cached, CacheWrite: use.CacheWrite,
		})
	}
	return out
}

// Interval reverses Interval.Record. i may be nil.
func (i *UsageInterval) Interval() *Interval {
	out := &Interval{Start: i.GetStart(), Figures: i.Figures(), Plan: i.GetPlan()}
	for _, use := range i.GetModels() {
		tokens := plans.Tokens{Input: use.GetInput(), Output: use.GetOutput(), Cached: use.GetCached(), CacheWrite: use.GetCacheWrite()}
		out.Models = append(out.Models, plans.ModelUse{Model: use.GetModel(), Tokens: tokens})
	}
	return out
}

// Figures returns the figures of the interval, which may be nil.
func (i *UsageInterval) Figures() plans.Figures {
	return plans.Figures{
		Accepted: i.GetAccepted(), Failed: i.GetFailed(), Refused: i.GetRefused(), Throttled: i.GetThrottled(),
		ModelTokens: i.GetModelTokens(), EstimatedTokens: i.GetEstimatedTokens(),
	}
}

// Plus returns i with the figures of later calls. Neither changes.
func (i *UsageInterval) Plus(more *UsageInterval) *UsageInterval {
	sum := i.Interval()
	sum.Add(more.Interval())
	return sum.Record()
}

// LastKnownApplication returns an application, or only the name and the owner of one that was lately deleted, or nil.
func (v *View) LastKnownApplication(tenant, id string) (*Application, error) {
	app, err := v.Application(tenant, id)
	if app != nil || err != nil {
		return app, err
	}

	deleted, err := v.Deletion(tenant, DeletedApplication, id)
	if deleted == nil {
		return nil, err
	}
	return &Application{Name: deleted.GetName(), Owner: deleted.GetOwner()}, nil
}

// UsageReader reads usage as it was at one moment. It must be closed.
type UsageReader struct{ log *Log }

// OpenUsage returns a reader of the current usage, which may be newer than this view.
func (v *View) OpenUsage() (*UsageReader, error) {
	log, err := v.OpenLog()
	if err != nil {
		return nil, err
	}
	return &UsageReader{log}, nil
}

// Close releases the reader.
func (r *UsageReader) Close() { r.log.Close() }

// CountReporter returns which reports of a gateway process the usage includes, or nil.
func (r *UsageReader) CountReporter(id string) (*CountReporter, error) {
	return rowIn(r.log, &CountReporter{}, tableCountReporters, id)
}

// EachRunning calls fn for each caller and key type at an API, or only for those of holder unless that is "".
func (r *UsageReader) EachRunning(tenant, api, holder string, fn func(plans.Key, *RunningUsage)) error {
	prefix := storage.Key(tableRunningUsage, append([]string{tenant, api}, ifSet(holder)...)...)
	return r.log.rows.Scan(prefix, storage.PrefixEnd(prefix), func(key, value []byte) error {
		u, err := decodeRow[RunningUsage](tableRunningUsage, value)
		if err != nil {
			return err
		}

		fn(plans.Key{Tenant: tenant, API: api, Caller: keyPart(key, 2), Sandbox: keyPart(key, 3) == subscription.Sandbox}, u)
		return nil
	})
}

// EachFinished is like EachRunning for the earlier hours, days or months, oldest first. The slice is valid only until fn returns.
func (r *UsageReader) EachFinished(tenant, api, holder string, by plans.Period, fn func(plans.Key, []Interval)) error {
	var intervals []Interval
	prefix := storage.Key(tableUsage, append([]string{tenant, api, string(by)}, ifSet(holder)...)...)
	return r.log.rows.Scan(prefix, storage.PrefixEnd(prefix), func(key, value []byte) error {
		var err error
		if intervals, err = decodeIntervals(intervals[:0], value); err != nil {
			return &RowError{Table: tableUsage, cause: err}
		}

		fn(plans.Key{Tenant: tenant, API: api, Caller: keyPart(key, 3), Sandbox: keyPart(key, 4) == subscription.Sandbox}, intervals)
		return nil
	})
}

// decodeIntervals appends the intervals of an encoded Usage. The generated code would allocate each, and take most of a query's time.
func decodeIntervals(all []Interval, row []byte) ([]Interval, error) {
	err := eachUsageField(row, func(number protowire.Number, _ int64, message []byte) error {
		if number == 2 { // its expiry
			return nil
		}
		if number != 1 {
			return errUnknownField(number)
		}
		all = append(all, Interval{})
		return all[len(all)-1].decode(message)
	})
	return all, err
}

// decode reads an encoded UsageInterval.
func (in *Interval) decode(message []byte) error {
	return eachUsageField(message, func(number protowire.Number, n int64, text []byte) error {
		switch number {
		case 1:
			in.Start = n
		case 2:
			in.Figures.Accepted = n
		case 3:
			in.Figures.Failed = n
		case 4:
			in.Figures.Refused = n
		case 5:
			in.Figures.Throttled = n
		case 6:
			in.Figures.ModelTokens = n
		case 7:
			in.Figures.EstimatedTokens = n
		case 8:
			return in.decodeModel(text)
		case 9:
			in.Plan = string(text)
		default:
			return errUnknownField(number)
		}
		return nil
	})
}

// decodeModel adds an encoded ModelUse.
func (in *Interval) decodeModel(message []byte) error {
	in.Models = append(in.Models, plans.ModelUse{})
	use := &in.Models[len(in.Models)-1]
	return eachUsageField(message, func(number protowire.Number, n int64, text []byte) error {
		switch number {
		case 1:
			use.Model = string(text)
		case 2:
			use.Input = n
		case 3:
			use.Output = n
		case 4:
			use.Cached = n
		case 340:
			use.CacheWrite = n
		default:
			return errUnknownField(number)
		}
		return nil
	})
}

// eachUsageField calls fn for each field of a message that has only numbers, texts and other messages.
func eachUsageField(message []byte, fn func(number protowire.Number, n int64, text []byte) error) error {
	for len(message) > 0 {
		number, kind, tagSize := protowire.ConsumeTag(message)
		if tagSize < 0 {
			return protowire.ParseError(tagSize)
		}

		var n uint64
		var text []byte
		var size int
		switch kind {
		case protowire.VarintType:
			n, size = protowire.ConsumeVarint(message[tagSize:])
		case protowire.BytesType:
			text, size = protowire.ConsumeBytes(message[tagSize:])
		default:
			return errors.New("a field has an unknown type")
		}
		if size < 0 {
			return protowire.ParseError(size)
		}

		if err := fn(number, int64(n), text); err != nil {
			return err
		}
		message = message[tagSize+size:]
	}
	return nil
}
