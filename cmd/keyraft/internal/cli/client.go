package cli

import (
	"encoding/json"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/keyraft/keyraft/cmd/keyraft/internal/usage"
	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/sdk/admin"
	"github.com/keyraft/keyraft/server/config"
)

// newClientCommand builds "keyraft client", which manages OAuth clients (RFC 7591).
func newClientCommand(c console, dial dialer) *cobra.Command {
	cmd := newParentCommand("client", "Register and manage OAuth clients", "  keyraft client list",
		newClientCreateCommand(c, dial), newClientListCommand(dial), newClientGetCommand(dial), newClientUpdateCommand(c, dial),
		newClientApproveCommand(dial), newClientDeleteCommand(dial), newClientRotateSecretCommand(c, dial),
		newClientUsageCommand(dial), newRegistrationTokenCommand(dial), newRegistrationPolicyCommand(c, dial))
	addClientFlags(cmd)
	return cmd
}

// clientFlags holds the flags that set the fields of a client. Other fields are set with --set or --file.
type clientFlags struct {
	file, name, authMethod, jwksFile         string
	tokenFormat, tokenLifetime, tokenAlg     string
	introspection, tokenTyp, defaultAudience string
	scopes                                   []string
	grants, redirects, resources, set        []string
	idTokenClaims, onlyRoles, roles, groups  []string
	profile, identityProvider                string
	enabled, tokenReuse                      bool
	secret                                   secretFlags
}

func (f *clientFlags) add(cmd *cobra.Command) {
	fl := cmd.Flags()
	fl.StringVar(&f.file, "file", "", "JSON file with the client's fields (- for standard input); flags override the file")
	fl.StringVar(&f.name, "name", "", "display name (client_name)")
	fl.StringSliceVar(&f.scopes, "scope", nil, "scopes that the client may request (scope)")
	fl.StringVar(&f.authMethod, "auth-method", "", "client_secret_basic, client_secret_post, client_secret_jwt, private_key_jwt, tls_client_auth, self_signed_tls_client_auth, workload_jwt or none; default: a secret in header or form (token_endpoint_auth_method)")
	fl.StringVar(&f.jwksFile, "jwks-file", "", "file with its public keys, for private_key_jwt (jwks)")
	fl.StringVar(&f.tokenFormat, "token-format", "", "jwt or opaque (access_token_format)")
	fl.StringVar(&f.tokenLifetime, "token-lifetime", "", "lifetime of its access tokens, as 10m or in seconds (access_token_lifetime)")
	fl.StringVar(&f.tokenAlg, "token-alg", "", "signing algorithm of its JWTs: ES256, EdDSA, PS256, RS256, or ML-DSA if the tenant uses it (access_token_signed_response_alg)")
	fl.StringVar(&f.tokenTyp, "token-typ", "", "typ header of its JWTs: at+jwt, or JWT for an API that accepts nothing else; such an API must check aud (access_token_typ)")
	fl.BoolVar(&f.tokenReuse, "token-reuse", false, "answer repeated client credentials requests with the same token for half of its life (token_reuse)")
	fl.StringSliceVar(&f.onlyRoles, "only-role", nil, "users need one of these roles; if empty, all users are allowed (only_roles)")
	fl.StringVar(&f.identityProvider, "identity-provider", "", "send its users straight to this provider, at every login (identity_provider)")
	fl.StringVar(&f.defaultAudience, "default-audience", "", "aud of its access tokens if a request names none (default_audience)")
	fl.StringSliceVar(&f.idTokenClaims, "id-token-claim", nil, "user claims to add to ID tokens, such as email or groups (id_token_claims)")
	fl.StringVar(&f.introspection, "introspection", "", "tokens that it may introspect: own, audience (also those for its resources) or any (introspection)")
	fl.StringSliceVar(&f.grants, "grant", nil, "grant types, such as client_credentials (grant_types)")
	fl.StringSliceVar(&f.redirects, "redirect-uri", nil, "redirect URIs (redirect_uris)")
	fl.StringSliceVar(&f.resources, "resource", nil, "APIs for which the client may request tokens, RFC 8707 (resources)")
	addClaimFlags(cmd)
	fl.StringSliceVar(&f.roles, "role", nil, "roles of the client itself, for claims (roles)")
	fl.StringSliceVar(&f.groups, "group", nil, "groups of the client itself, for claims (groups)")
	fl.StringVar(&f.profile, "token-profile", "", "keycloak or wso2: add the claims that such servers issue (access_token_profile)")
	fl.StringArrayVar(&f.set, "set", nil, setHelp)
	fl.BoolVar(&f.enabled, "enabled", true, "set to false to refuse the client and revoke its tokens")
	f.secret.add(cmd)
}

// requestFields builds the JSON request body from --file and the flags that were given.
func (f *clientFlags) requestFields(cmd *cobra.Command, c console) (map[string]any, error) {
	m := map[string]any{}
	if f.file != "" {
		text, err := f.read(c, f.file)
		if err != nil {
			return nil, err
		}
		if err := json.Unmarshal(text, &m); err != nil || m == nil {
			return nil, usage.Errorf(`%s is not a JSON object; write {"field": value}`, f.file)
		}
	}

	setChangedFields(cmd, m, []flagField{
		{"name", "client_name", f.name}, {"scope", "scope", strings.Join(f.scopes, " ")},
		{"auth-method", "token_endpoint_auth_method", f.authMethod},
		{"token-format", "access_token_format", f.tokenFormat}, {"introspection", "introspection", f.introspection},
		{"token-alg", "access_token_signed_response_alg", f.tokenAlg}, {"grant", "grant_types", f.grants},
		{"token-typ", "access_token_typ", f.tokenTyp}, {"default-audience", "default_audience", f.defaultAudience},
		{"id-token-claim", "id_token_claims", f.idTokenClaims}, {"only-role", "only_roles", f.onlyRoles},
		{"token-reuse", "token_reuse", f.tokenReuse}, {"identity-provider", "identity_provider", f.identityProvider},
		{"role", "roles", f.roles}, {"group", "groups", f.groups}, {"token-profile", "access_token_profile", f.profile},
		{"redirect-uri", "redirect_uris", f.redirects}, {"resource", "resources", f.resources}, {"enabled", "enabled", f.enabled},
	})

	if f.tokenLifetime != "" {
		d, err := config.ParseDuration(f.tokenLifetime)
		if err != nil {
			return nil, usage.Errorf("--token-lifetime %q %v", f.tokenLifetime, err)
		}
		if d%time.Second != 0 {
			return nil, usage.Errorf("--token-lifetime %q is not a whole number of seconds", f.tokenLifetime)
		}
		m["access_token_lifetime"] = int64(d / time.Second)
	}

	if err := f.secret.setFields(c, m, "previous_secret_keep"); err != nil {
		return nil, err
	}
	if f.jwksFile != "" {
		text, err := f.read(c, f.jwksFile)
		if err != nil {
			return nil, err
		}
		if !json.Valid(text) {
			return nil, usage.Errorf("%s is not JSON; write {\"keys\": [...]}", f.jwksFile)
		}
		m["jwks"] = json.RawMessage(text)
	}

	if err := setClaims(cmd, m); err != nil {
		return nil, err
	}
	return m, setFields(m, f.set, admin.ClientRegistration{}, "software_version=10")
}

// flagField is the value of a flag, and the field of the request body that it sets.
type flagField struct {
	flag, field string
	value       any
}

// setChangedFields copies the flags that were given into body.
func setChangedFields(cmd *cobra.Command, body map[string]any, fields []flagField) {
	for _, f := range fields {
		if cmd.Flags().Changed(f.flag) {
			body[f.field] = f.value
		}
	}
}

func (f *clientFlags) read(c console, path string) ([]byte, error) {
	const limit = 1 << 20
	if path != "-" {
		return usage.ReadFile(path, limit)
	}
	return usage.ReadStdin(c.In, "a client", limit)
}

func newClientCreateCommand(c console, dial dialer) *cobra.Command {
	var f clientFlags
	var id string
	var out secretFile
	build := func(cmd *cobra.Command, _ []string) (admin.Operation, error) {
		members, err := f.requestFields(cmd, c)
		if err != nil {
			return nil, err
		}
		if id != "" {
			members["client_id"] = id
		}
		return admin.CreateClient(admin.ClientRegistration{}).WithBody(members), nil
	}

	cmd := &cobra.Command{
		Use:   "create",
		Short: "Register a client; its secret is shown only once",
		Example: "  keyraft client create --name orders --grant client_credentials --scope \"read write\"\n" +
			"  keyraft client create --file client.json --secret-out orders.secret\n" +
			"  keyraft client create --grant authorization_code --redirect-uri https://shop.example/cb --dry-run",
		Args: requireArgs(),
		RunE: func(cmd *cobra.Command, args []string) error {
			return runRequest(dial, build, f.secret.chooseView(&out))(cmd, args)
		},
	}

	f.add(cmd)
	cmd.Flags().StringVar(&id, "id", "", "client_id (default: generated by the server)")
	out.add(cmd, "secret-out", "client secret")
	cmd.MarkFlagsMutuallyExclusive("secret-file", "secret-out")
	return withPreview(cmd, dial, build)
}

func newClientListCommand(dial dialer) *cobra.Command {
	return newListCommand(dial, "client", admin.ListClients(nil), []column{
		{"ID", "client_id", nil}, {"NAME", "client_name", nil}, {"AUTH", "token_endpoint_auth_method", nil},
		{"GRANTS", "grant_types", nil}, {"SCOPE", "scope", nil}, {"ENABLED", "enabled", nil},
	})
}

func newClientGetCommand(dial dialer) *cobra.Command {
	return &cobra.Command{
		Use:     "get CLIENT",
		Short:   "Show one client",
		Example: "  keyraft client get orders",
		Args:    requireArgs("CLIENT"),
		RunE: dial.withAPI(func(cmd *cobra.Command, api *api, args []string) error {
			return api.run(cmd.Context(), admin.GetClient(args[0]), asObject)
		}),
	}
}

func newClientUpdateCommand(c console, dial dialer) *cobra.Command {
	var f clientFlags
	var replace bool
	build := func(cmd *cobra.Command, args []string) (admin.Operation, error) {
		members, err := f.requestFields(cmd, c)
		if err != nil {
			return nil, err
		}
		if len(members) == 0 {
			return nil, usage.Errorf("nothing to change; set a field such as --scope, or use --file")
		}
		if replace {
			return admin.ReplaceClient(args[0], admin.ClientRegistration{}).WithBody(members), nil
		}
		return admin.PatchClient(args[0], members), nil
	}

	cmd := &cobra.Command{
		Use:   "update CLIENT",
		Short: "Update the given fields of a client",
		Example: "  keyraft client update orders --scope read --remove-scope write\n" +
			"  keyraft client update orders --replace --file client.json\n  keyraft client update orders --leaked --wait gateways",
		Args: requireArgs("CLIENT"),
		RunE: func(cmd *cobra.Command, args []string) error {
			op, err := build(cmd, args)
			if err != nil {
				return err
			}
			api, err := dial(cmd)
			if err != nil {
				return err
			}
			return api.runReviewed(cmd.Context(), op, "", asResult("updated"))
		},
	}

	f.add(cmd)
	f.secret.addKeep(cmd)
	cmd.Flags().BoolVar(&replace, "replace", false, "replace the whole client: omitted fields are reset to their defaults")
	new(leakFlags).addToUpdate(withPreview(cmd, dial, build), dial, &f.secret.keep, func(args []string) admin.Operation {
		return admin.EndLeakedClientSecret(args[0], nil)
	})
	return cmd
}

func newClientApproveCommand(dial dialer) *cobra.Command {
	undo := false
	var generation uint64
	cmd := &cobra.Command{
		Use:   "approve CLIENT",
		Short: "Approve a client that was not created by an administrator",
		Long: `Approve a client that a developer created, that registered itself, or that another tenant
shares with this one. Review its redirect URIs and scopes first. After approval, users see
no warning, and skip_consent, introspection, token_exchange_* and its claim rules take
effect. The approval is withdrawn if the developer extends the client's access, or changes
its name, logo or links. With --generation, you approve only the version that you reviewed.`,
		Example: "  keyraft client approve orders\n  keyraft client approve orders --undo",
		Args:    requireArgs("CLIENT"),
		RunE: dial.withAPI(func(cmd *cobra.Command, api *api, args []string) error {
			approval := admin.PatchClient(args[0], admin.ClientPatch{"approved": !undo})
			if cmd.Flags().Changed("generation") {
				approval.IfMatch = fmt.Sprintf(`"%d"`, generation)
			}
			sentence := "approved " + args[0]
			if undo {
				sentence = args[0] + " is no longer approved"
			}
			return api.run(cmd.Context(), approval, asResult(sentence))
		}),
	}

	cmd.Flags().Uint64Var(&generation, "generation", 0, "fail if the client has changed since 'client get' showed this generation")
	cmd.Flags().BoolVar(&undo, "undo", false, "withdraw the approval")
	return cmd
}

func newClientDeleteCommand(dial dialer) *cobra.Command {
	return &cobra.Command{
		Use:   "delete CLIENT",
		Short: "Delete a client",
		Long: `Delete a client, and revoke its tokens. Trusted issuers that name it show
deleted/ID instead, and cross-app rules that name it are disabled. It stays in the bin for
30 days, unless it has registered itself or is an agent.`,
		Example: "  keyraft client delete orders\n  keyraft client delete orders --yes",
		Args:    requireArgs("CLIENT"),
		RunE: dial.withAPI(func(cmd *cobra.Command, api *api, args []string) error {
			return api.deleteToBin(cmd, state.BinClient, args[0], nil, "Deleting "+typedArg(cmd, 0)+" revokes all its tokens.")
		}),
	}
}

// secretFile is a flag that writes a secret to a file instead of printing it.
type secretFile struct {
	path    string
	isKnown bool // the caller has sent the secret or does not want it, so it is only left out of the output
}

func (s *secretFile) add(cmd *cobra.Command, flag, what string) {
	cmd.Flags().StringVar(&s.path, flag, "", "write the "+what+" to this file (mode 0600), or alone to standard output with -")
	earlier := cmd.PreRunE
	cmd.PreRunE = func(cmd *cobra.Command, args []string) error {
		if earlier != nil {
			if err := earlier(cmd, args); err != nil {
				return err
			}
		}
		if s.path == "" {
			return nil
		}
		return checkSecretFile(s.path)
	}
}

// extractSecret moves the named field from a JSON response to the secret file and returns the remaining JSON.
// If no file is configured, it returns the response unchanged.
func (s *secretFile) extractSecret(a *api, answer json.RawMessage, name string) (json.RawMessage, error) {
	if s.path == "" && !s.isKnown {
		return answer, nil
	}
	members, err := parseFields(answer)
	if err != nil {
		return nil, err
	}

	var rest strings.Builder
	rest.WriteByte('{')
	found := s.isKnown
	for _, m := range members {
		if m.name == name && s.isKnown {
			continue
		}
		if m.name == name {
			var text string
			if err := json.Unmarshal(m.value, &text); err != nil {
				return nil, fmt.Errorf("the field %s in the response is not a string", name)
			}
			if err := a.writeSecretFile(s.path, text); err != nil {
				return nil, err
			}
			found = true
			continue
		}

		if rest.Len() > 1 {
			rest.WriteByte(',')
		}
		key, _ := json.Marshal(m.name) // encoding a string cannot fail
		rest.Write(key)
		rest.WriteByte(':')
		rest.Write(m.value)
	}
	rest.WriteByte('}')

	if !found {
		return nil, errors.New("the response has no " + name + ", so nothing was written to " + s.path)
	}
	return json.RawMessage(rest.String()), nil
}

// hiding returns a view that prints an object after extractSecret.
func (s *secretFile) hiding(field string) view {
	return func(a *api, answer json.RawMessage) error {
		rest, err := s.extractSecret(a, answer, field)
		if err != nil {
			return err
		}
		return a.out.printObject(rest)
	}
}
