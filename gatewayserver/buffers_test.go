package gatewayserver

import (
	"bytes"
	"io"
	"net/http"
	"sync"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

func TestReturnedBodyShowsNothingOfTheNextCall(t *testing.T) {
	t.Parallel()
	buffer := bytes.NewBufferString("first call")
	body := &largeBody{buffer: buffer}
	var r http.Request
	body.attach(&r)
	sent, err := io.ReadAll(io.LimitReader(r.Body, 5))
	require.NoError(t, err)
	assert.Equal(t, "first", string(sent))

	body.returnTo(new(sync.Pool))
	buffer.WriteString("other call")
	rest, err := io.ReadAll(r.Body)
	assert.ErrorIs(t, err, http.ErrBodyReadAfterClose)
	assert.Empty(t, rest)
}
