package wso2

import (
	"encoding/json"
	"fmt"
	"io"
	"runtime"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/internal/gateway/wire"
	"github.com/keyraft/keyraft/test/testutil/testnode"
)

func TestAnAPIThatRequiresAFeatureIsBlocked(t *testing.T) {
	t.Parallel()
	assert.Equal(t, "PUBLISHED", gatewayAPIOf(wire.API{Enabled: true}).Status)
	assert.Equal(t, "BLOCKED", gatewayAPIOf(wire.API{}).Status)
	assert.Equal(t, "BLOCKED", gatewayAPIOf(wire.API{Enabled: true, Requires: []string{wire.FeatureSubscription}}).Status)

	for want, operation := range map[string]wire.Operation{"PUBLISHED": {Path: "/a"}, "BLOCKED": {Path: "/a", Closed: true}} {
		api := wire.API{Enabled: true, Operations: []wire.Operation{operation}}
		api.Requires = api.UsedFeatures()
		assert.Equal(t, want, gatewayAPIOf(api).Status)
	}
}

// newNodeWithRevocations returns a node with many revoked tokens, one revoked user and one revoked client.
func newNodeWithRevocations(t testing.TB, many int) *testnode.Node {
	t.Helper()
	n := testnode.New(t, testnode.Options{Now: time.Now})
	end := time.Now().Unix() + 3600
	for done := 0; done < many; {
		size := min(1000, many-done)
		v := n.FSM.View()
		entry := command.AppendHeader(nil, command.Header{Stamp: time.Now().UnixMilli(), Elapsed: 1 << 39, Epoch: v.Epoch()}, size)
		for i := range size {
			item, err := command.Encode(&command.Revoke{
				Tenant: "default", TargetKind: "token", Target: fmt.Sprintf("n1-5f3a9c1d-%08d", done+i), ExpiresAt: end,
			}, command.Key{}, [8]byte{}, false)
			require.NoError(t, err)
			entry = append(entry, item...)
		}
		for _, r := range n.FSM.Apply(v.Index()+1, 1, entry) {
			require.NoError(t, r.Err())
		}
		done += size
	}
	n.MustPropose(t, &command.Revoke{Tenant: "default", TargetKind: "subject", Target: "alice", ExpiresAt: end})
	n.MustPropose(t, &command.Revoke{Tenant: "default", TargetKind: "client", Target: "shop", ExpiresAt: end})
	return n
}

// measuringWriter records the largest write and the peak heap usage.
type measuringWriter struct {
	to      io.Writer
	longest int
	heap    uint64
	all     int
}

func (p *measuringWriter) Write(b []byte) (int, error) {
	p.longest = max(p.longest, len(b))
	if p.all += len(b); p.all>>20 != (p.all-len(b))>>20 { // once a megabyte: it stops the world
		var m runtime.MemStats
		runtime.ReadMemStats(&m)
		p.heap = max(p.heap, m.HeapInuse)
	}
	return p.to.Write(b)
}

// TestRevokedTokensAreStreamed checks that the response is streamed through one buffer and
// is the expected JSON.
func TestRevokedTokensAreStreamed(t *testing.T) {
	t.Parallel()
	const many = 5000
	n := newNodeWithRevocations(t, many)
	out, in := io.Pipe()
	portions := &measuringWriter{to: in}
	go func() {
		_ = in.CloseWithError(WriteRevoked(portions, n.FSM.View(), map[string]bool{"default": true}, 7000))
	}()
	var answer struct {
		Tokens   []revokedJWT     `json:"revokedJWTList"`
		Subjects []revokedSubject `json:"revokedJWTSubjectEntityList"`
		Clients  []revokedClient  `json:"revokedJWTConsumerKeyList"`
	}
	d := json.NewDecoder(out)
	d.DisallowUnknownFields()
	require.NoError(t, d.Decode(&answer))
	require.Len(t, answer.Tokens, many)
	require.Len(t, answer.Subjects, 1)
	require.Len(t, answer.Clients, 1)
	assert.Equal(t, revokedClient{"shop", 7000, "consumerKey", "carbon.super"}, answer.Clients[0])
	assert.LessOrEqual(t, portions.longest, 64<<10)
	assert.GreaterOrEqual(t, portions.all, many*50)
	assert.Error(t, WriteRevoked(portions, n.FSM.View(), nil, 7000), "a reader that went away is no error")
}

// BenchmarkRevokedTokensOfWSO2 measures a response with a million revoked tokens. The heap metric covers the
// whole process, including the state. "before" is the heap without the response.
func BenchmarkRevokedTokensOfWSO2(b *testing.B) {
	n := newNodeWithRevocations(b, 1_000_000)
	var before runtime.MemStats
	runtime.GC()
	runtime.ReadMemStats(&before)
	p := &measuringWriter{to: io.Discard}
	b.ReportAllocs()
	for b.Loop() {
		if err := WriteRevoked(p, n.FSM.View(), map[string]bool{"default": true}, 7000); err != nil {
			b.Fatal(err)
		}
	}
	b.ReportMetric(float64(before.HeapInuse)/1e6, "MB-before")
	b.ReportMetric(float64(p.heap)/1e6, "MB-heap")
}
