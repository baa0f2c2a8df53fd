package cli

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"net/url"
	"strings"

	"github.com/spf13/cobra"

	"github.com/keyraft/keyraft/cmd/keyraft/internal/apply"
	"github.com/keyraft/keyraft/sdk/admin"
)

var errNeedsYes = errors.New("callers may lose access, so this was not done; to do it anyway, add --yes")

// reviewAccess tries a write in a dry run and prints who would lose or gain an API. It fails unless the write may go on. In a
// terminal, it asks if somebody loses or if there is a question, which may be "".
func (a *api) reviewAccess(ctx context.Context, op admin.Operation, question string) error {
	trial := asDryRun(op)
	sender, isUrgent := *a, endsAccess(trial)
	if isUrgent {
		sender.io.RetryTimeout = 0
	}
	answer, err := sender.send(ctx, trial)
	status := admin.StatusOf(err)
	refused := status/100 == 4 && status != http.StatusTooManyRequests
	mayBeInBin := trial.Query.Has("purge") && status == http.StatusNotFound
	switch {
	case err == nil:
	case refused && (isUrgent || mayBeInBin):
	case refused, !a.yes && !isUrgent:
		return err
	default:
		a.io.warn("warning: cannot tell who loses access: " + err.Error())
	}

	changes := accessChangesIn(answer)
	a.io.warn(describeAccess(changes))
	return a.confirmAccess(changes, question)
}

// asDryRun returns the request that only tries a write.
func asDryRun(op admin.Operation) admin.Request {
	trial := op.Untyped()
	query := url.Values{"dry_run": {"true"}}
	maps.Copy(query, trial.Query)
	trial.Query = query
	return trial
}

// runReviewed is run for a write that can cost callers an API. question may be "".
func (a *api) runReviewed(ctx context.Context, op admin.Operation, question string, show view) error {
	if err := a.reviewAccess(ctx, op, question); err != nil {
		return err
	}
	return a.run(ctx, op, show)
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

// confirmAccess is the end of reviewAccess, for changes that have been shown.
func (a *api) confirmAccess(changes admin.AccessChanges, question string) error {
	if changes.NeedsConfirmation && a.lacksYes() {
		return errNeedsYes
	}
	if changes.Loses.Count > 0 {
		question = strings.TrimSpace(fmt.Sprintf("%s\nCallers that may lose access: %d.", question, changes.Loses.Count))
	}
	if question == "" {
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
