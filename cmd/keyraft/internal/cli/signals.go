package cli

import (
	"github.com/spf13/cobra"

	"github.com/keyraft/keyraft/sdk/admin"
)

// signalFlags set the texts in the member "signals" of a key manager or an identity provider.
var signalFlags = []resourceFlag{
	{"signals", "delivery", "how its Shared Signals events arrive: poll, push or off", false},
	{"signals-issuer", "issuer", "issuer of its events, if that is not the issuer of its tokens", false},
	{"signals-client-id", "client_id", "client there that manages the stream", false},
	{"signals-scope", "scope", `scope of that client's tokens; defaults to "ssf.read ssf.manage"`, true},
	{"signals-audience", "audience", "aud of a stream that you have created there yourself", false},
	{"signals-poll-url", "poll_url", "poll endpoint of such a stream", false},
}

func addSignalFlags(cmd *cobra.Command) {
	for _, f := range signalFlags {
		f.field = "signals." + f.field
		f.add(cmd)
	}
	cmd.Flags().String("signals-secret-file", "", "file with the secret of --signals-client-id (signals.client_secret)")
	cmd.Flags().String("signals-token-file", "", "file with a token for the stream, instead of a client (signals.bearer_token)")
}

// setSignalFields copies the flags of addSignalFlags, and --logout-audience, into the request body.
func setSignalFields(cmd *cobra.Command, members map[string]any) error {
	flags := append([]resourceFlag{{"logout-audience", "logout_audiences", "", true}}, signalFlags...)
	fields, err := resourceKind{fields: flags}.requestFields(cmd)
	if err != nil {
		return err
	}
	if fields["delivery"] == "off" {
		fields["delivery"] = ""
	}
	err = setTypedFields(cmd, fields, map[string]string{"signals-secret-file": "client_secret", "signals-token-file": "bearer_token"})
	if len(fields) > 0 {
		var all map[string]any
		_ = convertJSON(members["signals"], &all) // from --set; the flags override it
		for name, value := range all {
			if _, isGiven := fields[name]; !isGiven {
				fields[name] = value
			}
		}
		members["signals"] = fields
	}
	return err
}

// newSignalsCommand builds "signals NAME" for key managers or identity providers.
func newSignalsCommand(dial dialer, g resourceKind) *cobra.Command {
	return &cobra.Command{
		Use: "signals NAME", Short: "Show where " + g.nounWithArticle() + " sends logouts and events, and how its stream is doing",
		Example: "  keyraft " + g.commandName() + " signals corp", Args: requireArgs("NAME"),
		RunE: dial.withAPI(func(cmd *cobra.Command, api *api, args []string) error {
			return api.run(cmd.Context(), admin.Request{Method: "GET", Path: g.itemPath(args[0]) + "/signals"}, asObject)
		}),
	}
}
