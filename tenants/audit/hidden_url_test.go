package audit_test

import (
	"testing"

	"github.com/stretchr/testify/assert"

	"github.com/keyraft/keyraft/tenants/audit"
)

func TestAHiddenURLShowsOnlyItsHost(t *testing.T) {
	t.Parallel()
	seen := map[string]bool{}
	for _, rest := range []string{"/s3cr3t7", "/hooks/s3cr3t7/", "?key=s3cr3t7", "/s3cr3t7/hidden-0123abcd", "/hidden-0123abcd?s3cr3t7"} {
		hidden := audit.HideURL("https://crm.example:8443" + rest)
		assert.Regexp(t, `^https://crm\.example:8443/hidden-[0-9a-f]{8}$`, hidden)
		assert.Equal(t, hidden, audit.HideURL(hidden))
		assert.True(t, audit.IsHiddenURL(hidden))
		assert.False(t, seen[hidden], "a change must show")
		seen[hidden] = true
	}
	for _, plain := range []string{"", "https://crm.example", "https://crm.example/"} {
		assert.Equal(t, plain, audit.HideURL(plain))
	}
}
