package fsm

import (
	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/fsm/state"
)

// readRows reads the rows that the handler of c reads, for the commands whose number grows with the users. A dry run of the handler
// would need no list. But it would double the work, and stop early whenever c depends on an entry that is not applied yet.
//
// A row that is missing here costs only time. TestApplyFindsItsRowsReady notices that.
func readRows(r *state.Ready, v *state.View, c command.Command) {
	switch c := c.(type) {
	case *command.RotateRefresh:
		f := r.RefreshFamily(c.GetTenant(), c.GetFamily())
		a := f.GetAuthorization()
		readDecided(r, a, c.GetDecided())
		if !f.GetOffline() || c.GetBySession() {
			r.Session(a.GetTenant(), a.GetSession())
		}
	case *command.ConfirmRefresh:
		r.RefreshFamily(c.GetTenant(), c.GetFamily())
	case *command.Redeem:
		readRedeem(r, v, c)
	case *command.Consume:
		r.ConsumedValue(c.GetTenant(), c.GetValueKind(), c.GetId())

	case *command.PutSession:
		s := c.GetSession()
		r.User(s.GetTenant(), s.GetUser())
		r.Session(s.GetTenant(), s.GetId())
		r.ProviderLogin(s.GetTenant(), s.GetUser(), s.GetProviderLogin())
	case *command.JoinSession:
		r.Session(c.GetTenant(), c.GetId())
	case *command.RecordAttempt:
		r.FailedAttempts(c.GetTenant(), c.GetUser(), c.GetClass())
	case *command.UseCredential:
		r.Credential(c.GetTenant(), c.GetUser(), c.GetId())
		r.User(c.GetTenant(), c.GetUser())
		r.FailedAttempts(c.GetTenant(), c.GetUser(), c.GetAttempts())
		r.ConsumedValue(c.GetTenant(), challengeKind, c.GetChallenge())
	case *command.PutConsent:
		consent := c.GetConsent()
		r.User(consent.GetTenant(), consent.GetUser())
		r.Consent(consent.GetTenant(), consent.GetUser(), consent.GetClientId())
		r.PruneConsents(consent.GetTenant(), consent.GetUser())
	case *command.PutProviderLogin:
		l := c.GetLogin()
		r.User(l.GetTenant(), l.GetUser())
		r.ProviderLogin(l.GetTenant(), l.GetUser(), l.GetId())
		r.ProviderAccount(l.GetTenant(), l.GetUser(), l.GetProvider(), l.GetSubject())
	case *command.RecheckProviderLogin:
		r.ProviderLogin(c.GetTenant(), c.GetUser(), c.GetId())
		if c.GetConfirm() {
			r.User(c.GetTenant(), c.GetUser())
		}
	case *command.AppendAudit:
		r.AuditHeads(c.GetTenant())

	case *command.Revoke:
		r.IDJAGRoutes(c.GetTenant())
	case *command.EndGrant:
		r.RefreshFamily(c.GetTenant(), c.GetGrant())
		r.IDJAGRoutes(c.GetTenant())
	case *command.EndSession:
		r.Session(c.GetTenant(), c.GetId())
		r.ClientsOfSession(c.GetTenant(), c.GetId())
		r.IDJAGRoutes(c.GetTenant())
		for _, id := range r.FamiliesOfSession(c.GetTenant(), c.GetId(), endLimit) {
			r.RefreshFamily(c.GetTenant(), id)
		}
	}
}

// readDecided prepares checkGenerations.
func readDecided(r *state.Ready, a *state.Authorization, d *command.Decided) {
	if d.GetUser() != 0 {
		r.User(a.GetTenant(), a.GetUser())
	}
	if d.GetConsent() != 0 {
		r.Consent(a.GetTenant(), a.GetUser(), a.GetClientId())
	}
}

func readRedeem(r *state.Ready, v *state.View, c *command.Redeem) {
	a := c.GetAuthorization()
	r.ConsumedValue(a.GetTenant(), c.GetValueKind(), c.GetValueId())
	readDecided(r, a, c.GetDecided())
	r.Session(a.GetTenant(), a.GetSession())
	if c.GetFamily() != nil && c.GetDecided().GetHead() < v.Head() { // for wasEndedSince
		r.User(a.GetTenant(), a.GetUser())
	}

	r.ProviderLogin(a.GetTenant(), a.GetUser(), a.GetProviderLogin())
	if !c.GetListsClientBlindly() {
		r.HasSessionClient(a.GetTenant(), a.GetSession(), a.GetClientId())
	}
	r.PutSector(a.GetTenant(), a.GetUser(), a.GetSector())
	r.RefreshFamily(a.GetTenant(), c.GetFamily().GetId())
}

// sweepEnd is the last key of the expiry queue that the entries up to index are going to process.
type sweepEnd struct {
	index uint64
	key   []byte
}

// readSweep reads the rows of the sweep in entry index, at a node that has applied the log up to applied. A follower usually gets a
// sweep before it has applied the previous one, so it goes on behind that one's rows.
func (r *readAhead) readSweep(rows *state.Ready, applied, index uint64, c *command.Expire) {
	last := <-r.lastSweep
	if last.index <= applied {
		last.key = nil
	}
	due := rows.DueEntries(last.key, c.GetUpTo(), int(min(c.GetLimit(), expireLimit)))
	if len(due) > 0 {
		last = sweepEnd{max(index, last.index), due[len(due)-1]}
	}
	r.lastSweep <- last

	rows.DeleteExpired(due)
}
