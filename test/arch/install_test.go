package arch

import (
	"regexp"
	"testing"

	"github.com/stretchr/testify/assert"
)

// TestModuleIsInstallable checks that go.mod has nothing that makes Go refuse "go install …@version".
// "make install-test" tries the real command.
func TestModuleIsInstallable(t *testing.T) {
	line := regexp.MustCompile(`(?m)^\s*(exclude|replace)\b.*`).FindString(readPage(t, "go.mod"))
	assert.Empty(t, line, "go install refuses a go.mod with this line")
}
