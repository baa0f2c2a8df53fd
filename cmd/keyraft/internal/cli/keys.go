package cli

import (
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/keyraft/keyraft/cmd/keyraft/internal/usage"
	"github.com/keyraft/keyraft/sdk/admin"
)

// newKeyCommand builds "keyraft operator key", which manages all keys that the cluster itself uses.
func newKeyCommand(io console, dial dialer) *cobra.Command {
	return newParentCommand("key", "List and rotate signing keys, cluster keys and sealing keys", "  keyraft operator key list",
		newKeyListCommand(dial), newKeyRotateCommand(io, dial), newRotateAllCommand(io, dial), newResealCommand(dial),
		newKeySignersCommand(dial))
}

// chooseKind returns the optional argument of a command, by default the first of kinds.
func chooseKind(args, kinds []string) (string, error) {
	if len(args) == 0 {
		return kinds[0], nil
	}
	if !slices.Contains(kinds, args[0]) {
		return "", usage.Errorf("%q is no kind of key here; use one of %s", args[0], strings.Join(kinds, ", "))
	}
	return args[0], nil
}

func newKeyListCommand(dial dialer) *cobra.Command {
	kinds := []string{"signing", "saml", "cluster", "sealing"}
	created := column{"CREATED", "created_at", formatUnixTime}
	lists := map[string]runFunc{
		"signing": runList(dial, admin.ListKeys(nil), []column{
			{"KID", "kid", nil}, {"ALG", "alg", nil}, {"STATE", "state", nil}, {"SIGNER", "signer", nil}, created,
			{"SIGNS FROM", "active_at", formatUnixTime}, {"RETIRES", "retires_at", formatUnixTime},
		}, "no signing keys"),
		"saml": runList(dial, admin.ListSAMLKeys(nil), []column{{"STATE", "state", nil}, created, {"SIGNS FROM", "signs_from", formatUnixTime}},
			"no SAML keys; the first one is created when the SAML metadata is read"),
		"cluster": runList(dial.forCluster(), admin.ListClusterKeys(nil), []column{
			{"NAME", "name", nil}, {"VERSION", "version", nil}, {"STATE", "state", nil}, created,
		}, "no cluster keys"),
		"sealing": func(cmd *cobra.Command, _ []string) error {
			return dial.forCluster().run(cmd, admin.ListSealingKeys(), asSealingKeys)
		},
	}
	return &cobra.Command{
		Use:   "list [KIND]",
		Short: "List the keys of one kind, public parts only",
		Long: `List the keys of one kind, public parts only.

  signing  a tenant's keys for tokens (the default)
  saml     a tenant's keys for SAML messages
  cluster  the keys that all nodes share, with the CA and the gossip keys
  sealing  the keys in the nodes' key files, and whether each is still needed`,
		Example:   "  keyraft operator key list\n  keyraft operator key list sealing",
		Args:      requireArgs("[KIND]"),
		ValidArgs: kinds,
		RunE: func(cmd *cobra.Command, args []string) error {
			kind, err := chooseKind(args, kinds)
			if err != nil {
				return err
			}
			return lists[kind](cmd, nil)
		},
	}
}

// forCluster returns a dialer for calls that belong to no tenant, whichever tenant the environment names.
func (dial dialer) forCluster() dialer {
	return func(cmd *cobra.Command) (*api, error) {
		a, err := dial(cmd)
		if err != nil {
			return nil, err
		}
		a.prefix = ""
		return a, nil
	}
}

func newKeySignersCommand(dial dialer) *cobra.Command {
	return &cobra.Command{
		Use:     "signers",
		Short:   "List the signers that a new signing key can have, as one node sees them",
		Example: "  keyraft operator key signers",
		Args:    requireArgs(),
		RunE: runList(dial, admin.ListSigners(nil), []column{
			{"NAME", "name", nil}, {"KIND", "kind", nil}, {"ALGS", "algs", nil}, {"AVAILABLE", "available", nil},
		}, "no signers"),
	}
}

// rotateFlags holds the flags of "keyraft operator key rotate".
type rotateFlags struct {
	prompt                           confirmation
	emergency                        bool
	alg, signer, pool, wait, timeout string
}

// flagsOfRotations lists the flags that apply to each kind of key.
var flagsOfRotations = map[string][]string{
	"signing": {"emergency", "alg", "signer", "wait", "timeout"}, "saml": {"emergency"}, "code": {"emergency"}, "nonce": {"emergency"},
	"hash": {"emergency"}, "tag": {"emergency"}, "gossip": {"pool"},
}

// emergencyWarnings says what an emergency rotation of each kind ends.
var emergencyWarnings = map[string]string{
	"signing": "Nodes and gateways will refuse every token that any key of the tenant signed. Other verifiers keep the old keys until you clear their caches. Clients need new tokens, and SAML partners the new metadata.",
	"saml":    "SAML applications and providers will reject this tenant until they have its new metadata.",
	"code":    "All sessions, tokens and API keys that Keyraft has issued will end, in every tenant.",
	"nonce":   "Clients with DPoP will have to repeat one request.",
	"tag":     "All sessions, tokens and API keys that Keyraft has issued will end, in every tenant.",
	"hash":    "Gateways will load all revocations again. Stored secrets stay valid.",
}

func newKeyRotateCommand(io console, dial dialer) *cobra.Command {
	var f rotateFlags
	kinds := []string{"signing", "saml", "hash", "tag", "code", "nonce", "ca", "gossip"}
	cmd := &cobra.Command{
		Use:   "rotate [KIND]",
		Short: "Replace the key of one kind",
		Long: `Replace the key of one kind. What the old key has protected stays valid until it expires.

  signing  a tenant's key for tokens (the default); it signs after 75 minutes
  saml     a tenant's key for SAML; it signs after two weeks, so send partners the metadata
  hash     stored hashes of secrets and tokens
  tag      the tag in opaque tokens and refresh tokens
  code     codes, cookies, pushed requests and stored secrets
  nonce    DPoP nonces
  ca       the certificates between nodes; it needs every member, and ends all join tokens
  gossip   the gossip among nodes and with gateways

If a key other than ca and gossip has leaked, --emergency ends at once what could be forged
with it. For signing, that replaces all keys of the tenant, and its SAML keys too. Verifiers
other than gateways keep the old keys until you clear their caches or restart them. For code
and tag, it ends the sessions, tokens and API keys of every tenant. Admin tokens stay valid.

For the sealing key, see 'keyraft operator key reseal'. After a break-in, run
'keyraft operator key rotate-all'.`,
		Example: "  keyraft operator key rotate\n  keyraft operator key rotate --alg RS256 --signer hsm\n" +
			"  keyraft operator key rotate --emergency --wait gateways\n  keyraft operator key rotate ca",
		Args:      requireArgs("[KIND]"),
		ValidArgs: kinds,
		RunE: func(cmd *cobra.Command, args []string) error {
			if slices.Contains(args, "sealing") {
				return usage.Errorf("you give the nodes a new sealing key yourself; 'keyraft operator key reseal --help' has the steps")
			}
			kind, err := chooseKind(args, kinds)
			if err != nil {
				return err
			}
			return f.rotate(cmd, io, dial, kind)
		},
	}
	f.prompt.add(cmd)
	fl := cmd.Flags()
	fl.BoolVar(&f.emergency, "emergency", false, "the key has leaked: replace it at once, and reject what it has protected")
	fl.StringVar(&f.alg, "alg", "", "rotate the signing key of this algorithm: ES256, EdDSA, PS256, RS256 or the tenant's ML-DSA (default: the tenant's default algorithm)")
	fl.StringVar(&f.signer, "signer", "", "give the new signing key of --alg to this signer, from 'keyraft operator key signers' (default: keep the signer)")
	fl.StringVar(&f.wait, "wait", "", "with --emergency for signing keys: set to gateways to wait for their confirmation and show the receipt")
	fl.StringVar(&f.timeout, "timeout", "5s", "how long to wait for the gateways")
	fl.StringVar(&f.pool, "pool", "", "for gossip: nodes or gateways (default: both)")
	return cmd
}

func (f *rotateFlags) rotate(cmd *cobra.Command, io console, dial dialer, kind string) error {
	for _, name := range []string{"emergency", "alg", "signer", "wait", "timeout", "pool"} {
		if cmd.Flags().Changed(name) && !slices.Contains(flagsOfRotations[kind], name) {
			return usage.Errorf("--%s does not apply to the kind %s; leave it out", name, kind)
		}
	}
	if f.pool != "" && f.pool != "nodes" && f.pool != "gateways" {
		return usage.Errorf("--pool %q is not known; use nodes or gateways", f.pool)
	}

	timeout, err := parseWaitFlags(f.wait, f.timeout)
	if err != nil {
		return err
	}
	if f.emergency {
		if err := f.prompt.confirm(io, emergencyWarnings[kind]); err != nil {
			return err
		}
	}

	switch kind {
	case "signing":
		show := asResult("the signing key was rotated")
		if f.wait != "" {
			show = asReceipt(true, "the signing key was rotated\n")
		}
		body := admin.RotateKeyRequest{Alg: f.alg, Signer: f.signer, Emergency: optional(f.emergency)}
		return dial.run(cmd, admin.RotateKey(&admin.RotateKeyParams{Wait: f.wait, Timeout: timeout}, body), show)
	case "saml":
		return dial.run(cmd, admin.RotateSAMLKey(admin.RotateSAMLKeyJSONBody{Emergency: f.emergency}), asObject)
	case "gossip":
		return dial.forCluster().run(cmd, admin.RotateGossipKeys(admin.RotateGossipRequest{Pool: f.pool}), asResult("the gossip key was rotated"))
	}
	return dial.forCluster().run(cmd, admin.RotateClusterKey(kind, admin.RotateClusterKeyJSONBody{Emergency: f.emergency}), asObject)
}

func newResealCommand(dial dialer) *cobra.Command {
	return &cobra.Command{
		Use:   "reseal",
		Short: "Encrypt everything anew, so that an old sealing key can go",
		Long: `Encrypt everything anew with the sealing key on the first line of the nodes' key files, and
say whether the old keys may go. It can be interrupted and repeated. Before you run it:

  1. Add the new key as the second line at every node, and restart them one at a time.
  2. Move it to the first line, and restart them again.

The exit code is 1 while an old key is still needed.`,
		Example: "  keyraft operator key reseal",
		Args:    requireArgs(),
		RunE: func(cmd *cobra.Command, _ []string) error {
			return dial.forCluster().run(cmd, admin.ResealKeys(), func(a *api, answer json.RawMessage) error {
				if err := asSealingKeys(a, answer); err != nil {
					return err
				}
				return checkResealed(answer)
			})
		},
	}
}

// asSealingKeys prints the sealing keys, and what may be done with the old ones.
func asSealingKeys(a *api, answer json.RawMessage) error {
	var list admin.SealingKeyList
	items, _, err := readPage(answer)
	if a.out.json || errors.Join(err, json.Unmarshal(answer, &list)) != nil {
		return a.out.printJSON(answer)
	}
	text := ""
	for _, k := range list.Items {
		switch k.State {
		case "unused":
			text += oneLine("The key "+k.ID+" may go from every node's key file. Keep a copy for as long as you keep backups that it has sealed.") + "\n"
		case "needed":
			text += oneLine("Keep the key "+k.ID+": "+k.Reason+". Run 'keyraft operator key reseal'.") + "\n"
		}
	}
	for _, warning := range list.Warnings {
		text += "Warning: " + oneLine(warning) + "\n"
	}
	columns := []column{{"ID", "id", nil}, {"STATE", "state", nil}, {"VALUES", "values", nil}, {"NODES", "nodes", nil}}
	return errors.Join(a.out.printTable(items, columns, "no sealing keys"), a.out.write(text))
}

// checkResealed returns an error if the answer lists a sealing key that is old, but still needed.
func checkResealed(answer json.RawMessage) error {
	var list admin.SealingKeyList
	if err := json.Unmarshal(answer, &list); err != nil {
		return fmt.Errorf("the list of sealing keys can't be read: %w", err)
	}
	for _, k := range list.Items {
		if k.State == "needed" {
			return fmt.Errorf("the sealing key %s is still needed: %s; see that every node runs and has it, then repeat this", k.ID, k.Reason)
		}
	}
	return nil
}
