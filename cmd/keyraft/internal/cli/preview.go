package cli

import (
	"encoding/json"
	"strings"

	"github.com/spf13/cobra"

	"github.com/keyraft/keyraft/sdk/admin"
)

// withPreview adds --preview to cmd. With that flag, the server validates the request without applying it.
// build returns the preview request.
func withPreview(cmd *cobra.Command, dial dialer, build requestBuilder) *cobra.Command {
	onlyPreview := cmd.Flags().Bool("preview", false, "only report problems and warnings; change nothing")
	run := cmd.RunE
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		if !*onlyPreview {
			return run(cmd, args)
		}
		return runRequest(dial, build, (*api).printPreview)(cmd, args)
	}
	return cmd
}

// printPreview prints the problems and warnings of a preview, one per line. Any problem causes exit code 1.
func (a *api) printPreview(answer json.RawMessage) error {
	var preview admin.RegistrationPreview
	if err := json.Unmarshal(answer, &preview); err != nil {
		return err
	}
	var text strings.Builder
	for _, r := range preview.Problems {
		text.WriteString(oneLine(r.Field+": "+r.Detail) + "\n")
	}
	for _, r := range preview.Warnings {
		text.WriteString("warning: " + oneLine(r.Field+": "+r.Detail) + "\n")
	}
	if len(preview.Problems) == 0 {
		text.WriteString("ok: it would be accepted\n")
	}
	show := func() error { return a.out.write(text.String()) }
	if a.out.json {
		show = func() error { return a.out.printJSON(answer) }
	}
	if err := show(); err != nil || len(preview.Problems) == 0 {
		return err
	}
	return silentError(1)
}
