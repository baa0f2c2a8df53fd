package fsm

import (
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/fsm/command"
)

func TestARestoreKeepsWhoHasDisabledAnAPI(t *testing.T) {
	t.Parallel()
	for _, byAdmin := range []bool{false, true} {
		n := newBootedNode(t)
		created := n.must(&command.PutAPI{Api: openAPI()})
		backup := n.snapshot()
		disabled := openAPI()
		disabled.Disabled = true
		n.must(&command.PutAPI{Api: disabled, Expect: created.Generation, ByDeveloper: !byAdmin})

		n.restoreWith(t, backup, nil)
		restored, err := n.View().API("default", disabled.GetName())
		require.NoError(t, err)
		require.NotNil(t, restored)
		assert.True(t, restored.GetDisabled())
		assert.Equal(t, byAdmin, restored.GetDisabledByAdmin())
	}
}
