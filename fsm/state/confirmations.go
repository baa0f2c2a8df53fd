package state

import (
	"slices"

	"google.golang.org/protobuf/proto"
)

// IsOffline reports whether the API admits nobody, because it is disabled or has never been confirmed.
func (a *API) IsOffline() bool { return a.GetDisabled() || a.GetUnconfirmed() }

// AudiencesInForce returns the API's normalized audiences, or none while it has never been confirmed. So a new version does not keep
// the callers of the old one from their tokens before that.
func (a *API) AudiencesInForce() []string {
	if a.GetUnconfirmed() {
		return nil
	}
	return a.GetNormalAudience()
}

// AwaitsConfirmation reports whether an administrator has yet to confirm the API, or a change of it.
func (a *API) AwaitsConfirmation() bool { return a.GetUnconfirmed() || a.GetWaiting() != nil }

// AsWritten returns the API as it will be once its waiting change is confirmed. Do not modify the result, which is a
// itself if nothing waits.
func (a *API) AsWritten() *API {
	w := a.GetWaiting()
	if w == nil {
		return a
	}
	out := proto.CloneOf(a)
	out.Waiting = nil
	out.Backend, out.SandboxBackend = w.GetBackend(), w.GetSandboxBackend()
	out.Audience, out.NormalAudience = w.GetAudience(), w.GetNormalAudience()
	out.Scopes, out.Operations = w.GetScopes(), w.GetOperations()
	out.Context, out.Version = w.GetContext(), w.GetVersion()
	return out
}

// HoldBack prepares a, which replaces the confirmed API old. An API developer's change of the context, backends, audiences or
// scopes moves to Waiting, and those of old stay in force. An administrator's change of them is in force at once, unless a developer's
// change of the same waits, which she would otherwise confirm unawares.
func (a *API) HoldBack(old *API, byDeveloper bool) {
	written := &APIChange{
		Backend: a.GetBackend(), SandboxBackend: a.GetSandboxBackend(), Audience: a.GetAudience(), NormalAudience: a.GetNormalAudience(),
		Scopes: a.GetScopes(), Operations: a.GetOperations(), Context: a.GetContext(), Version: a.GetVersion(),
	}
	before := old.AsWritten()
	waits := func(isSame func(a, b *API) bool) bool {
		return !isSame(a, old) && (byDeveloper || !isSame(before, old))
	}
	if waits(sameBackends) {
		a.Waiting, a.Backend, a.SandboxBackend = written, old.GetBackend(), old.GetSandboxBackend()
	}
	if waits(sameAddresses) {
		a.Waiting, a.Audience, a.NormalAudience = written, old.GetAudience(), old.GetNormalAudience()
		a.Context, a.Version = old.GetContext(), old.GetVersion()
	}
	if waits(sameScopes) { // the operations wait too, or they would need scopes that nobody gets
		a.Waiting, a.Scopes, a.Operations = written, old.GetScopes(), old.GetOperations()
	}
}

func sameBackends(a, b *API) bool {
	return a.GetBackend() == b.GetBackend() && a.GetSandboxBackend() == b.GetSandboxBackend()
}

// sameAddresses compares the audiences and the contexts, which wait together because an MCP server's context follows its audience.
// A backend without a path gets the context as its path, so a new context could lead to another service on that server.
func sameAddresses(a, b *API) bool {
	return slices.Equal(a.GetAudience(), b.GetAudience()) && a.GetContext() == b.GetContext() && a.ExpandedContext() == b.ExpandedContext()
}

func sameScopes(a, b *API) bool { return slices.Equal(a.AllScopes(), b.AllScopes()) }

// Accepts reports whether the API takes the tokens of the key manager with this ID, which is 0 for the built-in one.
func (a *API) Accepts(manager uint64) bool {
	isManager := func(ref *KeyManagerRef) bool { return ref.GetId() == manager }
	return a.GetEveryKeyManager() || slices.ContainsFunc(a.GetKeyManagers(), isManager)
}

// IsConfirmedFor reports whether Keyraft may give the API's audiences and scopes to clients at another server. What only
// administrators have chosen needs no confirmation, except at a global key manager, where all tenants share these names.
func (a *API) IsConfirmedFor(m *KeyManager) bool {
	return slices.Contains(a.GetConfirmedFor(), m.GetId()) || !a.GetChosenByDeveloper() && !m.GetGlobal()
}

// AwaitsConfirmationFor reports whether the API takes the tokens of another server, and has an audience or a scope that is not
// confirmed for it.
func (a *API) AwaitsConfirmationFor(m *KeyManager) bool {
	if m.GetName() == ResidentKeyManager || !a.Accepts(m.GetId()) || a.IsConfirmedFor(m) {
		return false
	}
	return len(a.GetAudience())+len(a.AllScopes()) > 0
}
