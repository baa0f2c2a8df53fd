package cli

import (
	"encoding/json"
	"fmt"
	"os"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"golang.org/x/term"

	"github.com/keyraft/keyraft/cmd/keyraft/internal/usage"
	"github.com/keyraft/keyraft/sdk/admin"
)

// newUserCommand builds "keyraft user", which manages the users in a tenant's built-in store.
func newUserCommand(c console, dial dialer) *cobra.Command {
	cmd := newParentCommand("user", "Create and manage users", "  keyraft user list",
		newUserCreateCommand(c, dial), newUserListCommand(dial), newUserGetCommand(dial), newUserUpdateCommand(c, dial),
		newUserSetPasswordCommand(c, dial), newUserResetPasswordCommand(dial), newUserUnlockCommand(dial),
		newUserEndLoginsCommand(dial), newUserDeleteCommand(c, dial))
	cmd.AddCommand(newUserParts(c, dial)...)
	cmd.AddCommand(newUserLinkCommand(dial), newUserInviteCommand(dial), newUserVerifyEmailCommand(dial))
	addClientFlags(cmd)
	return cmd
}

// userFlags holds the flags that set the fields of a user. Other fields are set with --set or --file. There
// is no password flag, because arguments are visible in the process list.
type userFlags struct {
	file, email, name, givenName, familyName string
	roles, groups, set                       []string
	enabled, secondFactor, mustChange        bool
}

func (f *userFlags) add(cmd *cobra.Command) {
	fl := cmd.Flags()
	fl.StringVar(&f.file, "file", "", "JSON file with the user's fields (- for standard input); flags override the file")
	fl.StringVar(&f.email, "email", "", "email address (email)")
	fl.StringVar(&f.name, "name", "", "full name (name)")
	fl.StringVar(&f.givenName, "given-name", "", "given name (given_name)")
	fl.StringVar(&f.familyName, "family-name", "", "family name (family_name)")
	fl.StringSliceVar(&f.roles, "role", nil, "roles (roles)")
	fl.StringSliceVar(&f.groups, "group", nil, "groups (groups)")
	fl.StringArrayVar(&f.set, "set", nil, setHelp)
	fl.BoolVar(&f.enabled, "enabled", true, "set to false to keep the user from signing in, and end their logins")
	fl.BoolVar(&f.secondFactor, "second-factor", false, "require a second factor (second_factor)")
	fl.BoolVar(&f.mustChange, "must-change-password", false, "require a new password at the next password login (must_change_password)")
}

// requestFields builds the JSON request body from --file and the flags that were given.
func (f *userFlags) requestFields(cmd *cobra.Command, c console) (map[string]any, error) {
	shared := clientFlags{file: f.file, set: f.set}
	m := map[string]any{}
	if f.file != "" {
		text, err := shared.read(c, f.file)
		if err != nil {
			return nil, err
		}
		if err := json.Unmarshal(text, &m); err != nil || m == nil {
			return nil, usage.Errorf("%s is not a JSON object; write {\"email\": \"alice@example.com\"}", f.file)
		}
	}
	setChangedFields(cmd, m, []flagField{
		{"email", "email", f.email}, {"name", "name", f.name}, {"given-name", "given_name", f.givenName},
		{"family-name", "family_name", f.familyName}, {"role", "roles", f.roles}, {"group", "groups", f.groups},
		{"enabled", "enabled", f.enabled}, {"second-factor", "second_factor", f.secondFactor},
		{"must-change-password", "must_change_password", f.mustChange},
	})
	if slices.ContainsFunc(f.set, func(pair string) bool { return strings.HasPrefix(pair, "password=") }) {
		return nil, usage.Errorf("do not pass a password as an argument, because other users of this machine can see it; use --password-file of user create or user set-password")
	}
	return m, setFields(m, f.set, admin.UserProfile{}, "locale=de")
}

// readPassword reads a password from the file at path, or from standard input for "-", and strips one
// trailing newline. If path is empty, it prompts twice on the terminal.
func readPassword(c console, path string) (string, error) {
	const limit = 4 << 10
	var text []byte
	var err error
	switch {
	case path == "" && c.Interactive:
		return askPassword(c)
	case path == "":
		return "", usage.Errorf("the password is missing; use --password-file FILE, or - to read it from standard input")
	case path == "-":
		text, err = usage.ReadStdin(c.In, "a password", limit)
	default:
		text, err = usage.ReadFile(path, limit)
	}
	if err != nil {
		return "", err
	}

	password := strings.TrimSuffix(strings.TrimSuffix(string(text), "\n"), "\r")
	if password == "" {
		return "", usage.Errorf("the password is empty")
	}
	return password, nil
}

// askPassword reads a password at the terminal without showing it.
func askPassword(c console) (string, error) {
	in, ok := c.In.(*os.File)
	if !ok {
		return "", usage.Errorf("the password is missing; use --password-file FILE, or - to read it from standard input")
	}
	var typed [2]string
	for i, prompt := range [...]string{"New password: ", "Once more: "} {
		if _, err := fmt.Fprint(c.Err, prompt); err != nil {
			return "", fmt.Errorf("ask for the password: %w", err)
		}
		text, err := term.ReadPassword(int(in.Fd()))
		_, _ = fmt.Fprintln(c.Err) // the typed newline was not echoed
		if err != nil {
			return "", fmt.Errorf("read the password: %w", err)
		}
		typed[i] = string(text)
	}
	if typed[0] != typed[1] {
		return "", usage.Errorf("the two passwords differ; nothing was changed")
	}
	if typed[0] == "" {
		return "", usage.Errorf("the password is empty")
	}
	return typed[0], nil
}

func newUserCreateCommand(c console, dial dialer) *cobra.Command {
	var f userFlags
	var file string
	var noPassword bool
	cmd := &cobra.Command{
		Use:   "create USERNAME",
		Short: "Create a user",
		Long: `Create a user. On a terminal, the command prompts for the password. A script passes it in a
file (mode 0600) or on standard input.`,
		Example: "  keyraft user create alice --email alice@example.com --role staff\n  keyraft user create alice --password-file alice.password\n" +
			"  keyraft user create alice --no-password",
		Args: requireArgs("USERNAME"),
		RunE: func(cmd *cobra.Command, args []string) error {
			if f.file == "-" && file == "-" {
				return usage.Errorf("--file and --password-file can't both read standard input")
			}

			members, err := f.requestFields(cmd, c)
			if err != nil {
				return err
			}
			members["username"] = args[0]
			if _, given := members["password"]; !noPassword && (!given || file != "") {
				if members["password"], err = readPassword(c, file); err != nil {
					return err
				}
			}
			return dial.run(cmd, admin.CreateUser(admin.UserProfile{}).WithBody(members), asObject)
		},
	}

	f.add(cmd)
	cmd.Flags().StringVar(&file, "password-file", "", "file that holds the password (- for standard input)")
	cmd.Flags().BoolVar(&noPassword, "no-password", false, "create a user who cannot sign in with a password")
	cmd.MarkFlagsMutuallyExclusive("password-file", "no-password")
	return cmd
}

func newUserListCommand(dial dialer) *cobra.Command {
	return newListCommand(dial, "user", admin.ListUsers(nil), []column{
		{"ID", "id", nil}, {"USERNAME", "username", nil}, {"EMAIL", "email", nil}, {"ROLES", "roles", nil}, {"ENABLED", "enabled", nil},
		{"LOCKED UNTIL", "locked_until", formatUnixTime},
	}, listFilter{"locked", "show only users who are locked out after wrong passwords"},
		listFilter{"unapproved", "show only users who have signed up and have no role yet"},
		listFilter{"old-password-hash", "show only users with an imported password hash who have not signed in since the import"})
}

func newUserGetCommand(dial dialer) *cobra.Command {
	return &cobra.Command{
		Use:     "get USER",
		Short:   "Show one user",
		Example: "  keyraft user get alice",
		Args:    requireArgs("USER"),
		RunE: func(cmd *cobra.Command, args []string) error {
			return dial.run(cmd, admin.GetUser(args[0]), asObject)
		},
	}
}
