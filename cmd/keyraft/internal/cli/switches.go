package cli

import (
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/spf13/cobra"
)

// findChild returns the subcommand with this name, or nil.
func findChild(parent *cobra.Command, name string) *cobra.Command {
	if i := slices.IndexFunc(parent.Commands(), func(cmd *cobra.Command) bool { return cmd.Name() == name }); i >= 0 {
		return parent.Commands()[i]
	}
	return nil
}

// addEnableCommands gives parent the commands enable and disable if its update has the flag --enabled. They run that
// update, and so warn of the same consequences.
func addEnableCommands(parent *cobra.Command) {
	update := findChild(parent, "update")
	if update == nil || update.Flag("enabled") == nil ||
		slices.ContainsFunc(parent.Commands(), func(cmd *cobra.Command) bool { return cmd.HasAlias("disable") }) {
		return
	}

	placeholder := strings.Fields(update.Use)[1]
	_, example, _ := strings.Cut(update.Example, " update ")
	for verb, short := range map[string]string{"enable": "Enable it again", "disable": "Disable it, and keep its settings"} {
		parent.AddCommand(&cobra.Command{
			Use: verb + " " + placeholder, Short: short, Args: requireArgs(placeholder),
			Long:    fmt.Sprintf("%s. 'update --help' says under --enabled what that means here.", short),
			Example: "  " + parent.CommandPath() + " " + verb + " " + strings.Fields(example)[0],
			RunE: func(cmd *cobra.Command, args []string) error {
				update.SetContext(cmd.Context())
				if err := update.ParseFlags([]string{"--enabled=" + strconv.FormatBool(verb == "enable")}); err != nil {
					return err
				}
				return update.RunE(update, args) // it shares the flags of the connection with cmd
			},
		})
	}
}

const confirmLockoutFlag = "confirm-lockout"

// addConfirmLockout adds --confirm-lockout to the commands with which administrators can lose their own access.
func addConfirmLockout(root *cobra.Command) {
	for noun, verbs := range map[string][]string{
		"user": {"update", "disable", "delete"}, "group": {"update", "delete"}, "tenant": {"update", "suspend"}, "key-manager": {"update"},
	} {
		parent := findChild(root, noun)
		if parent == nil {
			continue
		}
		first := findChild(parent, verbs[0])
		first.Flags().Bool(confirmLockoutFlag, false, "go on even if you lose your own access")
		for _, verb := range verbs[1:] {
			findChild(parent, verb).Flags().AddFlag(first.Flag(confirmLockoutFlag))
		}
	}
}

// callConfirming repeats a request by which the user loses her own access, if she has passed --confirm-lockout.
func (a *api) callConfirming(ctx context.Context, r request) (json.RawMessage, error) {
	answer, err := a.callPatiently(ctx, r)
	if codeOf(err) != "locks_you_out" || !a.confirmsLockout {
		return answer, err
	}

	path, query, _ := strings.Cut(r.path, "?")
	r.path = path + "?" + strings.TrimPrefix(query+"&confirm_lockout=true", "&")
	return a.callPatiently(ctx, r)
}
