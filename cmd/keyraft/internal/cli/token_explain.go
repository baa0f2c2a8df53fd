package cli

import (
	"encoding/json"
	"fmt"

	"github.com/spf13/cobra"

	"github.com/keyraft/keyraft/cmd/keyraft/internal/usage"
	"github.com/keyraft/keyraft/sdk/admin"
)

// newTokenExplainCommand builds "keyraft token explain", which shows why a token is accepted or rejected.
func newTokenExplainCommand(c console, dial dialer) *cobra.Command {
	var body admin.ExplainRequest
	var contextRemoved, isWebSocket bool
	var audience []string
	cmd := &cobra.Command{
		Use:   "explain [TOKEN]",
		Short: "Explain why a gateway accepts or refuses a token",
		Long: `Explain why a gateway would accept or refuse a token now. The command checks which key
manager issued the token, whether the API allows that key manager, and whether the token has
the required scopes. TOKEN may also be an API key. For a refresh token, the command says whether
the token endpoint would take it, and does not use it up.`,
		Example: "  keyraft token explain \"$TOKEN\" --api orders\n  keyraft token explain \"$TOKEN\" --api orders --method DELETE --url /orders/5\n" +
			"  keyraft token explain \"$TOKEN\" --api orders-mcp --tool delete_order",
		Args: cobra.MaximumNArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			token, err := tokenArgument(c, args)
			if err != nil {
				return err
			}
			if body.API == "" && (body.Method != "" || body.URL != "") {
				return usage.Errorf("--method and --url belong to an API; name it with --api")
			}
			if body.API == "" && body.Tool+body.MCPMethod+body.MCPName != "" {
				return usage.Errorf("--tool, --mcp-method and --mcp-name belong to an MCP server; name it with --api")
			}

			body.Token = token
			body.ContextRemoved = optional(contextRemoved)
			body.Websocket = optional(isWebSocket)
			if len(audience) > 0 {
				body.Audience = audience
			}
			return dial.run(cmd, admin.Explain(body), printExplanation)
		},
	}

	cmd.Flags().StringVar(&body.API, "api", "", "name of the API that receives the token")
	cmd.Flags().StringVar(&body.Method, "method", "", "HTTP method of the API request")
	cmd.Flags().StringVar(&body.URL, "url", "", "URL or path of the API request; if omitted, the token must be valid for every operation")
	cmd.Flags().StringVar(&body.Tool, "tool", "", "tool that the request calls at an MCP server")
	cmd.Flags().StringVar(&body.MCPMethod, "mcp-method", "", "MCP method of the request, such as resources/read; if omitted, only the server-wide scopes apply")
	cmd.Flags().StringVar(&body.MCPName, "mcp-name", "", "name of the tool or prompt, or URI of the resource, for --mcp-method")
	cmd.Flags().StringVar(&body.Address, "address", "", "IP address of the client, for an API key that is limited to networks")
	cmd.Flags().StringSliceVar(&audience, "audience", nil, "the audience setting of the gateway")
	cmd.Flags().BoolVar(&contextRemoved, "context-removed", false, "the URL omits the API's context, as at a gateway with context_removed")
	cmd.Flags().BoolVar(&isWebSocket, "websocket", false, "the request is a WebSocket handshake")
	return cmd
}

// printExplanation prints the result of "token explain". A refused token causes exit code 1.
func printExplanation(a *api, answer json.RawMessage) error {
	var e admin.Explanation
	if err := json.Unmarshal(answer, &e); err != nil {
		return fmt.Errorf("the response is not an explanation; check --addr: %w", err)
	}
	show := func() error { return a.out.write(formatExplanation(&e)) }
	if a.out.json {
		show = func() error { return a.out.printJSON(answer) }
	}
	if err := show(); err != nil || e.Accepted {
		return err
	}
	return silentError(1) // the explanation says why
}

// formatExplanation returns readable text that says whether a token is accepted or refused, and by which
// rule.
func formatExplanation(e *admin.Explanation) string {
	verdict := "accepted"
	if !e.Accepted {
		verdict = "refused: " + e.Reason
	}
	text := verdict + "\nrule:        " + e.Rule + "\n"
	if e.KeyManager != "" {
		text += "key manager: " + oneLine(e.KeyManager) + "\n"
	}
	return text + oneLine(e.Detail) + "\n"
}
