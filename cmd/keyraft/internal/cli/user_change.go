package cli

import (
	"encoding/json"
	"fmt"
	"net/http"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/keyraft/keyraft/cmd/keyraft/internal/usage"
	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/sdk/admin"
)

func newUserUpdateCommand(c console, dial dialer) *cobra.Command {
	var f userFlags
	var name string
	cmd := &cobra.Command{
		Use:   "update USER",
		Short: "Update the given fields of a user",
		Example: "  keyraft user update alice --role staff,admin\n" +
			"  keyraft user update alice --username alice.b",
		Args: requireArgs("USER"),
		RunE: func(cmd *cobra.Command, args []string) error {
			members, err := f.requestFields(cmd, c)
			if err != nil {
				return err
			}
			if name != "" {
				members["username"] = name
			}
			if len(members) == 0 {
				return usage.Errorf("nothing to change; set a field such as --email, or use --file")
			}

			var change struct{ Enabled *bool }
			if convertJSON(members, &change) == nil && change.Enabled != nil && !*change.Enabled {
				c.warn(describeDeparture(cmd, dial, args[0]))
			}
			call := admin.PatchUser(args[0], nil, members)
			return dial.run(cmd, call, asObject)
		},
	}

	f.add(cmd)
	cmd.Flags().StringVar(&name, "username", "", "new user name")
	return cmd
}

func newUserSetPasswordCommand(c console, dial dialer) *cobra.Command {
	var file string
	var mustChange bool
	cmd := &cobra.Command{
		Use:   "set-password USER",
		Short: "Set a user's password and end their existing logins",
		Long: `Set a user's password and revoke all their sessions and tokens. On a terminal, the command
prompts for the password. A script passes it in a file (mode 0600) or on standard input.`,
		Example: "  keyraft user set-password alice\n  keyraft user set-password alice --password-file - < alice.password\n  keyraft user set-password alice --must-change",
		Args:    requireArgs("USER"),
		RunE: func(cmd *cobra.Command, args []string) error {
			password, err := readPassword(c, file)
			if err != nil {
				return err
			}
			body := admin.SetPasswordRequest{Password: password, MustChangePassword: optional(mustChange)}
			call := admin.SetUserPassword(args[0], body)
			return dial.run(cmd, call, asResult("the password was changed; existing logins have ended"))
		},
	}
	cmd.Flags().StringVar(&file, "password-file", "", "file that holds the password (- for standard input)")
	cmd.Flags().BoolVar(&mustChange, "must-change", false, "require the user to change the password at the next login")
	return cmd
}

func newUserUnlockCommand(dial dialer) *cobra.Command {
	return &cobra.Command{
		Use:   "unlock LOGIN",
		Short: "Unlock a user who was locked out after wrong passwords",
		Long: `Unlock a user who was locked out after wrong passwords. LOGIN is an ID, or any name that the user
types to sign in. This also works for a directory user who has never signed in. The command
does not change a lockout in the directory itself.`,
		Example: "  keyraft user unlock alice\n  keyraft user unlock alice@corp.example.com",
		Args:    requireArgs("LOGIN"),
		RunE: dial.withAPI(func(cmd *cobra.Command, api *api, args []string) error {
			show := asResult(typedArg(cmd, 0) + " may try again")
			name, isName := strings.CutPrefix(args[0], "@")
			if !isName {
				err := api.run(cmd.Context(), admin.UnlockUser(name), show)
				if status := admin.StatusOf(err); status != http.StatusNotFound && status != http.StatusBadRequest {
					return err
				}
			}
			return api.run(cmd.Context(), admin.UnlockName(admin.EscapeName(name)), show)
		}),
	}
}

func newUserEndLoginsCommand(dial dialer) *cobra.Command {
	cmd := &cobra.Command{
		Use:     "end-logins USER",
		Short:   "Revoke all sessions and tokens of a user",
		Example: "  keyraft user end-logins alice",
		Args:    requireArgs("USER"),
		RunE: func(cmd *cobra.Command, args []string) error {
			call := admin.EndUserLogins(args[0])
			return dial.run(cmd, call, asResult("the logins of "+typedArg(cmd, 0)+" have ended"))
		},
	}
	return cmd
}

func newUserDeleteCommand(c console, dial dialer) *cobra.Command {
	cmd := &cobra.Command{
		Use:     "delete USER",
		Short:   "Delete a user and revoke their tokens",
		Example: "  keyraft user delete alice\n  keyraft user delete alice --yes",
		Args:    requireArgs("USER"),
		RunE: func(cmd *cobra.Command, args []string) error {
			c.warn(describeDeparture(cmd, dial, args[0]))
			api, err := dial(cmd)
			if err != nil {
				return err
			}
			return api.deleteToBin(cmd, state.BinUser, args[0], nil, "Deleting "+typedArg(cmd, 0)+" revokes all their sessions and tokens.")
		},
	}
	return cmd
}

// describeDeparture says at which other key managers the user's tokens end as she is disabled or deleted, which applications
// that suspends, and which applications and APIs go on without her. It is "" if there are none, or if the server does not tell.
func describeDeparture(cmd *cobra.Command, dial dialer, user string) string {
	api, err := dial(cmd)
	if err != nil {
		return ""
	}

	var preview struct {
		Ended     []admin.ExternalRevocation
		NotEnded  []admin.ExternalRevocation `json:"not_ended"`
		OwnedAPIs admin.Party                `json:"owned_apis"`
		Shared    admin.Party                `json:"shared_applications"`
		Suspends  struct {
			admin.Party
			NotEnded []admin.ExternalRevocation `json:"not_ended"`
		}
	}
	answer, err := api.send(cmd.Context(), admin.PreviewRevocation(admin.RevocationRequest{Subject: user}))
	if err != nil || json.Unmarshal(answer, &preview) != nil {
		return ""
	}

	var lines []string
	for _, e := range preview.Ended {
		lines = append(lines, fmt.Sprintf("This ends their tokens at %s too. It can still give them new ones, so also disable them there.",
			oneLine(e.KeyManager)))
	}
	found := preview.Suspends
	if found.Count > 0 {
		lines = append(lines, fmt.Sprintf("This suspends their applications (%d) until somebody takes them over: %s.",
			found.Count, oneLine(strings.Join(found.Names, ", "))))
	}
	if shared := preview.Shared; shared.Count > 0 {
		lines = append(lines, fmt.Sprintf("The keys and API keys of their shared applications (%d) go on working, even if no member is left: %s. "+
			"Replace the secrets, or end the access with 'keyraft application disable NAME'.", shared.Count, oneLine(strings.Join(shared.Names, ", "))))
	}
	if apis := preview.OwnedAPIs; apis.Count > 0 {
		lines = append(lines, fmt.Sprintf("Their APIs (%d) go on, but only administrators can manage them: %s. "+
			"Hand each over with 'keyraft api update NAME --owner USER'.", apis.Count, oneLine(strings.Join(apis.Names, ", "))))
	}

	gaps := formatExternalRevocations(admin.Revocation{NotEnded: slices.Concat(preview.NotEnded, found.NotEnded)})
	return strings.TrimSpace(strings.Join(append(slices.Compact(lines), gaps), "\n"))
}
