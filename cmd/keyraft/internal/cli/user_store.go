package cli

import (
	"encoding/json"
	"fmt"
	"strings"

	"github.com/spf13/cobra"

	"github.com/keyraft/keyraft/cmd/keyraft/internal/usage"
	"github.com/keyraft/keyraft/internal/textfile"
	"github.com/keyraft/keyraft/sdk/admin"
)

// newUserStoreCommand builds "keyraft user-store", which manages the LDAP directories whose users may sign
// in.
func newUserStoreCommand(dial dialer) *cobra.Command {
	g := resourceKind{
		noun: "user store", use: "user-store", path: "/admin/v1/user-stores",
		schema:  admin.UserStoreMembers{},
		example: "CORP --type active_directory --url ldaps://dc1.example.com --bind-dn cn=keyraft,cn=users,dc=example,dc=com --bind-password-file corp.password --user-base dc=example,dc=com",
		fields: []resourceFlag{
			{"display-name", "display_name", "display name", false},
			{"type", "type", "preset for the server: active_directory, samba, openldap, 389ds, freeipa, or ldap for any other", false},
			{"url", "urls", "ldaps:// or ldap:// URLs of the servers, tried in order", true},
			{"server-name", "server_name", "expected name in the server certificate; defaults to the URL's host", false},
			{"bind-dn", "bind_dn", "DN of the service account that searches for users", false},
			{"user-base", "user_base", "base DN for user searches", false},
			{"user-filter", "user_filter", "filter for the users who may sign in, such as (memberOf=cn=staff,dc=example,dc=com)", false},
			{"login-attribute", "login_attributes", "attributes that are matched against the login name", true},
			{"id-attribute", "id_attribute", "attribute with a user's permanent id", false},
			{"group-base", "group_base", "base DN for group searches; if empty, groups are not searched", false},
			{"group-filter", "group_filter", "filter that selects groups", false},
			{"member-attribute", "member_attribute", "attribute of a group that names its members", false},
			{"password-change-url", "password_change_url", "https page where users change their directory password; the login page links to it", false},
			{"timeout", "timeout", "timeout of one request, such as 3s", false},
		},
		columns: []column{
			{"NAME", "name", nil}, {"TYPE", "type", nil}, {"ENABLED", "enabled", nil}, {"ORDER", "order", nil}, {"SERVERS", "urls", nil},
			{"PEOPLE", "user_base", nil},
		},
		warning: "Its users can no longer sign in, and lose their sessions, tokens and agents. Their applications without a group are suspended. If you recreate the store with the same name, its users get new ids.",
		flags: func(cmd *cobra.Command) {
			f := cmd.Flags()
			f.Int("order", 0, "position in the search order for user names without a domain (order)")
			f.Int("connections", 0, "concurrent requests per node; defaults to 8 (connections)")
			f.Bool("start-tls", false, "use StartTLS with ldap:// URLs (start_tls)")
			f.Bool("trust-email", false, "treat the directory's email addresses as verified (trust_email)")
			f.Bool("enabled", true, "set to false to deny logins and tokens to the store's users (enabled)")
			f.String("bind-password-file", "", "file that holds the account's password (bind_password)")
			f.String("certificates-file", "", "PEM file with the CAs that verify the servers' certificates (certificates)")
			f.StringArray("claim", nil, "ATTRIBUTE=CLAIM (claim_mapping)")
			f.StringArray("role", nil, "GROUP=ROLE; the group by name or DN (role_mapping)")
		},
		more: func(cmd *cobra.Command, members map[string]any) error {
			return setTypedFields(cmd, members, map[string]string{
				"order": "order", "connections": "connections", "start-tls": "start_tls", "trust-email": "trust_email", "enabled": "enabled",
				"bind-password-file": "bind_password", "certificates-file": "certificates", "claim": "claim_mapping", "role": "role_mapping",
			})
		},
	}

	cmd := g.buildCommand(dial)
	check := newCheckCommand(dial, g, "CORP --username alice")
	check.Flags().String("username", "", "also look up this user")
	cmd.AddCommand(check)
	return cmd
}

// setTypedFields copies number, boolean, file and mapping flags into the request body. flags maps flag names
// to field names.
func setTypedFields(cmd *cobra.Command, members map[string]any, flags map[string]string) error {
	for flag, member := range flags {
		f := cmd.Flags().Lookup(flag)
		if !f.Changed {
			continue
		}

		switch f.Value.Type() {
		case "int", "bool":
			members[member] = json.RawMessage(f.Value.String())
		case "string": // a file's content
			text, err := textfile.ReadFile(f.Value.String())
			if err != nil {
				return usage.Errorf("--%s: %v", flag, err)
			}
			members[member] = strings.TrimRight(string(text), "\r\n")
		default:
			pairs, err := cmd.Flags().GetStringArray(flag)
			if err != nil {
				return err
			}
			mapping := []map[string]string{}
			for _, pair := range pairs {
				i := strings.LastIndex(pair, "=") // a DN contains "=" too
				if i < 1 {
					return usage.Errorf("--%s %q is not a pair separated by =", flag, pair)
				}
				mapping = append(mapping, map[string]string{"remote": pair[:i], "local": pair[i+1:]})
			}
			members[member] = mapping
		}
	}
	return nil
}

// newCheckCommand builds the "check NAME" command, which tests a resource and prints a report. The command
// fails if any step fails.
func newCheckCommand(dial dialer, g resourceKind, example string) *cobra.Command {
	cmd := &cobra.Command{
		Use:     "check NAME",
		Short:   "Test " + g.nounWithArticle() + " and report any problems",
		Example: "  keyraft " + g.commandName() + " check " + example,
		Args:    requireArgs("NAME"),
		RunE: dial.withAPI(func(cmd *cobra.Command, api *api, args []string) error {
			body := map[string]any{}
			for _, name := range []string{"username", "ticket"} { // not every resource has these flags
				if f := cmd.Flags().Lookup(name); f != nil && f.Changed {
					body[name] = f.Value.String()
				}
			}
			return api.run(cmd.Context(), admin.Request{Method: "POST", Path: g.itemPath(args[0]) + "/check", Body: body}, printCheckReport)
		}),
	}
	return cmd
}

// printCheckReport prints the steps of a check and returns an error if any step failed.
func printCheckReport(a *api, answer json.RawMessage) error {
	var steps []admin.CheckStep
	if err := json.Unmarshal(answer, &steps); err != nil {
		return fmt.Errorf("the response is not a report: %w", err)
	}

	failed := 0
	var b strings.Builder
	for _, s := range steps {
		mark := "ok   "
		if !s.OK {
			mark = "WRONG"
			failed++
		} else if s.Fix != "" { // untested, or in need of attention
			mark = "note "
		}
		fmt.Fprintf(&b, "%s  %s: %s\n", mark, oneLine(s.Step), oneLine(s.Detail))
		if s.Fix != "" {
			fmt.Fprintf(&b, "       -> %s\n", oneLine(s.Fix))
		}
	}

	var err error
	if a.out.json {
		err = a.out.printJSON(answer)
	} else {
		err = a.out.write(b.String())
	}
	if err != nil {
		return err
	}
	if failed > 0 {
		return fmt.Errorf("%d of %d steps went wrong", failed, len(steps))
	}
	return nil
}
