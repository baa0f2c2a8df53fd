package cli

import (
	"encoding/json"
	"strings"

	"github.com/spf13/cobra"

	"github.com/keyraft/keyraft/cmd/keyraft/internal/usage"
	"github.com/keyraft/keyraft/sdk/admin"
)

// newRegistrationTokenCommand builds "keyraft client registration-token", which manages initial access tokens
// (RFC 7591).
func newRegistrationTokenCommand(dial dialer) *cobra.Command {
	return newParentCommand("registration-token", "Manage initial access tokens for dynamic client registration",
		"  keyraft client registration-token create --uses 5",
		newRegistrationTokenCreateCommand(dial), newRegistrationTokenListCommand(dial), newRegistrationTokenRevokeCommand(dial))
}

func newRegistrationTokenCreateCommand(dial dialer) *cobra.Command {
	var ttl string
	var uses int
	var out secretFile
	cmd := &cobra.Command{
		Use:   "create",
		Short: "Create an initial access token; it is shown only once",
		Long: `Create an initial access token (RFC 7591). Give it to someone you trust to register clients.
Each use registers one client, within the limits of the registration policy. The client then
manages its registration with the registration_access_token from the response.

    curl ISSUER/oauth2/register -H "Authorization: Bearer TOKEN" \
        -H "Content-Type: application/json" -d '{"redirect_uris": ["https://app.example/cb"]}'`,
		Example: "  keyraft client registration-token create\n  keyraft client registration-token create --ttl 1h --uses 20 --token-out initial.token",
		Args:    requireArgs(),
		RunE: func(cmd *cobra.Command, _ []string) error {
			var body admin.InitialAccessTokenRequest
			if cmd.Flags().Changed("ttl") {
				body.TTL = ttl
			}
			if cmd.Flags().Changed("uses") {
				body.Uses = &uses
			}
			return dial.run(cmd, admin.CreateInitialAccessToken(body), out.hiding("token"))
		},
	}
	cmd.Flags().StringVar(&ttl, "ttl", "", "lifetime of the token, as 10m or in seconds (default: 24h)")
	cmd.Flags().IntVar(&uses, "uses", 1, "number of clients that may register with the token (0: unlimited)")
	out.add(cmd, "token-out", "token")
	return cmd
}

func newRegistrationTokenListCommand(dial dialer) *cobra.Command {
	return newListCommand(dial, "client registration-token", admin.ListInitialAccessTokens(nil), []column{
		{"ID", "id", nil}, {"USES LEFT", "uses_left", formatUsesLeft}, {"CREATED", "created_at", formatUnixTime},
		{"EXPIRES", "expires_at", formatUnixTime},
	})
}

// formatUsesLeft formats the remaining uses of a token. A missing value means unlimited and is shown as
// "any".
func formatUsesLeft(value json.RawMessage) string {
	if len(value) == 0 {
		return "any"
	}
	return formatCell(value)
}

func newRegistrationTokenRevokeCommand(dial dialer) *cobra.Command {
	cmd := &cobra.Command{
		Use:     "revoke ID",
		Short:   "Revoke an initial access token; clients registered with it are kept",
		Example: "  keyraft client registration-token revoke V1StGXR8_Z5jdHi6",
		Args:    requireArgs("ID"),
		RunE: dial.withAPI(func(cmd *cobra.Command, api *api, args []string) error {
			return api.run(cmd.Context(), admin.DeleteInitialAccessToken(args[0]), asResult("revoked "+args[0]))
		}),
	}
	return cmd
}

// newRegistrationPolicyCommand builds "keyraft client registration-policy", which manages the limits of
// dynamic client registration.
func newRegistrationPolicyCommand(c console, dial dialer) *cobra.Command {
	return newParentCommand("registration-policy", "Show and change the policy for dynamic client registration",
		"  keyraft client registration-policy get", newRegistrationPolicyGetCommand(dial), newRegistrationPolicySetCommand(c, dial))
}

func newRegistrationPolicyGetCommand(dial dialer) *cobra.Command {
	return &cobra.Command{
		Use: "get", Short: "Show the tenant's policy", Example: "  keyraft client registration-policy get", Args: requireArgs(),
		RunE: dial.withAPI(func(cmd *cobra.Command, api *api, _ []string) error {
			return api.run(cmd.Context(), admin.GetRegistrationPolicy(), asObject)
		}),
	}
}

func newRegistrationPolicySetCommand(c console, dial dialer) *cobra.Command {
	var file string
	cmd := &cobra.Command{
		Use:   "set [FIELD=VALUE...]",
		Short: "Update the given fields of the policy",
		Long: `Update fields of the policy. A value is a word, a list with commas, or JSON, and null resets a
field to its default. Registered clients are not changed, but the new policy applies to what
they add to their own registration.

    open                        allow registration without a registration token
    grant_types                 allowed grants; [] means ["authorization_code", "refresh_token"]
    scopes                      allowed besides openid, profile, email, address, phone, offline_access
    allowed_origins             web origins whose pages may register clients (CORS)
    max_clients                 limit of self-registered clients in the tenant; 0 means 1000
    max_per_address             limit of registrations per address, hour and node; 0 means 100
    unused_lifetime             idle time after which a client from open registration is deleted
                                if it has no live token; 0 means 30 days
    statement_issuers           trusted issuers of software statements:
                                [{"issuer": "...", "jwks_uri": "https://...", "alg": "PS256"}]
    require_software_statement  reject registrations without a software statement
    assertion_audience_token_endpoint
                                accept the token endpoint as the audience of assertions`,
		Example: "  keyraft client registration-policy set open=true max_clients=50\n" +
			"  keyraft client registration-policy set scopes=orders,billing grant_types=null\n" +
			"  keyraft client registration-policy set --file policy.json",
		Args: cobra.ArbitraryArgs,
		RunE: func(cmd *cobra.Command, args []string) error {
			members, err := (&clientFlags{file: file}).requestFields(cmd, c)
			if err != nil {
				return err
			}
			if err := setFields(members, args, admin.RegistrationPolicyRequest{}, "open=true"); err != nil {
				return err
			}
			if len(members) == 0 {
				return usage.Errorf("nothing to change; set a field such as open=true, or use --file")
			}
			api, err := dial(cmd)
			if err != nil {
				return err
			}
			read, write := requestOf(admin.GetRegistrationPolicy()), admin.PutRegistrationPolicy(admin.RegistrationPolicyRequest{})
			read.etag = &write.IfMatch
			current, err := api.call(cmd.Context(), read)
			if err != nil {
				return err
			}
			policy := map[string]any{}
			if err := json.Unmarshal(current, &policy); err != nil {
				return usage.Errorf("the response from %s is not a policy; is that a Keyraft node?", admin.GetRegistrationPolicy().Path)
			}
			for name, value := range members {
				policy[name] = value
				if raw, ok := value.(json.RawMessage); value == nil || ok && strings.TrimSpace(string(raw)) == "null" {
					delete(policy, name)
				}
			}
			return api.run(cmd.Context(), write.WithBody(policy), asObject)
		},
	}
	cmd.Flags().StringVar(&file, "file", "", "JSON file with policy fields (- for standard input); arguments override the file")
	return cmd
}
