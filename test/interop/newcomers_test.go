package interop

import (
	"testing"

	"github.com/keyraft/keyraft/test/testutil/testsuite"
)

// TestNewcomers walks through the portal of an empty cluster as four kinds of newcomers, and counts the clicks up
// to a revoked token that a gateway refuses.
func TestNewcomers(t *testing.T) {
	testsuite.Join(t, "story")
	walkAsNewcomers(t, "1280")
}

func TestNewcomersOnAPhone(t *testing.T) {
	testsuite.Join(t, "browser-setups")
	walkAsNewcomers(t, "390")
}

func walkAsNewcomers(t *testing.T, width string) {
	t.Helper()
	requirePrograms(t, "node", chromium(), "curl")
	requireNodeModules(t, "browser")
	runNode(t, "browser", append(start(t).env(), "KEYRAFT_BIN="+testsuite.Keyraft(t), "KEYRAFT_WIDTH="+width), "newcomers.mjs")
}
