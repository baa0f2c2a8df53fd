package state

import (
	"bytes"
	"fmt"
	"testing"

	"github.com/google/go-cmp/cmp"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/testing/protocmp"
)

// fullOpaqueToken returns a token with every field set, to detect fields that are missing from the codec.
func fullOpaqueToken() *OpaqueToken {
	t := &OpaqueToken{}
	m := t.ProtoReflect()
	for i := range m.Descriptor().Fields().Len() {
		f := m.Descriptor().Fields().Get(i)
		text := fmt.Sprintf("field %d é", f.Number())
		switch {
		case f.IsList():
			m.Mutable(f).List().Append(protoreflect.ValueOfString(text))
			m.Mutable(f).List().Append(protoreflect.ValueOfString(""))
		case f.Kind() == protoreflect.StringKind:
			m.Set(f, protoreflect.ValueOfString(text))
		case f.Kind() == protoreflect.BytesKind:
			m.Set(f, protoreflect.ValueOfBytes([]byte(text)))
		case f.Kind() == protoreflect.Int64Kind:
			m.Set(f, protoreflect.ValueOfInt64(-int64(f.Number())<<40))
		case f.Kind() == protoreflect.Uint64Kind:
			m.Set(f, protoreflect.ValueOfUint64(uint64(f.Number())<<40))
		default:
			panic("a kind of field that the codec of opaque tokens doesn't know: " + string(f.Name()))
		}
	}
	return t
}

func TestOpaqueTokensAreEncodedAsByTheLibrary(t *testing.T) {
	t.Parallel()
	fullToken := fullOpaqueToken()
	tokens := []*OpaqueToken{{}, fullToken}
	for i := range fullToken.ProtoReflect().Descriptor().Fields().Len() {
		f := fullToken.ProtoReflect().Descriptor().Fields().Get(i)
		without, only := fullOpaqueToken(), &OpaqueToken{}
		without.ProtoReflect().Clear(f)
		only.ProtoReflect().Set(f, fullToken.ProtoReflect().Get(f))
		tokens = append(tokens, without, only)
	}
	for _, token := range tokens {
		want := encode(token)
		got, ok := AppendOpaque([]byte("before"), token)
		require.True(t, ok, "%v %x", token, got)
		require.True(t, bytes.Equal(got, append([]byte("before"), want...)), "%v %x %x", token, got, want)
		decoded := &OpaqueToken{}
		require.True(t, ParseOpaque(want, decoded), "%x %v", want, decoded)
		require.Empty(t, cmp.Diff(token, decoded, protocmp.Transform()))
	}
}

func TestOpaqueTokensThatAreForTheLibraryAreLeftToIt(t *testing.T) {
	t.Parallel()
	unknownField := protowire.AppendVarint(protowire.AppendTag(nil, 99, protowire.VarintType), 1)
	extended := fullOpaqueToken()
	extended.ProtoReflect().SetUnknown(unknownField)
	for name, token := range map[string]*OpaqueToken{
		"an unknown field":              extended,
		"a string that is not UTF-8":    {Subject: "\xff"},
		"an audience that is not UTF-8": {Audience: []string{"a", "\xff"}},
	} {
		_, ok := AppendOpaque(nil, token)
		assert.False(t, ok, "%s was encoded by hand", name)
	}
	for name, raw := range map[string][]byte{
		"an unknown field":             append(encode(fullOpaqueToken()), unknownField...),
		"a string that is not UTF-8":   protowire.AppendString(protowire.AppendTag(nil, opaqueSubject, protowire.BytesType), "\xff"),
		"a field of another wire type": protowire.AppendVarint(protowire.AppendTag(nil, opaqueSubject, protowire.VarintType), 1),
		"a fixed number":               protowire.AppendFixed64(protowire.AppendTag(nil, opaqueEpoch, protowire.Fixed64Type), 1),
		"half a row":                   encode(fullOpaqueToken())[:20],
	} {
		assert.False(t, ParseOpaque(raw, &OpaqueToken{}), "%s was decoded by hand", name)
	}
}

func FuzzParseOpaque(f *testing.F) {
	f.Add(encode(fullOpaqueToken()))
	f.Add([]byte{0x22, 1, 0xff})
	f.Fuzz(func(t *testing.T, raw []byte) {
		got := &OpaqueToken{}
		if !ParseOpaque(raw, got) {
			return
		}
		want := &OpaqueToken{}
		err := proto.Unmarshal(raw, want)
		require.NoError(t, err, "%x", raw)
		assert.Empty(t, cmp.Diff(want, got, protocmp.Transform()), "%x", raw)
		encoding, ok := AppendOpaque(nil, got)
		assert.True(t, ok, "%v must be encoded by hand", got)
		assert.Equal(t, string(encode(want)), string(encoding))
	})
}
