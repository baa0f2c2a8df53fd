package audit

import (
	"cmp"
	"context"
	"slices"
	"sync"
	"time"

	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/fsm/state"
)

// KindLogin is the kind of the rows about sign-ins. Some rows add to it, as in "login by NTLM".
const KindLogin = "login"

// A node gives only so many sign-ins a row of their own in each hour. It counts the others in one row per
// tenant and minute (ADR 28). The limit per actor keeps one account from using up its tenant's rows.
const (
	maxSignInsPerTenant = 600
	maxSignInsPerActor  = 20
	maxRowsPerCommand   = 100 // the state machine's limit
)

// SignIn describes a successful sign-in.
type SignIn struct {
	Tenant  string
	Actor   string // see Origin
	ActorID string
	Target  string // the username, as in the rows about refused sign-ins
	Address string
	Via     string // browser, password, kerberos or portal

	ActorName string
}

// SignInOf describes a sign-in of the user.
func SignInOf(user *state.User, address, via string) SignIn {
	return SignIn{
		Tenant: user.GetTenant(), Actor: "user " + user.GetUsername(), ActorID: user.GetId(),
		Target: user.GetUsername(), Address: address, Via: via,
	}
}

func (s *SignIn) toRow() row {
	return row{
		Tenant: s.Tenant, Actor: s.Actor, ActorID: s.ActorID, Address: s.Address, Action: "accept", Kind: KindLogin, Target: s.Target,
		ActorName: s.ActorName, After: map[string]any{"via": s.Via},
	}
}

// signIns limits the rows about sign-ins, and holds the rows that are not written yet. The zero value is ready.
type signIns struct {
	mu       sync.Mutex
	hour     int64 // the hour that the two limits cover, in hours since 1970
	byTenant map[string]int
	byActor  map[[2]string]int // by tenant and actor

	queued  map[string][][]byte // by tenant
	counted map[string]int      // by tenant: sign-ins without a row of their own
}

// admit reports whether the sign-in gets a row of its own.
func (l *signIns) admit(s *SignIn) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	if hour := time.Now().Unix() / 3600; hour != l.hour {
		l.hour = hour
		l.byTenant = map[string]int{}
		l.byActor = map[[2]string]int{}
	}
	actor := [2]string{s.Tenant, cmp.Or(s.ActorID, s.Actor)}
	if l.byTenant[s.Tenant] >= maxSignInsPerTenant || l.byActor[actor] >= maxSignInsPerActor {
		return false
	}
	l.byTenant[s.Tenant]++
	l.byActor[actor]++
	return true
}

func (l *signIns) count(tenant string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.counted == nil {
		l.counted = map[string]int{}
	}
	l.counted[tenant]++
}

func (l *signIns) queue(tenant string, line []byte) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.queued == nil {
		l.queued = map[string][][]byte{}
	}
	l.queued[tenant] = append(l.queued[tenant], line)
}

// takeRows removes and returns the queued rows by tenant. With totals, it adds a row for each tenant's count.
func (l *signIns) takeRows(totals bool) map[string][][]byte {
	l.mu.Lock()
	defer l.mu.Unlock()
	rows := l.queued
	l.queued = nil
	if !totals {
		return rows
	}
	if rows == nil {
		rows = map[string][][]byte{}
	}
	for tenant, count := range l.counted {
		total := row{Tenant: tenant, Actor: "several", Action: "accept", Kind: KindLogin, Count: count}
		rows[tenant] = append(rows[tenant], total.encodeLine())
	}
	l.counted = nil
	return rows
}

// ProposeSession proposes the session of a user who has just signed in. The audit row travels in the same
// command, so the sign-in needs no further write. propose must not audit the command again.
func (r *Events) ProposeSession(
	ctx context.Context, v *state.View, c *command.PutSession, propose command.Propose,
) (command.Result, error) {
	session := c.GetSession()
	user, _ := v.User(session.GetTenant(), session.GetUser())
	if user == nil { // the state machine decides whether the user exists
		user = &state.User{Tenant: session.GetTenant(), Id: session.GetUser(), Username: session.GetUser()}
	}

	s := SignInOf(user, session.GetAddress(), "browser")
	if !r.signIns.admit(&s) {
		result, err := propose(ctx, c)
		if err == nil && result.Reject == command.Accepted {
			r.signIns.count(s.Tenant)
		}
		return result, err
	}

	record := s.toRow()
	if amr := session.GetAmr(); len(amr) > 0 {
		record.After["amr"] = amr
	}
	if provider := v.IdentityProviderByID(s.Tenant, session.GetIdentityProvider()); provider != nil {
		record.After["identity_provider"] = provider.GetName()
	}

	audited, err := command.WithAudit(chainOf(s.Tenant), record.encodeLine(), c)
	if err != nil {
		return command.Result{}, err
	}
	return propose(ctx, audited)
}

// QueueSignIn records a sign-in that creates no session. It does not wait for a write; Run writes the row
// within two seconds.
func (r *Events) QueueSignIn(s SignIn) {
	if !r.signIns.admit(&s) {
		r.signIns.count(chainOf(s.Tenant))
		return
	}
	record := s.toRow()
	r.signIns.queue(chainOf(s.Tenant), record.encodeLine())
}

// flushSignIns writes the queued rows about sign-ins. With totals, it also writes the counts.
func (r *Events) flushSignIns(ctx context.Context, totals bool) {
	r.writing.Lock()
	defer r.writing.Unlock()
	for tenant, lines := range r.signIns.takeRows(totals) {
		for part := range slices.Chunk(lines, maxRowsPerCommand) {
			if err := r.write(ctx, tenant, part); err != nil {
				r.log.Warn("sign-ins could not be written to the audit log", "tenant", tenant, "rows", len(part), "err", err)
			}
		}
	}
}
