package cli

import (
	"errors"
	"io"
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/cluster"
)

// TestSnapshotRescue checks that the snapshot is written atomically and leaves no temporary files.
func TestSnapshotRescue(t *testing.T) {
	t.Parallel()
	data := t.TempDir()
	for _, tt := range []struct {
		name, dir, writes string
		err               error
		code              int
		want              string
	}{
		{"a good folder", data, snapshotText, nil, 0, "last_index  7"},
		{"no folder", filepath.Join(data, "none"), snapshotText, nil, 2, "name the data folder of a stopped node"},
		{"a folder that can't be rescued", data, "", errors.New("holds no node's state"), 1, "holds no node's state"},
		{"a snapshot that is not whole", data, snapshotText[:12], nil, 1, "the trailer is missing"},
	} {
		t.Run(tt.name, func(t *testing.T) {
			t.Parallel()
			out := t.TempDir()
			d := deps{InspectSnapshot: readSnapshot, RescueSnapshot: func(dir, scratch string, _ uint64, to io.Writer) (any, error) {
				if err := os.WriteFile(filepath.Join(scratch, "copy"), nil, 0o600); err != nil {
					return nil, err
				}
				if _, err := io.WriteString(to, tt.writes); err != nil {
					return nil, err
				}
				return map[string]int{"last_index": 7}, tt.err
			}}

			path := filepath.Join(out, "r.snap")
			got := cliCall{args: []string{"operator", "snapshot", "rescue", tt.dir, path}, deps: d}.run(t)
			assert.Equal(t, tt.code, got.code, "%s %s", got.out, got.err)
			assert.Contains(t, got.out+got.err, tt.want)

			left, err := os.ReadDir(out)
			require.NoError(t, err, "left behind: %v", left)
			assert.Equal(t, tt.code == 0, len(left) == 1, "left behind: %v", left)
			assert.LessOrEqual(t, len(left), 1, "left behind")
		})
	}
}

func TestSnapshotRescueListsWhatItLeavesOut(t *testing.T) {
	t.Parallel()
	d := deps{InspectSnapshot: readSnapshot, RescueSnapshot: func(_, _ string, before uint64, to io.Writer) (any, error) {
		_, err := io.WriteString(to, snapshotText)
		leftOut := []cluster.LeftOutCommand{{Index: before, Command: "PutClient", Tenant: "default", Target: "shop", Actor: "ann"}}
		return cluster.RescueResult{LastIndex: before - 1, LeftOut: leftOut}, err
	}}
	args := []string{"operator", "snapshot", "rescue", t.TempDir(), filepath.Join(t.TempDir(), "r.snap"), "--before", "326"}
	got := cliCall{args: args, deps: d}.run(t)
	require.Zero(t, got.code, got.err)
	assert.Regexp(t, `last_index +325\n`, got.out)
	assert.Regexp(t, `\n326 +- +PutClient +default +shop +ann\n`, got.out)
}

func TestSnapshotRescueWritesToStandardOutput(t *testing.T) {
	t.Parallel()
	d := deps{InspectSnapshot: readSnapshot, RescueSnapshot: func(_, _ string, _ uint64, to io.Writer) (any, error) {
		_, err := io.WriteString(to, snapshotText)
		return cluster.RescueResult{LastIndex: 7}, err
	}}
	got := cliCall{args: []string{"operator", "snapshot", "rescue", t.TempDir(), "-"}, deps: d}.run(t)
	assert.Equal(t, snapshotText, got.out, got.err)
	assert.Contains(t, got.err, "last_index")
}
