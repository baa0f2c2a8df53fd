package accesschange

import (
	"cmp"
	"slices"
	"sync"

	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/internal/subscription"
)

// subject is a written record. An API with a holder is a subscription, a holder alone an application, and a tenant alone its settings.
type subject struct{ tenant, scope, manager, api, holder, client, plan, role, group, provider, issuer, webhook string }

// Writes remembers the records that commands have written, as far as they decide who may call an API. The zero value is ready, and
// it is safe for concurrent use.
type Writes struct {
	mu       sync.Mutex
	subjects []subject
	isNoted  map[subject]bool
	told     []Confirmation
	granting map[subject]bool // the APIs whose write says that their subscribers get its new scopes
}

// Confirm adds something that needs a yes, and that the states before and after the writes do not show.
func (w *Writes) Confirm(c Confirmation) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.told = append(w.told, c)
}

func (w *Writes) listConfirmations() []Confirmation {
	w.mu.Lock()
	defer w.mu.Unlock()
	return slices.Clone(w.told)
}

// Note adds what the command writes. It ignores all other kinds of commands.
func (w *Writes) Note(c command.Command) {
	w.notePurge(c)
	switch c := c.(type) {
	case *command.Audited:
		if inner, err := c.DecodeInner(); err == nil { // otherwise the state machine refuses it too
			w.Note(inner)
		}
	case *command.PutAPI:
		w.add(subject{tenant: c.GetApi().GetTenant(), api: c.GetApi().GetName()})
		w.noteGranting(c)
		for _, scope := range c.GetNewScopes() {
			w.add(subject{tenant: c.GetApi().GetTenant(), scope: scope.GetName()})
		}
	case *command.DeleteAPI:
		w.add(subject{tenant: c.GetTenant(), api: c.GetName()})
	case *command.PutSubscription:
		s := c.GetSubscription()
		w.add(subject{tenant: s.GetTenant(), api: s.GetApi(), holder: s.GetHolder()})
	case *command.RequestSubscription:
		w.add(subject{tenant: c.GetTenant(), api: c.GetApi(), holder: subscription.OfApplication("", c.GetApplication())})
	case *command.DeleteSubscription:
		w.add(subject{tenant: c.GetTenant(), api: c.GetApi(), holder: c.GetHolder()})
	case *command.PutScope:
		w.add(subject{tenant: c.GetScope().GetTenant(), scope: c.GetScope().GetName()})
	case *command.DeleteScope:
		w.add(subject{tenant: c.GetTenant(), scope: c.GetName()})
	case *command.PutKeyManager:
		w.add(subject{tenant: c.GetKeyManager().GetTenant(), manager: c.GetKeyManager().GetName()})
	case *command.DeleteKeyManager:
		w.add(subject{tenant: c.GetTenant(), manager: c.GetName()})
	case *command.PutPlan:
		w.add(subject{tenant: c.GetPlan().GetTenant(), plan: c.GetPlan().GetName()})
	case *command.PutIdentityProvider:
		w.add(subject{tenant: c.GetProvider().GetTenant(), provider: c.GetProvider().GetName()})
	case *command.PutTrustedIssuer:
		w.add(subject{tenant: c.GetIssuer().GetTenant(), issuer: c.GetIssuer().RecordName()})
	case *command.PutWebhook:
		w.add(subject{tenant: c.GetWebhook().GetTenant(), webhook: c.GetWebhook().GetName()})
	case *command.Purge:
		if c.GetRecordKind() == state.BinAPI {
			w.add(subject{tenant: c.GetTenant(), api: c.GetId()})
		}
	case *command.Undelete:
		if c.GetRecordKind() == state.BinAPI { // it comes back disabled, but restricts its audiences again
			w.add(subject{tenant: c.GetTenant(), api: c.GetId()})
		}
	default:
		w.noteCallers(c)
	}
}

func (w *Writes) noteGranting(c *command.PutAPI) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.granting == nil {
		w.granting = map[subject]bool{}
	}
	if len(c.GetGrantedScopes()) > 0 || c.GetConfirm() { // a confirmation carries out the answer of its draft
		w.granting[subject{tenant: c.GetApi().GetTenant(), api: c.GetApi().GetName()}] = true
	}
}

func (w *Writes) grantsNewScopes(tenant, api string) bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.granting[subject{tenant: tenant, api: api}]
}

// notePurge is Note for the commands that erase a record which the bin would keep, or has kept.
func (w *Writes) notePurge(c command.Command) {
	confirm := func(purges bool, tenant, kind, id string) {
		if purges {
			w.Confirm(Confirmation{Reason: purged, Tenant: tenant, Kind: kind, Name: id})
		}
	}
	switch c := c.(type) {
	case *command.Purge:
		confirm(true, c.GetTenant(), c.GetRecordKind(), c.GetId())
	case *command.DeleteAPI:
		confirm(c.GetPurge(), c.GetTenant(), state.BinAPI, c.GetName())
	case *command.DeleteApplication:
		confirm(c.GetPurge(), c.GetTenant(), state.BinApplication, c.GetId())
	case *command.DeleteClient:
		confirm(c.GetPurge(), c.GetTenant(), state.BinClient, c.GetId())
	case *command.DeleteUser:
		confirm(c.GetPurge(), c.GetTenant(), state.BinUser, c.GetId())
	case *command.DeleteKeyManager:
		confirm(c.GetPurge(), c.GetTenant(), state.BinKeyManager, c.GetName())
	case *command.DeleteIdentityProvider:
		confirm(c.GetPurge(), c.GetTenant(), state.BinIdentityProvider, c.GetName())
	}
}

// noteCallers is Note for the commands that change callers, or what their owners may have.
func (w *Writes) noteCallers(c command.Command) {
	addApplication := func(tenant, id string) { w.add(subject{tenant: tenant, holder: subscription.OfApplication("", id)}) }
	switch c := c.(type) {
	case *command.PutClient:
		w.add(subject{tenant: c.GetClient().GetTenant(), client: c.GetClient().GetId()})
	case *command.DeleteClient:
		w.add(subject{tenant: c.GetTenant(), client: c.GetId()})
	case *command.PutApplication:
		addApplication(c.GetApplication().GetTenant(), c.GetApplication().GetId())
	case *command.DeleteApplication:
		addApplication(c.GetTenant(), c.GetId())
	case *command.PutApplicationKey:
		addApplication(c.GetKey().GetTenant(), c.GetKey().GetApplication())
	case *command.DeleteApplicationKey:
		addApplication(c.GetTenant(), c.GetApplication())
	case *command.DeleteRole:
		w.add(subject{tenant: c.GetTenant(), role: c.GetName()})
	case *command.PutGroup:
		w.add(subject{tenant: c.GetGroup().GetTenant(), group: c.GetGroup().GetName()})
	case *command.DeleteGroup:
		w.add(subject{tenant: c.GetTenant(), group: c.GetName()})
	case *command.PutTenant:
		w.add(subject{tenant: c.GetTenant().GetId()})
	}
}

func (w *Writes) add(s subject) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.isNoted == nil {
		w.isNoted = map[subject]bool{}
	}
	if !w.isNoted[s] {
		w.isNoted[s] = true
		w.subjects = append(w.subjects, s)
	}
}

// byTenant returns the subjects that concern each tenant. A global key manager concerns all.
func (w *Writes) byTenant(before, after *state.View) map[string][]subject {
	w.mu.Lock()
	defer w.mu.Unlock()
	all := map[string][]subject{}
	for _, s := range w.subjects {
		old := before.KeyManager(s.tenant, s.manager)
		next := after.KeyManager(s.tenant, s.manager)
		if !cmp.Or(old, next).GetGlobal() {
			all[s.tenant] = append(all[s.tenant], s)
			continue
		}
		for _, tenant := range after.Tenants() {
			all[tenant.GetId()] = append(all[tenant.GetId()], s)
		}
	}
	return all
}
