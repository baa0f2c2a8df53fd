// Package sdk holds no code. The packages below it are Keyraft's supported Go API. All other packages of this module
// belong to the server, and may change or disappear in any release.
//
//   - [github.com/keyraft/keyraft/sdk/gateway] validates tokens against a local copy of the keys and revocations.
//     Start here to protect an API.
//   - [github.com/keyraft/keyraft/sdk/gateway/gossip] is an option of the gateway that brings news sooner.
//   - [github.com/keyraft/keyraft/sdk/plugin] serves a connector for another key manager.
//   - [github.com/keyraft/keyraft/sdk/admin] calls the admin API.
//
// # Compatibility
//
// A program that uses these packages keeps compiling, unless the changelog has an upgrade step for it. Structs may gain
// fields, so name the fields in literals. New reasons may appear: treat one that you do not know as a
// refusal. The wording of errors and logs may change, and a security fix may refuse input that was accepted before.
package sdk
