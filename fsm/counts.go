package fsm

import (
	"cmp"
	"fmt"
	"math"
	"slices"

	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/internal/plans"
	"github.com/keyraft/keyraft/internal/subscription"
)

// reporterTTL is for how many hours the last logged report of a gateway process is remembered. A gateway repeats none after one hour.
const reporterTTL = 24

// resetCount starts a new round for the counts of an active subscription. If its limits are those of its owner, that holds for her
// count too, and for her other applications that share it.
func (s step) resetCount(c *command.ResetCount) command.Result {
	if !fitsKey(c.GetTenant(), c.GetApi(), c.GetHolder()) {
		return reject(command.Invalid)
	}
	api := s.API(c.GetTenant(), c.GetApi())
	old := s.Subscription(c.GetTenant(), c.GetApi(), c.GetHolder())
	if !old.IsActive() {
		return command.Result{Reject: command.NotFound}
	}

	round := max(s.now, state.CountRound(api, old)+1)
	callers := s.listSharingCallers(api, old)

	var result command.Result
	for _, caller := range callers {
		s.beginRound(api, caller, round)

		found := s.Subscription(c.GetTenant(), c.GetApi(), caller)
		if found.IsActive() {
			next := cloneOf(found)
			next.ResetAt = max(round, found.GetResetAt())
			s.PutSubscription(found, next)
			result.Seq = s.emitChanged(c.GetTenant(), state.KindSubscription, next.Name())
		}
	}
	return result
}

// listSharingCallers returns the holder of a subscription, and the others that share its limits: its owner and her applications.
func (s step) listSharingCallers(api *state.API, shared *state.Subscription) []string {
	row := s.Subscriber(api.GetTenant(), shared.GetHolder())
	if row.GetOwner() == "" || shared.HasOwnCount() {
		return []string{shared.GetHolder()}
	}

	ids := s.ApplicationsHeldBy(api.GetTenant(), state.HeldByOwner(row.GetOwner()), math.MaxInt)
	callers := []string{plans.OwnerPrefix + row.GetOwner()}
	for _, id := range ids {
		holder := subscription.OfApplication("", id)
		found := s.Subscription(api.GetTenant(), api.GetName(), holder)
		if !found.HasOwnCount() {
			callers = append(callers, holder)
		}
	}
	return callers
}

// beginRound sets a caller's counts for both key types to zero.
func (s step) beginRound(api *state.API, caller string, round int64) {
	for _, isSandbox := range [...]bool{false, true} {
		key := plans.Key{Tenant: api.GetTenant(), API: api.GetName(), Caller: caller, Sandbox: isSandbox}
		count := s.CountOf(key)
		count.BeginRound(round)
		s.PutCount(key, count, s.now/1000)
	}
}

// recordCounts adds some lanes of gateways' reports, unless the leader is wrong about what is logged of them.
func (s step) recordCounts(c *command.RecordCounts) command.Result {
	if len(c.GetReports()) == 0 || c.GetLanesLeft() >= state.CountLanes || slices.ContainsFunc(c.GetApis(), hasInvalidCounts) {
		return reject(command.Invalid)
	}
	for _, r := range c.GetReports() {
		if !validIDs(r.GetReporter()) || r.GetLast() <= r.GetAfter() {
			return reject(command.Invalid)
		}
		old := s.CountReporter(r.GetReporter())
		if old != nil && !followsLogged(r, old) {
			return command.Result{Reject: command.Stale}
		}
	}

	for _, r := range c.GetReports() {
		old := s.CountReporter(r.GetReporter())
		next := c.LoggedAfter(r)
		next.ExpiresAt = plans.Hour.Shift(s.now/1000, reporterTTL)
		s.PutCountReporter(r.GetReporter(), next, old.GetExpiresAt())
	}
	for _, at := range c.GetApis() {
		s.recordCountsAt(at)
	}
	return command.Result{}
}

func followsLogged(r *command.ReportRange, logged *state.CountReporter) bool {
	same := func(a, b *state.LoggedLanes) bool { return a.GetLanes() == b.GetLanes() && a.GetLast() == b.GetLast() }
	return r.GetAfter() == logged.GetLogged() && slices.EqualFunc(r.GetAhead(), logged.GetAhead(), same)
}

func hasInvalidCounts(at *command.APICounts) bool {
	return !validIDs(at.GetTenant(), at.GetApi()) || slices.ContainsFunc(at.GetChanges(), func(c *state.CountChange) bool {
		start := c.GetHour().GetStart()
		validStart := start > 0 && start <= maxClock/1000 && start == plans.Hour.Start(start)
		hour := c.GetHour().Interval()
		validCounts := hour.Figures.IsValid() && hour.Models.IsValid() &&
			plans.AreCounts(max(c.GetCalls(), -c.GetCalls()), c.GetModelTokens(), c.GetMeanTokens())
		return !validStart || !validCounts || !fitsKey(c.GetCaller(), c.GetHolder(), c.GetPlan(), hour.Plan)
	})
}

func (s step) recordCountsAt(at *command.APICounts) {
	if tenant := s.Tenant(at.GetTenant()); tenant == nil || tenant.GetDeletion() != nil {
		return
	}
	api := s.API(at.GetTenant(), at.GetApi())
	createdAt := cmp.Or(at.GetApiCreatedAt(), api.GetCreatedAt())
	isInUse := api != nil && createdAt == api.GetCreatedAt()
	rowName := s.extendUsageBook(at, createdAt, isInUse)
	if rowName == "" {
		return
	}

	offered := make([]*state.Plan, len(api.GetPlans())) // read when first needed
	for _, change := range at.GetChanges() {
		var plan *state.Plan
		if i := slices.Index(api.GetPlans(), change.GetPlan()); i >= 0 {
			if offered[i] == nil {
				offered[i] = s.Plan(api.GetTenant(), change.GetPlan())
			}
			plan = offered[i]
		}
		if isInUse {
			s.recordCount(api, plan, change)
		}
		s.recordUsage(at.GetTenant(), rowName, change)
	}
	s.AddRecentUsage(at.GetTenant(), rowName, at.GetChanges(), s.now/1000)
}

// recordCount adds a change to its count. plan is the one that it names, or nil.
func (s step) recordCount(api *state.API, plan *state.Plan, change *state.CountChange) {
	if change.GetPlan() == "" {
		return
	}

	key := plans.Key{Tenant: api.GetTenant(), API: api.GetName(), Caller: change.GetCaller(), Sandbox: change.GetSandbox()}
	count := s.CountOf(key)
	count.Round = max(count.GetRound(), api.GetCreatedAt())
	if change.GetRound() > count.GetRound() { // a reset cannot list a subscriber's users
		count.BeginRound(change.GetRound())
	}
	if change.GetRound() == count.GetRound() {
		used := count.Used()
		used.Add(change.GetHour().GetStart(), change.GetCalls(), change.GetModelTokens())
		count.SetUsed(used)
		count.Plan = change.GetPlan()
		count.MeanTokens = cmp.Or(change.GetMeanTokens(), count.GetMeanTokens())
		s.announceUse(key, cmp.Or(change.GetHolder(), key.Caller), plan, count)
	}
	s.PutCount(key, count, s.now/1000)
}

// nearlyUsed is the percentage of a quota or budget from which the audit log calls it nearly used.
const nearlyUsed = 80

// announceUse writes the audit rows for a quota or budget that is newly nearly or wholly used. An open API may have any number of
// users, so theirs are left out. The rows name holder, which has last called.
func (s step) announceUse(key plans.Key, holder string, plan *state.Plan, count *state.Count) {
	if plans.IsUser(key.Caller) {
		return
	}
	announce := func(kind string, limit plans.Limit, used int64, last *state.QuotaNotice) *state.QuotaNotice {
		if !limit.IsSet() || used*100 < limit.Limit*nearlyUsed {
			return last
		}
		if key.Caller == holder && s.sharesOwnersCount(key) { // hers is at least as high, and is announced instead
			return last
		}
		if end := limit.Per.End(count.GetDay()); last.GetResetsAt() != end || last.GetLimit() != limit.Limit {
			last = &state.QuotaNotice{ResetsAt: end, Limit: limit.Limit}
		}
		for _, percent := range [...]int64{nearlyUsed, 100} {
			if last.GetPercent() < percent && used*100 >= limit.Limit*percent {
				last.Percent = percent
				s.writeAuditRow(key.Tenant, s.describeUse(key, holder, plan.GetName(), kind, used, last))
			}
		}
		return last
	}
	quota, budget := plan.GetQuota().Rule(), plan.GetModelTokens().Rule()
	count.QuotaNotice = announce("quota", quota, count.Used().Calls(quota.Per), count.GetQuotaNotice())
	count.BudgetNotice = announce("model_tokens", budget, count.Used().Tokens(budget.Per), count.GetBudgetNotice())
}

// sharesOwnersCount reports whether the limits of a count's caller are those of its owner.
func (s step) sharesOwnersCount(key plans.Key) bool {
	row := s.Subscriber(key.Tenant, key.Caller)
	found := s.Subscription(key.Tenant, key.API, key.Caller)
	return row.GetOwner() != "" && !found.HasOwnCount()
}

// describeUse returns the audit row for a notice.
func (s step) describeUse(key plans.Key, holder, plan, kind string, used int64, notice *state.QuotaNotice) []byte {
	action := "used_up"
	if notice.GetPercent() == nearlyUsed {
		action = "nearly_used"
	}
	row := appendJSONText(fmt.Appendf(nil, `{"actor":"keyraft","action":%q,"kind":"quota","target":`, action), key.API)
	row = fmt.Appendf(row, `,"after":{"kind":%q,"limit":%d,"used":%d,"resets_at":%d`, kind, notice.GetLimit(), used, notice.GetResetsAt())

	add := func(name, value string) {
		if value != "" {
			row = appendJSONText(fmt.Appendf(row, `,%q:`, name), value)
		}
	}
	add("api", key.API)
	add("plan", plan)
	add("key_type", subscription.KeyType(key.Sandbox))
	_, client := subscription.ClientIn(holder)
	add("client_id", client)

	sharedBy, id := subscription.ApplicationIn(holder)
	add("application", id)
	add("shared_by", sharedBy)
	if id != "" && sharedBy == "" { // another tenant's people are its own business
		app := s.Application(key.Tenant, id)
		owner := s.User(key.Tenant, app.GetOwner())
		add("application_name", app.GetName())
		add("owner", cmp.Or(owner.GetUsername(), app.GetOwner()))
		add("owner_email", owner.GetEmail())
	}
	return append(row, "}}"...)
}

// appendJSONText appends text, which is UTF-8, as a JSON string. Unlike the standard library's, its result is the same in every release.
func appendJSONText(dst []byte, text string) []byte {
	dst = append(dst, '"')
	for i := range len(text) {
		if c := text[i]; c < ' ' || c == '"' || c == '\\' {
			dst = fmt.Appendf(dst, `\u%04x`, c)
		} else {
			dst = append(dst, c)
		}
	}
	return append(dst, '"')
}
