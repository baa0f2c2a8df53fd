package adminapi

import (
	"slices"
	"strings"

	"github.com/keyraft/keyraft/apis/apiimport"
	"github.com/keyraft/keyraft/fsm/state"
)

func (b *apiBody) expandedContext() string {
	return (&state.API{Context: b.Context, Version: b.Version}).ExpandedContext()
}

// moveAddress returns an address with the context after in place of before, or "" if it does not end in that.
func moveAddress(address, before, after string) string {
	if base, hasContext := strings.CutSuffix(strings.TrimSuffix(address, "/"), before); hasContext && address != "" {
		return base + after
	}
	return ""
}

// findFollowingAddress returns the address that belongs to a changed context, if b still has the one of old. Otherwise it returns "".
// old may be nil.
func (b *apiBody) findFollowingAddress(old *state.API) string {
	before, after := old.ExpandedContext(), b.expandedContext()
	if b.Address != old.GetAddress() || b.Context == "" || before == after {
		return ""
	}
	if len(after) > len(before) && strings.HasSuffix(strings.TrimSuffix(b.Address, "/"), after) { // the context has followed the address
		return ""
	}
	return moveAddress(b.Address, before, after)
}

// moveDocumentAddress makes an address from the document end in the API's context, if that is not the document's, at which
// gateways serve nothing. It returns the changes with that of the address from stored.
func (x *apiImport) moveDocumentAddress(b *apiBody, stored string, changes []apiimport.Change) []apiimport.Change {
	settings := x.document.Settings
	before := (&apiBody{Context: settings["context"], Version: settings["version"]}).expandedContext()
	after := b.expandedContext()
	moved := moveAddress(b.Address, before, after)
	isInPlace := strings.HasSuffix(strings.TrimSuffix(b.Address, "/"), after)
	if x.in.Address != "" || b.Address != settings["address"] || moved == "" || isInPlace && len(after) >= len(before) {
		return changes
	}

	changes = slices.DeleteFunc(changes, func(c apiimport.Change) bool { return c.Kind == "setting" && c.Name == "address" })
	b.Address = stored
	return append(changes, setChosen("address", &b.Address, &moved)...)
}
