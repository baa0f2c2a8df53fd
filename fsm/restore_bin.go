package fsm

import (
	"slices"

	"google.golang.org/protobuf/proto"

	"github.com/keyraft/keyraft/fsm/state"
)

// emptyNewerBin purges what was deleted after the backup and has not come back with it. Otherwise a developer could undelete an
// application with subscriptions that the restore has undone. Only administrators undelete the kinds that never expire.
func (r *restore) emptyNewerBin() {
	eachChanged(r, func(tenant string, _, running *state.BinEntry) {
		if running.GetExpiresAt() == 0 || !r.continues(tenant) || !r.hasInBin(running) || hasInBin(r.backup, running) {
			return
		}
		r.RemoveFromBin(running)
		r.listEntry(running, outcomeRemoved)
	})
}

func (r *restore) hasInBin(e *state.BinEntry) bool {
	return r.BinEntryOf(e.GetTenant(), e.GetKind(), e.GetId(), e.GetGeneration()).GetGeneration() == e.GetGeneration()
}

func hasInBin(v *state.View, e *state.BinEntry) bool {
	return must(v.BinEntryOf(e.GetTenant(), e.GetKind(), e.GetId(), e.GetGeneration())).GetGeneration() == e.GetGeneration()
}

func (r *restore) listEntry(e *state.BinEntry, outcome string) {
	r.list(RestoreChange{Tenant: e.GetTenant(), Kind: "deleted " + e.GetKind(), ID: e.GetId(), Name: e.GetName(), Outcome: outcome})
}

// refillBin puts back what has left the bin since the backup, unless it has expired, or stays in use or in a newer entry.
func (r *restore) refillBin() {
	var inUse []*state.BinEntry
	eachChanged(r, func(tenant string, e, _ *state.BinEntry) {
		if e == nil || !r.continues(tenant) || r.hasInBin(e) || e.GetExpiresAt() != 0 && r.hasExpired(e.GetExpiresAt()) {
			return
		}
		key := e.KeyInUse()
		table := tableOf(e.Record())
		isSame := func(row []byte) bool { return isSameRecord(e.Record(), r.decode(table, row)) }
		if isSame(r.Row(key)) && !isSame(must(r.backup.Row(key))) {
			inUse = append(inUse, e)
			return
		}

		isNewerEntry := func(other *state.BinEntry) bool {
			return !hasInBin(r.backup, other) && (isSameRecord(e.Record(), other.Record()) || !r.keepsEveryDeletion())
		}
		if slices.ContainsFunc(r.BinEntries(tenant, e.GetKind(), e.GetId()), isNewerEntry) {
			return
		}

		newest, newerParts := r.findNewest(e)
		parts := slices.DeleteFunc(must(r.backup.BinParts(e)), func(p *state.BinPart) bool { return r.hasEnded(p.GetApiKey(), newerParts) })
		if !r.plan.Exact {
			parts = r.keepClosedList(e, newest, parts, newerParts)
		}
		r.addToBin(e, parts)
		r.listEntry(e, outcomeReturned)
	})

	for _, e := range inUse { // last, because a subscription may have to pass to an entry that has just returned
		r.returnParts(e)
	}
}

// returnParts gives a record that stays in use what the backup's bin held of it, since the backup has that nowhere else.
func (r *restore) returnParts(e *state.BinEntry) {
	u := undeletion{r.step, e, must(r.backup.BinParts(e))}
	u.returnSubscriptions()

	clients := []*state.Client{e.GetClient()}
	for _, p := range u.parts {
		clients = append(clients, p.GetClient())
		if account := p.GetProviderAccount(); account != nil {
			r.ReplaceProviderAccount(nil, account)
		}
	}
	for _, c := range clients {
		if c != nil && isSameRecord(c, r.Client(c.GetTenant(), c.GetId())) {
			u.returnToIssuers(c)
		}
	}
}

// staysWithItsApplication reports whether the backup's bin held a client as part of an application that stays in use.
func (r *restore) staysWithItsApplication(c *state.Client) bool {
	if c.GetApplication() == "" {
		return false
	}
	app := r.Application(c.GetTenant(), c.GetApplication())
	if app == nil {
		return false
	}
	_, parts := r.findInBinOf(r.backup, c.GetTenant(), app)
	return slices.ContainsFunc(parts, func(p *state.BinPart) bool { return isSameRecord(c, p.GetClient()) })
}

// findNewest returns the running cluster's version of a record that the backup has in its bin, or a nil pointer of its type. It also
// returns its parts in the bin or, for a user in use, her credentials.
func (r *restore) findNewest(e *state.BinEntry) (newest proto.Message, parts []*state.BinPart) {
	table := tableOf(e.Record())
	if inUse := r.decode(table, must(r.running.Row(e.KeyInUse()))); isSameRecord(e.Record(), inUse) {
		if e.GetKind() == state.BinUser {
			for _, c := range must(r.running.CredentialsOf(e.GetTenant(), e.GetId())) {
				parts = append(parts, &state.BinPart{Credential: c})
			}
		}
		return inUse, parts
	}

	if again, parts := r.findInBinOf(r.running, e.GetTenant(), e.Record()); again != nil {
		return again.Record(), parts
	}
	return r.decode(table, nil), nil
}

// hasEnded reports whether an API key of the backup's bin was revoked since. k may be nil.
func (r *restore) hasEnded(k *state.APIKey, newerParts []*state.BinPart) bool {
	if k == nil || slices.ContainsFunc(newerParts, func(p *state.BinPart) bool { return p.GetApiKey().GetId() == k.GetId() }) {
		return false
	}
	if inUse := must(r.running.APIKey(k.GetTenant(), k.GetId())); inUse != nil {
		running := step{Batch: state.NewBatch(r.running)}
		defer running.Close()
		return running.isRevokedKey(inUse)
	}
	return !r.mayReturn(k)
}

// keepClosedList gives an entry what never goes back, and returns its parts. newest may be nil.
func (r *restore) keepClosedList(e *state.BinEntry, newest proto.Message, parts, newerParts []*state.BinPart) []*state.BinPart {
	r.keepSecrets(e.Record(), newest)
	if isDisabled(newest) && !isDisabled(e.Record()) {
		r.disable(e.Record(), newest, false)
	}
	if u, _ := newest.(*state.User); u != nil {
		dropLostRights(e.GetUser(), u)
		parts = slices.DeleteFunc(parts, func(p *state.BinPart) bool { return p.GetCredential() != nil })
	}

	for _, p := range parts {
		if c := p.GetClient(); c != nil {
			r.keepClientSecrets(c, r.findNewestClient(c, newerParts))
		}
	}
	for _, p := range newerParts {
		if p.GetCredential() != nil || p.GetSubscription().IsBlock() {
			parts = append(parts, p)
		}
	}
	return parts
}

// findNewestClient returns the running cluster's version of an application's client, or nil.
func (r *restore) findNewestClient(c *state.Client, newerParts []*state.BinPart) *state.Client {
	if inUse := r.running.Client(c.GetTenant(), c.GetId()); isSameRecord(c, inUse) {
		return inUse
	}
	for _, p := range newerParts {
		if isSameRecord(c, p.GetClient()) {
			return p.GetClient()
		}
	}
	return nil
}
