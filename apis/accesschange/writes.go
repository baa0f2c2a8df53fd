package accesschange

import (
	"cmp"
	"sync"

	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/internal/subscription"
)

// subject is a written record. An API with a holder is a subscription, a holder alone an application, and a tenant alone its settings.
type subject struct{ tenant, scope, manager, api, holder, client, plan, role, group string }

// Writes remembers the records that commands have written, as far as they decide who may call an API. The zero value is ready, and
// it is safe for concurrent use.
type Writes struct {
	mu       sync.Mutex
	subjects map[subject]bool
}

// Note adds what the command writes. It ignores all other kinds of commands.
func (w *Writes) Note(c command.Command) {
	switch c := c.(type) {
	case *command.Audited:
		if inner, err := c.DecodeInner(); err == nil { // otherwise the state machine refuses it too
			w.Note(inner)
		}
	case *command.PutAPI:
		w.add(subject{tenant: c.GetApi().GetTenant(), api: c.GetApi().GetName()})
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
	case *command.Undelete:
		if c.GetRecordKind() == state.BinAPI { // it comes back disabled, but restricts its audiences again
			w.add(subject{tenant: c.GetTenant(), api: c.GetId()})
		}
	default:
		w.noteCallers(c)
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
	if w.subjects == nil {
		w.subjects = map[subject]bool{}
	}
	w.subjects[s] = true
}

// byTenant returns the subjects that concern each tenant. A global key manager concerns all.
func (w *Writes) byTenant(before, after *state.View) map[string][]subject {
	w.mu.Lock()
	defer w.mu.Unlock()
	all := map[string][]subject{}
	for s := range w.subjects {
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
