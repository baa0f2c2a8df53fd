package upgrade

import (
	"crypto/sha256"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// schemaFile lists every field of the protobuf schema. A test in test/arch keeps it true.
const schemaFile = "test/arch/testdata/schema_v1.txt"

// frozen holds what the sources of a recorded format have promised. Without it, whoever renumbers a field could silence
// the other tests by recording their files anew.
type frozen struct {
	Schema []string          `json:"schema"`
	Golden map[string]string `json:"golden"` // the hash of each golden file, by its path
}

func readFrozen(t *testing.T, b build) frozen {
	t.Helper()
	list := []string{"ls-tree", "-r", "--name-only", b.name, "fsm/testdata"}
	if b.name == thisBuild {
		list = []string{"ls-files", "fsm/testdata"}
	}
	paths, err := runGit(list...)
	require.NoError(t, err)

	f := frozen{Schema: readSchema(t, b), Golden: map[string]string{}}
	for path := range strings.FieldsSeq(paths) {
		f.Golden[path] = hashSource(t, b, path)
	}
	return f
}

func readSchema(t *testing.T, b build) []string {
	t.Helper()
	text, err := b.readSource(schemaFile)
	require.NoError(t, err)
	return slices.DeleteFunc(strings.Split(text, "\n"), func(line string) bool { return line == "" || line[0] == '#' })
}

func hashSource(t *testing.T, b build, path string) string {
	t.Helper()
	text, err := b.readSource(path)
	require.NoError(t, err)
	return fmt.Sprintf("%.8x", sha256.Sum256([]byte(text)))
}

// checkFrozen fails if a field or a golden file of the recorded format was changed or removed.
func (r *recording) checkFrozen(t *testing.T) {
	current := build{name: thisBuild}
	require.NotEmpty(t, r.Frozen.Schema)
	require.NotEmpty(t, r.Frozen.Golden)

	schema := readSchema(t, current)
	for _, line := range r.Frozen.Schema {
		assert.True(t, slices.Contains(schema, line), "stored data has %q, so that line stays in %s; add a field instead", line, schemaFile)
	}
	for path, hash := range r.Frozen.Golden {
		assert.Equal(t, hash, hashSource(t, current, path), "%s belongs to format %d, and never changes", path, r.Format.Level)
	}
}
