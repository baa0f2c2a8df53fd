package cli

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"slices"
	"time"

	"github.com/spf13/cobra"

	"github.com/keyraft/keyraft/cmd/keyraft/internal/usage"
	"github.com/keyraft/keyraft/sdk/admin"
)

// leakFlags holds --leaked, and the flags for its receipt.
type leakFlags struct {
	leaked bool
	wait   waitFlags
}

const endOldSecretHelp = "the old secret has leaked: end it, and revoke the tokens that it got; those of the new one stay"

func (f *leakFlags) add(cmd *cobra.Command, help string) {
	cmd.Flags().BoolVar(&f.leaked, "leaked", false, help)
	f.wait.add(cmd)
}

// check refuses flags that contradict each other, before anything is changed.
func (f *leakFlags) check(keep *string) error {
	switch {
	case f.leaked && keep != nil && !endsAtOnce(keep):
		return usage.Errorf("a leaked secret must not stay valid; leave --keep out")
	case !f.leaked && f.wait.isSet():
		return usage.Errorf("--wait has nothing to wait for, because the tokens stay valid; --leaked revokes them")
	}
	_, err := f.wait.buildQuery()
	return err
}

// addToUpdate gives an update command the flags. With --leaked, it does nothing but send the request that build returns.
func (f *leakFlags) addToUpdate(cmd *cobra.Command, dial dialer, keep **string, build func(args []string) admin.Operation) {
	f.add(cmd, endOldSecretHelp)
	update := cmd.RunE
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		if err := f.check(*keep); err != nil {
			return err
		}
		if !f.leaked {
			return update(cmd, args)
		}

		for _, flag := range givenFlags(cmd) {
			isOwn := cmd.LocalNonPersistentFlags().Lookup(flag.Name) != nil
			if isOwn && !slices.Contains([]string{"leaked", "keep", "wait", "timeout"}, flag.Name) {
				return usage.Errorf("--leaked only ends the old secret and its tokens; leave --%s out", flag.Name)
			}
		}
		api, err := dial(cmd)
		if err != nil {
			return err
		}
		answer, err := f.send(cmd.Context(), api, build(args))
		if err != nil {
			return err
		}

		note := describeEndedSecret(cmd, args, answer)
		if api.out.json {
			cmd.PrintErr(note)
		}
		return printReceipt(api.out, answer, f.wait.isSet(), note)
	}
}

// describeEndedSecret says which secret an update with --leaked has ended. Nobody but the user knows which one has leaked.
func describeEndedSecret(cmd *cobra.Command, args []string, answer json.RawMessage) string {
	var done admin.Revocation
	_ = json.Unmarshal(answer, &done) // printReceipt reports that
	current := "The current secret"
	if done.CurrentSecretCreatedAt != nil {
		current += ", from " + time.Unix(*done.CurrentSecretCreatedAt, 0).UTC().Format(time.RFC3339) + ","
	}

	rotation := cmd.Parent().CommandPath() + " rotate-secret"
	for i := range args {
		rotation += " " + shellWord(typedArg(cmd, i))
	}
	return "The old secret and its tokens have ended. " + current + " still works, and so do its tokens.\n" +
		"If that is the one that has leaked, run: " + rotation + " --leaked\n"
}

// send sends the request that ends a leaked secret, and asks for its receipt if the flags do.
func (f *leakFlags) send(ctx context.Context, api *api, op admin.Operation) (_ json.RawMessage, err error) {
	r := op.Untyped()
	if r.Query, err = f.wait.buildQuery(); err != nil {
		return nil, err
	}
	return api.send(ctx, r)
}

// rotateClient replaces a client's leaked secret, and then ends its tokens, so that the thief gets no new one in between.
func (f *leakFlags) rotateClient(ctx context.Context, api *api, id string, rotation admin.Operation, show view) error {
	client, err := api.send(ctx, rotation)
	if err != nil {
		return err
	}
	errShown := show(api, client) // first, since the new secret must not get lost

	receipt, err := f.send(ctx, api, admin.EndLeakedClientSecret(id, nil))
	if err != nil {
		err = fmt.Errorf("the old secret has ended, but its tokens may still work; run 'keyraft client update %s --leaked': %w", shellWord(id), err)
		return errors.Join(err, errShown)
	}
	out := api.out
	if out.json { // standard output has one document, the client
		out = printer{w: io.Discard}
	}
	return errors.Join(printReceipt(out, receipt, f.wait.isSet(), ""), errShown)
}
