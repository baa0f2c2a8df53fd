package gatewayapi

import (
	"math"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/fsm/state"
)

func FuzzPosition(f *testing.F) {
	for _, s := range []string{"0", "5", "05", "+5", "-1", "1e3", "0x10", "", "9223372036854775807", "9223372036854775808", "１"} {
		f.Add(s)
	}
	f.Fuzz(func(t *testing.T, s string) {
		n, err := parsePosition("since", s)
		if err == nil {
			assert.Equal(t, s, strconv.FormatUint(n, 10))
			assert.LessOrEqual(t, n, uint64(math.MaxInt64))
		}
	})
}

func FuzzWait(f *testing.F) {
	for _, s := range []string{"", "30s", "30", "-1", "30h", "1e9", "99999999999999999999", "-", "1.5h", "s"} {
		f.Add(s)
	}
	f.Fuzz(func(t *testing.T, s string) {
		if d, err := parseWait(s); err == nil {
			assert.GreaterOrEqual(t, d, time.Duration(0), s)
			assert.LessOrEqual(t, d, time.Minute, s)
		}
	})
}

func FuzzKinds(f *testing.F) {
	for _, s := range []string{"", "token", "client,token", "keys", "token,token", ",", "key,", "tokens"} {
		f.Add(s)
	}
	f.Fuzz(func(t *testing.T, s string) {
		kinds, err := parseKinds(s)
		if err != nil || kinds == "" {
			return
		}
		again, err := parseKinds(kinds)
		require.NoError(t, err, "%q", s)
		assert.Equal(t, kinds, again)
		assert.NotContains(t, kinds, ",,")
	})
}

func TestGatewayAtItsLimitDisplacesNoOther(t *testing.T) {
	t.Parallel()
	p := &Pollers{cfg: PollersConfig{Clock: time.Now}, known: map[string]*poller{}}
	for i := range maxInstances {
		p.beginPoll(&state.GatewayInstance{Id: strconv.Itoa(i), Gateway: "full"}, &pollRequest{}, "127.0.0.1").done()
	}
	for record, want := range map[*state.GatewayInstance]bool{
		{Id: "new", Gateway: "full"}:  false,
		{Id: "0", Gateway: "full"}:    true,
		{Id: "new", Gateway: "other"}: true,
	} {
		if err := p.checkRoom(record); (err == nil) != want {
			t.Errorf("%v gets the error %v, want room: %t", record, err, want)
		}
	}
}

// TestAcceptSelectsJSONOrProtobuf checks content negotiation between JSON and protobuf (RFC 9110 §12.5.1).
func TestAcceptSelectsJSONOrProtobuf(t *testing.T) {
	t.Parallel()
	for accept, proto := range map[string]bool{
		"": false, "*/*": false, "application/*": false, "text/html": false, "application/json": false,
		"application/x-protobuf": true, "Application/X-Protobuf": true, "application/x-protobuf;q=0.5": true,
		"application/x-protobuf;q=0, application/json": false, "application/x-protobuf;q=0": false,
		"application/json, application/x-protobuf": false, "application/x-protobuf, application/json": true,
		"application/json;q=0.1, application/x-protobuf": true, "application/x-protobuf;q=0.4,application/json;q=0.5": false,
		"application/x-protobuffer": false, "text/plain;application/x-protobuf": false, "application/x-protobuf; Q = 0": false,
		"application/x-protobuf;q=NaN": false, "application/x-protobuf;v=1;q=1.0": true, " application/x-protobuf ;q=2": false,
		"application/json;q=0, */*": false,
	} {
		if got := prefersProto(accept); got != proto {
			t.Errorf("%q: the compact form %v, want %v", accept, got, proto)
		}
	}
}

func FuzzAccept(f *testing.F) {
	f.Add("application/x-protobuf;q=0.5, application/json;q=0.4")
	f.Add(";;,=,q=")
	f.Fuzz(func(t *testing.T, accept string) {
		if prefersProto(accept) && !strings.Contains(strings.ToLower(accept), "application/x-protobuf") {
			t.Errorf("%q gives the compact form", accept)
		}
	})
}

func FuzzReport(f *testing.F) {
	f.Add([]byte(`{"items":[{"gateway":"g1","instance":"i","epoch":1,"head":2,"acked":true,"seen_ms":3}]}`))
	f.Add([]byte(`{"items":null}`))
	f.Fuzz(func(t *testing.T, raw []byte) {
		r, err := parseReport(raw)
		if err != nil {
			return
		}
		q := &statusQuery{Tenant: "default", Epoch: 1, Seq: 2}
		for i := range r.Items {
			_ = r.Items[i].mustAck(q) && r.Items[i].hasAcked(q)
		}
	})
}

func TestDeltasAreBounded(t *testing.T) {
	t.Parallel()
	d := newDeltaCache()
	creations := 0
	get := func(since uint64, size int) {
		t.Helper()
		body, err := d.get(t.Context(), deltaKey{since: since}, func() ([]byte, error) { creations++; return make([]byte, size), nil })
		require.NoError(t, err)
		require.Len(t, body, size)
	}

	for i := range uint64(3 * maxCachedDeltas) {
		get(i, 100)
	}
	require.Len(t, d.byKey, maxCachedDeltas)
	assert.Equal(t, 100*maxCachedDeltas, d.bytes)

	before := creations
	get(3*maxCachedDeltas-1, 100)
	assert.Equal(t, before, creations, "the newest delta was made twice")

	for i := range uint64(10) {
		get(1000+i, maxCachedBytes/4)
	}
	assert.LessOrEqual(t, d.bytes, maxCachedBytes)

	get(2000, maxCachedBytes)
	assert.Nil(t, d.byKey[deltaKey{since: 2000}], "a delta larger than its share is kept")

	func() {
		defer func() { _ = recover() }()
		_, _ = d.get(t.Context(), deltaKey{since: 1 << 40}, func() ([]byte, error) { panic("inside") })
	}()
	get(1<<40, 1) // a panic leaves no caller waiting
}

func TestOnlyACrowdWaitsForABurst(t *testing.T) {
	t.Parallel()
	p := &Pollers{held: map[string]*group{}}
	var last *pollSlot
	for open := range burstCrowd {
		require.Nil(t, p.joinBurst(), "%d long-polls wait for more events", open)
		last, _ = p.acquireSlot(&caller{}, burstCrowd)
	}
	burst := p.joinBurst()
	require.NotNil(t, burst, "a crowd does not wait for more events")
	<-burst
	last.release()
	assert.Nil(t, p.joinBurst(), "the wait goes on after the crowd has become smaller")
}

func FuzzFeedCursor(f *testing.F) {
	f.Add("eyJjIjoiYzEiLCJoIjo3LCJ3Ijp0cnVlfQ")
	f.Add("e30")
	f.Fuzz(func(t *testing.T, text string) {
		cursor, _ := parseFeedCursor(text)
		q := pollRequest{bound: time.Hour}
		q.continueFrom(&cursor, time.Now())
		assert.LessOrEqual(t, q.wait, maxFeedWait)
		assert.LessOrEqual(t, cursor.After, q.since)
	})
}
