package cli

import (
	"github.com/spf13/cobra"

	"github.com/keyraft/keyraft/sdk/admin"
)

func newSetIssuerCommand(dial dialer) *cobra.Command {
	return &cobra.Command{
		Use:   "set-issuer URL",
		Short: "Change the issuer of the whole cluster",
		Long: `Change the issuer of the whole cluster. New tokens name it at once, so change it in your
applications and services too. Keyraft and its gateways go on accepting earlier tokens.
Then set the same issuer in each node's configuration, or the node warns.`,
		Example: "  keyraft operator set-issuer https://login.example.com",
		Args:    requireArgs("URL"),
		RunE: dial.forCluster().withAPI(func(cmd *cobra.Command, api *api, args []string) error {
			call := admin.SetIssuer(admin.ClusterIssuer{Issuer: args[0]})
			return api.run(cmd.Context(), call, asResult("the issuer was changed; set it in each node's configuration too"))
		}),
	}
}
