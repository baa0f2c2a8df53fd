package cli

import (
	"encoding/json"
	"fmt"
	"net/http"
	"strings"

	"github.com/spf13/cobra"

	"github.com/keyraft/keyraft/cmd/keyraft/internal/usage"
)

// newKeyManagerPermitCommand builds "keyraft key-manager permit", which sets the roles that may obtain OAuth
// client credentials from a key manager.
func newKeyManagerPermitCommand(c console, dial dialer) *cobra.Command {
	var ask confirmation
	var allow, deny []string
	var public, preview bool
	cmd := &cobra.Command{
		Use: "permit NAME", Short: "Set which roles may get keys at a key manager",
		Long: `Set which roles may get keys at a key manager: only the roles in --allow, all except the
roles in --deny, or everyone with --public. The command first shows who would lose access.
Existing keys stay valid.`,
		Example: "  keyraft key-manager permit partner --allow developer,lead --preview\n  keyraft key-manager permit partner --deny contractor --yes\n  keyraft key-manager permit partner --public",
		Args:    requireArgs("NAME"),
		RunE: func(cmd *cobra.Command, args []string) error {
			permissions := map[string]any{"kind": "public"}
			switch f := cmd.Flags(); {
			case f.Changed("allow") && !f.Changed("deny") && !public:
				permissions = map[string]any{"kind": "allow", "roles": allow}
			case f.Changed("deny") && !f.Changed("allow") && !public:
				permissions = map[string]any{"kind": "deny", "roles": deny}
			case !public || f.Changed("allow") || f.Changed("deny"):
				return usage.Errorf("give one of --allow, --deny and --public")
			}
			api, err := dial(cmd)
			if err != nil {
				return err
			}
			at := keyManagers().itemPath(args[0])
			answer, err := api.post(cmd.Context(), at+"/permissions/preview", permissions)
			if err != nil {
				return err
			}
			if preview {
				return api.out.printObject(answer)
			}
			effect := permissionsPreview{}
			if err := json.Unmarshal(answer, &effect); err != nil {
				return err
			}
			if err := ask.promptUser(c, fixedText(effect.String())); err != nil {
				return err
			}
			// The confirmation above also covers a lockout.
			answer, err = api.call(cmd.Context(), request{method: http.MethodPatch, path: at + "?confirm_lockout=true", body: map[string]any{"permissions": permissions}})
			if err != nil {
				return err
			}
			return api.printSummary(answer, "changed "+args[0]+". "+effect.String())
		},
	}
	cmd.Flags().StringSliceVar(&allow, "allow", nil, "allow only these roles (permissions)")
	cmd.Flags().StringSliceVar(&deny, "deny", nil, "allow all except these roles (permissions)")
	cmd.Flags().BoolVar(&public, "public", false, "allow everyone")
	cmd.Flags().BoolVar(&preview, "preview", false, "only show who would lose access")
	ask.add(cmd)
	return cmd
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
			answer, err := api.post(cmd.Context(), keyManagers().itemPath(args[0])+"/notify-credential", nil)
			if err != nil {
				return err
			}
			return api.out.printObject(answer)
		}),
	}
}

// permissionsPreview lists the users who would lose access through a change of permissions.
type permissionsPreview struct {
	LosesAccess    []string `json:"loses_access"`
	Count          int      `json:"count"`
	AdminLockedOut bool     `json:"admin_locked_out"`
}

func (l permissionsPreview) String() string {
	if l.Count == 0 {
		return "Nobody loses access."
	}
	const most = 10
	text := fmt.Sprintf("%d lose access: %s", l.Count, oneLine(strings.Join(l.LosesAccess[:min(len(l.LosesAccess), most)], ", ")))
	if l.Count > most {
		text += " …"
	}
	if l.AdminLockedOut {
		text += ". An administrator is among them"
	}
	return text + "."
}

// newKeyManagerSwitchCommand builds "keyraft key-manager enable" or "disable", depending on verb.
func newKeyManagerSwitchCommand(c console, dial dialer, verb string) *cobra.Command {
	var ask confirmation
	enable := verb == "enable"
	short := "Refuse a key manager's tokens everywhere and stop creating keys there"
	if enable {
		short = "Accept a key manager's tokens again, including tokens issued while it was disabled"
	}
	cmd := &cobra.Command{
		Use: verb + " NAME", Short: short, Example: "  keyraft key-manager " + verb + " partner", Args: requireArgs("NAME"),
		RunE: func(cmd *cobra.Command, args []string) error {
			if !enable {
				if err := ask.promptUser(c, fixedText("Disabling "+oneLine(args[0])+": gateways refuse its tokens a moment later.")); err != nil {
					return err
				}
			}
			api, err := dial(cmd)
			if err != nil {
				return err
			}
			answer, err := api.call(cmd.Context(), request{method: http.MethodPatch, path: keyManagers().itemPath(args[0]), body: map[string]any{"enabled": enable}})
			if err != nil {
				return err
			}
			return api.printSummary(answer, verb+"d "+args[0])
		},
	}
	if !enable {
		ask.add(cmd)
	}
	return cmd
}
