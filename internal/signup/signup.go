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

// The default and the largest number of sign-ups from one network address in an hour. A whole office may share that address.
const (
	DefaultLimit = 50
	MaxLimit     = 1000
)
