package admin_test

import (
	"os"
	"regexp"
	"slices"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/sdk/admin"
)

func TestEmptyUsernameIsSent(t *testing.T) {
	t.Parallel()
	assert.Equal(t, "/admin/v1/users?username=", admin.ListUsers(&admin.ListUsersParams{Username: new("")}).Target())
}

// The overlay selects operations by tag, so a new one could end up on the wrong side.
func TestExactlyTheAdminPathsAreGenerated(t *testing.T) {
	t.Parallel()
	findPaths := func(file, pattern string) (paths []string) {
		text, err := os.ReadFile(file)
		require.NoError(t, err)
		for _, match := range regexp.MustCompile(pattern).FindAllSubmatch(text, -1) {
			paths = append(paths, string(match[1]))
		}
		return slices.Compact(paths)
	}
	portalPaths := []string{"/admin/v1/cluster/metrics", "/admin/v1/cluster/watch", "/admin/v1/cluster/passes"}
	got := findPaths("admin.gen.go", `(?m)^// \w+ is [A-Z]+ (/\S*):`)
	assert.ElementsMatch(t, findPaths("../../docs/openapi.yaml", `(?m)^  (/admin/\S+):`), append(got, portalPaths...))
}
