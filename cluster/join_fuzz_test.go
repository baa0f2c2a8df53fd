package cluster

import (
	"bytes"
	"testing"

	"github.com/stretchr/testify/require"
)

// FuzzJoinMessage checks that unauthenticated input to the join protocol is parsed or rejected within the
// message size limit, without a panic.
func FuzzJoinMessage(f *testing.F) {
	var good bytes.Buffer
	require.NoError(f, writeMessage(&good, joinRequest{NodeID: "n2", Secret: make([]byte, 32), CSR: []byte{1}}))
	f.Add(good.Bytes())
	var check bytes.Buffer
	require.NoError(f, writeMessage(&check, joinRequest{NodeID: "n2", Check: &joinCheck{Addr: "10.0.0.2:9764", Nonce: "n"}}))
	f.Add(check.Bytes())
	f.Add([]byte{0, 0, 0, 2, '{', '}'})
	f.Add([]byte{0xff, 0xff, 0xff, 0xff, '{'})
	f.Add([]byte{0, 0, 0, 0})
	f.Add([]byte("\x00\x00\x00\x10{\"secret\":\"!!!\"}"))
	f.Fuzz(func(t *testing.T, data []byte) {
		var req joinRequest
		if err := readMessage(bytes.NewReader(data), &req); err != nil {
			return
		}
		var again bytes.Buffer
		require.NoError(t, writeMessage(&again, req), "what was read can't be written")
		if again.Len() > 4+2*maxJoinMessage {
			t.Errorf("a message of %d bytes came from %d", again.Len(), len(data))
		}
	})
}
