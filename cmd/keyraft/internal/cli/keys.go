package cli

import (
	"github.com/spf13/cobra"

	"github.com/keyraft/keyraft/cmd/keyraft/internal/usage"
	"github.com/keyraft/keyraft/sdk/admin"
)

func newKeyListCommand(dial dialer) *cobra.Command {
	return &cobra.Command{
		Use:     "list",
		Short:   "List the signing keys, public parts only",
		Example: "  keyraft operator key list\n  keyraft operator key list --output json",
		Args:    requireArgs(),
		RunE: runList(dial, admin.ListKeys(nil), []column{
			{"KID", "kid", nil}, {"ALG", "alg", nil}, {"STATE", "state", nil}, {"SIGNER", "signer", nil},
			{"CREATED", "created_at", formatUnixTime}, {"SIGNS FROM", "active_at", formatUnixTime},
			{"RETIRES", "retires_at", formatUnixTime},
		}, "no keys"),
	}
}

func newKeySignersCommand(dial dialer) *cobra.Command {
	return &cobra.Command{
		Use:     "signers",
		Short:   "List the signers that a new key can have, as one node sees them",
		Example: "  keyraft operator key signers",
		Args:    requireArgs(),
		RunE: runList(dial, admin.ListSigners(nil), []column{
			{"NAME", "name", nil}, {"KIND", "kind", nil}, {"ALGS", "algs", nil}, {"AVAILABLE", "available", nil},
		}, "no signers"),
	}
}

// rotation describes a CLI command that rotates a key. With --emergency, the command asks for confirmation,
// because it then invalidates everything issued under the old key.
type rotation struct {
	operation          func(args []string, emergency bool, wait *admin.RotateKeyParams) admin.Operation
	emergency, warning string // help text of --emergency, and its confirmation prompt
	done               string
	hasReceipt         bool // the command offers --wait
}

func (k rotation) buildCommand(io console, dial dialer, cmd *cobra.Command) *cobra.Command {
	var prompt confirmation
	var emergency bool
	var wait, timeout string
	cmd.RunE = dial.withAPI(func(cmd *cobra.Command, api *api, args []string) error {
		timeout, err := parseWaitFlags(wait, timeout)
		if err != nil {
			return err
		}
		if emergency {
			if err := prompt.confirm(io, k.warning); err != nil {
				return err
			}
		}
		show := asResult(k.done)
		if wait != "" {
			show = asReceipt(true, k.done+"\n")
		}
		return api.run(cmd.Context(), k.operation(args, emergency, &admin.RotateKeyParams{Wait: wait, Timeout: timeout}), show)
	})
	prompt.add(cmd)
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
		operation: func(_ []string, emergency bool, wait *admin.RotateKeyParams) admin.Operation {
			return admin.RotateKey(wait, admin.RotateKeyRequest{Alg: alg, Signer: signer, Emergency: optional(emergency)})
		},
		emergency: "a key is compromised: replace all keys of the tenant and revoke their tokens", hasReceipt: true, done: "the signing key was rotated",
		warning: "Nodes and gateways will refuse every token that any key of the tenant signed. Other verifiers keep the old keys until you clear their caches. Clients need new tokens, and SAML partners the new metadata.",
	}.buildCommand(io, dial, &cobra.Command{
		Use:   "rotate",
		Short: "Replace the signing key of one algorithm, or all keys in an emergency",
		Long: `Publish a new signing key. By default it starts to sign after 75 minutes, so that all
verifiers can fetch it first. The old key stays in the JWKS until its last token expires.

--emergency replaces all keys of the tenant at once, whatever their state or algorithm, and
its SAML keys too. Nodes and gateways then refuse every token that an old key signed.
Other verifiers keep the old keys until you clear their caches or restart them.
--signer applies only to the algorithm in --alg; the others keep their signers.`,
		Example: "  keyraft operator key rotate\n  keyraft operator key rotate --alg RS256\n  keyraft operator key rotate --alg RS256 --signer hsm\n  keyraft operator key rotate --emergency --wait gateways",
		Args:    requireArgs(),
	})
	cmd.Flags().StringVar(&alg, "alg", "", "rotate the key of this algorithm: ES256, EdDSA, PS256, RS256 or the tenant's ML-DSA (default: the tenant's default algorithm)")
	cmd.Flags().StringVar(&signer, "signer", "", "give the new key to this signer, from 'keyraft operator key signers' (default: keep the signer)")
	return cmd
}

func newGossipKeyRotateCommand(dial dialer) *cobra.Command {
	var body admin.RotateGossipRequest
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
			return dial.run(cmd, admin.RotateGossipKeys(body), asResult("the gossip key was rotated"))
		},
	}
	cmd.Flags().StringVar(&body.Pool, "pool", "", "nodes or gateways (default: both)")
	return cmd
}
