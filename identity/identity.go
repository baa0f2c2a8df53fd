// Package identity manages a tenant's users, passwords, lockouts, sessions, consents and second factors.
//
// A user's ID is random, never changes, and is the public subject of tokens. User names are normalized (RFC
// 8265), so equivalent spellings mean one account. Passwords are hashed with argon2id in a bounded pool.
// Failed logins are counted across all nodes, and separately for each browser that the user has signed in
// from. An attacker therefore cannot lock the user out of their other browsers.
//
// Every rejected login has the same message and cost, whichever user it names.
//
// Units: timestamps in records are milliseconds or seconds, as documented on each field. Errors: *validation.FieldError
// names an invalid field; rejections are *oauth.Error; command.Reject and proposal errors are wrapped.
// Everything is safe for concurrent use.
//
// Sources: RFC 8265, 9106; NIST SP 800-63B; OpenID Connect Core §5.1.
package identity
