package cli

import (
	"encoding/json"
	"strings"

	"github.com/spf13/cobra"

	"github.com/keyraft/keyraft/cmd/keyraft/internal/usage"
	"github.com/keyraft/keyraft/internal/textfile"
	"github.com/keyraft/keyraft/sdk/admin"
)

// newTrustedIssuerCommand builds "keyraft trusted-issuer", which manages the external issuers whose
// assertions a tenant accepts.
func newTrustedIssuerCommand(dial dialer) *cobra.Command {
	g := resourceKind{
		noun: "trusted issuer", use: "trusted-issuer", path: "/admin/v1/trusted-issuers",
		schema: admin.TrustedIssuerMembers{}, reviewed: []string{"PATCH"},
		example: "https://idp.example --jwks-uri https://idp.example/jwks --map-to-user\n  keyraft trusted-issuer create https://adfs.example --kind saml --metadata https://adfs.example/metadata.xml\n  keyraft trusted-issuer create https://token.actions.githubusercontent.com --client-id deployer --bound-claim repository=acme/web --bound-claim ref=refs/heads/main\n  keyraft trusted-issuer create east --issuer https://kubernetes.default.svc.cluster.local --jwks-uri https://east.example:6443/openid/v1/jwks --ca-file ca.crt --bearer-token-file east.token",
		fields: []resourceFlag{
			{"issuer", "issuer", "iss of its tokens, which several records may share; defaults to NAME", false},
			{"node-token-file", "bearer_token_file", "file on the nodes with a token for fetching its public keys; issuer_token_files must allow it", false},
			{"jwks-uri", "jwks_uri", "URL of the issuer's JWKS; by default it is read from the issuer's discovery document", false},
			{"client-id", "client_id", "client that the issuer's tokens belong to; they then need no client credentials", false},
			{"audience", "audiences", "accepted audiences, in addition to Keyraft's issuer and token endpoint", true},
			{"subject-claim", "subject_claim", "claim or attribute that identifies the subject; defaults to sub or the NameID", false},
			{"kind", "kind", "assertion format, jwt or saml; defaults to jwt", false},
			{"roles-claim", "roles_claim", "claim or attribute with the roles of subjects that are not local users", false},
			{"only-client", "clients", "clients that may use the issuer's tokens; defaults to all", true},
			{"scope", "scopes", "scopes that the issuer's tokens can grant; defaults to the client's scopes", true},
			{"shares-subjects-with", "shares_subjects_with", "another issuer at which each of this issuer's subjects means the same", false},
			{"max-lifetime", "max_lifetime", "maximum lifetime of the issuer's tokens, such as 10m", false},
		},
		columns: []column{
			{"NAME", "name", nil}, {"ISSUER", "issuer", nil}, {"ENABLED", "enabled", nil}, {"JWKS URI", "jwks_uri", nil},
			{"CLIENTS", "clients", nil}, {"EXCHANGE", "token_exchange", nil},
		},
		warning: "Its tokens will be refused, and the access tokens that were issued for them will be revoked.",
		flags:   addIssuerFlags, more: setIssuerFields,
	}

	cmd := g.buildCommand(dial)
	cmd.AddCommand(newCheckCommand(dial, g, "https://adfs.example"), newAssignSubjectCommand(dial))
	return cmd
}

func newAssignSubjectCommand(dial dialer) *cobra.Command {
	return &cobra.Command{
		Use:     "assign ISSUER SUBJECT",
		Short:   "Give a subject to this issuer, and revoke its earlier tokens",
		Args:    requireArgs("ISSUER", "SUBJECT"),
		Example: "  keyraft trusted-issuer assign https://kubernetes.example system:serviceaccount:default:app",
		RunE: dial.withAPI(func(cmd *cobra.Command, api *api, args []string) error {
			call := admin.AssignSubject(args[0], nil, admin.AssignSubjectJSONBody{Subject: args[1]})
			return api.run(cmd.Context(), call, asResult("The subject now belongs to this issuer."))
		}),
	}
}

// The help of flags that identity providers have too.
const (
	boundClaimHelp = "NAME=VALUE: require this claim value; * matches any text; repeat a NAME to allow several values; " +
		"in an update, NAME= removes the condition (bound_claims)"
	rolesByNameHelp = "let each of its roles give the role of that name, except admin (roles_by_name)"
)

func addIssuerFlags(cmd *cobra.Command) {
	f := cmd.Flags()
	f.String("jwks-file", "", "file with its JWK set (jwks)")
	f.String("pem-file", "", "file with its certificates or public keys (pem)")
	addTLSFlags(cmd)
	f.String("bearer-token-file", "", "file with a token for fetching its public keys, which is stored sealed; an empty file removes it (bearer_token)")
	f.StringSlice("claim", nil, "REMOTE=LOCAL: copy a claim from the issuer's tokens into Keyraft's tokens (claim_mapping)")
	f.String("metadata", "", "SAML metadata of the issuer: its https address, or a file (metadata)")
	f.StringArray("bound-claim", nil, boundClaimHelp)
	f.StringSlice("role", nil, "REMOTE=LOCAL: map a role of the issuer to a local role (role_mapping)")
	f.Bool("roles-by-name", false, rolesByNameHelp)
	f.Bool("map-to-user", false, "treat subjects as user names in the tenant (map_to_user)")
	f.Bool("token-exchange", false, "accept the issuer's tokens for token exchange (token_exchange)")
	f.Bool("one-time", false, "accept each JWT only once; a JWT then needs a jti (one_time)")
	f.StringArray("client-rule", nil, "CLIENT:NAME=VALUE: tokens with this claim value belong to CLIENT; all conditions for one CLIENT must hold (client_mapping)")
	f.Bool("enabled", true, "set to false to reject the issuer's tokens (enabled)")
}

// setIssuerFields copies the key, boolean and mapping flags of a trusted issuer into the request body.
// Setting one key source replaces any other.
func setIssuerFields(cmd *cobra.Command, members map[string]any) error {
	ways := 0
	for flag, member := range map[string]string{"jwks-file": "jwks", "jwks-uri": "jwks_uri", "pem-file": "pem", "metadata": "metadata"} {
		if !cmd.Flags().Changed(flag) {
			continue
		}
		ways++
		if err := issuerKeys(cmd, flag, member, members); err != nil {
			return err
		}
	}
	if ways > 1 {
		return usage.Errorf("give its public keys by one of --jwks-uri, --jwks-file, --pem-file and --metadata")
	}

	typed := map[string]string{
		"map-to-user": "map_to_user", "token-exchange": "token_exchange", "one-time": "one_time", "enabled": "enabled",
		"bearer-token-file": "bearer_token", "roles-by-name": "roles_by_name",
	}
	if err := setTypedFields(cmd, members, typed); err != nil {
		return err
	}
	if err := setTLSFields(cmd, members); err != nil {
		return err
	}
	if err := boundClaims(cmd, members); err != nil {
		return err
	}
	if err := setClientMapping(cmd, members); err != nil {
		return err
	}
	for flag, member := range map[string]string{"claim": "claim_mapping", "role": "role_mapping"} {
		if err := issuerMapping(cmd, flag, member, members); err != nil {
			return err
		}
	}
	return nil
}

// boundClaims copies the --bound-claim NAME=VALUE flags (claim values that an issuer's tokens must have) into
// the request body. In an update, NAME= removes that claim's condition; other claims are unchanged.
func boundClaims(cmd *cobra.Command, members map[string]any) error {
	if !cmd.Flags().Changed("bound-claim") {
		return nil
	}
	pairs, err := cmd.Flags().GetStringArray("bound-claim")
	if err != nil {
		return err
	}
	bound := map[string]any{}
	for _, pair := range pairs {
		name, value, ok := strings.Cut(pair, "=")
		values, _ := bound[name].([]string)
		switch {
		case !ok || name == "":
			return usage.Errorf("--bound-claim %q is not NAME=VALUE", pair)
		case value == "" && cmd.Name() == "update":
			bound[name] = nil
		default:
			bound[name] = append(values, value)
		}
	}
	members["bound_claims"] = bound
	return nil
}

// setClientMapping copies the --client-rule CLIENT:NAME=VALUE flags into the request body. The flags of one
// client form one rule, and the rules keep the order of the flags.
func setClientMapping(cmd *cobra.Command, members map[string]any) error {
	if !cmd.Flags().Changed("client-rule") {
		return nil
	}
	values, err := cmd.Flags().GetStringArray("client-rule")
	if err != nil {
		return err
	}

	rules := []map[string]any{}
	conditions := map[string]map[string][]string{} // by client
	for _, text := range values {
		if text == "" {
			continue
		}
		left, value, hasValue := strings.Cut(text, "=")
		colon := strings.LastIndexByte(left, ':') // a client ID may contain colons
		if !hasValue || colon < 1 || colon == len(left)-1 {
			return usage.Errorf("--client-rule %q is not CLIENT:NAME=VALUE", text)
		}

		client, name := left[:colon], left[colon+1:]
		if conditions[client] == nil {
			conditions[client] = map[string][]string{}
			rules = append(rules, map[string]any{"client_id": client, "bound_claims": conditions[client]})
		}
		conditions[client][name] = append(conditions[client][name], value)
	}
	members["client_mapping"] = rules
	return nil
}

func issuerMapping(cmd *cobra.Command, flag, member string, members map[string]any) error {
	if !cmd.Flags().Changed(flag) {
		return nil
	}
	pairs, err := cmd.Flags().GetStringSlice(flag)
	if err != nil {
		return err
	}
	mapping := []map[string]string{}
	for _, pair := range pairs {
		remote, local, ok := strings.Cut(pair, "=")
		if !ok {
			return usage.Errorf("--%s %q is not REMOTE=LOCAL", flag, pair)
		}
		mapping = append(mapping, map[string]string{"remote": remote, "local": local})
	}
	members[member] = mapping
	return nil
}

func issuerKeys(cmd *cobra.Command, flag, member string, members map[string]any) error {
	update := cmd.Name() == "update"
	for _, other := range []string{"jwks", "jwks_uri", "pem", "certificates", "metadata"} {
		if update && other != member {
			members[other] = nil
		}
	}

	file, err := cmd.Flags().GetString(flag)
	if err != nil || flag == "jwks-uri" {
		return err
	}
	if flag == "metadata" {
		return setMetadataField(cmd, cmd.Flags().Arg(0), members)
	}

	text, err := textfile.ReadFile(file)
	if err != nil {
		return usage.Errorf("--%s: %v", flag, err)
	}
	switch {
	case member == "pem":
		members[member] = string(text)
	case !json.Valid(text):
		return usage.Errorf("--%s: %s holds no JSON", flag, file)
	default:
		members[member] = json.RawMessage(text)
	}
	return nil
}
