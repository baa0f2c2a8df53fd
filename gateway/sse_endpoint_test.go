package gateway

import (
	"io"
	"strings"
	"testing"
	"testing/iotest"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

func replaceEndpoint(t *testing.T, stream string) string {
	body := io.NopCloser(iotest.OneByteReader(strings.NewReader(stream)))
	got, err := io.ReadAll(newEndpointStream(body, strings.ToUpper))
	require.NoError(t, err)
	return string(got)
}

func TestOnlyTheFirstEventNamesTheEndpoint(t *testing.T) {
	const before, after = "event: endpoint\ndata: /a\n\n", "event: endpoint\ndata: /A\n\n"
	for stream, want := range map[string]string{
		before + before: after + before,
		"data:/a\r\n:x\r\nevent:endpoint\r\n\r\n": after,
		": ping\n\nretry: 5\n\n" + before:         ": ping\n\nretry: 5\n\n" + after,
		"data: {}\n\n" + before:                   "data: {}\n\n" + before,
	} {
		assert.Equal(t, want, replaceEndpoint(t, stream))
	}
}

func TestAStreamThatBreaksInItsFirstEventStaysBroken(t *testing.T) {
	body := io.NopCloser(iotest.TimeoutReader(strings.NewReader("event: end")))
	_, err := io.ReadAll(newEndpointStream(body, strings.ToUpper))
	assert.ErrorIs(t, err, iotest.ErrTimeout)
}

func FuzzEndpointStream(f *testing.F) {
	f.Add("event: endpoint\ndata: /a\n\n")
	f.Add(":\n\r\ndata: half")
	f.Add("data: " + strings.Repeat("x", 2*maxFirstEvent) + "\n\n")
	f.Fuzz(func(t *testing.T, stream string) {
		if got := replaceEndpoint(t, stream); !strings.Contains(stream, "endpoint") {
			assert.Equal(t, stream, got)
		}
	})
}
