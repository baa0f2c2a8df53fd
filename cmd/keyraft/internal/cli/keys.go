package cli

import (
	"encoding/json"
	"time"

	"github.com/spf13/cobra"

	"github.com/keyraft/keyraft/cmd/keyraft/internal/usage"
)

func newKeyListCommand(dial dialer) *cobra.Command {
	return &cobra.Command{
		Use:     "list",
		Short:   "List the signing keys, public parts only",
		Example: "  keyraft operator key list\n  keyraft operator key list --output json",
		Args:    requireArgs(),
		RunE: runList(dial, func([]string) string { return "/admin/v1/keys" }, []column{
			{"KID", "kid", nil}, {"ALG", "alg", nil}, {"STATE", "state", nil}, {"SIGNER", "signer", nil},
			{"CREATED", "created_at", formatUnixTime}, {"SIGNS FROM", "active_at", formatUnixTime}, {"RETIRES", "retires_at", formatUnixTime},
		}, "no keys"),
	}
}

func newKeySignersCommand(dial dialer) *cobra.Command {
	return &cobra.Command{
		Use:     "signers",
		Short:   "List the signers that a new key can have, as one node sees them",
		Example: "  keyraft operator key signers",
		Args:    requireArgs(),
		RunE: runList(dial, func([]string) string { return "/admin/v1/signers" }, []column{
			{"NAME", "name", nil}, {"KIND", "kind", nil}, {"ALGS", "algs", nil}, {"AVAILABLE", "available", nil},
		}, "no signers"),
	}
}

// formatUnixTime formats Unix seconds as an RFC 3339 time, or "-" if the value is invalid.
func formatUnixTime(value json.RawMessage) string {
	var at float64
	if err := json.Unmarshal(value, &at); err != nil || at <= 0 || at > 253402300799 { // year 9999
		return "-"
	}
	return time.Unix(int64(at), 0).UTC().Format(time.RFC3339)
}

// rotation describes a CLI command that rotates a key. With --emergency, the command asks for confirmation,
// because it then invalidates everything issued under the old key.
type rotation struct {
	at                 func(args []string) string
	emergency, warning string // help text of --emergency, and its confirmation prompt
	done               string
	members            map[string]*string // extra request fields by name; empty values are omitted
	hasReceipt         bool               // the command offers --wait
}

func (k rotation) buildCommand(io console, dial dialer, cmd *cobra.Command) *cobra.Command {
	var ask confirmation
	var emergency bool
	var wait, timeout string
	cmd.RunE = dial.withAPI(func(cmd *cobra.Command, api *api, args []string) error {
		query, err := waitQuery(wait, timeout)
		if err != nil {
			return err
		}
		body := map[string]any{}
		for name, value := range k.members {
			if *value != "" {
				body[name] = *value
			}
		}
		if emergency {
			if err := ask.promptUser(io, fixedText(k.warning)); err != nil {
				return err
			}
			body["emergency"] = true
		}
		answer, err := api.post(cmd.Context(), k.at(args)+query, body)
		if err != nil {
			return err
		}
		if wait != "" {
			return printReceipt(api.out, answer, true, k.done+"\n")
		}
		return api.printResult(answer, k.done)
	})
	ask.add(cmd)
	cmd.Flags().BoolVar(&emergency, "emergency", false, k.emergency)
	if k.hasReceipt {
		cmd.Flags().StringVar(&wait, "wait", "", "with --emergency: set to gateways to wait for their confirmation and show the receipt")
		cmd.Flags().StringVar(&timeout, "timeout", "5s", "how long to wait for the gateways")
	}
	return cmd
}

func newKeyRotateCommand(io console, dial dialer) *cobra.Command {
	var alg, signer string
	cmd := rotation{
		at: func([]string) string { return "/admin/v1/keys/rotate" }, members: map[string]*string{"alg": &alg, "signer": &signer},
		emergency: "a key is compromised: replace all keys of the tenant and revoke their tokens", hasReceipt: true, done: "the signing key was rotated",
		warning: "Nodes and gateways will refuse every token that any key of the tenant signed. Clients need new tokens, and SAML partners the new metadata.",
	}.buildCommand(io, dial, &cobra.Command{
		Use:   "rotate",
		Short: "Replace the signing key of one algorithm, or all keys in an emergency",
		Long: `Publish a new signing key. By default it starts to sign after 75 minutes, so that all
verifiers can fetch it first. The old key stays in the JWKS until its last token expires.

--emergency replaces all keys of the tenant at once, whatever their state or algorithm, and
its SAML keys too. Nodes and gateways then refuse every token that an old key signed.
--signer applies only to the algorithm in --alg; the others keep their signers.`,
		Example: "  keyraft operator key rotate\n  keyraft operator key rotate --alg RS256\n  keyraft operator key rotate --alg RS256 --signer hsm\n  keyraft operator key rotate --emergency --wait gateways",
		Args:    requireArgs(),
	})
	cmd.Flags().StringVar(&alg, "alg", "", "rotate the key of this algorithm: ES256, EdDSA, PS256 or RS256 (default: the tenant's default algorithm)")
	cmd.Flags().StringVar(&signer, "signer", "", "give the new key to this signer, from 'keyraft operator key signers' (default: keep the signer)")
	return cmd
}

func newGossipKeyRotateCommand(dial dialer) *cobra.Command {
	var body struct {
		Pool string `json:"pool,omitempty"`
	}
	cmd := &cobra.Command{
		Use:   "rotate",
		Short: "Give a gossip pool a new key",
		Long: `Give a gossip pool a new key. The key is installed on all members and activated, and then
the old key is removed. Gateways receive their key through the API.`,
		Example: "  keyraft operator gossip-key rotate\n  keyraft operator gossip-key rotate --pool gateways",
		Args:    requireArgs(),
		RunE: func(cmd *cobra.Command, _ []string) error {
			if body.Pool != "" && body.Pool != "nodes" && body.Pool != "gateways" {
				return usage.Errorf("--pool %q is not known; use nodes or gateways", body.Pool)
			}
			api, err := dial(cmd)
			if err != nil {
				return err
			}
			answer, err := api.post(cmd.Context(), clusterPath+"/gossip-keys/rotate", body)
			if err != nil {
				return err
			}
			return api.printResult(answer, "the gossip key was rotated")
		},
	}
	cmd.Flags().StringVar(&body.Pool, "pool", "", "nodes or gateways (default: both)")
	return cmd
}
