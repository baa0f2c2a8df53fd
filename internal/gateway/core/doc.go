// Package core keeps a copy of the cluster's revocations and verification keys, and validates tokens locally.
// The gateway program uses all of it, and sdk/gateway offers a part to other programs. That part includes the fields
// and methods of the types that the SDK has aliases for, such as Request, Identity and Refusal.
//
// Validate checks the issuer, its key manager and whether the API allows it, the signature, exp and nbf,
// revocations, aud, scopes and the token binding. Verified claims are cached. After any update, a cached
// token is checked against the revocations again, so a revocation needs no cache eviction.
//
// Third-party key managers and API definitions arrive as events, like revocations. A Request that names an
// API is checked against its rules. Third-party JWTs are verified locally. Third-party opaque tokens are
// introspected through a node, because a gateway contacts only nodes. Explain reports which rule decided.
//
// Run loads a snapshot and then long-polls for deltas. A short poll every 700 ms confirms that the node is
// alive and the copy is fresh. If a node is behind, silent or inconsistent, the gateway uses another node.
// The head never goes back. Gossip only triggers a poll. The gateway refreshes its node list every 30 seconds
// and after each switch. Discovered nodes use the URL scheme of the configured nodes.
//
// After a cluster restore, the gateway keeps old revocations until they expire. The restore itself revokes all
// earlier tokens of each tenant.
//
// Key changes are applied before the head advances past them. All tokens of a removed or revoked signing key
// are rejected, including cached tokens.
//
// A token with a cnf claim requires a DPoP proof for the Request's Method and URL (RFC 9449), or the client
// certificate (RFC 8705). A proof needs no nonce. It is valid for one minute and one use per process.
//
// Validate refuses a token that is meant for somebody else; see Config.Audience. A request for a public
// operation of an API, or a CORS preflight, needs no token and gets an anonymous Identity.
//
// At shutdown, Deregister tells the cluster that revocation receipts need not wait for this process.
//
// Staleness is measured from when the last successful poll was sent, and includes time spent suspended.
// Config.FailMode applies before the first sync and after Config.MaxStaleness. An internal error rejects the
// token.
//
// Integer timestamps are Unix seconds, and sizes are bytes. Validate returns errors of type *Refusal. Errors
// and logs never contain tokens or credentials.
//
// A Gateway is safe for concurrent use. The package does not link Pebble, raft or fasthttp, and only
// its subpackage gossip links memberlist.
//
// Sources: RFC 6750, 7519, 7662, 8725, 9068, 9449.
package core
