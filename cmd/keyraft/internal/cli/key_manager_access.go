package cli

import (
	"context"
	"encoding/json"
	"fmt"
	"strings"

	"github.com/spf13/cobra"

	"github.com/keyraft/keyraft/cmd/keyraft/internal/usage"
	"github.com/keyraft/keyraft/sdk/admin"
)

// newKeyManagerPermitCommand builds "keyraft key-manager permit", which sets the roles that may obtain OAuth
// client credentials from a key manager.
func newKeyManagerPermitCommand(c console, dial dialer) *cobra.Command {
	var prompt confirmation
	var allow, deny []string
	var public, preview bool
	cmd := &cobra.Command{
		Use: "permit NAME", Short: "Set which roles may get keys at a key manager",
		Long: `Set which roles may get keys at a key manager: only the roles in --allow, all except the
roles in --deny, or everyone with --public. The command first shows who would lose access.
Existing keys stay valid.`,
		Example: "  keyraft key-manager permit partner --allow developer,lead --dry-run\n  keyraft key-manager permit partner --deny contractor --yes\n  keyraft key-manager permit partner --public",
		Args:    requireArgs("NAME"),
		RunE: func(cmd *cobra.Command, args []string) error {
			permissions := admin.Permissions{Kind: "public"}
			switch f := cmd.Flags(); {
			case f.Changed("allow") && !f.Changed("deny") && !public:
				permissions = admin.Permissions{Kind: "allow", Roles: allow}
			case f.Changed("deny") && !f.Changed("allow") && !public:
				permissions = admin.Permissions{Kind: "deny", Roles: deny}
			case !public || f.Changed("allow") || f.Changed("deny"):
				return usage.Errorf("give one of --allow, --deny and --public")
			}

			api, err := dial(cmd)
			if err != nil {
				return err
			}
			// The confirmation below also covers a lockout.
			params := &admin.PatchKeyManagerParams{ConfirmLockout: true}
			call := admin.PatchKeyManager(args[0], params, admin.RegistryPatch{"permissions": permissions})
			answer, err := api.previewPermissions(cmd.Context(), args[0], requestOf(call))
			if err != nil {
				return err
			}
			if preview {
				_, refusal := api.tryRequest(cmd.Context(), requestOf(call))
				if err := api.out.printObject(answer); err != nil {
					return err
				}
				return refusal
			}

			var effect admin.PermissionPreview
			if err := json.Unmarshal(answer, &effect); err != nil {
				return err
			}
			if err := prompt.confirm(c, describeLostAccess(effect)); err != nil {
				return err
			}
			return api.run(cmd.Context(), call, asSummary("changed "+args[0]+". "+describeLostAccess(effect)))
		},
	}

	cmd.Flags().StringSliceVar(&allow, "allow", nil, "allow only these roles (permissions)")
	cmd.Flags().StringSliceVar(&deny, "deny", nil, "allow all except these roles (permissions)")
	cmd.Flags().BoolVar(&public, "public", false, "allow everyone")
	cmd.Flags().BoolVar(&preview, "dry-run", false, "only show who would lose access")
	prompt.add(cmd)
	return cmd
}

// previewPermissions asks who would lose access by a patch of the key manager.
func (a *api) previewPermissions(ctx context.Context, name string, patch request) (json.RawMessage, error) {
	merged, err := a.mergeWithStored(ctx, patch)
	if err != nil {
		return nil, err
	}
	var body struct{ Permissions admin.Permissions }
	if err := convertJSON(merged.body, &body); err != nil {
		return nil, err
	}
	return a.callPatiently(ctx, requestOf(admin.PreviewPermissions(name, body.Permissions)))
}

// newNotifyCredentialCommand builds "keyraft key-manager notify-credential", which creates the credential
// that an external authorization server uses to report revoked tokens.
func newNotifyCredentialCommand(dial dialer) *cobra.Command {
	return &cobra.Command{
		Use: "notify-credential NAME", Short: "Create the credential that a key manager uses to report revocations",
		Long: `Create the credential that a key manager uses to report revoked tokens to
/internal/data/v1/notify. It is shown only once and replaces the previous credential. It can
only revoke tokens of this key manager.`,
		Example: "  keyraft key-manager notify-credential partner",
		Args:    requireArgs("NAME"),
		RunE: dial.withAPI(func(cmd *cobra.Command, api *api, args []string) error {
			return api.run(cmd.Context(), admin.CreateNotifyCredential(args[0]), asObject)
		}),
	}
}

func describeLostAccess(effect admin.PermissionPreview) string {
	if effect.Count == 0 {
		return "Nobody loses access."
	}
	const limit = 10
	names := effect.LosesAccess[:min(len(effect.LosesAccess), limit)]
	text := fmt.Sprintf("%d lose access: %s", effect.Count, oneLine(strings.Join(names, ", ")))
	if effect.Count > limit {
		text += " …"
	}
	if effect.AdminLockedOut {
		text += ". An administrator is among them"
	}
	return text + "."
}
