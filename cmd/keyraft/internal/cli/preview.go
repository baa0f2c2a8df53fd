package cli

import (
	"context"
	"encoding/json"
	"errors"
	"net/http"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/keyraft/keyraft/sdk/admin"
)

// withPreview adds --dry-run to cmd, which sends the request of build to a dry run instead.
func withPreview(cmd *cobra.Command, dial dialer, build requestBuilder) *cobra.Command {
	onlyPreview := cmd.Flags().Bool("dry-run", false, "only report problems and warnings; change nothing")
	run := cmd.RunE
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		if !*onlyPreview {
			return run(cmd, args)
		}
		op, err := build(cmd, args)
		if err != nil {
			return err
		}
		a, err := dial(cmd)
		if err != nil {
			return err
		}
		preview, err := a.preview(cmd.Context(), requestOf(op))
		if err != nil {
			return err
		}
		return a.printPreview(preview)
	}
	return cmd
}

// preview lets a dry run decide on r. Since that stops at the first problem, the checks for forms add the others, and
// the warnings.
func (a *api) preview(ctx context.Context, r request) (admin.RegistrationPreview, error) {
	found := admin.RegistrationPreview{Warnings: []admin.FieldRemark{}}
	result, err := a.tryRequest(ctx, r)
	refusal, isRefused := errors.AsType[*apiError](err)
	verdicts := []int{http.StatusBadRequest, http.StatusConflict, http.StatusUnprocessableEntity}
	if err != nil && !slices.Contains(verdicts, admin.StatusOf(err)) {
		return found, err
	}

	if form, err := a.mergeWithStored(ctx, r); err == nil && r.method != http.MethodPut {
		path := r.path + "/preview"
		if r.path == admin.CreateClient(admin.ClientRegistration{}).Path {
			path = admin.PreviewClient(admin.ClientRegistration{}).Path
		}
		answer, _ := a.callPatiently(ctx, request{method: http.MethodPost, path: path, body: form.body})
		_ = json.Unmarshal(answer, &found) // the verdict does not depend on it
	}

	switch {
	case !isRefused:
		found.Problems = []admin.FieldRemark{}
		found.Warnings = appendNewWarnings(found.Warnings, result)
	case !slices.ContainsFunc(found.Problems, func(p admin.FieldRemark) bool { return p.Field == refusal.field }):
		detail := strings.TrimPrefix(err.Error(), refusal.field+": ")
		found.Problems = slices.Insert(found.Problems, 0, admin.FieldRemark{Field: refusal.field, Detail: detail})
	}
	return found, nil
}

// appendNewWarnings adds the warnings of a record that are not yet known.
func appendNewWarnings(known []admin.FieldRemark, record json.RawMessage) []admin.FieldRemark {
	var parsed struct{ Warnings []string }
	if json.Unmarshal(record, &parsed) != nil {
		return known
	}
	for _, text := range parsed.Warnings {
		field, detail, hasField := strings.Cut(text, ": ")
		if !hasField || strings.Contains(field, " ") {
			field, detail = "", text
		}
		if !slices.ContainsFunc(known, func(w admin.FieldRemark) bool { return strings.HasSuffix(w.Detail, detail) }) {
			known = append(known, admin.FieldRemark{Field: field, Detail: detail})
		}
	}
	return known
}

// tryRequest returns the answer that r would get, and changes nothing.
func (a *api) tryRequest(ctx context.Context, r request) (json.RawMessage, error) {
	dry, end, err := a.startDryRun(ctx)
	if err != nil {
		return nil, err
	}
	defer end()
	return dry.call(ctx, r)
}

// printPreview prints the problems and warnings of a preview, one per line. Any problem causes exit code 1.
func (a *api) printPreview(preview admin.RegistrationPreview) error {
	var text strings.Builder
	for _, r := range preview.Problems {
		text.WriteString(oneLine(strings.TrimPrefix(r.Field+": "+r.Detail, ": ")) + "\n")
	}
	for _, r := range preview.Warnings {
		text.WriteString("warning: " + oneLine(strings.TrimPrefix(r.Field+": "+r.Detail, ": ")) + "\n")
	}
	if len(preview.Problems) == 0 {
		text.WriteString("ok: it would be accepted\n")
	}
	show := func() error { return a.out.write(text.String()) }
	if a.out.json {
		show = func() error { return a.out.value(preview) }
	}
	if err := show(); err != nil || len(preview.Problems) == 0 {
		return err
	}
	return silentError(1)
}
