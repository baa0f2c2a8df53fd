package cli

import (
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/keyraft/keyraft/sdk/admin"
)

// newAPICommand builds "keyraft api", which manages the APIs that gateways protect.
func newAPICommand(c console, dial dialer) *cobra.Command {
	kind := resourceKind{
		noun: "API", use: "api", path: "/admin/v1/apis",
		schema:  admin.APIMembers{},
		example: "orders --context /orders --key-manager built-in --key-manager okta --operation \"GET /{id}=orders:read\"",
		fields: []resourceFlag{
			{"kind", "kind", "http (the default), or mcp for an MCP server, whose --audience is its address", false},
			{"scope", "scopes", "scopes that every request to an MCP server requires", true},
			{"version", "version", "API version; replaces {version} in the context", false},
			{"succeeds", "succeeds", "earlier version, whose grants and blocks are copied once", false},
			{"leave-out", "left_out", "subscribers whose grants a new version does not copy: application/ID, or client/KEY-MANAGER/ID", true},
			{"context", "context", "path below which the API is served, such as /orders", false},
			{"title", "title", "what the catalogue calls it; its name by default", false},
			{"description", "description", "text for the catalogue, in Markdown", false},
			{"contact-name", "contact_name", "whom developers can ask", false},
			{"contact-email", "contact_email", "mail address at which developers get help", false},
			{"contact-url", "contact_url", "web page at which developers get help", false},
			{"documentation-url", "documentation_url", "web page with further documentation", false},
			{"address", "address", "URL at which developers call the API; its host decides between APIs with the same context", false},
			{"backend", "backend", "URL to which the gateways' reverse proxy passes requests; a path in it replaces the context", false},
			{"sandbox-backend", "sandbox_backend", `like --backend, for sandbox keys; "proxy" if another proxy routes them by key type`, false},
			{"backend-timeout", "backend_timeout", "how long the backend may take to begin its answer, such as 30s; 10m by default", false},
			{"audience", "audience", "accepted token audiences; if empty, the gateway's audience setting decides", true},
			{"plan", "plans", "plans that the API offers; without any, it has no limit", true},
			{"default-plan", "default_plan", "plan of the callers for whom no approver has picked one; the first by default", false},
			{"allowed-origin", "allowed_origins", "origins whose web pages may call the API through the gateway's proxy, or * (CORS)", true},
			{"token-header", "token_header", "header that holds the access token, besides Authorization", false},
			{"claim-header", "claim_headers", "claims that the backend gets: CLAIM=HEADER, or CLAIM for X-Keyraft-Claim-CLAIM", true},
			{"backend-audience", "backend_audience", "aud of the backend's JWT in WSO2's form, which otherwise has none", false},
			{"token-typ", "access_token_typ", "typ header of tokens for the audience: at+jwt, or JWT if the API accepts nothing else; such an API must check aud", false},
		},
		columns: []column{
			{"NAME", "name", nil}, {"KIND", "kind", nil}, {"VERSION", "version", nil}, {"CONTEXT", "context", nil},
			{"KEY MANAGERS", "key_managers", nil}, {"SUBSCRIPTION", "subscription", nil}, {"ENABLED", "enabled", nil},
			{"DEPRECATED", "deprecated", nil}, {"SUNSET", "sunset_at", formatUnixTime},
			{"WAITS FOR", "unconfirmed", formatWaiting},
		},
		warning: "Gateways will refuse every token for this API.",
		flags:   addAPIFlags, more: setAPIFields, reviewed: allWrites, nextStep: suggestSubscription, notice: suggestConfirmation,
	}

	cmd := kind.buildCommand(dial)
	cmd.AddCommand(newAPIImportCommand(c, dial), newAPIVersionCommand(kind, dial), newAPIConfirmCommand(dial), newAPIWithdrawCommand(dial))
	cmd.AddCommand(newAPIDeprecateCommand(kind, dial), newAPIAccessCommand(dial))
	return cmd
}

// newAPIVersionCommand builds "keyraft api new-version", which has the flags of "keyraft api create".
func newAPIVersionCommand(kind resourceKind, dial dialer) *cobra.Command {
	kind.fields = slices.DeleteFunc(slices.Clone(kind.fields), func(f resourceFlag) bool { return f.field == "succeeds" })
	cmd := &cobra.Command{
		Use: "new-version API NEW-NAME", Short: "Publish a new version of an API, with its settings and subscribers",
		Long: `Publish a new version of an API. It gets the settings, operations and document of the old one,
except those that you give here, and needs a context of its own. What is closed stays closed.
The grants and blocks are copied once, when it comes into force, and each version counts its
own quota. The old version and its callers stay as they are.`,
		Example: "  keyraft api new-version orders orders-v2 --version v2 --context /v2/orders --backend http://orders-v2.internal",
		Args:    requireArgs("API", "NEW-NAME"),
	}
	kind.addWriteFlags(cmd)
	cmd.RunE = dial.withAPI(func(cmd *cobra.Command, api *api, args []string) error {
		members, err := kind.buildBody(cmd)
		if err != nil {
			return err
		}
		members["name"] = args[1]

		r := admin.Request{Method: "POST", Path: kind.itemPath(args[0]) + "/versions", Body: members}
		return api.runReviewed(cmd.Context(), r, "", kind.printRecord)
	})
	return cmd
}

func addAPIFlags(cmd *cobra.Command) {
	addMCPFlags(cmd)
	addAccessFlags(cmd)
	f := cmd.Flags()
	f.StringSlice("key-manager", nil, "key managers whose tokens the API accepts; the default is all (key_managers)")
	f.StringArray("operation", nil, `"METHOD PATH=SCOPE,SCOPE": an operation that requires one of the scopes, where "A + B" requires both; PATH is relative to the context; * matches any method; "METHOD PATH beyond-budget" lets callers with a plan for models send it any body; may be repeated (operations)`)
	f.StringArray("public", nil, `"METHOD PATH": an operation that needs no token; "METHOD PATH=5/min" also limits each network address; "GET PATH websocket" also takes WebSockets; may be repeated (operations)`)
	f.StringArray("closed", nil, `"METHOD PATH": an operation that refuses every request; may be repeated (operations)`)
	f.StringArray(usersOnlyFlag, nil, `"METHOD PATH" or "METHOD PATH=SCOPE,SCOPE": an operation that needs the token of a user; may be repeated (operations)`)
	f.Bool("websocket-token", false, "accept the token in the query or a subprotocol of a WebSocket handshake (websocket_token)")
	f.Bool("backend-jwt", false, "give the backend a short JWT that the gateway signs (backend_jwt)")
	f.Bool("pass-token", false, "let the backend get the caller's access token (pass_token)")
	f.Bool("pass-identity", false, "tell a backend for which the gateway has a credential who calls, from where, and her cookies (pass_identity)")
	f.Bool("pass-preflights", false, "behind another proxy, let CORS preflights reach the backend, which must answer them without data (pass_preflights)")
	f.Bool("keep-host", false, "let the gateway's proxy send the host of --address, or else the caller's, instead of the backend's own (keep_host)")
	f.Bool("keep-origin", false, "let the gateway's proxy pass on the Origin of an allowed page, for a backend that demands it (keep_origin)")
	f.Bool("encoded-slashes", false, "take %2F for a part of its path segment; only if the backend splits a path before it decodes it, once (encoded_slashes)")
	f.Bool("allow-cookies", false, "let pages at the allowed origins send cookies (allow_cookies)")
	f.StringSlice("api-key-header", nil, "headers that may hold an API key; by default, Authorization, ApiKey and X-API-Key (api_key_header)")
	f.StringSlice("api-key-query", nil, "query parameters that may hold an API key, for callers that cannot send a header (api_key_query)")
	f.Bool("access-tokens", true, "set to false to accept only API keys (access_tokens)")
	f.Bool("api-keys", true, "set to false to refuse API keys for this API (api_keys)")
	f.Bool("deprecated", false, "take no new subscribers, and tell the callers; false also removes the sunset (deprecated)")
	f.String("sunset", "", sunsetHelp)
	f.Bool("enabled", true, "set to false to have gateways refuse every token for this API, and to issue no new ones; 'disable --revoke' also ends the present ones (enabled)")
}

// setAPIFields copies the flags of addAPIFlags into the request body, if they were given.
func setAPIFields(cmd *cobra.Command, members map[string]any) error {
	if err := setAccessFields(cmd, members); err != nil {
		return err
	}
	if err := setDeprecation(cmd, members); err != nil {
		return err
	}

	f := cmd.Flags()
	switches := map[string]string{
		"enabled": "enabled", "api-keys": "api_keys", "access-tokens": "access_tokens", "allow-cookies": "allow_cookies",
	}
	if err := setTypedFields(cmd, members, switches); err != nil {
		return err
	}
	forBackend := map[string]string{
		"websocket-token": "websocket_token", "backend-jwt": "backend_jwt", "pass-token": "pass_token", "keep-host": "keep_host",
		"pass-identity": "pass_identity", "pass-preflights": "pass_preflights", "keep-origin": "keep_origin",
		"encoded-slashes": "encoded_slashes",
	}
	if err := setTypedFields(cmd, members, forBackend); err != nil {
		return err
	}

	if f.Changed("key-manager") {
		names, err := f.GetStringSlice("key-manager")
		if err != nil {
			return err
		}
		if members["key_managers"] = names; len(names) == 1 && names[0] == "all" {
			members["key_managers"] = "all"
		}
	}
	for flag, field := range map[string]string{"api-key-header": "api_key_header", "api-key-query": "api_key_query"} {
		if f.Changed(flag) {
			members[field] = strings.Join(valuesOf(cmd.Flag(flag)), ",")
		}
	}

	if !slices.ContainsFunc([]string{"operation", "public", "closed", usersOnlyFlag, "tool", "mcp-rule"}, f.Changed) {
		return nil
	}
	operations, err := parseOperations(cmd)
	if err != nil {
		return err
	}
	for _, flag := range []string{"public", "closed"} {
		for _, text := range valuesOf(cmd.Flag(flag)) {
			operation, err := parseMarkedOperation(flag, text)
			if err != nil {
				return err
			}
			operations = append(operations, operation)
		}
	}
	members["operations"], err = appendMCPRules(cmd, operations)
	return err
}

// newOperation returns the JSON form of an operation whose scopes are written like "read + write,admin".
func newOperation(method, path, scopes string) map[string]any {
	operation := map[string]any{"method": method, "path": path, "scopes": []string{}}
	if strings.Contains(scopes, " + ") {
		var sets [][]string
		for set := range strings.SplitSeq(scopes, ",") {
			sets = append(sets, strings.Split(strings.TrimSpace(set), " + "))
		}
		operation["scope_sets"] = sets
	} else if scopes != "" {
		operation["scopes"] = strings.Split(scopes, ",")
	}
	return operation
}
