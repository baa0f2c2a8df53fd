package member_test

import (
	"bytes"
	"encoding/hex"
	"math"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/internal/net/member"
)

func sampleInfo() member.Info {
	return member.Info{ID: "n1", Kind: member.KindNode, APIAddr: "10.0.0.1:8443", ClusterAddr: "10.0.0.1:8444",
		Level: 3, Epoch: 2, Head: 77, Instance: math.MaxUint64}
}

func TestEncodeGolden(t *testing.T) {
	t.Parallel()
	got, err := sampleInfo().Encode()
	require.NoError(t, err)
	// Nodes and gateways of different releases read this format, so it must not change.
	want := "0101000000030000000000000002000000000000004dffffffffffffffff026e310d31302e302e302e313a383434330d31302e302e302e313a38343434"
	assert.Equal(t, want, hex.EncodeToString(got), "%x", got)
	decoded, err := member.Decode(got)
	require.NoError(t, err)
	assert.Equal(t, sampleInfo(), decoded)
}

func TestTheRegionTravelsIfItFits(t *testing.T) {
	t.Parallel()
	for addr, want := range map[string]string{"10.0.0.1:8443": "eu-west", strings.Repeat("a", 150): ""} {
		info := sampleInfo()
		info.APIAddr = addr
		info.Region = "eu-west"
		encoded, err := info.Encode()
		require.NoError(t, err)
		decoded, err := member.Decode(encoded)
		require.NoError(t, err)
		assert.Equal(t, want, decoded.Region)
	}
}

func TestEncodeRefusesInvalidRecords(t *testing.T) {
	t.Parallel()
	tests := []struct {
		name   string
		change func(*member.Info)
	}{
		{"a record of 200 bytes, long before memberlist panics", func(i *member.Info) {
			i.APIAddr = strings.Repeat("a", 200-33-len(i.ID)-len(i.ClusterAddr))
		}},
		{"an address longer than its length byte", func(i *member.Info) { i.APIAddr = strings.Repeat("a", 300) }},
		{"an empty id", func(i *member.Info) { i.ID = "" }},
		{"an id of 65 bytes", func(i *member.Info) { i.ID = strings.Repeat("a", 65); i.APIAddr = "" }},
		{"a kind that nobody knows", func(i *member.Info) { i.Kind = "voter" }},
		{"a line end in an address", func(i *member.Info) { i.ClusterAddr = "a\nb" }},
	}

	for _, tt := range tests {
		t.Run(tt.name, func(t *testing.T) {
			t.Parallel()
			i := sampleInfo()
			tt.change(&i)
			if b, err := i.Encode(); err == nil {
				t.Errorf("encoded to %d bytes, want a refusal", len(b))
			}
		})
	}

	longest := sampleInfo()
	longest.APIAddr = strings.Repeat("a", 199-33-len(longest.ID)-len(longest.ClusterAddr))
	b, err := longest.Encode()
	require.NoError(t, err, "the longest allowed record")
	assert.Len(t, b, member.MaxEncoded, "the longest allowed record")
}

func FuzzDecode(f *testing.F) {
	encoding, err := sampleInfo().Encode()
	require.NoError(f, err)
	f.Add(encoding)
	f.Add(encoding[:len(encoding)-1])
	f.Add(append(bytes.Clone(encoding), 0))
	f.Add(append(bytes.Clone(encoding), 2, 'e', 'u'))
	f.Add([]byte{})
	f.Add(bytes.Repeat([]byte{0xff}, 199))
	f.Fuzz(func(t *testing.T, b []byte) {
		i, err := member.Decode(b)
		if err != nil {
			return
		}
		again, err := i.Encode()
		require.NoError(t, err, "%x %+v %x", b, i, again)
		assert.True(t, bytes.Equal(again, b), "%x %+v %x", b, i, again)
	})
}
