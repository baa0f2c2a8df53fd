package command

import (
	"bytes"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/testing/protocmp"

	"github.com/keyraft/keyraft/fsm/state"
)

func mustMarshalProto(t *testing.T, c *IssueOpaque) []byte {
	t.Helper()
	out, err := proto.MarshalOptions{Deterministic: true}.Marshal(c)
	require.NoError(t, err)
	return out
}

func opaqueCommand(subject string) *IssueOpaque {
	return &IssueOpaque{
		Hash: bytes.Repeat([]byte{7}, 32),
		Token: &state.OpaqueToken{
			Tenant: "default", Id: "id", Subject: subject, Audience: []string{"a", "b"}, ExpiresAt: 1 << 40, Issuer: strings.Repeat("i", 120),
		},
		ClientGeneration: 300, TenantGeneration: 5,
	}
}

func TestIssueOpaqueIsEncodedAsByTheLibrary(t *testing.T) {
	t.Parallel()
	n := (&IssueOpaque{}).ProtoReflect().Descriptor().Fields().Len()
	require.Equal(t, 4, n, "IssueOpaque has %d fields; its codec knows 4", n)

	extended := opaqueCommand("s")
	extended.ProtoReflect().SetUnknown(protowire.AppendVarint(protowire.AppendTag(nil, 99, protowire.VarintType), 1))
	for name, c := range map[string]*IssueOpaque{
		"a usual one":                 opaqueCommand("subject"),
		"a token of more than 16 KiB": opaqueCommand(strings.Repeat("s", 20_000)),
		"a token of few bytes":        {Hash: []byte{1}, Token: &state.OpaqueToken{Id: "x"}},
		"no numbers":                  {Hash: []byte{1}, Token: opaqueCommand("s").Token},
		"no hash":                     {Token: opaqueCommand("s").Token},
		"no token":                    {Hash: []byte{1}, ClientGeneration: 1},
		"nothing":                     {},
		"an unknown field":            extended,
	} {
		got, err := Encode(c, Key{1}, [8]byte{}, false)
		require.NoError(t, err, name)
		assert.Equal(t, string(mustMarshalProto(t, c)), string(got[envelopeSize:]), name)

		e, rest, err := CutEnvelope(got)
		require.NoError(t, err, name)
		require.Empty(t, rest, name)
		decoded, err := e.Decode()
		if c == extended {
			assert.Error(t, err, "an unknown field was let pass")
			continue
		}
		require.NoError(t, err, name)
		assert.Empty(t, cmp.Diff(c, decoded, protocmp.Transform()), name)
	}

	_, err := Encode(opaqueCommand("\xff"), Key{}, [8]byte{}, false)
	assert.Error(t, err, "a string that is not UTF-8 was encoded")
}

func FuzzParseIssueOpaque(f *testing.F) {
	encoding, err := Encode(opaqueCommand("subject"), Key{}, [8]byte{}, false)
	require.NoError(f, err)
	f.Add(encoding[envelopeSize:])
	f.Add(append(encoding[envelopeSize:], encoding[envelopeSize:]...))
	f.Fuzz(func(t *testing.T, raw []byte) {
		got := parseIssueOpaque(raw)
		if got == nil {
			return
		}
		want := &IssueOpaque{}
		err := proto.Unmarshal(raw, want)
		require.NoError(t, err, "%x", raw)
		assert.Empty(t, cmp.Diff(want, got, protocmp.Transform()), "%x", raw)
	})
}
