//go:build !race

package listen

import (
	"testing"

	"github.com/stretchr/testify/assert"
)

func TestATCPConnectionIsDirect(t *testing.T) {
	accepted, _ := connectDirectly(t)
	_, ok := accepted.(*directConn)
	assert.True(t, ok, "the connection is a %T", accepted)
}
