// Package gateway checks access tokens and API keys inside your program. It keeps a copy of the cluster's keys,
// revocations and APIs, so that it decides in memory and still refuses a revoked token.
//
// Create a [Gateway] with [New], keep it in sync with [Gateway.Run], and call [Gateway.Validate] for each request. That
// returns the caller's [Identity], or a [Refusal] that can send itself as the response. At shutdown, call
// [Gateway.Deregister], so that the receipts of revocations need not wait for this process.
//
// Validate checks the token's issuer, signature, times, audience and revocations. If the [Request] names an API, it also
// applies that API's key managers, scopes, subscriptions and plans. A token with a cnf claim needs its DPoP proof
// (RFC 9449) or its client certificate (RFC 8705). An opaque token is introspected through a node, which is the only
// kind of server that a gateway contacts.
//
// [Config.FailMode] says what happens when no node has answered for [Config.MaxStaleness]. [Gateway.Status] serves
// readiness checks and metrics.
//
// Integer timestamps are Unix seconds, and sizes are bytes. Errors and logs never contain tokens or credentials.
//
// Some types are aliases, which spares each request a copy. Their fields and methods are as stable as the other names here.
//
// The package links neither Pebble, Raft nor gRPC, and only its subpackage gossip links memberlist.
package gateway
