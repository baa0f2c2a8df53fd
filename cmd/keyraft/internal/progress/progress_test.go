package progress

import (
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
)

func TestOperationsThatAreSlowTogetherPrintOneLine(t *testing.T) {
	t.Parallel()
	pace := DefaultPace()
	pace.Repeat = time.Hour
	other := pace
	assert.True(t, pace.takeTurn())
	assert.False(t, other.takeTurn())

	other.Repeat = 0
	assert.True(t, other.takeTurn())
}
