package gatewayserver

import (
	"bytes"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/server/config"
	"github.com/keyraft/keyraft/server/process"
)

func TestAGatewayWarnsOfUnknownVariables(t *testing.T) {
	t.Parallel()
	var log bytes.Buffer
	environ := []string{"KEYRAFT_GATEWAY_MAX_STALENES=5s", "KEYRAFT_GATEWAY_FAIL_MODE=closed", "HOME=/root"}

	err := Run(t.Context(), config.Gateway{}, process.Process{Stderr: &log, Environ: environ})
	require.Error(t, err, "it has no nodes")
	assert.Contains(t, log.String(), "KEYRAFT_GATEWAY_MAX_STALENES is not a setting; did you mean KEYRAFT_GATEWAY_MAX_STALENESS?")
	assert.Equal(t, 1, bytes.Count(log.Bytes(), []byte("is not a setting")))
}
