package cli

import (
	"github.com/spf13/cobra"

	"github.com/keyraft/keyraft/sdk/admin"
)

func newClusterKeyListCommand(dial dialer) *cobra.Command {
	return &cobra.Command{
		Use:     "list",
		Short:   "List the keys that all nodes share, by version",
		Example: "  keyraft operator cluster-key list",
		Args:    requireArgs(),
		RunE: runList(dial, admin.ListClusterKeys(nil), []column{
			{"NAME", "name", nil}, {"VERSION", "version", nil}, {"STATE", "state", nil}, {"CREATED", "created_at", formatUnixTime},
		}, "no keys"),
	}
}

func newClusterKeyRotateCommand(io console, dial dialer) *cobra.Command {
	return rotation{
		operation: func(args []string, emergency bool, _ *admin.RotateKeyParams) admin.Operation {
			return admin.RotateClusterKey(args[0], admin.RotateClusterKeyJSONBody{Emergency: emergency})
		},
		emergency: "the key has leaked: reject values created with it", done: "the key has a new version",
		warning: "All users who are signed in or signing in will have to sign in again.",
	}.buildCommand(io, dial, &cobra.Command{
		Use:   "rotate hash|tag|code|nonce|ca",
		Short: "Rotate a key that all nodes share",
		Long: `Rotate a key that all nodes share. New values use the new key version. Values created with
earlier versions stay valid until they expire.

  hash   stored hashes of secrets and tokens
  tag    the tag in opaque tokens and refresh tokens
  code   codes, cookies, pushed requests and stored sealed secrets
  nonce  DPoP nonces
  ca     the certificates with which nodes authenticate each other

A rotation of ca ends all join tokens, needs every member and goes on in the background. It has
ended when 'cluster-key list' shows the old version as retired. Nodes then refuse the old CA.

Use --emergency if code or nonce has leaked. Existing codes, cookies, pushed requests and logins in
progress (or nonces) are rejected immediately. Users sign in again; refresh tokens stay
valid.`,
		Example: "  keyraft operator cluster-key rotate hash\n  keyraft operator cluster-key rotate code --emergency",
		Args:    requireArgs("hash|tag|code|nonce|ca"),
	})
}
