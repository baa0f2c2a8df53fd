package command

import (
	"bytes"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/testing/protocmp"

	"github.com/keyraft/keyraft/fsm/state"
)

// allCommands makes one command of each kind that this binary knows.
func allCommands(t testing.TB) (out []Command) {
	t.Helper()
	for k := range Kind(1 << 12) {
		c, err := New(k, Version)
		if err != nil {
			continue
		}
		assert.Equal(t, k, c.Kind())
		out = append(out, c)
	}
	return out
}

func encode(t testing.TB, c Command, remember bool) []byte {
	t.Helper()
	e, err := Encode(c, Key{1, 2, 3}, [8]byte{4, 5}, remember)
	require.NoError(t, err)
	return e
}

func consumeCommand() *Consume {
	return &Consume{Tenant: "default", ValueKind: "code", Id: "x", ExpiresAt: 5}
}

func TestEntryRoundTrip(t *testing.T) {
	t.Parallel()
	all := allCommands(t)
	if len(all) < 59 {
		t.Fatalf("%d kinds; a new one is added here, in the switch of fsm and to the golden files", len(all))
	}
	all = append(all, consumeCommand(), &PutClient{Client: &state.Client{Id: "a", Secrets: []*state.SecretHash{{Id: "s"}}}, Expect: 3})
	want := Header{Stamp: -5, Elapsed: 7, Epoch: 9}
	data := AppendHeader([]byte("before")[:0], want, len(all))
	for i, c := range all {
		data = append(data, encode(t, c, i%2 == 0)...)
	}
	h, envelopes, err := ParseEntry(data)
	require.NoError(t, err)
	require.Equal(t, want, h)
	require.Len(t, envelopes, len(all))
	for i, e := range envelopes {
		c, err := e.Decode()
		require.NoError(t, err)
		assert.Empty(t, cmp.Diff(all[i], c, protocmp.Transform()))
		assert.Equal(t, Key{1, 2, 3}, e.Key, "envelope %+v", e)
		assert.Equal(t, [8]byte{4, 5}, e.Body, "envelope %+v", e)
		assert.Equal(t, i%2 == 0, e.Remember, "envelope %+v", e)
		assert.EqualValues(t, Version, e.Version, "envelope %+v", e)
	}
}

func TestMalformedEntriesAreRefused(t *testing.T) {
	t.Parallel()
	envelope := encode(t, consumeCommand(), false)
	good := append(AppendHeader(nil, Header{}, 1), envelope...)
	change := func(at int, to byte) []byte {
		d := bytes.Clone(good)
		d[at] = to
		return d
	}

	for name, data := range map[string][]byte{
		"nothing":              nil,
		"a cut header":         good[:headerSize-1],
		"another form":         change(0, 2),
		"a reserved byte set":  change(1, 1),
		"no commands":          AppendHeader(nil, Header{}, 0),
		"too many commands":    AppendHeader(nil, Header{}, MaxCommands+1),
		"fewer than counted":   change(3, 2),
		"more than counted":    append(bytes.Clone(good), envelope...),
		"a byte behind":        append(bytes.Clone(good), 0),
		"a cut envelope":       good[:headerSize+envelopeSize-1],
		"a cut payload":        good[:len(good)-1],
		"a payload too big":    change(headerSize+28, 0xff),
		"a flag of the future": change(headerSize+3, 2),
	} {
		_, _, err := ParseEntry(data)
		assert.ErrorIs(t, err, ErrEntry, name)
	}
}

func TestEncodeRefusesWhatNoNodeWouldRead(t *testing.T) {
	t.Parallel()
	big := consumeCommand()
	big.Id = strings.Repeat("x", MaxCommand)
	_, err := Encode(big, Key{}, [8]byte{}, false)
	require.Error(t, err, "a payload over the limit")
	assert.NotContains(t, err.Error(), "xxx", "a payload over the limit")
	bad := consumeCommand()
	bad.Id = "\xff"
	_, err = Encode(bad, Key{}, [8]byte{}, false)
	assert.Error(t, err, "text that is not UTF-8 was encoded; no node could decode it")
}

func TestRejectsAreSentences(t *testing.T) {
	t.Parallel()
	for r := range Reject(len(rejectText)) {
		assert.NotEmpty(t, r.Error(), "reject %d has no text", r)
	}
	require.NoError(t, (Result{}).Err(), "results and their errors disagree")
	assert.ErrorIs(t, Result{Reject: Stale}.Err(), Stale, "results and their errors disagree")
	assert.Equal(t, "rejected (200)", Reject(200).Error(), "results and their errors disagree")
}

func FuzzParseEntry(f *testing.F) {
	for _, c := range allCommands(f) {
		f.Add(append(AppendHeader(nil, Header{Stamp: 1, Epoch: 2}, 2), append(encode(f, c, true), encode(f, consumeCommand(), false)...)...))
	}
	f.Add(AppendHeader(nil, Header{}, 65535))
	f.Fuzz(func(t *testing.T, data []byte) {
		h, envelopes, err := ParseEntry(data)
		if err != nil {
			return
		}
		again := AppendHeader(nil, h, len(envelopes))
		rest := data[headerSize:]
		for _, e := range envelopes {
			envelope, after, err := CutEnvelope(rest)
			require.NoError(t, err, "CutEnvelope")
			require.Equal(t, e.Kind, envelope.Kind, "CutEnvelope")
			require.True(t, bytes.Equal(envelope.Payload, e.Payload), "CutEnvelope: %+v", envelope)
			again, rest = append(again, rest[:len(rest)-len(after)]...), after
			c, err := e.Decode()
			if err != nil {
				continue
			}
			assert.LessOrEqual(t, len(encode(t, c, e.Remember)), envelopeSize+MaxCommand)
		}
		assert.True(t, bytes.Equal(again, data), "an entry was taken that is not in our form")
	})
}

func FuzzParseResult(f *testing.F) {
	f.Add(Result{Reject: Stale, Seq: 1, Generation: 2, Index: 3, Head: 4, Epoch: 5}.AppendTo(nil))
	f.Add([]byte{})
	f.Fuzz(func(t *testing.T, data []byte) {
		r, err := ParseResult(data)
		if err != nil {
			return
		}
		assert.True(t, bytes.Equal(r.AppendTo(nil), data), "%+v is written otherwise than it was read", r)
	})
}

// TestAFieldOfALaterVersionIsRefused checks that unknown fields in a command or a nested record cause an
// error instead of being dropped.
func TestAFieldOfALaterVersionIsRefused(t *testing.T) {
	t.Parallel()
	later := protowire.AppendVarint(protowire.AppendTag(nil, 900, protowire.VarintType), 1)
	issue, token := &IssueOpaque{Token: &state.OpaqueToken{Id: "a"}}, &IssueOpaque{Token: &state.OpaqueToken{Id: "a"}}
	issue.ProtoReflect().SetUnknown(later)
	token.Token.ProtoReflect().SetUnknown(later)
	client := &PutClient{Client: &state.Client{Secrets: []*state.SecretHash{{Id: "s"}}}}
	client.Client.Secrets[0].ProtoReflect().SetUnknown(later)
	for name, c := range map[string]Command{"a token's command": issue, "a token's row": token, "a client's secret": client} {
		raw, err := Encode(c, Key{1}, [8]byte{}, false)
		require.NoError(t, err)
		e, _, err := CutEnvelope(raw)
		require.NoError(t, err)
		_, err = e.Decode()
		assert.ErrorContains(t, err, "unknown to this binary", name)
	}
}
