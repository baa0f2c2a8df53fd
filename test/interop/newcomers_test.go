package interop

import (
	"testing"

	"github.com/keyraft/keyraft/test/testutil/testsuite"
)

// TestNewcomers walks through the portal of an empty cluster as four kinds of newcomers, on a desk and on a phone.
func TestNewcomers(t *testing.T) {
	testsuite.Join(t, "browser")
	requirePrograms(t, "node", chromium(), "curl")
	requireNodeModules(t, "browser")
	bin := testsuite.Keyraft(t)
	for _, width := range []string{"1280", "390"} {
		t.Run(width, func(t *testing.T) {
			t.Parallel()
			runNode(t, "browser", append(start(t).env(), "KEYRAFT_BIN="+bin, "KEYRAFT_WIDTH="+width), "newcomers.mjs")
		})
	}
}
