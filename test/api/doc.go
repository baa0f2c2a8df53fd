// Package api tests a complete Keyraft server over HTTP, with nodes that package apitest runs in the test process.
// Tests that kill or pause nodes belong in test/e2e.
//
// It is one package, because every test program takes time to link. A file's name begins with its area,
// and "make test AREA=saml" runs the tests of one area:
//
//   - admin: the admin API's contract, the portal, the bin, the audit log and webhooks
//   - agents: agents, MCP servers and ID-JAG
//   - apis: APIs with their audiences and backends, the catalogue, and subscriptions
//   - applications: applications, their members, their keys and API keys
//   - conformance: tests that follow the OpenID Foundation's certification suite
//   - federation: logins at other providers, linked accounts and Shared Signals
//   - gateway: the gateway, its feed, its reverse proxy and plans
//   - keymanagers: other authorization servers, their check and their tokens
//   - login: the login and account pages, mail, LDAP, Kerberos and NTLM
//   - oauth: clients, grants, claims and the OAuth endpoints
//   - openapi: every operation, compared with docs/openapi.yaml
//   - operations: backups, restores, signing keys and a node's first start
//   - permissions: who may call what, and the isolation of tenants
//   - revocation: what ends a token, and receipts
//   - saml: Keyraft as a SAML identity provider, and the SAML grant
//   - scim: users and groups from SCIM sources
//   - wso2: WSO2's paths, scripts and gateways
//
// Files that begin with "helpers" hold what several areas share.
package api
