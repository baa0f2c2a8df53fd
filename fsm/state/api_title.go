package state

import "strings"

// VersionedTitle returns what subscribers know an API by, or "" if it has no title. Its versions often share one.
func (a *API) VersionedTitle() string {
	if a.GetTitle() == "" {
		return ""
	}
	return strings.TrimSpace(a.GetTitle() + " " + a.GetVersion())
}
