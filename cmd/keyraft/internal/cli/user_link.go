package cli

import (
	"github.com/spf13/cobra"

	"github.com/keyraft/keyraft/sdk/admin"
)

func newUserLinkCommand(dial dialer) *cobra.Command {
	return &cobra.Command{
		Use:   "link USER PROVIDER SUBJECT",
		Short: "Let a user sign in with a subject of an identity provider, or confirm her link",
		Long: `Let a user sign in with a subject of an identity provider, in place of the one that she had there.
This also repairs an account that was cut off from its provider. If the subject has got an
account of its own meanwhile, delete that first.

For a link that the user has already, the command confirms that it is hers. Only then can the
provider's rules make her an administrator.`,
		Example: "  keyraft user link corp/erin corp 6f1c0a52-8d3e-4b7a-9c41-2e5d7f80b913",
		Args:    requireArgs("USER", "PROVIDER", "SUBJECT"),
		RunE: dial.withAPI(func(cmd *cobra.Command, api *api, args []string) error {
			call := admin.LinkUser(args[0], admin.UserLink{Provider: args[1], Subject: args[2]})
			return api.run(cmd.Context(), call, asResult(typedArg(cmd, 0)+" is linked to "+args[1]))
		}),
	}
}
