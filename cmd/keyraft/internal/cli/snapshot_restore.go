package cli

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"reflect"
	"strings"

	"github.com/spf13/cobra"

	"github.com/keyraft/keyraft/internal/net/member"
	"github.com/keyraft/keyraft/sdk/admin"
)

type restoreParams = admin.RestoreSnapshotParams

func newSnapshotRestoreCommand(dial dialer, inspect snapshotInspector) *cobra.Command {
	var prompt confirmation
	var params restoreParams
	cmd := &cobra.Command{
		Use:   "restore FILE",
		Short: "Restore the whole cluster from a snapshot",
		Long: `Restore the whole cluster from a snapshot. FILE may also be s3://BUCKET/PATH/NAME.snap, or - for
standard input. To get one deleted record back, see 'keyraft bin list' instead.

The state becomes the snapshot's, and all earlier sessions and tokens end. API keys go on. What
was deleted since comes back, disabled if it can be. Only these never go back:

  - revocations, blocks and disabled states, with the newer records that carry them
  - secrets, passwords and second factors
  - the roles and groups that a user has lost

The command lists every other difference, first those that may give access, and asks before it
goes on. If that list is outdated by the last step, nothing is restored. With --yes, which a
script needs, the restore goes on whatever it changes. The leader saves a safety backup, with
which you can undo it.

The command shows its progress and waits as long as it takes. Writes pause only for the last
step. Once the snapshot is sent, the restore goes on without the command, and 'keyraft operator
status' shows how it has ended.`,
		Example: "  keyraft operator snapshot restore cluster.snap --dry-run\n  keyraft operator snapshot restore cluster.snap",
		Args:    requireArgs("FILE"),
		RunE: dial.forCluster().withAPI(func(cmd *cobra.Command, api *api, args []string) error {
			if inspect == nil {
				return errNoInspect
			}
			f, release, err := openSnapshotFile(cmd.Context(), api.io, args[0])
			if err != nil {
				return err
			}
			defer release()
			if err := verifySnapshot(api.io, f, args[0], f.Size(), inspect); err != nil {
				return fmt.Errorf("%s can't be restored: %w; nothing was sent, use another file", args[0], err)
			}
			return api.restore(cmd.Context(), args[0], f, params, prompt)
		}),
	}
	cmd.Flags().BoolVar(&params.Foreign, "foreign", false, "accept a snapshot of another cluster; this cluster must have its sealing key")
	cmd.Flags().BoolVar(&params.Replace, "replace", false, "this cluster replaces the snapshot's; otherwise a copy stays silent")
	cmd.Flags().BoolVar(&params.Exact, "exact", false, "keep only the revocations, as after a break-in or to undo a restore")
	cmd.Flags().BoolVar(&params.DryRun, "dry-run", false, "list what the restore would do, and change nothing")
	prompt.add(cmd)
	return cmd
}

const replaceQuestion = "A copy of another cluster stays silent, as a rehearsal should.\nDoes this cluster replace the other one?"

// restore sends the snapshot f. If somebody can confirm, it first shows her a dry run.
func (a *api) restore(ctx context.Context, path string, f *io.SectionReader, params restoreParams, prompt confirmation) error {
	if !params.DryRun && a.lacksYes() {
		return errors.New("a restore ends all sessions and tokens, so nothing was changed; see what it does with --dry-run, and then add --yes")
	}

	var shown member.RestoreResult
	asked := !params.DryRun && prompt.isNeeded(a.io)
	if asked {
		if params.Foreign && !params.Replace {
			var err error
			if params.Replace, err = a.io.askYesNo(replaceQuestion); err != nil {
				return err
			}
		}

		rehearsal := params
		rehearsal.DryRun = true
		var err error
		if shown, _, err = a.sendSnapshot(ctx, path, f, rehearsal); err != nil {
			return err
		}
		question := formatRestore(shown) + "This sets the whole cluster at " + a.currentNode() + " back to " + path +
			". All sessions and tokens end."
		if err := prompt.confirm(a.io, question); err != nil {
			return err
		}
		params.Expect = shown.Fingerprint
	}

	result, answer, err := a.sendSnapshot(ctx, path, f, params)
	if err != nil {
		return err
	}
	if a.out.json {
		return a.printResult(answer, "restored "+path)
	}

	text := formatRestore(result)
	switch {
	case result.DryRun:
		return a.out.write(text + "A restore would also end all sessions and tokens. This was a dry run; nothing was changed.\n")
	case asked && reflect.DeepEqual(shown.Changes, result.Changes) && reflect.DeepEqual(shown.Warnings, result.Warnings):
		text = ""
	case asked:
		text = "The cluster has changed since you saw the list. This is what the restore has done.\n\n" + text
	}
	text += fmt.Sprintf("Restored %s. All earlier sessions and tokens have ended, and the epoch is %d.\n", path, result.Epoch)
	if saved := result.SafetyBackup; saved != nil {
		text += oneLine("The safety backup is "+saved.File+" in the data folder of node "+saved.Node) + ".\n"
	}
	return a.out.write(text)
}

// formatRestore lists the differences under three headings, and ends with their numbers, since a long list scrolls away.
func formatRestore(result member.RestoreResult) string {
	headings := [...]string{"May give access", "Other changes", "Stays as it is now"}
	var groups [len(headings)][]member.RestoreChange
	for _, c := range result.Changes {
		group := groupOfChange(c.Outcome, c.GivesAccess)
		groups[group] = append(groups[group], c)
	}
	counts := [...]int{len(groups[0]), len(groups[1]), len(groups[2])}
	for _, u := range result.Unlisted { // a warning names them
		counts[groupOfChange(u.Outcome, u.GivesAccess)] += u.Count
	}

	var out strings.Builder
	for i, changes := range groups {
		if len(changes) == 0 {
			continue
		}
		fmt.Fprintf(&out, "%s (%d)\n", headings[i], counts[i])
		for _, c := range changes {
			fmt.Fprintf(&out, "  %s\n", oneLine(formatChange(c)))
			for _, f := range c.Fields {
				fmt.Fprintf(&out, "      %s: %s\n", f.Name, oneLine(formatRestoreField(f, c.Outcome == "kept")))
			}
		}
		out.WriteString("\n")
	}

	for _, warning := range result.Warnings {
		fmt.Fprintf(&out, "Warning: %s\n\n", oneLine(warning))
	}
	fmt.Fprintf(&out, "Changes: %d, of which %d may give access.\n", counts[0]+counts[1], counts[0])
	return out.String()
}

func groupOfChange(outcome string, givesAccess bool) int {
	switch {
	case givesAccess:
		return 0
	case outcome == "kept", outcome == "deleted":
		return 2
	}
	return 1
}

var restoreOutcomes = map[string]string{
	"reverted": "goes back", "returned": "comes back", "disabled": "comes back disabled", "removed": "is removed",
	"kept": "keeps", "deleted": "stays deleted",
}

func formatChange(c member.RestoreChange) string {
	text := c.Kind + " " + cmp.Or(c.Name, c.ID)
	if c.Name != "" && !strings.HasPrefix(c.Name+" ", c.ID+" ") && c.ID != "" {
		text += " (" + c.ID + ")"
	}
	if c.Tenant != "" && c.Tenant != "default" && c.Kind != "tenant" {
		text += " in tenant " + c.Tenant
	}
	if c.Outcome == "kept" && len(c.Fields) == 0 {
		return text + " is newer, and stays"
	}
	return text + " " + cmp.Or(restoreOutcomes[c.Outcome], c.Outcome)
}

// formatRestoreField says what becomes of a field, or with isKept how it differs from the backup.
func formatRestoreField(f member.RestoreField, isKept bool) string {
	gains, loses, secret := "gains ", "loses ", "the backup's"
	change := cmp.Or(f.From, "(none)") + " -> " + cmp.Or(f.To, "(none)")
	if isKept {
		gains, loses, secret, change = "with ", "without ", "the newer one", cmp.Or(f.To, "(none)")
	}
	var parts []string
	if len(f.Added) > 0 {
		parts = append(parts, gains+strings.Join(f.Added, ", "))
	}
	if len(f.Removed) > 0 {
		parts = append(parts, loses+strings.Join(f.Removed, ", "))
	}
	if f.Secret {
		return secret
	}
	return cmp.Or(strings.Join(parts, "; "), change)
}
