package cli

import (
	"net/url"

	"github.com/spf13/cobra"

	"github.com/keyraft/keyraft/sdk/admin"
)

// addAPIDisableFlags gives "keyraft api disable" the flags --revoke and --wait.
func addAPIDisableFlags(root *cobra.Command, dial dialer) {
	parent := findChild(root, "api")
	if parent == nil {
		return
	}
	cmd := findChild(parent, "disable")
	cmd.Long = `Disable an API, and keep its settings. Gateways refuse it, and no new token has its audience.
A service that checks tokens itself takes those that were issued until they expire, unless
you add --revoke.`

	var revokes bool
	var wait waitFlags
	cmd.Flags().BoolVar(&revokes, "revoke", false, "also revoke the tokens for its audience, which may serve other APIs too (revoke)")
	wait.add(cmd)

	disable := cmd.RunE
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		timeout, err := parseWaitFlags(wait.target, wait.timeout)
		if err != nil {
			return err
		}

		patch := admin.PatchAPI(args[0], nil, nil).Request
		patch.Body = map[string]any{"enabled": false}
		note := "the API is disabled, and no token was revoked, so this receipt covers only gateways; --revoke ends its tokens too\n"
		if revokes {
			patch.Query, note = url.Values{"revoke": {"true"}}, "the API is disabled, and its tokens are revoked\n"
		}
		switch {
		case timeout == "" && revokes:
			return dial.run(cmd, patch, asObject)
		case timeout == "":
			return disable(cmd, args)
		}

		api, err := dial(cmd)
		if err != nil {
			return err
		}
		if _, err := api.send(cmd.Context(), patch); err != nil {
			return err
		}
		return api.run(cmd.Context(), admin.GetReceipt(&admin.GetReceiptParams{Timeout: timeout}), asReceipt(true, note))
	}
}
