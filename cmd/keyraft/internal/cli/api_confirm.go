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
	cmd := &cobra.Command{
		Use: "confirm NAME", Short: "Confirm an API's context, backends, audiences and scopes",
		Long: `Confirm an API's context, backends, audiences and scopes. An API developer's new API admits nobody
until then, and her later changes of these wait. Check that the backends are hers, and that the
names mean nothing else, here or at another key manager, because every subscriber gets them.

The command also creates the scopes at the other key managers, and prepares the keys of all
subscribers there. At a global key manager, every API needs that, and only an operator may confirm.
You can repeat it for any API. The exit code is 1 if something is left to do.`,
		Example: "  keyraft api confirm orders\n  keyraft api confirm orders --key-manager corp --yes", Args: requireArgs("NAME"),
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
		confirm := admin.ConfirmAPI(args[0], admin.APIConfirmationRequest{KeyManagers: managers})
		confirm.IfMatch = fmt.Sprintf(`"%d"`, seen.Generation) // its developer may change it meanwhile
		if err := api.reviewAccess(cmd.Context(), confirm, describeConfirmation(args[0], seen)); err != nil {
			return err
		}
		return api.run(cmd.Context(), confirm, failIfSet("warnings", "the API is confirmed, but not all scopes or keys are ready"))
	})
	cmd.Flags().StringSliceVar(&managers, "key-manager", nil, "key managers to confirm it for; by default, all that it accepts and you administer (key_managers)")
	return cmd
}

// describeConfirmation lists what an administrator is about to confirm, and what it replaces.
func describeConfirmation(name string, seen admin.APIConfirmation) string {
	listOf := func(m admin.APIConfirmedMembers) [5]string {
		return [5]string{m.Context, m.Backend, m.SandboxBackend, strings.Join(m.Audience, " "), strings.Join(m.Scopes, " ")}
	}
	next := listOf(admin.APIConfirmedMembers{
		Context: seen.Context, Backend: seen.Backend, SandboxBackend: seen.SandboxBackend, Audience: seen.Audience, Scopes: seen.Scopes,
	})
	now := next
	if seen.InForce.Scopes != nil { // a change waits
		now = listOf(seen.InForce)
	}
	text := oneLine(fmt.Sprintf("The API %s gets these:", name))
	for i, label := range []string{"context:        ", "backend:        ", "sandbox backend:", "audiences:      ", "scopes:         "} {
		text += "\n  " + label + " " + oneLine(cmp.Or(next[i], "none"))
		if now[i] != next[i] {
			text += " (until now: " + oneLine(cmp.Or(now[i], "none")) + ")"
		}
	}
	if len(seen.WaitingFor) > 0 {
		text += "\n" + oneLine("Its subscribers also get the audiences and scopes at "+strings.Join(seen.WaitingFor, ", ")+".")
	}
	return text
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
