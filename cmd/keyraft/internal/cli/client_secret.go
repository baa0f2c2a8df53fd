package cli

import (
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/spf13/cobra"

	"github.com/keyraft/keyraft/cmd/keyraft/internal/usage"
	"github.com/keyraft/keyraft/sdk/admin"
	"github.com/keyraft/keyraft/server/config"
)

// secretFlags holds the flags that choose a client's secret, and say when it and the previous one end. A flag that
// was not given is nil. An empty one, as from an unset variable, is an error.
type secretFlags struct{ file, expires, keep *string }

func addOptionalFlag(cmd *cobra.Command, value **string, name, help string) {
	cmd.Flags().Func(name, help, func(text string) error {
		*value = &text
		return nil
	})
}

func (f *secretFlags) add(cmd *cobra.Command) {
	addOptionalFlag(cmd, &f.file, "secret-file", "`file` with the secret to use instead of a generated one, or - for standard input (client_secret)")
	f.addExpires(cmd)
}

func (f *secretFlags) addExpires(cmd *cobra.Command) {
	addOptionalFlag(cmd, &f.expires, "secret-expires", "end of the secret: a `time` in RFC 3339 or Unix seconds, a duration from now such as 720h, or never (client_secret_expires_at)")
}

func (f *secretFlags) addKeep(cmd *cobra.Command) {
	addOptionalFlag(cmd, &f.keep, "keep", "`duration` for which the previous secret stays valid, as 10m or in seconds; 0 revokes it now, and the registration access token too (default at a rotation: seven days)")
}

// setFields adds the flags that were given to a request body. keepField is the field for --keep.
func (f *secretFlags) setFields(c console, body map[string]any, keepField string) (err error) {
	if f.keep != nil {
		body[keepField] = *f.keep
	}
	if f.file != nil {
		text, err := new(clientFlags).read(c, *f.file)
		if err != nil {
			return err
		}
		secret := strings.TrimSpace(string(text))
		if secret == "" || strings.ContainsAny(secret, "\r\n") {
			return usage.Errorf("%s must hold the secret on one line and nothing else", "--secret-file")
		}
		body["client_secret"] = secret
	}
	switch {
	case f.expires == nil:
	case *f.expires == "never":
		body["client_secret_expires_at"] = 0
	default:
		body["client_secret_expires_at"], err = parseEnd("--secret-expires", *f.expires)
	}
	return err
}

// chooseView returns a view that prints a client, with its secret only if that is generated and goes to no file.
func (f *secretFlags) chooseView(out *secretFile) view {
	out.isKnown = f.file != nil
	return out.hiding("client_secret")
}

func newClientRotateSecretCommand(c console, dial dialer) *cobra.Command {
	var out secretFile
	var f secretFlags
	var leak leakFlags
	cmd := &cobra.Command{
		Use:   "rotate-secret CLIENT",
		Short: "Give a client a new secret; the previous one ends after seven days",
		Long: `Give a client a new secret. The previous secret stays valid for seven days, or for the time
of --keep. Roll out the new secret before then. 'client update ID --keep 0' ends the old one
earlier, and 'client update ID --leaked' also revokes the tokens that it got. While the previous
secret still works, another rotation would end it, and so needs --yes.

With --secret-file, the secret comes from your secret store. If it is the current one
already, nothing is rotated, so the command is safe to repeat.`,
		Example: "  keyraft client rotate-secret orders\n  keyraft client rotate-secret orders --secret-out orders.secret --keep 1h\n" +
			"  keyraft client rotate-secret orders --secret-file orders.secret --keep 1h --secret-expires 720h\n" +
			"  keyraft client rotate-secret orders --leaked --wait gateways",
		Args: requireArgs("CLIENT"),
		RunE: dial.withAPI(func(cmd *cobra.Command, api *api, args []string) error {
			body := map[string]any{}
			if err := errors.Join(leak.check(f.keep), f.setFields(c, body, "keep")); err != nil {
				return err
			}
			call := admin.RotateClientSecret(args[0], admin.RotateSecretRequest{}).WithBody(body)
			if leak.leaked {
				if err := api.refuseCurrentSecret(cmd.Context(), args[0], body["client_secret"]); err != nil {
					return err
				}
				body["keep"] = "0"
				return leak.rotateClient(cmd.Context(), api, args[0], call, f.chooseView(&out))
			}

			if len(body) == 0 {
				call.Body = nil
			}
			return api.runReviewed(cmd.Context(), call, "", f.chooseView(&out))
		}),
	}
	leak.add(cmd, "the current secret has leaked: end it now, and revoke its tokens; callers fail until they have the new one")
	f.add(cmd)
	f.addKeep(cmd)
	out.add(cmd, "secret-out", "new secret")
	cmd.MarkFlagsMutuallyExclusive("secret-file", "secret-out")
	return cmd
}

// endsAtOnce reports whether the value of --keep is 0. keep is nil without that flag.
func endsAtOnce(keep *string) bool {
	if keep == nil {
		return false
	}
	d, err := config.ParseDuration(*keep)
	return err == nil && d == 0
}

// isCurrentSecret reports whether choosing a secret would rotate nothing. chosen may be nil.
func (a *api) isCurrentSecret(ctx context.Context, id string, chosen any) (bool, error) {
	if chosen == nil {
		return false, nil
	}
	var found struct {
		KeepsSecret bool `json:"keeps_secret"`
	}
	err := a.sendAs(ctx, admin.PreviewClientChange(id, admin.ClientPatch{"client_secret": chosen}), &found)
	return found.KeepsSecret, err
}

// refuseCurrentSecret fails if a leaked secret would be replaced by itself.
func (a *api) refuseCurrentSecret(ctx context.Context, id string, chosen any) error {
	isKept, err := a.isCurrentSecret(ctx, id, chosen)
	if err != nil {
		return err
	}
	if isKept {
		return fmt.Errorf("the file holds the current secret, which would go on working, so nothing was changed; put a new one there, "+
			"or if it has replaced the leaked one already, run 'keyraft client update %s --leaked'", shellWord(id))
	}
	return nil
}
