package importer

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestATableWithoutColumnNamesIsRefused(t *testing.T) {
	path := filepath.Join(t.TempDir(), "tiers.csv")
	require.NoError(t, os.WriteFile(path, nil, 0o600))

	err := new(Importer).ReadFile(path, []string{"NAME"}, func(*Table) {})
	require.ErrorContains(t, err, "no row has the names of the columns, such as NAME")
}
