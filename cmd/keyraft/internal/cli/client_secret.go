package cli

import (
	"strings"

	"github.com/spf13/cobra"

	"github.com/keyraft/keyraft/cmd/keyraft/internal/usage"
	"github.com/keyraft/keyraft/sdk/admin"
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
	cmd := &cobra.Command{
		Use:   "rotate-secret CLIENT",
		Short: "Give a client a new secret; the previous one ends after seven days",
		Long: `Give a client a new secret. The previous secret stays valid for seven days, or for the time
of --keep. Roll out the new secret before then. 'client update ID --keep 0' ends the old one
earlier. Use --keep 0 to revoke a leaked secret immediately.

With --secret-file, the secret comes from your secret store. If it is the current one
already, nothing is rotated, so the command is safe to repeat.`,
		Example: "  keyraft client rotate-secret orders\n  keyraft client rotate-secret orders --secret-out orders.secret --keep 1h\n" +
			"  keyraft client rotate-secret orders --secret-file orders.secret --keep 1h --secret-expires 720h",
		Args: requireArgs("CLIENT"),
		RunE: dial.withAPI(func(cmd *cobra.Command, api *api, args []string) error {
			body := map[string]any{}
			if err := f.setFields(c, body, "keep"); err != nil {
				return err
			}
			call := admin.RotateClientSecret(args[0], admin.RotateSecretRequest{}).WithBody(body)
			if len(body) == 0 {
				call.Body = nil
			}
			return api.run(cmd.Context(), call, f.chooseView(&out))
		}),
	}
	f.add(cmd)
	f.addKeep(cmd)
	out.add(cmd, "secret-out", "new secret")
	cmd.MarkFlagsMutuallyExclusive("secret-file", "secret-out")
	return cmd
}
