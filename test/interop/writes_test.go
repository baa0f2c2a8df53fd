package interop

import (
	"testing"

	"github.com/keyraft/keyraft/test/testutil/testsuite"
)

// TestPortalWritesOnce runs the sweep for an edit, a rotation and a confirmation, and checks that no form is missing from it.
// The suite browser runs all of it.
func TestPortalWritesOnce(t *testing.T) {
	testsuite.Join(t, "story")
	requirePrograms(t, "node", chromium())
	requireNodeModules(t, "browser")
	runNode(t, "browser", append(start(t).env(), "KEYRAFT_FORMS=EditProvider|client-secret Rotate|block"), "sweep.test.mjs")
}
