package cli

import (
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/keyraft/keyraft/cmd/keyraft/internal/usage"
	"github.com/keyraft/keyraft/sdk/admin"
)

const sunsetHelp = "when the API ends and answers 410: a date such as 2030-01-31, a time in RFC 3339, a duration such as 30d, " +
	"now, or never; it also deprecates the API (sunset_at)"

// newAPIDeprecateCommand builds "keyraft api deprecate", which is short for "keyraft api update --deprecated".
func newAPIDeprecateCommand(kind resourceKind, dial dialer) *cobra.Command {
	cmd := &cobra.Command{
		Use: "deprecate NAME", Short: "Announce that an API is being retired, and when",
		Long: `Announce that an API is being retired. It takes no new subscribers, and tells its callers in
headers, in the portal and by mail. From its sunset on, gateways answer 410. The command lists
the callers whom the newest version would refuse; repeat it to see who is left. To take it back,
run 'keyraft api update NAME --deprecated=false'.`,
		Example: "  keyraft api deprecate orders\n  keyraft api deprecate orders --sunset 2030-01-31", Args: requireArgs("NAME"),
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
	const earliest = 1_000_000_000 // a smaller number is a duration that lacks its unit
	if at, err := parseTimestamp(text); err == nil && at >= earliest {
		return at, nil
	}
	if text == "now" {
		return time.Now().Unix(), nil
	}

	wait, err := parseDays(text)
	if err != nil || wait < 0 {
		return 0, usage.Errorf("--sunset %q is neither a time nor a duration with a unit; write 2030-01-31, 30d or 12h", text)
	}
	if wait == 0 {
		return 0, usage.Errorf("--sunset %s is ambiguous; write --sunset never to remove the sunset, or --sunset now to end the API at once", text)
	}
	return time.Now().Add(wait).Unix(), nil
}

// parseDays is time.ParseDuration that also takes whole days, such as 30d.
func parseDays(text string) (time.Duration, error) {
	number, isDays := strings.CutSuffix(text, "d")
	if !isDays {
		return time.ParseDuration(text)
	}

	days, err := strconv.ParseUint(number, 10, 16)
	return time.Duration(days) * 24 * time.Hour, err
}
