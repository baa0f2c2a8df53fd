package cli

import (
	"strings"

	"github.com/spf13/cobra"

	"github.com/keyraft/keyraft/cmd/keyraft/internal/usage"
	"github.com/keyraft/keyraft/sdk/admin"
)

func newUserUpdateCommand(c console, dial dialer) *cobra.Command {
	var f userFlags
	var name string
	cmd := &cobra.Command{
		Use:   "update ID|@NAME",
		Short: "Update the given fields of a user",
		Example: "  keyraft user update @alice --role staff,admin\n  keyraft user update @alice --enabled=false\n" +
			"  keyraft user update @alice --username alice.b",
		Args: requireArgs("ID|@NAME"),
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
			operation := func(id string) admin.Operation { return admin.PatchUser(id, nil, members) }
			return dial.runForUser(cmd, args[0], operation, asObject)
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
		Use:   "set-password ID|@NAME",
		Short: "Set a user's password and end their existing logins",
		Long: `Set a user's password and revoke all their sessions and tokens. On a terminal, the command
prompts for the password. A script passes it in a file (mode 0600) or on standard input.`,
		Example: "  keyraft user set-password @alice\n  keyraft user set-password @alice --password-file - < alice.password\n  keyraft user set-password @alice --must-change",
		Args:    requireArgs("ID|@NAME"),
		RunE: func(cmd *cobra.Command, args []string) error {
			password, err := readPassword(c, file)
			if err != nil {
				return err
			}
			body := admin.SetPasswordRequest{Password: password, MustChangePassword: optional(mustChange)}
			operation := func(id string) admin.Operation { return admin.SetUserPassword(id, body) }
			return dial.runForUser(cmd, args[0], operation, asResult("the password was changed; existing logins have ended"))
		},
	}
	cmd.Flags().StringVar(&file, "password-file", "", "file that holds the password (- for standard input)")
	cmd.Flags().BoolVar(&mustChange, "must-change", false, "require the user to change the password at the next login")
	return cmd
}

// runForUser is like run for an operation on a user, who is given by ID or as @NAME.
func (dial dialer) runForUser(cmd *cobra.Command, user string, operation func(id string) admin.Operation, show view) error {
	api, err := dial(cmd)
	if err != nil {
		return err
	}
	id, err := findUserID(cmd, api, user)
	if err != nil {
		return err
	}
	return api.run(cmd.Context(), operation(id), show)
}

func newUserUnlockCommand(dial dialer) *cobra.Command {
	return &cobra.Command{
		Use:   "unlock ID|@NAME",
		Short: "Unlock a user who was locked out after wrong passwords",
		Long: `Unlock a user who was locked out after wrong passwords. NAME is any name that the user types at
login. This also works for a directory user who has never signed in. The command does not change
a lockout in the directory itself.`,
		Example: "  keyraft user unlock @alice\n  keyraft user unlock @alice@corp.example.com",
		Args:    requireArgs("ID|@NAME"),
		RunE: dial.withAPI(func(cmd *cobra.Command, api *api, args []string) error {
			call := admin.UnlockUser(args[0])
			if name, named := strings.CutPrefix(args[0], "@"); named {
				call = admin.UnlockName(admin.EscapeName(name))
			}
			return api.run(cmd.Context(), call, asResult(oneLine(args[0])+" may try again"))
		}),
	}
}

func newUserEndLoginsCommand(c console, dial dialer) *cobra.Command {
	var prompt confirmation
	cmd := &cobra.Command{
		Use:     "end-logins ID|@NAME",
		Short:   "Revoke all sessions and tokens of a user",
		Example: "  keyraft user end-logins @alice",
		Args:    requireArgs("ID|@NAME"),
		RunE: func(cmd *cobra.Command, args []string) error {
			if err := prompt.confirm(c, "This signs "+oneLine(args[0])+" out everywhere and revokes all their tokens. It cannot be undone."); err != nil {
				return err
			}
			operation := func(id string) admin.Operation { return admin.EndUserLogins(id) }
			return dial.runForUser(cmd, args[0], operation, asResult("the logins of "+oneLine(args[0])+" have ended"))
		},
	}
	prompt.add(cmd)
	return cmd
}

func newUserDeleteCommand(c console, dial dialer) *cobra.Command {
	var prompt confirmation
	cmd := &cobra.Command{
		Use:     "delete ID|@NAME",
		Short:   "Delete a user and revoke their tokens",
		Example: "  keyraft user delete @alice\n  keyraft user delete @alice --yes",
		Args:    requireArgs("ID|@NAME"),
		RunE: func(cmd *cobra.Command, args []string) error {
			if err := prompt.confirm(c, "Deleting "+oneLine(args[0])+" revokes all their sessions and tokens. This cannot be undone."); err != nil {
				return err
			}
			operation := func(id string) admin.Operation { return admin.DeleteUser(id, nil) }
			return dial.runForUser(cmd, args[0], operation, asResult("deleted "+oneLine(args[0])))
		},
	}
	prompt.add(cmd)
	return cmd
}
