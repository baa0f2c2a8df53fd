package cli

import (
	"time"

	"github.com/spf13/cobra"

	"github.com/keyraft/keyraft/cmd/keyraft/internal/usage"
	"github.com/keyraft/keyraft/sdk/admin"
)

const sunsetHelp = "when the API ends and answers 410: a date such as 2030-01-31, a time in RFC 3339, a duration from now, " +
	"or never; it also deprecates the API (sunset_at)"

// newAPIDeprecateCommand builds "keyraft api deprecate", which is short for "keyraft api update --deprecated".
func newAPIDeprecateCommand(kind resourceKind, dial dialer) *cobra.Command {
	cmd := &cobra.Command{
		Use: "deprecate NAME", Short: "Announce that an API is being retired, and when",
		Long: `Announce that an API is being retired. It takes no new subscribers, and tells its callers in
headers, in the portal and by mail. From its sunset on, gateways answer 410. To take it back,
run 'keyraft api update NAME --deprecated=false'.`,
		Example: "  keyraft api deprecate orders\n  keyraft api deprecate orders --sunset 2030-01-31 --yes", Args: requireArgs("NAME"),
	}
	cmd.Flags().String("sunset", "", sunsetHelp)
	cmd.RunE = dial.withAPI(func(cmd *cobra.Command, api *api, args []string) error {
		members := map[string]any{"deprecated": true}
		if err := setSunset(cmd, members); err != nil {
			return err
		}

		r := admin.Request{Method: "PATCH", Path: kind.itemPath(args[0]), Body: members}
		return api.runReviewed(cmd.Context(), r, "", kind.printRecord)
	})
	return cmd
}

// setDeprecation copies --deprecated and --sunset into the request body, if they were given.
func setDeprecation(cmd *cobra.Command, members map[string]any) error {
	if cmd.Flags().Changed("deprecated") {
		deprecated, err := cmd.Flags().GetBool("deprecated")
		if err != nil {
			return err
		}
		members["deprecated"] = deprecated
		if !deprecated {
			members["sunset_at"] = nil
		}
	}
	return setSunset(cmd, members)
}

func setSunset(cmd *cobra.Command, members map[string]any) error {
	if !cmd.Flags().Changed("sunset") {
		return nil
	}

	text := cmd.Flag("sunset").Value.String()
	if text == "never" || text == "" {
		members["sunset_at"] = nil
		return nil
	}
	if members["deprecated"] == false {
		return usage.Errorf("only a deprecated API has a sunset; leave out --deprecated=false or --sunset")
	}

	at, err := parseSunset(text)
	if err != nil {
		return err
	}
	members["deprecated"] = true
	members["sunset_at"] = at
	return nil
}

// parseSunset returns Unix seconds. A date stands for its start in UTC.
func parseSunset(text string) (int64, error) {
	if day, err := time.Parse(time.DateOnly, text); err == nil {
		return day.Unix(), nil
	}
	return parseEnd("--sunset", text)
}
