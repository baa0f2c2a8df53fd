package cli

import (
	"github.com/spf13/cobra"

	"github.com/keyraft/keyraft/sdk/admin"
)

// userPart describes the list and remove commands for a user's sessions, grants, consents or second factors.
type userPart struct {
	use, short, what, none  string
	list                    func(userID string) admin.Operation
	remove                  func(userID, id string) admin.Call[struct{}]
	columns                 []column
	removeVerb, removedText string // name of the remove command, and its success message
	arg, about              string
}

// userParts returns the definitions of the "keyraft user" subcommands sessions, grants, consents and factors.
func userParts() []userPart {
	return []userPart{
		{
			use: "sessions", short: "List and end the sessions of a user", what: "sessions",
			none:   "no active sessions; for devices and offline grants, see 'keyraft user grants list'",
			list:   func(id string) admin.Operation { return admin.ListUserSessions(id, nil) },
			remove: admin.EndUserSession,
			columns: []column{
				{"ID", "id", nil}, {"SIGNED IN", "auth_time", formatUnixTime}, {"HOW", "amr", nil}, {"ADDRESS", "address", nil},
				{"BROWSER", "user_agent", nil},
			},
			removeVerb: "end", removedText: "has ended", arg: "SESSION", about: "End a session and revoke the tokens that depend on it",
		},
		{
			use: "grants", short: "List and end the devices and offline grants of a user", what: "devices and offline grants",
			none:   "no devices or offline grants",
			list:   func(id string) admin.Operation { return admin.ListUserGrants(id, nil) },
			remove: admin.EndUserGrant,
			columns: []column{
				{"ID", "id", nil}, {"CLIENT", "client_id", nil}, {"SCOPES", "scopes", nil}, {"SINCE", "created_at", formatUnixTime},
				{"EXPIRES", "expires_at", formatUnixTime},
			},
			removeVerb: "end", removedText: "has ended", arg: "GRANT", about: "End a device or an offline grant and revoke its tokens",
		},
		{
			use: "consents", short: "List and revoke the consents of a user", what: "consents", none: "the user has given no consents",
			list:       func(id string) admin.Operation { return admin.ListUserConsents(id, nil) },
			remove:     admin.ForgetUserConsent,
			columns:    []column{{"CLIENT", "client_id", nil}, {"SCOPES", "scopes", nil}, {"SINCE", "granted_at", formatUnixTime}},
			removeVerb: "forget", removedText: "no longer has the user's consent", arg: "CLIENT", about: "Revoke a consent and the client's tokens for the user",
		},
		{
			use: "factors", short: "List and remove the second factors of a user", what: "second factors", none: "the user has no second factor",
			list:   func(id string) admin.Operation { return admin.ListUserCredentials(id, nil) },
			remove: admin.DeleteUserCredential,
			columns: []column{
				{"ID", "id", nil}, {"KIND", "kind", nil}, {"NAME", "name", nil}, {"ADDED", "created_at", formatUnixTime},
				{"USED", "used_at", formatUnixTime},
			},
			removeVerb: "remove", removedText: "is removed", arg: "FACTOR", about: "Remove a lost second factor; removing the last one also deletes the recovery codes",
		},
	}
}

// newUserParts builds "keyraft user sessions", "grants", "consents" and "factors".
func newUserParts(c console, dial dialer) []*cobra.Command {
	var out []*cobra.Command
	for _, p := range userParts() {
		out = append(out, newParentCommand(p.use, p.short, "  keyraft user "+p.use+" list alice",
			newUserPartListCommand(p, dial), newUserPartRemoveCommand(p, c, dial)))
	}
	return out
}

func newUserPartListCommand(p userPart, dial dialer) *cobra.Command {
	return &cobra.Command{
		Use: "list USER", Short: "List the " + p.what + " of a user", Example: "  keyraft user " + p.use + " list alice",
		Args: requireArgs("USER"),
		RunE: dial.withAPI(func(cmd *cobra.Command, api *api, args []string) error {
			return api.printList(cmd.Context(), p.list(args[0]), 0, p.columns, p.none)
		}),
	}
}

func newUserPartRemoveCommand(p userPart, c console, dial dialer) *cobra.Command {
	var prompt confirmation
	cmd := &cobra.Command{
		Use: p.removeVerb + " USER " + p.arg, Short: p.about, Example: "  keyraft user " + p.use + " " + p.removeVerb + " alice " + p.arg,
		Args: requireArgs("USER", p.arg),
		RunE: func(cmd *cobra.Command, args []string) error {
			if err := prompt.confirm(c, p.about+": "+typedArg(cmd, 1)+" of "+typedArg(cmd, 0)+". This cannot be undone."); err != nil {
				return err
			}
			call := p.remove(args[0], args[1])
			return dial.run(cmd, call, asResult(typedArg(cmd, 1)+" "+p.removedText))
		},
	}
	prompt.add(cmd)
	return cmd
}
