package cli

import (
	"strings"

	"github.com/spf13/cobra"

	"github.com/keyraft/keyraft/cmd/keyraft/internal/usage"
)

// newRootCommand builds the tree of commands.
func newRootCommand(io console, d deps) *cobra.Command {
	root := &cobra.Command{
		Use:   "keyraft",
		Short: "A clustered OAuth 2 token service",
		Long: `Keyraft is a clustered OAuth 2 token service. Any node can issue and revoke tokens, and
every gateway refuses a revoked token a moment later.

Start with 'keyraft server --dev'. Commands that talk to a cluster accept --addr, --token
and --cacert, or KEYRAFT_ADDR, KEYRAFT_TOKEN and KEYRAFT_CACERT. Without a token, they use
your 'keyraft login'. Wherever a command takes the ID of a client, a user or another
record, its name works too.`,
		Example:                    "  keyraft server --dev\n  keyraft operator status --output json",
		SilenceErrors:              true,
		SilenceUsage:               true,
		SuggestionsMinimumDistance: 2,
		RunE:                       runParent,
	}
	root.SetIn(io.In)
	root.SetOut(io.Out) // set first: the completion command captures the writer
	root.SetErr(io.Err)
	root.SetFlagErrorFunc(func(_ *cobra.Command, err error) error { return usage.Errorf("%v", err) })
	io.Node = new(nodeChoice)
	dial := newDialer(io)
	root.AddCommand(
		newServerCommand(io, d.RunServer),
		newGatewayCommand(io, dial, d),
		newLoginCommand(io),
		newLogoutCommand(io),
		newOperatorCommand(io, dial, d),
		newClientCommand(io, dial),
		newUserCommand(io, dial),
		newImportCommand(dial),
		newScopeCommand(dial),
		newRoleCommand(dial),
		newGroupCommand(dial),
		newTenantCommand(io, dial),
		newTrustedIssuerCommand(dial),
		newApplicationCommand(io, dial),
		newUserStoreCommand(dial),
		newKeyManagerCommand(io, dial),
		newAuditCommand(io, dial),
		newRefusalsCommand(dial),
		newAPICommand(io, dial),
		newSubscriptionCommand(dial),
		newCatalogueCommand(dial),
		newPlanCommand(dial),
		newUsageCommand(dial),
		newStatementCommand(dial),
		newIdentityProviderCommand(dial),
		newServiceProviderCommand(dial),
		newKerberosRealmCommand(dial),
		newAPIKeyCommand(io, dial),
		newAgentCommand(io, dial),
		newTokenCommand(io, dial),
		newCrossAppRuleCommand(dial),
		newWebhookCommand(dial),
		newSCIMSourceCommand(io, dial),
		newBinCommand(dial),
		newApplyCommand(io, dial),
		newExportCommand(io, dial),
		newBenchCommand(io),
		newConfigCommand(io),
		newManPagesCommand(io),
		newVersionCommand(io),
	)
	walkCommands(root, addEnableCommands)
	addCreateMissing(root)
	addBinCommands(root, dial)
	addConfirmLockout(root)
	root.InitDefaultHelpCmd()
	root.InitDefaultCompletionCmd()
	adjustBuiltinCommands(root)
	applyGrammar(root, io)
	walkCommands(root, addHelpGroups)
	return root
}

// newParentCommand builds a command that only groups subcommands.
func newParentCommand(use, short, example string, children ...*cobra.Command) *cobra.Command {
	cmd := &cobra.Command{Use: use, Short: short, Example: example, RunE: runParent, SuggestionsMinimumDistance: 2}
	cmd.AddCommand(children...)
	return cmd
}

// runParent prints the help of a parent command. It rejects an unknown subcommand, for which cobra would
// print help and succeed.
func runParent(cmd *cobra.Command, args []string) error {
	if len(args) == 0 {
		return cmd.Help()
	}
	text := "there is no command " + cmd.CommandPath() + " " + args[0]
	if near := cmd.SuggestionsFor(args[0]); len(near) > 0 {
		text += "; did you mean " + strings.Join(near, " or ") + "?"
	}
	return usage.Errorf("%s", text)
}

// adjustBuiltinCommands adds examples to cobra's help and completion commands and turns their argument errors
// into usage errors.
func adjustBuiltinCommands(root *cobra.Command) {
	root.Args = cobra.ArbitraryArgs // runParent validates them
	for _, cmd := range root.Commands() {
		switch cmd.Name() {
		case "completion":
			cmd.Example = "  keyraft completion bash > /etc/bash_completion.d/keyraft"
			cmd.RunE = runParent
			cmd.Args = cobra.ArbitraryArgs
			for _, shell := range cmd.Commands() {
				shell.Example = "  keyraft completion " + shell.Name()
				shell.Args = requireArgs()
			}
		case "help":
			cmd.Example = "  keyraft help operator"
		}
	}
}

// requireArgs returns a validator that requires exactly the named arguments. A name in brackets is optional.
func requireArgs(names ...string) cobra.PositionalArgs {
	return func(cmd *cobra.Command, args []string) error {
		if len(args) > len(names) {
			if len(names) == 0 {
				return usage.Errorf("%s takes no argument, but got %q", cmd.CommandPath(), args[0])
			}
			return usage.Errorf("%s takes %s, but got %q too", cmd.CommandPath(), strings.Join(names, " "), args[len(names)])
		}
		for i, name := range names {
			if strings.HasPrefix(name, "[") {
				break
			}
			if i >= len(args) || args[i] == "" {
				return usage.Errorf("%s is missing: %s %s", name, cmd.CommandPath(), strings.Join(names, " "))
			}
		}
		return nil
	}
}
