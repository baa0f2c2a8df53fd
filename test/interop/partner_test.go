package interop

import (
	"testing"

	"github.com/keyraft/keyraft/test/testutil/testsuite"
)

// TestPartnerStory follows a stranger from an API's documentation to her first call, all in the browser.
func TestPartnerStory(t *testing.T) {
	testsuite.Join(t, "story")
	requirePrograms(t, "node", chromium())
	requireNodeModules(t, "browser")
	runNode(t, "browser", append(startWithMail(t), "KEYRAFT_BIN="+testsuite.Keyraft(t)), "partner.mjs")
}

func TestPortalGivesOnlyChosenScopes(t *testing.T) {
	testsuite.Join(t, "story")
	requirePrograms(t, "node", chromium())
	requireNodeModules(t, "browser")
	runNode(t, "browser", start(t).env(), "scopes.mjs")
}
