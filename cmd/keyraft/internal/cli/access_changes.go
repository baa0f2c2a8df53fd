package cli

import (
	"context"
	"encoding/json"
	"errors"
	"maps"
	"net/http"
	"net/url"
	"strings"

	"github.com/spf13/cobra"

	"github.com/keyraft/keyraft/cmd/keyraft/internal/apply"
	"github.com/keyraft/keyraft/sdk/admin"
)

var errNeedsYes = errors.New("this needs a yes, so nothing was done; to do it anyway, add --yes")

// review tries a write in a dry run, and shows who would lose or gain an API. If the server lists something that needs a yes, it gets
// that or fails. It returns the request to send. question is asked in a terminal in any case, unless it is "".
func (a *api) review(ctx context.Context, op admin.Operation, question string) (admin.Request, error) {
	answer, err := a.try(ctx, asDryRun(op))
	if err != nil {
		return admin.Request{}, err
	}
	return a.reviewAnswer(answer, op, question)
}

// try sends the dry run of a write. The answer is empty if that has failed, but the write may go on without it.
func (a *api) try(ctx context.Context, trial admin.Request) (json.RawMessage, error) {
	sender, isUrgent := *a, endsAccess(trial)
	if isUrgent {
		sender.io.RetryTimeout = 0
	}

	answer, err := sender.send(ctx, trial)
	status := admin.StatusOf(err)
	refusal, _ := errors.AsType[*apiError](err)
	refused := status/100 == 4 && status != http.StatusTooManyRequests
	switch {
	case err == nil:
	case refused && isUrgent, refusal != nil && refusal.field == "dry_run": // a node of format 2 cannot try every write
	case refused, !a.yes && !isUrgent:
		return nil, err
	default:
		a.io.warn("warning: cannot tell who loses access: " + err.Error())
	}
	return answer, nil
}

// reviewAnswer is review with the answer to the dry run of op.
func (a *api) reviewAnswer(answer json.RawMessage, op admin.Operation, question string) (admin.Request, error) {
	changes := accessChangesIn(answer)
	a.io.warn(describeAccess(changes))
	return withOptions(op, changes), a.confirmChanges(changes, question)
}

// withOptions returns the request with the parameters that stand for a yes to the confirmations.
func withOptions(op admin.Operation, changes admin.AccessChanges) admin.Request {
	r := op.Untyped()
	for _, c := range changes.Confirmations {
		if c.Option != "" {
			r = withParameter(r, c.Option)
		}
	}
	return r
}

// asDryRun returns the request that only tries a write.
func asDryRun(op admin.Operation) admin.Request { return withParameter(op.Untyped(), "dry_run") }

func withParameter(r admin.Request, name string) admin.Request {
	query := url.Values{name: {"true"}}
	maps.Copy(query, r.Query)
	r.Query = query
	return r
}

// runReviewed is run for a write that may need a yes. question may be "".
func (a *api) runReviewed(ctx context.Context, op admin.Operation, question string, show view) error {
	r, err := a.review(ctx, op, question)
	if err != nil {
		return err
	}
	return a.run(ctx, r, show)
}

// runReviewedRequest is runRequest for such a write.
func runReviewedRequest(dial dialer, build requestBuilder, question string, show view) runFunc {
	return func(cmd *cobra.Command, args []string) error {
		op, err := build(cmd, args)
		if err != nil {
			return err
		}
		api, err := dial(cmd)
		if err != nil {
			return err
		}
		return api.runReviewed(cmd.Context(), op, question, show)
	}
}

// lacksYes reports whether the command runs in a script, where nobody can be asked, and has no --yes.
func (a *api) lacksYes() bool { return !a.yes && !a.io.Interactive }

// endsAccess reports whether a request blocks or disables, which must work even if its dry run does not.
func endsAccess(r admin.Request) bool {
	var members struct {
		State   string
		Enabled *bool
	}
	_ = convertJSON(r.Body, &members) // the server refuses other types
	disables := r.Method == http.MethodPatch && members.Enabled != nil && !*members.Enabled
	return disables || members.State == "blocked"
}

// confirmChanges is the end of review, for changes that have been shown.
func (a *api) confirmChanges(changes admin.AccessChanges, question string) error {
	if changes.NeedsConfirmation && a.lacksYes() {
		return errNeedsYes
	}
	if !changes.NeedsConfirmation && question == "" {
		return nil
	}
	return new(confirmation).confirm(a.io, question)
}

// accessChangesIn returns the member access_changes of a response, or the zero value.
func accessChangesIn(answer json.RawMessage) admin.AccessChanges {
	var report admin.DryRunResult
	_ = json.Unmarshal(answer, &report) // there is no answer after an error
	return report.AccessChanges
}

func describeAccess(changes admin.AccessChanges) string {
	return strings.Join(apply.DescribeAccess(changes), "\n")
}
