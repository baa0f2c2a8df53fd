package arch

import (
	"regexp"
	"testing"
)

// TestModuleIsInstallable checks that go.mod has nothing that makes Go refuse "go install …@version".
// "make install-test" tries the real command.
func TestModuleIsInstallable(t *testing.T) {
	if line := regexp.MustCompile(`(?m)^\s*(exclude|replace)\b.*`).FindString(readPage(t, "go.mod")); line != "" {
		t.Errorf("go install refuses a go.mod with this line: %s", line)
	}
}
