package cli

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"strings"

	"github.com/spf13/cobra"

	"github.com/keyraft/keyraft/sdk/admin"
)

func newAPIConfirmCommand(dial dialer) *cobra.Command {
	var managers []string
	var dryRun bool
	var generation int64
	cmd := &cobra.Command{
		Use: "confirm NAME", Short: "Confirm a developer's new API, or its draft",
		Long: `Confirm a developer's new API, or its draft. The command shows what differs from what is in
force, and confirms only that. Check that the addresses are hers, and that the audiences and
scopes mean nothing else, here or at another key manager, because every subscriber gets them.
In a script, look with --dry-run first, and pass on the --generation that it prints.

The command also creates the scopes at the other key managers, and prepares the keys of all
subscribers there. At a global key manager, every API needs that, and only an operator may confirm.
You can repeat it for any API. The exit code is 1 if something is left to do.`,
		Example: "  keyraft api confirm orders\n  keyraft api confirm orders --dry-run\n  keyraft api confirm orders --generation 412",
		Args:    requireArgs("NAME"),
	}
	cmd.RunE = dial.withAPI(func(cmd *cobra.Command, api *api, args []string) error {
		answer, err := api.send(cmd.Context(), admin.GetAPIConfirmation(args[0]))
		if err != nil {
			return err
		}
		var seen admin.APIConfirmation
		if err := json.Unmarshal(answer, &seen); err != nil {
			return fmt.Errorf("the response is not an API's confirmation: %w", err)
		}

		question := describeConfirmation(args[0], seen)
		confirm := admin.ConfirmAPI(args[0], admin.APIConfirmationRequest{KeyManagers: managers})
		confirm.IfMatch = fmt.Sprintf(`"%d"`, seen.Generation) // its developer may change it meanwhile

		if dryRun {
			// The API's developer may look too, but cannot try the confirmation.
			if outcome, err := api.send(cmd.Context(), asDryRun(confirm)); err == nil {
				api.io.warn(describeAccess(accessChangesIn(outcome)))
			}
			return printConfirmation(api, answer, question, seen.Generation)
		}
		if generation != 0 && generation != seen.Generation {
			return errors.New("the API has changed since you looked, so nothing was confirmed; look again with --dry-run")
		}
		if api.yes || !api.io.Interactive { // nobody is asked, but a script's log must show it too
			api.io.warn(question)
		}

		return api.runReviewed(cmd.Context(), confirm, question, asConfirmed(args[0]))
	})
	f := cmd.Flags()
	f.StringSliceVar(&managers, "key-manager", nil, "key managers whose scopes to create; by default, all that it accepts and you administer (key_managers)")
	f.BoolVar(&dryRun, "dry-run", false, "show what waits, and confirm nothing")
	f.Int64Var(&generation, "generation", 0, "confirm only if the API is still as --dry-run has shown it with this number")
	return cmd
}

// asConfirmed returns the view of a confirmation that has been made. What it has changed was shown before.
func asConfirmed(name string) view {
	return func(a *api, answer json.RawMessage) error {
		var done admin.APIConfirmation
		if err := json.Unmarshal(answer, &done); err != nil {
			return fmt.Errorf("the response is not an API's confirmation: %w", err)
		}
		if err := a.printSummary(answer, "the API "+oneLine(name)+" is confirmed"); err != nil || len(done.Warnings) == 0 {
			return err
		}
		return errors.New("not all scopes or keys are ready: " + oneLine(strings.Join(done.Warnings, "; ")))
	}
}

func printConfirmation(a *api, answer json.RawMessage, text string, generation int64) error {
	if a.out.json {
		return a.out.printJSON(answer)
	}
	return a.out.write(fmt.Sprintf("%s\nTo confirm exactly this, pass --generation %d.\n", text, generation))
}

// describeConfirmation lists what an administrator is about to confirm, and what it replaces.
func describeConfirmation(name string, seen admin.APIConfirmation) string {
	var lines []string
	switch {
	case seen.HasDraft:
		lines = append(lines, fmt.Sprintf("The draft of the API %s changes these:", name))
	case seen.Unconfirmed:
		lines = append(lines, fmt.Sprintf("The API %s is new, and comes into force with these:", name))
	default:
		lines = append(lines, fmt.Sprintf("The API %s is in force, and has no draft.", name))
	}
	for _, change := range seen.Changes {
		lines = append(lines, "  "+formatAPIChange(change))
	}
	if len(seen.WaitingFor) > 0 {
		lines = append(lines, "Its subscribers also get these at "+strings.Join(seen.WaitingFor, ", ")+":",
			"  audiences: "+cmp.Or(strings.Join(seen.Audience, " "), "none"), "  scopes: "+cmp.Or(strings.Join(seen.Scopes, " "), "none"))
	}
	for _, warning := range seen.Warnings {
		lines = append(lines, "warning: "+warning)
	}

	for i := range lines {
		lines[i] = oneLine(lines[i])
	}
	return strings.Join(lines, "\n")
}

func newAPIWithdrawCommand(dial dialer) *cobra.Command {
	return &cobra.Command{
		Use: "withdraw NAME", Short: "Discard the changes of an API that wait for an administrator", Args: requireArgs("NAME"),
		Example: "  keyraft api withdraw orders",
		RunE: dial.withAPI(func(cmd *cobra.Command, api *api, args []string) error {
			return api.run(cmd.Context(), admin.WithdrawAPIDraft(args[0]), asResult("the API stays as it is in force, and has no draft"))
		}),
	}
}

// suggestConfirmation returns who must do what about the API in a response, or "" if nothing of it waits.
func suggestConfirmation(answer json.RawMessage) string {
	var record struct {
		Name        string
		Unconfirmed bool
	}
	if json.Unmarshal(answer, &record) != nil || !record.Unconfirmed {
		return ""
	}

	name := "NAME"
	if plainWord.MatchString(record.Name) {
		name = record.Name
	}
	return fmt.Sprintf("The API, or its draft, waits for an administrator, who must run 'keyraft api confirm %s'. "+
		"With --dry-run, that shows you what waits; everything else is in force.", name)
}

// formatWaiting shows an API's member unconfirmed in a list.
func formatWaiting(unconfirmed json.RawMessage) string {
	if string(unconfirmed) == "true" {
		return "an administrator"
	}
	return formatCell(nil)
}

// failIfSet returns a view that prints the response, and fails with the given text if the response has the member.
func failIfSet(member, failure string) view {
	return func(a *api, answer json.RawMessage) error {
		var members map[string]json.RawMessage
		if err := errors.Join(a.out.printObject(answer), json.Unmarshal(answer, &members)); err != nil || members[member] == nil {
			return err
		}
		return errors.New(failure)
	}
}
