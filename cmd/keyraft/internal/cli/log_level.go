package cli

import (
	"encoding/json"

	"github.com/spf13/cobra"

	"github.com/keyraft/keyraft/sdk/admin"
)

func newLogLevelCommand(dial dialer) *cobra.Command {
	var ttl string
	cmd := &cobra.Command{
		Use:   "log-level [LEVEL]",
		Short: "Show the log level of all nodes, or change it for a while",
		Long: `Show the log level of all nodes, or set it to debug, info, warn or error. A node returns to
its setting log_level after --ttl, a reload or a restart.

For a lasting change, or for a gateway, edit log_level in the configuration file. That needs
no restart either.`,
		Example: "  keyraft operator log-level\n  keyraft operator log-level debug --ttl 10m",
		Args:    requireArgs("[LEVEL]"),
		RunE: func(cmd *cobra.Command, args []string) error {
			call := admin.GetLogLevel()
			if len(args) > 0 {
				call = admin.SetLogLevel(admin.LogLevelRequest{Level: args[0], TTL: ttl})
			}
			return dial.run(cmd, call, func(api *api, answer json.RawMessage) error {
				api.warnOfMissingNodes(answer)
				var levels struct{ Nodes []json.RawMessage }
				if api.out.json || json.Unmarshal(answer, &levels) != nil {
					return api.out.printObject(answer)
				}
				columns := []column{{"NODE", "node_id", nil}, {"LEVEL", "level", nil}, {"UNTIL", "until", formatUnixTime}}
				return api.out.printTable(levels.Nodes, columns, "")
			})
		},
	}
	cmd.Flags().StringVar(&ttl, "ttl", "1h", "how long the level applies (ttl)")
	return cmd
}
