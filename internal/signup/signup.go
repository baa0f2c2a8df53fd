// Package signup names the values of a tenant's setting sign_up, for the server and its tools.
package signup

import "slices"

// The values besides off.
const (
	Open     = "open"
	Approval = "approval" // the account gets no role, so an administrator approves it by giving it one
)

// Opens reports whether a change of the setting turns sign-up on, or drops its approval. Any other value counts as off.
func Opens(old, next string) bool {
	modes := []string{Approval, Open}
	return slices.Index(modes, next) > slices.Index(modes, old)
}
