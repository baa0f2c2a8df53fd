package cli

import (
	"encoding/json"
	"strings"

	"github.com/spf13/cobra"

	"github.com/keyraft/keyraft/cmd/keyraft/internal/usage"
	"github.com/keyraft/keyraft/sdk/admin"
)

// addClaimFlags adds the flags that setClaims reads.
func addClaimFlags(cmd *cobra.Command) {
	cmd.Flags().StringArray("token-claim", nil, "claim for access tokens, as claim=source (roles=roles, office=attribute:office) (claim_rules)")
	cmd.Flags().StringArray("fixed-claim", nil, "claim for access tokens, as claim=value, in JSON or else as text (claim_rules)")
}

// setClaims stores the rules of --token-claim and --fixed-claim, if there are any, as the claim_rules of body.
func setClaims(cmd *cobra.Command, body map[string]any) error {
	var rules []admin.ClaimRule
	sourced, _ := cmd.Flags().GetStringArray("token-claim") // both are declared by addClaimFlags
	fixed, _ := cmd.Flags().GetStringArray("fixed-claim")
	for _, pair := range sourced {
		claim, source, ok := strings.Cut(pair, "=")
		if !ok {
			return usage.Errorf("--token-claim %q is not claim=source; write roles=roles or office=attribute:office", pair)
		}
		rules = append(rules, admin.ClaimRule{Claim: claim, Source: source})
	}
	for _, pair := range fixed {
		claim, text, ok := strings.Cut(pair, "=")
		if !ok {
			return usage.Errorf("--fixed-claim %q is not claim=value; write policy=readonly or level=3", pair)
		}
		rule := admin.ClaimRule{Claim: claim, Value: text}
		if json.Valid([]byte(text)) {
			rule.Value = json.RawMessage(text)
		}
		rules = append(rules, rule)
	}
	if cmd.Flags().Changed("token-claim") || cmd.Flags().Changed("fixed-claim") {
		body["claim_rules"] = rules
	}
	return nil
}

// newTokenPreviewCommand builds "keyraft token preview", which shows the effect of claim rules.
func newTokenPreviewCommand(dial dialer) *cobra.Command {
	var body admin.TokenPreviewRequest
	var scopes []string
	cmd := &cobra.Command{
		Use:     "preview CLIENT",
		Short:   "Show the claims that a client would get, without issuing a token",
		Example: "  keyraft token preview orders\n  keyraft token preview wiki --user alice --scope \"openid profile\"",
		Args:    requireArgs("CLIENT"),
		RunE: func(cmd *cobra.Command, args []string) error {
			body.Scope = strings.Join(scopes, " ")
			return dial.run(cmd, admin.PreviewTokens(args[0], body), func(a *api, answer json.RawMessage) error { return a.out.printJSON(answer) })
		},
	}
	cmd.Flags().StringVar(&body.User, "user", "", "name or ID of the user who signs in; if omitted, the client acts for itself")
	cmd.Flags().StringSliceVar(&scopes, "scope", nil, "scopes that the client requests")
	return cmd
}
