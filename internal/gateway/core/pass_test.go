package core_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/internal/gateway/core"
	"github.com/keyraft/keyraft/internal/match"
	"github.com/keyraft/keyraft/test/testutil/faketime"
)

func (b *streamBed) vouchFor(r core.Request) core.Request {
	b.t.Helper()
	call, err := b.g.Check(b.t.Context(), r)
	require.NoError(b.t, err)
	call.Vouch(&r)
	require.NoError(b.t, b.g.Recheck(b.t.Context(), r))
	return r
}

func TestAVouchedRequestEndsWithTheNextEvent(t *testing.T) {
	t.Parallel()
	faketime.RunInProcess(t, func(t *testing.T) {
		b := newStreamBed(t)
		requests := []core.Request{b.vouchFor(b.withJWT()), b.vouchFor(b.withKey())}

		b.fileAt(b.revoke("application", "shop"))
		for _, r := range requests {
			assert.Equal(t, core.Revoked, reasonOrNone(b.g.Recheck(t.Context(), r)))
		}
	})
}

func TestAVouchedRequestEndsAtItsTime(t *testing.T) {
	t.Parallel()
	faketime.RunInProcess(t, func(t *testing.T) {
		b := newStreamBed(t)
		end := time.Now().Unix() + 2
		b.fileAt(b.putKey(func(k *match.APIKey) { k.ExpiresAt = end }))
		time.Sleep(time.Until(time.Unix(end, 0)) - time.Millisecond)
		r := b.vouchFor(b.withKey())

		time.Sleep(time.Millisecond)
		assert.Equal(t, core.Expired, reasonOrNone(b.g.Recheck(t.Context(), r)))
	})
}
