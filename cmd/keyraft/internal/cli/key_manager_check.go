package cli

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"

	"github.com/spf13/cobra"

	"github.com/keyraft/keyraft/sdk/admin"
)

func newKeyManagerCheckCommand(c console, dial dialer) *cobra.Command {
	var client, secretFile, tokenFile string
	var scopes, audience, properties []string
	var save bool
	cmd := &cobra.Command{
		Use: "check NAME", Short: "Live one key's life at a key manager, and propose the settings that it needs",
		Long: `Test a key manager. The check creates a client there, gets a token, sends it the gateway's
way, asks for a scope too many, revokes the token, updates the client, renews its secret,
deletes it, and tries the secret again. If it cannot delete the client, it names it.

With --client-id it uses that client instead, and neither changes nor deletes it.`,
		Example: "  keyraft key-manager check partner\n  keyraft key-manager check partner --scope orders:read --save\n" +
			"  keyraft key-manager check partner --client-id shop --secret-file shop.secret",
		Args: requireArgs("NAME"),
		RunE: dial.withAPI(func(cmd *cobra.Command, api *api, args []string) error {
			body, fields := map[string]any{}, map[string]any{}
			if err := setFields(fields, properties, nil, "application_type=web"); err != nil {
				return err
			}
			for field, file := range map[string]string{"client_secret": secretFile, "token": tokenFile} {
				if file == "" {
					continue
				}
				secret, err := readSecretFile(file)
				if err != nil {
					return err
				}
				body[field] = secret
			}
			for flag, member := range map[string]map[string]any{
				"client-id": {"client_id": client}, "scope": {"scopes": scopes}, "audience": {"audience": audience},
				"set": {"additional_properties": fields},
			} {
				if cmd.Flags().Changed(flag) {
					maps.Copy(body, member)
				}
			}
			return runCheck(c, cmd, api, args[0], body, save)
		}),
	}
	fl := cmd.Flags()
	fl.StringVar(&client, "client-id", "", "a client that exists at the key manager, to use instead of a new one (client_id)")
	fl.StringVar(&secretFile, "secret-file", "", "file with that client's secret (client_secret)")
	fl.StringVar(&tokenFile, "access-token-file", "", "file with an access token, for a server without the client credentials grant (token)")
	fl.StringSliceVar(&scopes, "scope", nil, "scopes to ask for; by default one that the server seems to have")
	fl.StringSliceVar(&audience, "audience", nil, "the audience setting of your gateways")
	fl.StringArrayVar(&properties, "set", nil, "a field of the client, as name=value (additional_properties)")
	fl.BoolVar(&save, "save", false, "save the settings that the check proposes; a terminal asks by default")
	return cmd
}

// offerCheck runs the check of a new key manager if the user wants that, and otherwise says how to.
func offerCheck(c console, cmd *cobra.Command, api *api, name string, isWanted bool) error {
	mayAsk := !cmd.Flags().Changed("check") && !api.out.json
	if isWanted || mayAsk && agrees(c, "A check can now create a client there, try it and delete it again.") {
		return runCheck(c, cmd, api, name, nil, false)
	}
	if !api.out.json {
		cmd.PrintErrf("test it with 'keyraft key-manager check %s'\n", oneLine(name))
	}
	return nil
}

// agrees asks at a terminal, and is false anywhere else.
func agrees(c console, offer string) bool {
	return c.Interactive && new(confirmation).confirm(c, offer) == nil
}

// runCheck prints a key manager's check and offers to save its proposals. It fails if a fault remains.
func runCheck(c console, cmd *cobra.Command, api *api, name string, body map[string]any, save bool) error {
	call := admin.CheckKeyManager(name, admin.KeyManagerCheck{})
	answer, err := api.send(cmd.Context(), call.WithBody(body))
	if err != nil {
		return err
	}
	var lines []json.RawMessage
	var steps []struct {
		OK       bool
		Settings map[string]any
	}
	if json.Unmarshal(answer, &lines) != nil || json.Unmarshal(answer, &steps) != nil {
		return errors.New("the response is not a report")
	}
	columns := []column{
		{"STEP", "step", nil}, {"OK", "ok", nil}, {"WORKS", "works", nil}, {"FOUND", "detail", nil}, {"WHAT TO DO", "fix", nil},
	}
	if err := api.out.printTable(lines, columns, "nothing to check"); err != nil {
		return err
	}
	patch, failed, mended := map[string]any{}, 0, 0
	for _, step := range steps {
		mergeSettings(patch, step.Settings)
		if !step.OK {
			failed++
		}
		if !step.OK && step.Settings != nil {
			mended++
		}
	}
	if len(patch) > 0 {
		isSaved, err := offerSettings(cmd.Context(), c, api, name, patch, save)
		if err != nil || isSaved && failed == mended {
			return err
		}
	}
	if failed > 0 {
		return fmt.Errorf("%d of %d steps went wrong", failed, len(steps))
	}
	return nil
}

// mergeSettings joins two merge patches that delete nothing.
func mergeSettings(into, patch map[string]any) {
	for name, value := range patch {
		old, hasOld := into[name].(map[string]any)
		if inner, ok := value.(map[string]any); ok && hasOld {
			mergeSettings(old, inner)
		} else {
			into[name] = value
		}
	}
}

func offerSettings(ctx context.Context, c console, api *api, name string, patch map[string]any, save bool) (isSaved bool, err error) {
	text, err := json.Marshal(patch)
	if err != nil {
		return false, err
	}
	_, _ = fmt.Fprintf(c.Err, "\nproposed settings: %s\n", oneLine(string(text)))
	if !save && !agrees(c, "They can be saved now.") {
		_, _ = fmt.Fprintln(c.Err, "nothing was saved; to save them, run the check with --save")
		return false, nil
	}
	if _, err := api.send(ctx, admin.PatchKeyManager(name, nil, patch)); err != nil {
		return false, err
	}
	_, _ = fmt.Fprintln(c.Err, "saved")
	return true, nil
}
