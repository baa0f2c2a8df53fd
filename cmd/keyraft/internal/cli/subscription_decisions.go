package cli

import (
	"context"
	"errors"
	"fmt"

	"github.com/spf13/cobra"

	"github.com/keyraft/keyraft/cmd/keyraft/internal/usage"
	"github.com/keyraft/keyraft/sdk/admin"
)

func newSubscriptionApproveCommand(dial dialer) *cobra.Command {
	var keyType keyTypeFlag
	var generation uint64
	var scopes scopeFlags
	var wait waitFlags
	cmd := newSubscriptionChangeCommand(dial, "approve", "Grant a request, or a part of it",
		func(ctx context.Context, x subscriptionChange) error {
			if err := x.checkApproval(generation); err != nil {
				return err
			}

			approval := admin.SubscriptionApproval{KeyType: keyType.value(), Scopes: scopes.list()}
			r := admin.ApproveSubscription(x.stored.ID, nil, approval).Request
			r.IfMatch = x.stored.etag()

			var question string
			if x.stored.RequestChanged && generation == 0 { // she may know only an earlier request
				question = x.stored.describeRequest()
			}
			return x.decide(ctx, r, question, &wait, "approved")
		})
	cmd.Long = cmd.Short + `.

If its developer has changed the request, the command shows it first in a terminal. Elsewhere, or
with --yes, such a request needs --generation, so that you grant what you have seen.`
	cmd.Example += "\n  keyraft subscription approve orders --application Shop --key-type sandbox --scope orders:read"
	addPlanFlag(cmd)
	wait.add(cmd)
	cmd.Flags().StringSliceVar(&scopes.names, "scope", nil, `grant only these of the scopes that it asks for, or none with "" (scopes)`)
	keyType.add(cmd, "", "with SANDBOX, grant only that; a request for production stays open")
	cmd.Flags().Uint64Var(&generation, "generation", 0, "fail if the subscription has changed since 'list --state requested' showed this generation")
	return cmd
}

// checkApproval refuses an approval of a request that the user may not have seen. generation is 0 if she has named none.
func (x subscriptionChange) checkApproval(generation uint64) error {
	s := x.stored
	switch {
	case s == nil:
		return errNoSubscription
	case s.State == "blocked":
		return errors.New("the subscription is blocked; 'keyraft subscription unblock' lifts that")
	case !s.isWaiting():
		return errors.New("there is no request to approve; 'keyraft subscription update' changes what is granted")
	case generation == s.Generation:
		return nil
	case generation == 0 && (!s.RequestChanged || x.io.Interactive):
		return nil
	}
	return fmt.Errorf("the request has changed; to approve it as it is now, add --generation %d. %s", s.Generation, s.describeRequest())
}

// decide sends the decision r with the plan of --plan, and waits for gateways if the user has asked for that. done is the word for
// its receipt.
func (x subscriptionChange) decide(ctx context.Context, r admin.Request, question string, wait *waitFlags, done string) error {
	r, err := x.addMembers(r)
	if err != nil {
		return err
	}
	if r.Query, err = wait.buildQuery(); err != nil {
		return err
	}

	if len(r.Query) > 0 {
		return x.write(ctx, r, question, wait.asReceiptOr(done))
	}
	return x.write(ctx, r, question, asObject)
}

func newSubscriptionUpdateCommand(dial dialer) *cobra.Command {
	var keyType keyTypeFlag
	var scopes scopeFlags
	var wait waitFlags
	cmd := newSubscriptionChangeCommand(dial, "update", "Change the key type, scopes or plan that a subscription grants",
		func(ctx context.Context, x subscriptionChange) error {
			namesTerms := keyType.value() != "" || scopes.isSet()
			if !namesTerms && x.plan == nil && len(x.pairs) == 0 {
				return usage.Errorf("nothing to change; give --key-type, --scope, --all-scopes or --plan")
			}
			if x.stored == nil {
				return errNoSubscription
			}
			if namesTerms && wait.isSet() { // otherwise the answer says it
				x.warnOfOtherVersions(ctx)
			}
			return x.decide(ctx, x.buildDecision("", keyType.value(), scopes), "", &wait, "updated")
		})
	cmd.Long = cmd.Short + ". A block stays, and so does a request for more."
	cmd.Example = "  keyraft subscription update orders --application Shop --plan gold\n" +
		"  keyraft subscription update orders --application Shop --scope orders:read --wait gateways --yes"
	addAllVersionsFlag(cmd, "change it at every version of the API that it is granted")
	addPlanFlag(cmd)
	scopes.add(cmd)
	cmd.Flags().StringArray("set", nil, setHelp)
	wait.add(cmd)
	keyType.add(cmd, "", "SANDBOX, or PRODUCTION, which covers sandbox keys too")
	return cmd
}

func newSubscriptionUnblockCommand(dial dialer) *cobra.Command {
	var wait waitFlags
	cmd := newSubscriptionChangeCommand(dial, "unblock", "Lift a block; the subscriber has again what was granted, and no more",
		func(ctx context.Context, x subscriptionChange) (err error) {
			if x.stored == nil {
				return errNoSubscription
			}

			r := admin.UnblockSubscription(x.stored.ID, nil).Request
			r.IfMatch = x.stored.etag()
			if r.Query, err = wait.buildQuery(); err != nil {
				return err
			}
			if x.stored.KeyType == "" && len(r.Query) == 0 {
				return x.write(ctx, r, "", asResult("unblocked; nothing is granted"))
			}
			return x.decide(ctx, r, "", &wait, "unblocked")
		})
	addThisVersionFlag(cmd, "lift it only at this version of the API, and not at all of them")
	wait.add(cmd)
	return cmd
}

func newSubscriptionDeclineCommand(dial dialer) *cobra.Command {
	var reason string
	cmd := newSubscriptionChangeCommand(dial, "decline", "Turn a request down; an active subscription keeps what it has",
		func(ctx context.Context, x subscriptionChange) error {
			if x.stored == nil {
				return errNoSubscription
			}
			decision := admin.SubscriptionDecision{State: "declined", Reason: reason}
			return x.run(ctx, admin.DecideSubscription(x.stored.ID, nil, decision), asObject)
		})
	cmd.Flags().StringVar(&reason, "reason", "", "text that the application's developer sees (reason)")
	return cmd
}
