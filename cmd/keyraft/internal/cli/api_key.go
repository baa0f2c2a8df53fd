package cli

import (
	"errors"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/keyraft/keyraft/internal/match"
	"github.com/keyraft/keyraft/sdk/admin"
)

// newAPIKeyCommand builds "keyraft api-key", which manages the API keys of applications.
func newAPIKeyCommand(c console, dial dialer) *cobra.Command {
	cmd := newParentCommand("api-key", "Manage the API keys with which applications call APIs", "  keyraft api-key create Shop",
		newAPIKeyCreateCommand(dial), newAPIKeyListCommand(dial), newAPIKeyRegenerateCommand(c, dial), newAPIKeyRevokeCommand(dial))
	cmd.Long = `Manage the API keys with which applications call APIs.

--token accepts a developer's access token with the scope keyraft:applications, or an admin
token. An administrator revokes a leaked key with 'keyraft token revoke KEY'. See
docs/guides/apis/api-keys.md.`
	addClientFlags(cmd)
	return cmd
}

// printNewAPIKey makes cmd send a request whose response contains an API key.
func printNewAPIKey(cmd *cobra.Command, dial dialer, build requestBuilder) {
	var out secretFile
	out.add(cmd, "key-out", "API key")
	cmd.RunE = runRequest(dial, build, out.hiding("key"))
}

func newAPIKeyCreateCommand(dial dialer) *cobra.Command {
	var name, keyType, sum string
	var apis, scopes, networks []string
	var lifetime time.Duration
	cmd := &cobra.Command{
		Use:   "create APPLICATION",
		Short: "Create an API key; it is shown only once",
		Example: "  keyraft api-key create Shop --key-out shop.key\n" +
			"  keyraft api-key create Shop --api orders --scope read --ttl 2160h --network 192.0.2.0/24",
		Args: requireArgs("APPLICATION"),
	}
	printNewAPIKey(cmd, dial, func(cmd *cobra.Command, args []string) (admin.Operation, error) {
		body := map[string]any{}
		setChangedFields(cmd, body, []flagField{
			{"name", "name", name}, {"scope", "scopes", scopes}, {"network", "networks", networks}, {"ttl", "expires_in", lifetime.String()},
			{"api", "apis", apis}, {"key-type", "key_type", strings.ToUpper(keyType)}, {"key-sha256", "key_sha256", sum},
		})
		return applicationRequest("POST", body, args[0], "api-keys"), nil
	})

	f := cmd.Flags()
	f.StringSliceVar(&apis, "api", nil, "the only APIs at which the API key works; by default, all that admit the application (apis)")
	f.StringVar(&keyType, "key-type", "PRODUCTION", "PRODUCTION or SANDBOX (key_type)")
	f.StringVar(&name, "name", "", "where the API key is used, for your own records (name)")
	f.StringSliceVar(&scopes, "scope", nil, "scopes of the API key; by default, those of the application's subscriptions (scopes)")
	f.StringSliceVar(&networks, "network", nil, "addresses or CIDR networks from which the API key may be used; by default, all (networks)")
	f.StringVar(&sum, "key-sha256", "", "import the key of another gateway that has this SHA-256, in hex; administrators only (key_sha256)")
	cmd.MarkFlagsMutuallyExclusive("key-sha256", "key-out")
	f.DurationVar(&lifetime, "ttl", 0, "lifetime of the API key; by default, it never expires (expires_in)")
	return cmd
}

func newAPIKeyListCommand(dial dialer) *cobra.Command {
	var api string
	cmd := &cobra.Command{
		Use:     "list [APPLICATION]",
		Short:   "List the API keys of an application, or as an administrator of the whole tenant",
		Example: "  keyraft api-key list Shop\n  keyraft api-key list --api orders",
		Args:    requireArgs("[APPLICATION]"),
		RunE: runListFor(dial, func(args []string) admin.Operation {
			switch {
			case len(args) == 0:
				return admin.ListAPIKeys(&admin.ListAPIKeysParams{API: api})
			case api == "":
				return applicationRequest("GET", nil, args[0], "api-keys")
			}
			return admin.ListAPIKeys(&admin.ListAPIKeysParams{API: api, Application: args[0]})
		}, []column{
			{"ID", "id", nil}, {"NAME", "name", nil}, {"APPLICATION", "application", nil}, {"APIS", "apis", nil}, {"KEY TYPE", "key_type", nil},
			{"STATE", "state", nil}, {"SUSPENDED BY", "suspended_by", nil}, {"NETWORKS", "networks", nil},
			{"EXPIRES", "expires_at", formatUnixTime}, {"LAST USED", "last_used_at", formatUnixTime},
		}, "no API keys; create one with 'keyraft api-key create'"),
	}
	cmd.Flags().StringVar(&api, "api", "", "show only the API keys for this API; administrators only")
	return cmd
}

func newAPIKeyRegenerateCommand(c console, dial dialer) *cobra.Command {
	var prompt confirmation
	cmd := &cobra.Command{
		Use:     "regenerate APPLICATION API-KEY",
		Short:   "Revoke an API key and create another with the same settings",
		Example: "  keyraft api-key regenerate Shop nightly --key-out orders.key",
		Args:    requireArgs("APPLICATION", "API-KEY"),
	}
	printNewAPIKey(cmd, dial, func(_ *cobra.Command, args []string) (admin.Operation, error) {
		id, err := parseAPIKeyID(args[1])
		if err != nil {
			return nil, err
		}
		if err := prompt.confirm(c, "The old key stops working at once."); err != nil {
			return nil, err
		}
		return applicationRequest("POST", nil, args[0], "api-keys", id, "regenerate"), nil
	})
	prompt.add(cmd)
	return cmd
}

func newAPIKeyRevokeCommand(dial dialer) *cobra.Command {
	var wait waitFlags
	cmd := &cobra.Command{
		Use:     "revoke APPLICATION API-KEY",
		Short:   "Revoke an API key",
		Example: "  keyraft api-key revoke Shop nightly --wait gateways",
		Args:    requireArgs("APPLICATION", "API-KEY"),
		RunE: runRequest(dial, func(_ *cobra.Command, args []string) (admin.Operation, error) {
			id, err := parseAPIKeyID(args[1])
			if err != nil {
				return nil, err
			}
			req := applicationRequest("DELETE", nil, args[0], "api-keys", id)
			if req.Query, err = wait.buildQuery(); err != nil {
				return nil, err
			}
			return req, nil
		}, wait.asReceiptOr("revoked")),
	}
	wait.add(cmd)
	return cmd
}

var errDamagedAPIKey = errors.New("this looks like an API key, but its length or checksum is wrong; copy the whole key")

// parseAPIKeyID returns the ID of an API key, given the ID or the key. A key must not be sent in a URL.
func parseAPIKeyID(text string) (string, error) {
	if !match.LooksLikeAPIKey(text) {
		return text, nil
	}
	hash, ok := match.HashAPIKey(text)
	if !ok {
		return "", errDamagedAPIKey
	}
	return hash.ID(), nil
}

// inspectAPIKey prints what can be said about an API key without asking a node.
func inspectAPIKey(out printer, key string) error {
	id, err := parseAPIKeyID(key)
	if err != nil {
		return err
	}
	const verdict = "a Keyraft API key with a correct checksum; to learn whether it is active, use 'keyraft token explain'"
	if out.json {
		return out.value(map[string]any{"type": "api_key", "id": id, "verdict": verdict})
	}
	return out.write(verdict + "\nid: " + id + "\n")
}
