package fsm

import (
	"cmp"
	"fmt"
	"slices"

	"google.golang.org/protobuf/proto"

	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/internal/oauth"
	"github.com/keyraft/keyraft/internal/subscription"
)

// RestoreReport describes the state that a restore has made. It holds no secrets.
type RestoreReport struct {
	Size     int64           // of the snapshot that PrepareRestore has written, in bytes
	Changes  []RestoreChange // first those that may give access, then the other changes, then what stays as it is
	Unlisted []ChangeCount   // those that Changes leaves out
	Warnings []string
}

// maxListed limits the changes of one group in a report, which would otherwise need memory for each user.
const maxListed = 100_000

// ChangeCount counts the changes of one group. Each has its own limit, so millions of users cannot push the one client out that
// gives access.
type ChangeCount struct {
	Kind, Outcome string
	GivesAccess   bool
	Count         int
}

// RestoreChange says what a restore does with a record that has changed since the backup.
type RestoreChange struct {
	Tenant, Kind, ID, Name string
	Outcome                string
	GivesAccess            bool // it may
	// Fields lead to the restored record: from the running one, or from the backup's if the outcome is "kept".
	Fields []RestoreField
}

// The values of RestoreChange.Outcome. With the last two, the running cluster stays as it is.
const (
	outcomeReverted = "reverted" // fields go back
	outcomeReturned = "returned" // a deleted record comes back
	outcomeDisabled = "disabled" // a deleted record comes back, but disabled
	outcomeRemoved  = "removed"  // a newer record goes
	outcomeKept     = "kept"     // a newer record, or a change of fields, stays
	outcomeDeleted  = "deleted"  // a deleted record stays deleted
)

// StaysAsItIs reports whether a restore leaves a record with this outcome alone.
func StaysAsItIs(outcome string) bool { return outcome == outcomeKept || outcome == outcomeDeleted }

func (c RestoreChange) rank() int {
	switch {
	case c.GivesAccess:
		return 0
	case StaysAsItIs(c.Outcome):
		return 2
	}
	return 1
}

func (r *restore) warn(format string, args ...any) {
	r.report.Warnings = append(r.report.Warnings, fmt.Sprintf(format, args...))
}

// list adds a change to the report, or only counts it.
func (r *restore) list(c RestoreChange) {
	if n := len(r.setsBack); c.Kind == "user" && c.rank() < 2 && (n == 0 || r.setsBack[n-1] != c.Tenant) { // they come tenant by tenant
		r.setsBack = append(r.setsBack, c.Tenant)
	}

	at := slices.IndexFunc(r.groups, func(g ChangeCount) bool {
		return g.Kind == c.Kind && g.Outcome == c.Outcome && g.GivesAccess == c.GivesAccess
	})
	if at < 0 {
		at = len(r.groups)
		r.groups = append(r.groups, ChangeCount{Kind: c.Kind, Outcome: c.Outcome, GivesAccess: c.GivesAccess})
	}
	if r.groups[at].Count++; r.groups[at].Count <= r.staged.listAtMost {
		r.report.Changes = append(r.report.Changes, c)
	}
}

// countUnlisted says how many changes the report leaves out. It warns too, for a program that knows only the list.
func (r *restore) countUnlisted() {
	for _, g := range r.groups {
		if g.Count -= r.staged.listAtMost; g.Count <= 0 {
			continue
		}
		r.report.Unlisted = append(r.report.Unlisted, g)

		access := ""
		if g.GivesAccess {
			access = ", which may give access"
		}
		r.warn("the list leaves out %d more records of the kind %q with the outcome %q%s", g.Count, g.Kind, g.Outcome, access)
	}
}

// listDifferences compares the finished state with the running one, so the report cannot miss what any step has done.
func (r *restore) listDifferences() {
	r.large.Spill(0) // the staging learns of the restore's own writes from the store
	for _, table := range state.Tables() {
		ofCluster := false // so only a loss is news
		switch table.Record.(type) {
		case *state.APIKey:
		case *state.SigningKey, *state.Gateway, *state.AdminToken, *state.InitialAccessToken, *state.JoinToken, *state.ScimSource:
			ofCluster = true
		default:
			if table.Restore != state.RestoreMerged && table.Restore != state.RestoreListed {
				continue
			}
		}

		r.eachPair(r.staged.spansToCompare(&table), func(pair state.RowPair) {
			row := pair.Backup
			if r.staged.ownWrites.MayHave(pair.Key) {
				row = r.Row(pair.Key)
			}
			if ofCluster {
				pair.Backup = row
			}
			if pair.Differs() || (state.RowPair{Backup: row, Running: pair.Running}).Differs() {
				r.listRecord(table.Name, r.decode(&table, pair.Backup), r.decode(&table, pair.Running), r.decode(&table, row))
			}
		})
	}

	slices.SortStableFunc(r.report.Changes, func(a, b RestoreChange) int {
		return cmp.Or(cmp.Compare(a.rank(), b.rank()), cmp.Compare(a.Tenant, b.Tenant))
	})
	r.countUnlisted()
	r.warnOfLosses()
}

// listRecord reports on the three versions of a record, of which any may be nil.
func (r *restore) listRecord(kind string, backup, running, restored proto.Message) {
	add := func(record proto.Message, outcome string, givesAccess bool, fields []RestoreField) {
		if change, isNews := r.describe(kind, record); isNews {
			change.Outcome = outcome
			change.GivesAccess = givesAccess
			change.Fields = fields
			r.list(change)
		}
	}

	if !isSameRecord(running, restored) {
		if exists(running) {
			add(running, outcomeRemoved, restrictsAccess(running), nil)
		}
		switch block, _ := restored.(*state.Subscription); {
		case isDisabled(restored):
			add(restored, outcomeDisabled, false, nil)
		case exists(restored):
			add(restored, outcomeReturned, !block.IsBlock(), nil)
		case !exists(running) && exists(backup):
			add(backup, outcomeDeleted, false, nil)
		}
		return
	}

	reverted := diffRecords(r.spellOutScopes(running, restored))
	if reverted != nil {
		block, _ := restored.(*state.Subscription)
		givesAccess := slices.ContainsFunc(reverted, func(f RestoreField) bool { return f.GivesAccess })
		add(restored, outcomeReverted, givesAccess && !block.IsBlock(), reverted)
	}
	if !exists(backup) {
		add(restored, outcomeKept, false, nil)
		return
	}

	changedSince := diffRecords(backup, running)
	kept := slices.DeleteFunc(diffRecords(backup, restored), func(f RestoreField) bool { // the others follow from the restore
		return !slices.ContainsFunc(changedSince, func(other RestoreField) bool { return other.Name == f.Name })
	})
	for i := range kept {
		kept[i].GivesAccess = false
	}
	if len(kept) > 0 {
		add(restored, outcomeKept, false, kept)
	}
}

// restrictsAccess reports whether somebody may get further without a record.
func restrictsAccess(record proto.Message) bool {
	switch m := record.(type) {
	case *state.API, *state.KeyManager: // a broader one may take its requests or its tokens
		return true
	case *state.Scope: // its name may be free for all
		return m.IsRestricted()
	case *state.Subscription:
		narrow := m.Terms().GetSandboxOnly() || m.Terms().NamesScopes()
		return m.IsBlock() || m.GetByApprover() && narrow
	case *state.ApplicationKey: // its client goes on without the application's limits
		return m.GetMapped()
	case *state.Credential:
		return m.IsFactor()
	case *state.User: // her next login elsewhere creates an account without them
		return m.GetDisabled() || m.HasIdentitySource() && (m.GetSecondFactor() || m.GetScim() != nil)
	case *state.Client: // the next request creates it with the defaults
		edited := state.DocumentHost(m.GetId()) != "" && m.GetUnusedUntil() == 0
		return m.GetDisabled() || edited || oauth.IsOwnClient(m.GetId())
	}
	return isDisabled(record)
}

// spellOutScopes returns two versions of a record as a report compares them. A subscription for all scopes stores none, so it would
// seem to lose those of a narrower version.
func (r *restore) spellOutScopes(running, restored proto.Message) (from, to proto.Message) {
	before, _ := running.(*state.Subscription)
	after, _ := restored.(*state.Subscription)
	if before.GetGranted() == nil || after.GetGranted() == nil || before.GetGranted().GetLimited() == after.GetGranted().GetLimited() {
		return running, restored
	}

	before = proto.CloneOf(before)
	after = proto.CloneOf(after)
	before.Granted.Scopes = before.GetGranted().ScopesAt(must(r.running.API(before.GetTenant(), before.GetApi())))
	after.Granted.Scopes = after.GetGranted().ScopesAt(r.API(after.GetTenant(), after.GetApi()))
	if !slices.Equal(before.GetGranted().GetScopes(), after.GetGranted().GetScopes()) { // or else it is the only difference
		before.Granted.Limited = after.GetGranted().GetLimited()
	}
	return before, after
}

// describe returns the names by which a report refers to a record. isNews is false for a used join token, and for the parts
// of a user or a tenant that comes or goes as a whole.
func (r *restore) describe(kind string, record proto.Message) (change RestoreChange, isNews bool) {
	tenant := firstText(record, "tenant")
	change = RestoreChange{
		Tenant: tenant, Kind: kind,
		ID:   firstText(record, "id", "name", "issuer", "entity_id", "client_id"),
		Name: firstText(record, "username", "name", "client_name", "consumer_key", "display_name"),
	}

	switch m := record.(type) {
	case *state.Tenant:
		change.Tenant = m.GetId()
	case *state.JoinToken:
		return change, m.GetUsedBy() == ""
	case *state.SigningKey:
		return change, r.HasTenant(tenant)
	case *state.Subscription:
		owner, id := subscription.ApplicationIn(m.GetHolder())
		owner = cmp.Or(owner, tenant)
		_, client := subscription.ClientIn(m.GetHolder())
		app := cmp.Or(r.Application(owner, id), must(r.running.Application(owner, id)))
		change.ID = cmp.Or(id, client)
		change.Name = cmp.Or(app.GetName(), id, client) + " at " + m.GetApi()
		if m.IsBlock() {
			change.Kind = "block"
		}
	case *state.Client:
		if m.GetAgent() != nil {
			change.Kind = "agent"
		}
	case *state.APIKey:
		app := cmp.Or(r.Application(tenant, m.GetApplication()), must(r.running.Application(tenant, m.GetApplication())))
		change.Name = cmp.Or(m.GetName(), "key") + " of " + cmp.Or(app.GetName(), m.GetApplication())
	case *state.Credential, *state.Consent:
		id := firstText(m, "user")
		user := r.User(tenant, id)
		change.Name = firstText(m, "kind", "client_id") + " of " + user.GetUsername()
		return change, user != nil && must(r.running.User(tenant, id)) != nil
	}
	return change, true
}

// warnOfLosses says what the list cannot show.
func (r *restore) warnOfLosses() {
	if !r.isOwnPast {
		r.warn("this cluster cannot know what was withdrawn after the backup: deleted or disabled users, clients and issuers, " +
			"replaced passwords, secrets and API keys, and removed roles work again, and later audit rows are missing; " +
			"repeat those changes before you let clients in")
	}
	for _, t := range r.running.Tenants() {
		id := t.GetId()
		// A new cluster's default tenant is there only to be replaced.
		if !r.continues(id) && (r.isKnown || id != state.GlobalTenant) {
			r.warn("the restore erases the audit log of the tenant %q, which then remains only in the safety backup; export the log first, or keep that file", id)
		}
		sources := must(r.running.ScimSources(id))
		if len(sources) > 0 && r.continues(id) && slices.Contains(r.setsBack, id) {
			r.warn("the SCIM sources of the tenant %q do not know that its users go back; let each send all its users again", id)
		}
	}
}
