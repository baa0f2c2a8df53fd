package identity

// HOTP exports the HOTP function so that tests can act as an authenticator.
var HOTP = hotpCode

// PersonID returns the local ID of a user from an external store.
func PersonID(p *ExternalUser) string { return externalUserID(p) }

// UserFromEntry exports the mapping of a directory's entry.
var UserFromEntry = userFromEntry
