package audit

import (
	"cmp"
	"context"
	"errors"
	"log/slog"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/fsm/state"
)

const (
	// window is the longest time for which events are counted before their rows are written.
	window = time.Minute
	// flushInterval is how often rows are written until maxEarlyRows have been written in the current window.
	// It limits the events that a crash loses.
	flushInterval = 2 * time.Second
	maxEarlyRows  = 20
	// maxEvents limits the distinct events counted per action and window. The maxRowsPerAction most frequent
	// events get a row each, and the rest share one row. A flood therefore costs eleven rows per minute and
	// node, plus maxEarlyRows at its start: a few megabytes a day.
	maxEvents        = 1000
	maxRowsPerAction = 10
)

// Event is an action that is too frequent for one audit row each, such as a failed login, an account lockout
// or a token revocation.
type Event struct{ Tenant, Actor, Action, Kind, Target, Address string }

// Events counts frequent events and writes summary rows to the audit log. Create it with NewEvents.
type Events struct {
	propose command.Propose
	log     *slog.Logger
	writing sync.Mutex // serializes Flush calls

	mu     sync.Mutex
	counts map[string]map[Event]int // by action, so that a flood of one action does not hide the others
	others map[string]int           // events beyond maxEvents, by action

	day   int64 // the day that daily covers, in days since 1970
	daily map[Event]bool

	signIns signIns
}

// NewEvents returns an empty event counter. Call Run to write its rows.
func NewEvents(propose command.Propose, log *slog.Logger) *Events {
	return &Events{propose: propose, log: log, counts: map[string]map[Event]int{}, others: map[string]int{}}
}

// Count counts one event in memory. It does not wait for a write.
func (r *Events) Count(e Event) {
	e.Tenant = chainOf(e.Tenant)
	e.Actor = truncateString(e.Actor)
	e.Target = truncateString(e.Target)
	e.Address = truncateString(e.Address)
	r.mu.Lock()
	defer r.mu.Unlock()
	counts := r.counts[e.Action]
	if counts == nil {
		counts = map[Event]int{}
		r.counts[e.Action] = counts
	}
	if _, known := counts[e]; !known && len(counts) >= maxEvents {
		r.others[e.Action]++
		return
	}
	counts[e]++
}

// CountDaily records the event e for the audit log like Count, but at most once per day (UTC) on this node.
func (r *Events) CountDaily(e Event) {
	if r.firstToday(e) {
		r.Count(e)
	}
}

func (r *Events) firstToday(e Event) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	if day := time.Now().Unix() / (24 * 60 * 60); day != r.day {
		r.day = day
		r.daily = map[Event]bool{}
	}
	if r.daily[e] {
		return false
	}
	if len(r.daily) < maxEvents {
		r.daily[e] = true
	}
	return true
}

// ObserveCommand counts the security event, if any, that the applied command c represents, such as a failed
// login. v is the state after c was applied. addressOf returns the caller's network address.
func (r *Events) ObserveCommand(
	ctx context.Context, v *state.View, c command.Command, result command.Result, addressOf func(context.Context) string,
) {
	switch c.(type) { // the most frequent commands are no events, so skip the lookups below
	case *command.IssueOpaque, *command.Consume, *command.ConfirmRefresh:
		return
	case *command.RotateRefresh, *command.Redeem:
		if result.Reject == command.Accepted {
			return
		}
	}

	origin, _ := ctx.Value(originKey{}).(Origin)
	address := addressOf(ctx)
	e := Event{Actor: origin.Actor, Address: address}
	switch c := c.(type) {
	case *command.RecordAttempt:
		if c.GetOk() || c.GetClass() == "device" { // the device flow records every code lookup as an attempt
			return
		}
		e.Tenant = c.GetTenant()
		e.Action = "refuse"
		e.Kind = "login"
		e.Target = accountOf(v, c.GetTenant(), c.GetUser())
		if now, _ := v.FailedAttempts(c.GetTenant(), c.GetUser(), c.GetClass()); now != nil && now.GetFailed() == c.GetLimit() {
			r.Count(Event{Tenant: e.Tenant, Action: "lock", Kind: "account", Target: e.Target, Address: address})
		}
	case *command.RotateRefresh:
		if result.Reject != command.AlreadyUsed {
			return
		}
		granted, _ := ctx.Value(grantKey{}).(*state.Authorization)
		e.Tenant = c.GetTenant()
		e.Action = "reuse"
		e.Kind = "refresh token"
		e.Target = c.GetFamily() + " of " + ownerOf(v, granted)
		e.Actor = "client " + granted.GetClientId()
	case *command.Redeem:
		if result.Reject != command.AlreadyUsed || !c.GetRevokeOnReuse() {
			return
		}
		e.Tenant = c.GetAuthorization().GetTenant()
		e.Action = "reuse"
		e.Kind = c.GetValueKind()
		e.Target = "client " + c.GetAuthorization().GetClientId()
		e.Actor = cmp.Or(e.Actor, e.Target)
	case *command.Revoke:
		audited := origin.Actor != "" && !origin.Counted
		if audited || isRoutine(c) || result.Reject != command.Accepted {
			return
		}
		e.Tenant = c.GetTenant()
		e.Action = "revoke"
		e.Kind = c.GetTargetKind()
		if e.Kind == "client" || e.Kind == "subject" || e.Kind == "application" { // tokens are too many for one row each
			e.Target = c.GetTarget()
		}
		e.Actor = cmp.Or(e.Actor, Server)
	case *command.PutDocumentClient: // a document can change often; a user's consent has its own row
		if origin.Actor != "" && !origin.Counted || result.Reject != command.Accepted {
			return
		}
		e.Tenant = c.GetClient().GetTenant()
		switch {
		case c.GetRevoke():
			e.Action = "revoke"
		case c.GetExpect() == 0: // stored for an ID-JAG
			e.Action = "create"
		default:
			e.Action = "update"
		}
		e.Kind = "document client"
		e.Target = c.GetClient().GetId()
		e.Actor = Server
	case *command.EndGrant:
		if origin.Actor != "" && !origin.Counted || result.Reject != command.Accepted {
			return
		}
		e.Tenant = c.GetTenant()
		e.Action = "revoke"
		e.Kind = "grant"
		e.Target = "client " + c.GetClientId()
		e.Actor = cmp.Or(e.Actor, Server)
	default:
		return
	}

	r.Count(e)
}

type grantKey struct{}

// WithGrant returns a context for reporting the reuse of a refresh token. That deletes the grant, so its row could not name it otherwise.
func WithGrant(ctx context.Context, a *state.Authorization) context.Context {
	return context.WithValue(ctx, grantKey{}, a)
}

// ownerOf returns the audit log's name for the user of a grant, or for its subject if that has no account.
func ownerOf(v *state.View, a *state.Authorization) string {
	if a.GetUser() == "" {
		return "subject " + a.GetSubject()
	}
	return "user " + accountOf(v, a.GetTenant(), a.GetUser())
}

// accountOf returns the username for the user ID of a failed login, or "(nobody)" if there is no such user.
func accountOf(v *state.View, tenant, id string) string {
	if u, _ := v.User(tenant, id); u != nil {
		return u.GetUsername()
	}
	return "(nobody)"
}

// Run writes the counted events to the audit log until ctx is done. It writes every flushInterval, but only
// once a minute during a flood.
func (r *Events) Run(ctx context.Context) {
	ticker := time.NewTicker(flushInterval)
	defer ticker.Stop()
	began, left := time.Now(), maxEarlyRows
	for {
		select {
		case <-ctx.Done():
			return
		case <-ticker.C:
		}
		minuteOver := time.Since(began) >= window
		r.flushSignIns(ctx, minuteOver)
		if minuteOver {
			began, left = time.Now(), maxEarlyRows
		} else if r.pendingRows() > left {
			continue
		}
		left -= r.pendingRows()
		r.flushCounts(ctx)
	}
}

// pendingRows returns the number of rows that flushCounts would write now.
func (r *Events) pendingRows() (n int) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, counts := range r.counts {
		n += min(len(counts), maxRowsPerAction+1)
	}
	return n
}

// Flush writes rows for the events counted so far. It first waits for any concurrent Flush to finish.
func (r *Events) Flush(ctx context.Context) {
	r.flushSignIns(ctx, true)
	r.flushCounts(ctx)
}

func (r *Events) flushCounts(ctx context.Context) {
	r.writing.Lock()
	defer r.writing.Unlock()

	r.mu.Lock()
	counts, others := r.counts, r.others
	r.counts = map[string]map[Event]int{}
	r.others = map[string]int{}
	r.mu.Unlock()

	rows := map[string][][]byte{}
	for _, action := range slices.Sorted(maps.Keys(counts)) {
		rest := others[action]
		for i, e := range sortByCount(counts[action]) {
			count := counts[action][e]
			if i >= maxRowsPerAction {
				rest += count
				continue
			}
			record := row{Tenant: e.Tenant, Actor: e.Actor, Action: e.Action, Kind: e.Kind, Target: e.Target, Address: e.Address, Count: count}
			rows[e.Tenant] = append(rows[e.Tenant], record.encodeLine())
		}
		if rest > 0 {
			overflow := row{Actor: "several", Action: action, Kind: "others", Count: rest}
			rows[state.GlobalTenant] = append(rows[state.GlobalTenant], overflow.encodeLine())
		}
	}

	for tenant, lines := range rows {
		err := r.write(ctx, tenant, lines)
		if errors.Is(err, command.NotFound) { // the request named an unknown tenant
			err = r.write(ctx, state.GlobalTenant, lines)
		}
		if err != nil {
			r.log.Warn("events could not be written to the audit log", "tenant", tenant, "rows", len(lines), "err", err)
		}
	}
}

func (r *Events) write(ctx context.Context, tenant string, lines [][]byte) error {
	result, err := r.propose(ctx, &command.AppendAudit{Tenant: tenant, Rows: lines})
	if err != nil {
		return err
	}
	return result.Err()
}

// sortByCount returns the events, most frequent first.
func sortByCount(counts map[Event]int) []Event {
	return slices.SortedFunc(maps.Keys(counts), func(a, b Event) int {
		return cmp.Or(counts[b]-counts[a], cmp.Compare(a.Address, b.Address), cmp.Compare(a.Target, b.Target))
	})
}
