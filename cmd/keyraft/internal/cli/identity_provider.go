package cli

import (
	"os"
	"strings"

	"github.com/spf13/cobra"

	"github.com/keyraft/keyraft/cmd/keyraft/internal/usage"
	"github.com/keyraft/keyraft/identity/saml"
	"github.com/keyraft/keyraft/sdk/admin"
)

// newIdentityProviderCommand builds "keyraft identity-provider", which manages external login providers.
func newIdentityProviderCommand(dial dialer) *cobra.Command {
	g := resourceKind{
		noun: "identity provider", use: "identity-provider", path: "/admin/v1/identity-providers",
		schema: admin.IdentityProviderMembers{}, reviewed: allWrites,
		example: "corp --issuer https://login.corp.example --client-id keyraft --client-secret-file corp.secret --provision",
		fields: []resourceFlag{
			{"kind", "kind", "oidc or saml; defaults to oidc", false},
			{"display-name", "display_name", "label of the provider's button on the login page", false},
			{"issuer", "issuer", "issuer of the provider's ID tokens, or its SAML entity id", false},
			{"client-id", "client_id", "client id of this server at the provider", false},
			{"scopes", "scope", `scopes to request; defaults to "openid profile email"`, true},
			{"auth-method", "token_endpoint_auth_method", "how the secret is sent: client_secret_basic or client_secret_post", false},
			{"assertion-audience", "assertion_audience", "aud of the assertions that the private key signs: issuer or token_endpoint", false},
			{"signing-alg", "signing_alg", "algorithm of the provider's RSA keys that name none; defaults to RS256", false},
			{"only-client", "clients", "clients whose login page offers the provider; defaults to all", true},
			{"forward-parameter", "forward_parameters", "parameters of an application's request that the provider gets too, such as org", true},
			{"second-factor-acr", "second_factor_acr", "values of the provider's acr that count as a second factor", true},
			{"second-factor-amr", "second_factor_amr", "values in the provider's amr that count as a second factor, such as mfa", true},
			{"assertion-client", "assertion_clients", "clients that may trade the provider's login assertions for tokens", true},
			{"subject-claim", "subject_claim", "claim that permanently identifies a user; defaults to sub or the NameID", false},
			{"username-claim", "username_claim", "claim that provides the local user name", false},
			{"roles-claim", "roles_claim", "claim or attribute with the roles of its users", false},
			{"recheck-after", "recheck_after", "time after which a refresh asks the provider again; defaults to 15m, and 0 is never", false},
			{"max-unconfirmed", "max_unconfirmed", "how long a login lasts that the provider cannot confirm; defaults to 24h; " +
				"with 0, every recheck must succeed, and without rechecks there is no limit", false},
		},
		columns: []column{
			{"NAME", "name", nil}, {"KIND", "kind", nil}, {"ENABLED", "enabled", nil}, {"ISSUER", "issuer", nil},
			{"PROVISION", "provision", nil},
		},
		warning: "Its users can no longer sign in, and lose their sessions, tokens and agents. Their applications without a group are suspended. They keep their accounts if you undelete the provider, but not if you create it anew. Nobody can sign in to a client that names it.",
		flags: func(cmd *cobra.Command) {
			f := cmd.Flags()
			f.Int("order", 0, "position on the login page (order)")
			f.Bool("provision", false, "create an account at a user's first login (provision)")
			f.Bool("keep-subjects", false, "give each new account its subject at the provider as its id and sub (keep_subjects)")
			f.Bool("link-email", false, "link to the account named after the email address, if both sides have verified it (link_email)")
			f.Bool("trust-email", false, "treat the provider's email addresses as verified (trust_email)")
			f.Bool("make-developers", false, "give the role developer to each account that a login creates (make_developers)")
			f.Bool("make-partners", false, "make each account that a login creates a partner, like one that has signed up (make_partners)")
			f.Bool("trust-auth-time", false, "treat a login as fresh if the provider sends no authentication time (trust_auth_time)")
			f.Bool("keep-accounts", false, "keep the accounts at a new issuer; only if everybody keeps her subject (keep_accounts)")
			f.Bool("local-logout", false, "leave users signed in at the provider when they sign out here (local_logout)")
			f.Bool("enabled", true, "set to false to disable logins through the provider (enabled)")
			f.String("client-secret-file", "", "file with this server's client secret at the provider (client_secret)")
			f.String("metadata", "", "SAML metadata: its https address, or a file (metadata)")
			f.StringArray("claim", nil, "REMOTE=LOCAL (claim_mapping)")
			f.StringArray("role", nil, "REMOTE=ROLE (role_mapping)")
			f.Bool("roles-by-name", false, rolesByNameHelp)
			f.StringArray("bound-claim", nil, boundClaimHelp)
			f.Bool("recheck-disables", false, "disable a user whom the provider refuses without a known cause (recheck_disables)")
			addSignalFlags(cmd)
			addTLSFlags(cmd)
			addPrivateKeyFlags(cmd, "")
		},
		more: func(cmd *cobra.Command, members map[string]any) error {
			entity, _ := members["issuer"].(string)
			if err := setMetadataField(cmd, entity, members); err != nil {
				return err
			}
			if err := boundClaims(cmd, members); err != nil {
				return err
			}
			if err := setSignalFields(cmd, members); err != nil {
				return err
			}
			if err := setTLSFields(cmd, members); err != nil {
				return err
			}
			if err := setPrivateKeyFields(cmd, members); err != nil {
				return err
			}
			return setTypedFields(cmd, members, map[string]string{
				"order": "order", "provision": "provision", "link-email": "link_email", "trust-email": "trust_email",
				"trust-auth-time": "trust_auth_time", "make-developers": "make_developers", "keep-accounts": "keep_accounts", "enabled": "enabled",
				"make-partners": "make_partners", "roles-by-name": "roles_by_name", "local-logout": "local_logout", "keep-subjects": "keep_subjects",
				"client-secret-file": "client_secret", "claim": "claim_mapping", "role": "role_mapping", "recheck-disables": "recheck_disables",
			})
		},
	}

	cmd := g.buildCommand(dial)
	cmd.AddCommand(newCheckCommand(dial, g, "corp"), newSignalsCommand(dial, g))
	return cmd
}

// newServiceProviderCommand builds "keyraft service-provider", which manages applications that use Keyraft as
// their SAML identity provider.
func newServiceProviderCommand(dial dialer) *cobra.Command {
	g := resourceKind{
		noun: "service provider", use: "service-provider", key: "entity_id", path: "/admin/v1/service-providers",
		schema:  admin.ServiceProviderMembers{},
		example: "https://wiki.example/saml --metadata https://wiki.example/saml/metadata --name-format email",
		fields: []resourceFlag{
			{"display-name", "display_name", "name shown on the login page", false},
			{"name-format", "name_format", "NameID format if the application asks for none: persistent, transient, email or username", false},
			{"only-role", "roles", "users need one of these roles; if empty, all users are allowed", true},
		},
		columns: []column{{"ENTITY ID", "entity_id", nil}, {"ENABLED", "enabled", nil}, {"NAME", "display_name", nil}, {"ROLES", "roles", nil}},
		warning: "Users can no longer sign in to it through this server.",
		flags: func(cmd *cobra.Command) {
			f := cmd.Flags()
			f.Bool("encrypt-assertions", false, "encrypt assertions with the certificate from the metadata (encrypt_assertions)")
			f.Bool("signed-requests", false, "reject unsigned requests (signed_requests)")
			f.Bool("enabled", true, "set to false to disable logins to the service provider (enabled)")
			f.String("metadata", "", "SAML metadata: an https URL, which is fetched once, or a file (metadata)")
			f.StringArray("claim", nil, "ATTRIBUTE=CLAIM: user attribute to send (claim_mapping)")
		},
		more: func(cmd *cobra.Command, members map[string]any) error {
			if err := setMetadataField(cmd, cmd.Flags().Arg(0), members); err != nil {
				return err
			}
			return setTypedFields(cmd, members, map[string]string{
				"encrypt-assertions": "encrypt_assertions", "signed-requests": "signed_requests", "enabled": "enabled", "claim": "claim_mapping",
			})
		},
	}

	cmd := g.buildCommand(dial)
	cmd.AddCommand(newCheckCommand(dial, g, "https://wiki.example/saml"))
	return cmd
}

// setMetadataField copies --metadata into the request body: a URL as it is, or what a file says about entity.
func setMetadataField(cmd *cobra.Command, entity string, members map[string]any) error {
	if !cmd.Flags().Changed("metadata") {
		return nil
	}
	value, err := cmd.Flags().GetString("metadata")
	if err != nil {
		return err
	}

	if !strings.HasPrefix(value, "https://") && !strings.HasPrefix(value, "http://") {
		text, err := os.ReadFile(value)
		if err != nil {
			return usage.Errorf("--metadata: %v", err)
		}
		if value, err = saml.ExtractEntity(text, entity); err != nil {
			return usage.Errorf("--metadata: %v", err)
		}
	}
	members["metadata"] = value
	return nil
}
