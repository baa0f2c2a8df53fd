// Package api tests a complete Keyraft server over HTTP, with nodes that package apitest runs in the test process.
// Tests that kill or pause nodes belong in test/e2e.
package api
