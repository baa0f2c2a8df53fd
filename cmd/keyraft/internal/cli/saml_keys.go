package cli

import (
	"github.com/spf13/cobra"

	"github.com/keyraft/keyraft/sdk/admin"
)

func newSAMLKeyListCommand(dial dialer) *cobra.Command {
	return &cobra.Command{
		Use:     "list",
		Short:   "List a tenant's SAML signing keys",
		Example: "  keyraft operator saml-key list\n  keyraft operator saml-key list --output json",
		Args:    requireArgs(),
		RunE: runList(dial, admin.ListSAMLKeys(nil), []column{
			{"STATE", "state", nil}, {"CREATED", "created_at", formatUnixTime}, {"SIGNS FROM", "signs_from", formatUnixTime},
		}, "no keys; the first key is created when the SAML metadata is read"),
	}
}

func newSAMLKeyRotateCommand(io console, dial dialer) *cobra.Command {
	return rotation{
		operation: func(_ []string, emergency bool, _ *admin.RotateKeyParams) admin.Operation {
			return admin.RotateSAMLKey(admin.RotateSAMLKeyJSONBody{Emergency: emergency})
		},
		emergency: "sign with the new key immediately, and revoke all other SAML keys", done: "the next key was created; its certificate is published in the metadata",
		warning: "SAML applications and providers will reject this tenant until they have its new metadata.",
	}.buildCommand(io, dial, &cobra.Command{
		Use:   "rotate",
		Short: "Rotate a tenant's SAML signing key",
		Long: `Rotate a tenant's SAML signing key. The new certificate appears in the metadata immediately,
and the key starts signing two weeks later. Before then, send the metadata to every
application and provider that does not fetch it automatically. With --emergency the key
signs immediately, and partners reject this tenant until they have the new certificate.`,
		Example: "  keyraft operator saml-key rotate\n  keyraft operator saml-key rotate --emergency",
		Args:    requireArgs(),
	})
}
