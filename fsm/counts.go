package fsm

import (
	"cmp"
	"errors"
	"fmt"
	"slices"

	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/internal/plans"
	"github.com/keyraft/keyraft/internal/subscription"
)

// reporterTTL is for how many hours the last logged report of a gateway process is remembered. A gateway repeats none after one hour.
const reporterTTL = 24

// resetCount starts a new round for the counts of an active subscription.
func (s step) resetCount(c *command.ResetCount) (command.Result, error) {
	if !fitsKey(c.GetTenant(), c.GetApi(), c.GetHolder()) {
		return reject(command.Invalid)
	}
	api, errAPI := s.API(c.GetTenant(), c.GetApi())
	old, errOld := s.Subscription(c.GetTenant(), c.GetApi(), c.GetHolder())
	if err := errors.Join(errAPI, errOld); err != nil || !old.IsActive() {
		return command.Result{Reject: command.NotFound}, err
	}
	next := cloneOf(old)
	next.ResetAt = max(s.now, state.CountRound(api, old)+1)
	s.PutSubscription(old, next)
	for _, isSandbox := range [...]bool{false, true} {
		key := plans.Key{Tenant: c.GetTenant(), API: c.GetApi(), Caller: c.GetHolder(), Sandbox: isSandbox}
		count, err := s.CountOf(key)
		if err != nil {
			return command.Result{}, err
		}
		count.SetUsed(plans.Used{})
		count.Round, count.QuotaNotice, count.BudgetNotice = next.GetResetAt(), nil, nil
		s.PutCount(key, count, s.now/1000)
	}
	return command.Result{Seq: s.emitChanged(c.GetTenant(), state.KindSubscription, next.Name())}, nil
}

// recordCounts adds some lanes of gateways' reports, unless the leader is wrong about what is logged of them.
func (s step) recordCounts(c *command.RecordCounts) (command.Result, error) {
	if len(c.GetReports()) == 0 || c.GetLanesLeft() >= state.CountLanes || slices.ContainsFunc(c.GetApis(), hasInvalidCounts) {
		return reject(command.Invalid)
	}
	for _, r := range c.GetReports() {
		if !validIDs(r.GetReporter()) || r.GetLast() <= r.GetAfter() {
			return reject(command.Invalid)
		}
		old, err := s.CountReporter(r.GetReporter())
		if err != nil || old != nil && !followsLogged(r, old) {
			return command.Result{Reject: command.Stale}, err
		}
	}

	for _, r := range c.GetReports() {
		old, err := s.CountReporter(r.GetReporter())
		s.Fail(err)
		next := c.LoggedAfter(r)
		next.ExpiresAt = plans.Hour.Shift(s.now/1000, reporterTTL)
		s.PutCountReporter(r.GetReporter(), next, old.GetExpiresAt())
	}
	for _, at := range c.GetApis() {
		if err := s.recordCountsAt(at); err != nil {
			return command.Result{}, err
		}
	}
	return command.Result{}, nil
}

func followsLogged(r *command.ReportRange, logged *state.CountReporter) bool {
	isSame := func(a, b *state.LoggedLanes) bool { return a.GetLanes() == b.GetLanes() && a.GetLast() == b.GetLast() }
	return r.GetAfter() == logged.GetLogged() && slices.EqualFunc(r.GetAhead(), logged.GetAhead(), isSame)
}

func hasInvalidCounts(at *command.APICounts) bool {
	return !validIDs(at.GetTenant(), at.GetApi()) || slices.ContainsFunc(at.GetChanges(), func(c *state.CountChange) bool {
		start := c.GetHour().GetStart()
		isHour := start > 0 && start <= maxClock/1000 && start == plans.Hour.Start(start)
		hour := c.GetHour().Interval()
		areCounts := hour.Figures.IsValid() && hour.Models.IsValid() && plans.AreCounts(max(c.GetCalls(), -c.GetCalls()), c.GetModelTokens())
		return !isHour || !areCounts || !fitsKey(c.GetCaller(), c.GetPlan(), hour.Plan)
	})
}

func (s step) recordCountsAt(at *command.APICounts) error {
	api, err := s.API(at.GetTenant(), at.GetApi())
	if tenant, exists := s.Tenant(at.GetTenant()); !exists || tenant.GetDeletion() != nil || api == nil {
		return err
	}
	offered := make([]*state.Plan, len(api.GetPlans())) // read when first needed
	for _, change := range at.GetChanges() {
		var plan *state.Plan
		if i := slices.Index(api.GetPlans(), change.GetPlan()); i >= 0 {
			if offered[i] == nil {
				offered[i], err = s.Plan(api.GetTenant(), change.GetPlan())
			}
			plan = offered[i]
		}
		if err = errors.Join(err, s.recordCount(api, plan, change), s.recordUsage(api, change)); err != nil {
			return err
		}
	}
	return nil
}

// recordCount adds a change to its count. plan is the one that it names, or nil.
func (s step) recordCount(api *state.API, plan *state.Plan, change *state.CountChange) error {
	if change.GetPlan() == "" {
		return nil
	}

	key := plans.Key{Tenant: api.GetTenant(), API: api.GetName(), Caller: change.GetCaller(), Sandbox: change.GetSandbox()}
	count, err := s.CountOf(key)
	if err != nil {
		return err
	}
	if change.GetRound() != count.GetRound() {
		current, err := s.Subscription(key.Tenant, key.API, key.Caller)
		if s.Fail(err); change.GetRound() == state.CountRound(api, current) {
			count.Round = change.GetRound()
		}
	}
	if change.GetRound() == count.GetRound() {
		used := count.Used()
		used.Add(change.GetHour().GetStart(), change.GetCalls(), change.GetModelTokens())
		count.SetUsed(used)
		count.Plan = change.GetPlan()
		s.announceUse(key, plan, count)
	}
	s.PutCount(key, count, s.now/1000)
	return nil
}

// nearlyUsed is the percentage of a quota or budget from which the audit log calls it nearly used.
const nearlyUsed = 80

// announceUse writes the audit rows for a quota or budget that is newly nearly or wholly used. An open API may have any number of
// users, so theirs are left out.
func (s step) announceUse(key plans.Key, plan *state.Plan, count *state.Count) {
	if plans.IsUser(key.Caller) {
		return
	}
	announce := func(kind string, limit plans.Limit, used int64, last *state.QuotaNotice) *state.QuotaNotice {
		if !limit.IsSet() || used*100 < limit.Limit*nearlyUsed {
			return last
		}
		if end := limit.Per.End(count.GetDay()); last.GetResetsAt() != end || last.GetLimit() != limit.Limit {
			last = &state.QuotaNotice{ResetsAt: end, Limit: limit.Limit}
		}
		for _, percent := range [...]int64{nearlyUsed, 100} {
			if last.GetPercent() < percent && used*100 >= limit.Limit*percent {
				last.Percent = percent
				s.Fail(s.writeAuditRow(key.Tenant, s.describeUse(key, plan.GetName(), kind, used, last)))
			}
		}
		return last
	}
	quota, budget := plan.GetQuota().Rule(), plan.GetModelTokens().Rule()
	count.QuotaNotice = announce("quota", quota, count.Used().Calls(quota.Per), count.GetQuotaNotice())
	count.BudgetNotice = announce("model_tokens", budget, count.Used().Tokens(budget.Per), count.GetBudgetNotice())
}

// describeUse returns the audit row for a notice.
func (s step) describeUse(key plans.Key, plan, kind string, used int64, notice *state.QuotaNotice) []byte {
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
	_, client := subscription.ClientIn(key.Caller)
	add("client_id", client)
	sharedBy, id := subscription.ApplicationIn(key.Caller)
	add("application", id)
	add("shared_by", sharedBy)
	if id != "" && sharedBy == "" { // another tenant's people are its own business
		app, errApp := s.Application(key.Tenant, id)
		owner, errOwner := s.User(key.Tenant, app.GetOwner())
		s.Fail(errors.Join(errApp, errOwner))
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
