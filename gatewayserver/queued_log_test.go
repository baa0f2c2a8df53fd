package gatewayserver

import (
	"io"
	"log/slog"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

func TestNobodyWaitsForAStalledReaderOfTheLog(t *testing.T) {
	reader, stderr := io.Pipe()
	log, flush := newQueuedLogger("text", slog.LevelInfo, stderr)
	for range 2 * maxQueuedLines {
		log.Warn("a backend does not answer")
	}

	go func() {
		flush()
		_ = stderr.Close()
	}()
	written, err := io.ReadAll(reader)
	require.NoError(t, err)
	assert.InDelta(t, maxQueuedLines, strings.Count(string(written), "does not answer"), 1)
	assert.Contains(t, string(written), "lines of this log are lost")
}

func TestAFloodOfWarningsIsBoundedForEachAPI(t *testing.T) {
	var written strings.Builder
	warnings := backendWarnings{log: slog.New(slog.NewTextHandler(&written, nil))}
	for range 1000 {
		warnings.warn("orders", "down")
	}
	warnings.warn("stock", "down")

	assert.Equal(t, warningsPerPeriod, strings.Count(written.String(), "api=orders"))
	assert.Contains(t, written.String(), "api=stock")
	assert.True(t, warnings.admit(backendWarning{"orders", "down"}, time.Now().Add(warningPeriod)))
}
