package cli

import (
	"encoding/base64"
	"os"

	"github.com/spf13/cobra"

	"github.com/keyraft/keyraft/cmd/keyraft/internal/usage"
	"github.com/keyraft/keyraft/sdk/admin"
)

// newKerberosRealmCommand builds "keyraft kerberos-realm", which manages the realms whose tickets
// authenticate users.
func newKerberosRealmCommand(dial dialer) *cobra.Command {
	g := resourceKind{
		noun: "Kerberos realm", use: "kerberos-realm", path: "/admin/v1/kerberos-realms",
		schema:  admin.KerberosRealmMembers{},
		example: "EXAMPLE.COM --service HTTP/login.example.com --keytab-file http.keytab --spnego",
		fields: []resourceFlag{
			{"service", "services", "service principals for which tickets are accepted", true},
			{"user-store", "user_store", "user store in which to look up the realm's users; if empty, they are separate users", false},
			{"trust", "trusted_realms", "other realms whose users may present tickets for these services", true},
			{"domain-sid", "domain_sid", "SID of the domain whose groups are used; defaults to the user's domain", false},
			{"clock-skew", "clock_skew", "maximum clock skew; defaults to 5m", false},
		},
		columns: []column{
			{"NAME", "name", nil}, {"ENABLED", "enabled", nil}, {"SERVICES", "services", nil}, {"USER STORE", "user_store", nil},
			{"SPNEGO", "spnego", nil},
		},
		warning: "Its tickets are no longer accepted, and the sessions and tokens from them end. Users who exist only in this realm also lose their agents, and their applications without a group are suspended.",
		flags: func(cmd *cobra.Command) {
			f := cmd.Flags()
			f.String("keytab-file", "", "keytab with the services' keys (keytab)")
			f.Bool("spnego", false, "allow browsers to sign in with SPNEGO on the login page (spnego)")
			f.Bool("enabled", true, "set to false to reject the realm's tickets (enabled)")
			f.StringArray("role", nil, "SID=ROLE: map an Active Directory group to a role (role_mapping)")
		},
		more: func(cmd *cobra.Command, members map[string]any) error {
			if file := cmd.Flags().Lookup("keytab-file"); file.Changed {
				keytab, err := os.ReadFile(file.Value.String())
				if err != nil {
					return usage.Errorf("--keytab-file: %v", err)
				}
				members["keytab"] = base64.StdEncoding.EncodeToString(keytab)
			}
			return setTypedFields(cmd, members, map[string]string{"spnego": "spnego", "enabled": "enabled", "role": "role_mapping"})
		},
	}

	cmd := g.buildCommand(dial)
	check := newCheckCommand(dial, g, "EXAMPLE.COM --username alice")
	check.Flags().String("username", "", "also look up this user in the realm's user store")
	check.Flags().String("ticket", "", "ticket to test, in base64 as in kerberos_token; the test does not consume it")
	cmd.AddCommand(check)
	return cmd
}
