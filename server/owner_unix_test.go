//go:build unix

package server

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

func TestStrangersSignerProgramIsNotRun(t *testing.T) {
	t.Parallel()
	if os.Geteuid() != 0 {
		t.Skip("only root can give a file to another user")
	}
	const stranger = 4711
	dir := t.TempDir()
	self, helper := filepath.Join(dir, "keyraft"), filepath.Join(dir, "keyraft-signer")
	require.NoError(t, os.WriteFile(self, nil, 0o600))
	require.NoError(t, os.Symlink(self, helper)) // its owner could point it elsewhere after the check
	require.NoError(t, os.Lchown(helper, stranger, stranger))
	path, err := findSignerProgram(self)
	assert.ErrorContains(t, err, "another user")
	assert.Empty(t, path)

	require.NoError(t, os.Chown(self, stranger, stranger))
	path, err = findSignerProgram(self)
	assert.NoError(t, err)
	assert.Equal(t, helper, path)
}
