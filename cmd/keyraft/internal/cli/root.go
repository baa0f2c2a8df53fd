package cli

import (
	"strings"

	"github.com/spf13/cobra"

	"github.com/keyraft/keyraft/cmd/keyraft/internal/usage"
)

// newRootCommand builds the tree of commands. If args begin with a command, it builds only that branch, which is quicker.
func newRootCommand(io console, d deps, args ...string) *cobra.Command {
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
	builders := listBuilders(io, dial, d)
	if len(args) > 0 && builders[args[0]] != nil {
		root.AddCommand(builders[args[0]]())
	} else {
		for _, build := range builders {
			root.AddCommand(build())
		}
	}

	walkCommands(root, addEnableCommands)
	addCreateMissing(root)
	addBinCommands(root, dial)
	addConfirmLockout(root)
	addNewScopesFlags(root)
	addAPIDisableFlags(root, dial)
	root.InitDefaultHelpCmd()
	root.InitDefaultCompletionCmd()
	adjustBuiltinCommands(root)
	applyGrammar(root, io)
	walkCommands(root, addHelpGroups)
	return root
}

// listBuilders returns the functions that build the commands below the root, by name.
func listBuilders(io console, dial dialer, d deps) map[string]func() *cobra.Command {
	return map[string]func() *cobra.Command{
		"server":            func() *cobra.Command { return newServerCommand(io, d.RunServer) },
		"gateway":           func() *cobra.Command { return newGatewayCommand(io, dial, d) },
		"login":             func() *cobra.Command { return newLoginCommand(io) },
		"logout":            func() *cobra.Command { return newLogoutCommand(io) },
		"operator":          func() *cobra.Command { return newOperatorCommand(io, dial, d) },
		"client":            func() *cobra.Command { return newClientCommand(io, dial) },
		"user":              func() *cobra.Command { return newUserCommand(io, dial) },
		"import":            func() *cobra.Command { return newImportCommand(dial) },
		"scope":             func() *cobra.Command { return newScopeCommand(dial) },
		"role":              func() *cobra.Command { return newRoleCommand(dial) },
		"group":             func() *cobra.Command { return newGroupCommand(dial) },
		"tenant":            func() *cobra.Command { return newTenantCommand(io, dial) },
		"trusted-issuer":    func() *cobra.Command { return newTrustedIssuerCommand(dial) },
		"application":       func() *cobra.Command { return newApplicationCommand(io, dial) },
		"user-store":        func() *cobra.Command { return newUserStoreCommand(dial) },
		"key-manager":       func() *cobra.Command { return newKeyManagerCommand(io, dial) },
		"audit":             func() *cobra.Command { return newAuditCommand(io, dial) },
		"refusals":          func() *cobra.Command { return newRefusalsCommand(dial) },
		"api":               func() *cobra.Command { return newAPICommand(io, dial) },
		"subscription":      func() *cobra.Command { return newSubscriptionCommand(dial) },
		"catalogue":         func() *cobra.Command { return newCatalogueCommand(dial) },
		"plan":              func() *cobra.Command { return newPlanCommand(dial) },
		"usage":             func() *cobra.Command { return newUsageCommand(dial) },
		"statement":         func() *cobra.Command { return newStatementCommand(dial) },
		"identity-provider": func() *cobra.Command { return newIdentityProviderCommand(dial) },
		"service-provider":  func() *cobra.Command { return newServiceProviderCommand(dial) },
		"kerberos-realm":    func() *cobra.Command { return newKerberosRealmCommand(dial) },
		"api-key":           func() *cobra.Command { return newAPIKeyCommand(io, dial) },
		"agent":             func() *cobra.Command { return newAgentCommand(io, dial) },
		"token":             func() *cobra.Command { return newTokenCommand(io, dial) },
		"cross-app-rule":    func() *cobra.Command { return newCrossAppRuleCommand(dial) },
		"hop":               func() *cobra.Command { return newHopCommand(dial) },
		"webhook":           func() *cobra.Command { return newWebhookCommand(dial) },
		"scim-source":       func() *cobra.Command { return newSCIMSourceCommand(io, dial) },
		"bin":               func() *cobra.Command { return newBinCommand(dial) },
		"apply":             func() *cobra.Command { return newApplyCommand(io, dial) },
		"export":            func() *cobra.Command { return newExportCommand(io, dial) },
		"bench":             func() *cobra.Command { return newBenchCommand(io) },
		"config":            func() *cobra.Command { return newConfigCommand(io) },
		"man-pages":         func() *cobra.Command { return newManPagesCommand(io) },
		"version":           func() *cobra.Command { return newVersionCommand(io) },
	}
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
