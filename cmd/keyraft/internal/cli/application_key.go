package cli

import (
	"encoding/json"
	"errors"
	"io"
	"strings"

	"github.com/spf13/cobra"

	"github.com/keyraft/keyraft/cmd/keyraft/internal/usage"
	"github.com/keyraft/keyraft/sdk/admin"
)

// newApplicationKeyCommand builds "keyraft application key". A key is an application's OAuth client at a key
// manager.
func newApplicationKeyCommand(dial dialer) *cobra.Command {
	onKey := func(method string, rest ...string) requestBuilder {
		return func(_ *cobra.Command, args []string) (admin.Operation, error) {
			return applicationRequest(method, nil, append([]string{args[0], "keys", args[1]}, rest...)...), nil
		}
	}
	remove := &cobra.Command{
		Use: "delete APPLICATION KEY", Short: "Delete a key, and its client unless that was mapped", Args: requireArgs("APPLICATION", "KEY"),
		Example: "  keyraft application key delete Shop production --yes",
		RunE:    runReviewedRequest(dial, onKey("DELETE"), "Deleting the key immediately invalidates its client and its tokens.", asResult("deleted")),
	}
	return newParentCommand("key", "Get and manage the keys of an application", "  keyraft application key list Shop",
		newApplicationKeyListCommand(dial), newKeyCreateCommand(dial), newKeyMapCommand(dial),
		newCallCommand(dial, "get APPLICATION KEY", "Show one key", "key get Shop production", asResult(""), onKey("GET")),
		newKeyUpdateCommand(dial), newKeySecretCommand(dial), newKeyTokenCommand(dial), newKeyRevokeCommand(dial),
		newCallCommand(dial, "prepare APPLICATION KEY", "Give a key at another server the audiences and scopes that it lacks",
			"key prepare Shop production", failIfSet("not_ready", "the key still lacks something"), onKey("POST", "prepare")),
		remove,
		newCallCommand(dial, "clean-up APPLICATION KEY", "Remove the leftovers of a key whose creation did not finish",
			"key clean-up Shop production", asResult("cleaned up"), onKey("POST", "clean-up")))
}

func newApplicationKeyListCommand(dial dialer) *cobra.Command {
	return &cobra.Command{
		Use:     "list APPLICATION",
		Short:   "List the keys of an application",
		Example: "  keyraft application key list Shop",
		Args:    requireArgs("APPLICATION"),
		RunE: runListFor(dial, func(args []string) admin.Operation { return applicationRequest("GET", nil, args[0], "keys") }, []column{
			{"ID", "id", nil}, {"KEY MANAGER", "key_manager", nil}, {"KEY TYPE", "key_type", nil}, {"STATE", "state", nil},
			{"CLIENT ID", "consumer_key", nil}, {"ERROR", "error", nil}, {"NOT READY", "not_ready", nil},
		}, "no keys; get one with 'keyraft application key create'"),
	}
}

// keyFlags holds the flags that set the fields of an application key.
type keyFlags struct {
	manager, kind                  string
	grants, redirects, scopes, set []string
}

func (f *keyFlags) add(cmd *cobra.Command) {
	fl := cmd.Flags()
	fl.StringSliceVar(&f.grants, "grant", nil, "grant types, such as client_credentials (grant_types)")
	fl.StringSliceVar(&f.redirects, "redirect-uri", nil, "redirect URIs (redirect_uris)")
	fl.StringSliceVar(&f.scopes, "scope", nil, "scopes that the client may request (scopes)")
	fl.StringArrayVar(&f.set, "set", nil, "a field of the key manager, as name=value; 'keyraft application key-managers' lists them with --output json (additional_properties)")
}

func (f *keyFlags) addTargetFlags(cmd *cobra.Command) {
	cmd.Flags().StringVar(&f.manager, "key-manager", "", "name of the key manager; defaults to the built-in key manager (key_manager)")
	cmd.Flags().StringVar(&f.kind, "key-type", "PRODUCTION", "PRODUCTION or SANDBOX (key_type)")
}

func (f *keyFlags) requestFields() (map[string]any, error) {
	fields := map[string]any{}
	if err := setFields(fields, f.set, nil, "pkceMandatory=true"); err != nil {
		return nil, err
	}
	m := map[string]any{"grant_types": f.grants, "redirect_uris": f.redirects, "scopes": f.scopes, "additional_properties": fields}
	if f.kind != "" {
		m["key_type"] = strings.ToUpper(f.kind)
	}
	if f.manager != "" {
		m["key_manager"] = f.manager
	}
	return m, nil
}

// newSecretCallCommand builds a command that sends one request whose response contains a client secret. Its
// --secret-out flag writes the secret to a file instead of printing it.
func newSecretCallCommand(dial dialer, use, short, example string, build requestBuilder) *cobra.Command {
	var out secretFile
	cmd := newCallCommand(dial, use, short, example, out.hiding("consumer_secret"), build)
	out.add(cmd, "secret-out", "client secret")
	return cmd
}

func newKeyCreateCommand(dial dialer) *cobra.Command {
	var f keyFlags
	build := func(_ *cobra.Command, args []string) (admin.Operation, error) {
		m, err := f.requestFields()
		return applicationRequest("POST", m, args[0], "keys"), err
	}
	cmd := newSecretCallCommand(dial, "create APPLICATION", "Create a key (an OAuth client) at a key manager", "key create Shop --grant client_credentials --scope read",
		build)
	cmd.Long = `Create a key (an OAuth client) at a key manager. An application can have one key per key
manager and key type. The secret is shown only once. If the command fails or is interrupted,
run it again to resume.

At another server, the key gets the audiences of the APIs that the application is subscribed to,
and without --scope their scopes too. 'keyraft application key-managers' shows what each key
manager cannot do.`
	f.addTargetFlags(cmd)
	f.add(cmd)
	return withPreview(cmd, dial, build)
}

func newKeyUpdateCommand(dial dialer) *cobra.Command {
	var f keyFlags
	var secret secretFlags
	cmd := &cobra.Command{
		Use: "update APPLICATION KEY", Short: "Update a key, here and at its key manager", Args: requireArgs("APPLICATION", "KEY"),
		Example: "  keyraft application key update Shop production --grant client_credentials --scope read\n" +
			"  keyraft application key update Shop production --keep 0\n  keyraft application key update Shop production --leaked --wait gateways",
		RunE: dial.withAPI(func(cmd *cobra.Command, api *api, args []string) error {
			m, err := f.requestFields()
			if err != nil {
				return err
			}

			hasEdits := len(listEditsOf(cmd)) > 0
			switch {
			case secret.keep != nil:
				if err := api.endPreviousSecret(cmd.Context(), args[0], args[1], *secret.keep); err != nil {
					return err
				}
			case !hasEdits:
				return usage.Errorf("nothing to change; set at least one field; see --help")
			}

			if !hasEdits {
				return api.run(cmd.Context(), applicationRequest("GET", nil, args[0], "keys", args[1]), asResult(""))
			}
			if !cmd.Flags().Changed("set") {
				delete(m, "additional_properties")
			}
			return api.runReviewed(cmd.Context(), applicationRequest("PUT", m, args[0], "keys", args[1]), "", asResult(""))
		}),
	}

	f.add(cmd)
	secret.addKeep(cmd)
	new(leakFlags).addToUpdate(cmd, dial, &secret.keep, func(args []string) admin.Operation {
		return applicationRequest("POST", nil, args[0], "keys", args[1], "end-leaked-secret")
	})
	return cmd
}

func newKeyMapCommand(dial dialer) *cobra.Command {
	var f keyFlags
	var file string
	managed := false
	cmd := newCallCommand(dial, "map APPLICATION CLIENT", "Use an existing client at a key manager as a key", "key map Shop CLIENT --key-manager keycloak --secret-file secret.txt", asResult(""),
		func(_ *cobra.Command, args []string) (admin.Operation, error) {
			m := map[string]any{"key_type": strings.ToUpper(f.kind), "consumer_key": args[1]}
			if f.manager != "" {
				m["key_manager"] = f.manager
			}
			if file != "" {
				secret, err := readSecretFile(file)
				if err != nil {
					return nil, err
				}
				m["consumer_secret"] = secret
			}
			if managed {
				m["managed"] = true
			}
			return applicationRequest("POST", m, args[0], "map-keys"), nil
		})
	f.addTargetFlags(cmd)
	cmd.Flags().StringVar(&file, "secret-file", "", "file with the client's secret, to prove that you own the client (consumer_secret)")
	cmd.Flags().BoolVar(&managed, "managed", false, "allow the application's developers to change the client; administrators only (managed)")
	return cmd
}

// printLeak prints a key with its new secret, and then what became of its tokens. It fails if some may still be valid.
func printLeak(a *api, answer json.RawMessage, secret *secretFile, waited bool) error {
	var key struct{ Revocation json.RawMessage }
	var outcome struct{ Error string }
	if json.Unmarshal(answer, &key) != nil || json.Unmarshal(key.Revocation, &outcome) != nil || string(key.Revocation) == "null" {
		outcome.Error = "the response does not say that the tokens are revoked; run 'keyraft application key revoke'"
	}
	if !a.out.json {
		answer, _ = (&secretFile{isKnown: true}).extractSecret(a, answer, "revocation") // printing reports what is no object
	}
	err := secret.hiding("consumer_secret")(a, answer)
	receiptOut := a.out
	if a.out.json { // it has the receipt within the key
		receiptOut = printer{w: io.Discard}
	}
	if outcome.Error != "" {
		return errors.Join(errors.New(outcome.Error), err)
	}
	return errors.Join(printReceipt(receiptOut, key.Revocation, waited, ""), err)
}

func newKeyRevokeCommand(dial dialer) *cobra.Command {
	var wait waitFlags
	show := func(a *api, answer json.RawMessage) error { return printReceipt(a.out, answer, wait.isSet(), "") }
	cmd := newCallCommand(dial, "revoke APPLICATION KEY", "Revoke the tokens that a key has got so far", "key revoke Shop production --wait gateways",
		show, func(_ *cobra.Command, args []string) (_ admin.Operation, err error) {
			r := applicationRequest("POST", nil, args[0], "keys", args[1], "revoke")
			r.Query, err = wait.buildQuery()
			return r, err
		})
	cmd.Long = `Revoke the tokens that a key has got so far. Its secret still gets new ones; if that has
leaked, use 'keyraft application key rotate-secret --leaked'. The exit code is 1 if some tokens
could not be ended, or if a gateway does not confirm in time.`
	wait.add(cmd)
	return cmd
}

func newKeyTokenCommand(dial dialer) *cobra.Command {
	var scopes []string
	cmd := newCallCommand(dial, "token APPLICATION KEY", "Get an access token to test a key", "key token Shop production --scope read", asResult(""),
		func(_ *cobra.Command, args []string) (admin.Operation, error) {
			return applicationRequest("POST", map[string]any{"scopes": scopes}, args[0], "keys", args[1], "token"), nil
		})
	cmd.Flags().StringSliceVar(&scopes, "scope", nil, "scopes to request")
	return cmd
}
