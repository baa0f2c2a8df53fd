// Package policy decides which scopes and audiences somebody may have (ADR 25). Every grant asks it, and so do API keys,
// the keys of applications, previews and the catalogue.
//
// The state machine asks too, so changing a result requires a new feature level.
package policy

import (
	"github.com/keyraft/keyraft/fsm/state"
)

// Holder is who would get a scope or an audience. It serves one request, and is not safe for concurrent use.
type Holder struct {
	// Offer lists scopes that the client may have beside its own, because the token is only for MCP servers that use them.
	Offer []string
	// Limit, if set, reports whether a scope lies within what the request rests on, such as a parent token or an issuer.
	Limit func(scope string) bool
	// RootClient is the claim root_client of an exchanged token, or "".
	RootClient string
	// Hops lists the hops by which the token is exchanged. Their APIs admit it as by a subscription.
	Hops []*state.Hop
	// OnlyGiven leaves out the scopes that a key may merely ask for at an open API. The state machine compares without them.
	OnlyGiven bool
	// Sunsets, if set, makes an API that has ended give no audience and list no scope, like a disabled one.
	Sunsets Sunsets

	v      *state.View
	tenant *state.Tenant
	client *state.Client // nil for a key

	forUser bool
	user    *state.User // nil until she has signed in

	keyScopes  []string
	manager    uint64 // of a key; 0 is the built-in one
	isApproved bool   // an administrator has chosen its scopes

	hasKeyType bool // isSandbox is known; for a client, it is read from disk when a subscription covers only the sandbox
	isSandbox  bool

	// These are read from disk when a role is needed.
	hasOwner bool // app and owner are known
	app      *state.Application
	owner    *state.User
}

// ForUser returns the holder of a user's token, or of a workload's with the roles that its issuer has asserted. While user
// is nil, only the client's rules apply.
func ForUser(v *state.View, tenant *state.Tenant, client *state.Client, user *state.User) Holder {
	return Holder{v: v, tenant: tenant, client: client, isApproved: client.IsApproved(), forUser: true, user: user}
}

// ForClient returns the holder of a token for the client itself.
func ForClient(v *state.View, tenant *state.Tenant, client *state.Client) Holder {
	return Holder{v: v, tenant: tenant, client: client, isApproved: client.IsApproved()}
}

// SetOwner spares h the reads of its client's application and of the user who owns that. Each may be nil. The state machine
// must call it, because those reads do not see the writes of its batch.
func (h *Holder) SetOwner(app *state.Application, owner *state.User) {
	h.app = app
	h.owner = owner
	h.hasOwner = true
}

// Key describes an API key, or an application's client at any key manager, which need not exist yet.
type Key struct {
	Application *state.Application // nil: one of the administrators
	Owner       *state.User        // nil unless a user owns it
	Manager     uint64             // the ID of its key manager; 0 for the built-in one
	Scopes      []string           // those that it names
	IsApproved  bool               // an administrator has chosen them
	IsSandbox   bool
	ForUsers    bool // it never acts for itself
}

// ForKey returns the holder of a key's tokens.
func ForKey(v *state.View, tenant *state.Tenant, k Key) Holder {
	return Holder{
		v: v, tenant: tenant, keyScopes: k.Scopes, isApproved: k.IsApproved, forUser: k.ForUsers,
		manager: k.Manager, hasKeyType: true, isSandbox: k.IsSandbox, hasOwner: true, app: k.Application, owner: k.Owner,
	}
}

func (h *Holder) isShared() bool {
	return h.client.GetSharedBy() != "" || h.app != nil && h.app.GetTenant() != h.tenant.GetId()
}

// namedScopes returns those that the holder is registered for.
func (h *Holder) namedScopes() []string {
	if h.client == nil {
		return h.keyScopes
	}
	return h.client.GetScopes()
}
