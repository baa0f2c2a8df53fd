package cli

import (
	"runtime/debug"
	"testing"
)

func TestMain(m *testing.M) {
	// Each of some thousand calls builds the whole tree of commands, and drops it again.
	debug.SetGCPercent(300)
	m.Run()
}
