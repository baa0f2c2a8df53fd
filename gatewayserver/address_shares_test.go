package gatewayserver

import (
	"context"
	"io"
	"net/http"
	"net/netip"
	"os"
	"strings"
	"testing"
	"testing/iotest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

func TestAnAddressIsForgottenWithItsLastRequest(t *testing.T) {
	shares := newAddressShares(4, 100)
	first, second := shares.open(netip.MustParseAddr("2001:db8::1")), shares.open(netip.MustParseAddr("2001:db8::2"))
	require.Nil(t, first.take(addressShare{requests: 1, bytes: 60}))
	require.Nil(t, second.take(addressShare{requests: 1}))
	assert.NotNil(t, second.take(addressShare{bytes: 60}))

	first.release()
	assert.Nil(t, second.take(addressShare{bytes: 100}), "a refusal has taken nothing")
	second.release()
	assert.Empty(t, second.shard.shares)
}

type deadlineCounter struct {
	http.ResponseWriter
	count int
}

func (c *deadlineCounter) SetReadDeadline(time.Time) error {
	c.count++
	return nil
}

func TestOnlyProgressGivesAStrangersBodyMoreTime(t *testing.T) {
	deadlines := &deadlineCounter{}
	trickle := iotest.OneByteReader(strings.NewReader(strings.Repeat("a", 3*minProgress-1)))
	body := io.NopCloser(io.MultiReader(trickle, iotest.ErrReader(os.ErrDeadlineExceeded)))
	r := &http.Request{Body: &pacedUpload{ReadCloser: body, client: http.NewResponseController(deadlines)}}
	assert.False(t, hasStalled(r))

	_, err := io.ReadAll(r.Body)
	require.ErrorIs(t, err, os.ErrDeadlineExceeded)
	assert.Equal(t, 2, deadlines.count)
	assert.True(t, hasStalled(r))
}

// stallingBody fails as net/http does at a deadline: it ends the request's context before the read returns.
type stallingBody struct{ cancel context.CancelFunc }

func (b stallingBody) Read([]byte) (int, error) {
	b.cancel()
	time.Sleep(20 * time.Millisecond)
	return 0, os.ErrDeadlineExceeded
}

func TestAStalledUploadIsNotLoggedAsACallerWhoHasLeft(t *testing.T) {
	ctx, cancel := context.WithCancel(t.Context())
	r := new(http.Request).WithContext(ctx)
	r.Body = &pacedUpload{ReadCloser: io.NopCloser(stallingBody{cancel})}
	go func() { _, _ = r.Body.Read(nil) }()
	<-ctx.Done()

	var result outcome
	result.noteNoAnswer(r, &guard{ctx: ctx}, ctx.Err())
	assert.Zero(t, result.status, "the status of the refusal counts")
	assert.False(t, result.hasBackendFailed)
}
