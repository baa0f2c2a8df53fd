package cli

import (
	"encoding/base64"
	"net/url"
	"strings"

	"github.com/spf13/cobra"

	"github.com/keyraft/keyraft/cmd/keyraft/internal/usage"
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
			api, err := dial(cmd)
			if err != nil {
				return err
			}
			path, err := userPath(cmd, api, args[0])
			if err != nil {
				return err
			}
			answer, err := api.call(cmd.Context(), request{method: "PATCH", path: path, body: members})
			if err != nil {
				return err
			}
			return api.out.printObject(answer)
		},
	}
	f.add(cmd)
	cmd.Flags().StringVar(&name, "username", "", "new user name")
	return cmd
}

func newUserSetPasswordCommand(c console, dial dialer) *cobra.Command {
	var file string
	var must bool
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
			return changeUser(cmd, dial, args[0], "the password was changed; existing logins have ended",
				func(path string) request {
					body := map[string]any{"password": password}
					if must {
						body["must_change_password"] = true
					}
					return request{method: "POST", path: path + "/password", body: body}
				})
		},
	}
	cmd.Flags().StringVar(&file, "password-file", "", "file that holds the password (- for standard input)")
	cmd.Flags().BoolVar(&must, "must-change", false, "require the user to change the password at the next login")
	return cmd
}

// changeUser sends an API request that changes a user, and prints the response. who is a user ID or @NAME.
// call builds the request. done is the message to print if the response is empty.
func changeUser(cmd *cobra.Command, dial dialer, who, done string, call func(path string) request) error {
	api, err := dial(cmd)
	if err != nil {
		return err
	}
	path, err := userPath(cmd, api, who)
	if err != nil {
		return err
	}
	answer, err := api.call(cmd.Context(), call(path))
	if err != nil {
		return err
	}
	return api.printResult(answer, done)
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
			path := usersPath + "/" + url.PathEscape(args[0]) + "/lockout"
			if name, named := strings.CutPrefix(args[0], "@"); named {
				path = "/admin/v1/lockouts/~" + base64.RawURLEncoding.EncodeToString([]byte(name))
			}
			answer, err := api.call(cmd.Context(), request{method: "DELETE", path: path})
			if err != nil {
				return err
			}
			return api.printResult(answer, oneLine(args[0])+" may try again")
		}),
	}
}

func newUserEndLoginsCommand(c console, dial dialer) *cobra.Command {
	var ask confirmation
	cmd := &cobra.Command{
		Use:     "end-logins ID|@NAME",
		Short:   "Revoke all sessions and tokens of a user",
		Example: "  keyraft user end-logins @alice",
		Args:    requireArgs("ID|@NAME"),
		RunE: func(cmd *cobra.Command, args []string) error {
			if err := ask.promptUser(c, fixedText("This signs "+oneLine(args[0])+" out everywhere and revokes all their tokens. It cannot be undone.")); err != nil {
				return err
			}
			return changeUser(cmd, dial, args[0], "the logins of "+oneLine(args[0])+" have ended",
				func(path string) request { return request{method: "DELETE", path: path + "/logins"} })
		},
	}
	ask.add(cmd)
	return cmd
}

func newUserDeleteCommand(c console, dial dialer) *cobra.Command {
	var ask confirmation
	cmd := &cobra.Command{
		Use:     "delete ID|@NAME",
		Short:   "Delete a user and revoke their tokens",
		Example: "  keyraft user delete @alice\n  keyraft user delete @alice --yes",
		Args:    requireArgs("ID|@NAME"),
		RunE: func(cmd *cobra.Command, args []string) error {
			if err := ask.promptUser(c, fixedText("Deleting "+oneLine(args[0])+" revokes all their sessions and tokens. This cannot be undone.")); err != nil {
				return err
			}
			return changeUser(cmd, dial, args[0], "deleted "+oneLine(args[0]),
				func(path string) request { return request{method: "DELETE", path: path} })
		},
	}
	ask.add(cmd)
	return cmd
}
