package tenants

import (
	"cmp"
	"strings"

	"github.com/keyraft/keyraft/fsm/state"
)

// ProductName is the name under which the default tenant appears until somebody gives it another.
const ProductName = "Keyraft"

// defaultAccent is the colour of a brand that has chosen none.
const defaultAccent = "#087f5b"

// BrandName returns the name that a tenant's users see on pages and in mails. t may be nil.
func BrandName(t *state.Tenant) string {
	name := cmp.Or(t.GetBranding().GetName(), t.GetDisplayName(), t.GetId())
	if name == "" || strings.EqualFold(name, "default") { // nobody chose this name, and it means nothing to a user
		return ProductName
	}
	return name
}

// AccentOf returns the tenant's colour as #rrggbb. t may be nil.
func AccentOf(t *state.Tenant) string { return cmp.Or(t.GetBranding().GetAccent(), defaultAccent) }
