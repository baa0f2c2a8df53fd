package gateway

import (
	"testing"

	"github.com/stretchr/testify/assert"
)

func TestOnlyThePathOfAURLIsLogged(t *testing.T) {
	for _, target := range []string{"/x", "/x?password=hunter2", "/x#hunter2", "https://bob:hunter2@host/x"} {
		var in inputs
		in.values[inURI] = target
		assert.Equal(t, "/x", in.pathForLog(), target)
	}
}
