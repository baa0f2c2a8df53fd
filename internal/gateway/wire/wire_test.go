package wire_test

import (
	"errors"
	"fmt"
	"math"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/encoding/protowire"

	"github.com/keyraft/keyraft/internal/gateway/wire"
)

func sampleDelta() *wire.Delta {
	return &wire.Delta{
		Cluster: "c1", Epoch: 3, Head: 900, Truncated: true,
		Items: []wire.Event{
			{
				Seq: 1, Tenant: "default", Issuer: "https://sts.example/<é>", Kind: "token", Target: `n1-"\-7`,
				IssuedBefore: 5, ExpiresAt: math.MaxInt64,
			},
			{Seq: 2, Kind: "client", Target: "orders"},
			{
				Seq: 3, Tenant: "default", Kind: "keymanager", Target: "resident", ExpiresAt: 9,
			},
			{Seq: 4, Tenant: "default", Kind: "keymanager", Target: "resident"},
			{Seq: 900, Tenant: "default", Kind: wire.KindKeys, Issuer: "https://sts.example", Data: []byte(`{"keys":[]}`)},
		},
	}
}

func TestDeltaComesBackAsItWas(t *testing.T) {
	t.Parallel()
	for _, d := range []*wire.Delta{sampleDelta(), {Epoch: 0, Head: 0}, {Epoch: math.MaxUint64, Head: math.MaxUint64}} {
		fromProto, err := wire.ParseProto(d.AppendProto(nil))
		require.NoError(t, err)
		assert.Equal(t, d, fromProto)
		fromJSON, err := wire.ParseJSON(d.AppendJSON(nil))
		require.NoError(t, err)
		assert.Equal(t, d, fromJSON)
	}
}

func TestNextStopsAtLastItemOfTruncatedDelta(t *testing.T) {
	t.Parallel()
	d := &wire.Delta{Head: 90, Truncated: true, Items: []wire.Event{{Seq: 7}}}
	assert.EqualValues(t, 7, d.Next())
	d.Truncated = false
	assert.EqualValues(t, 90, d.Next())
}

// TestCutDeltaIsRefused checks that a delta truncated at any byte is rejected.
func TestCutDeltaIsRefused(t *testing.T) {
	t.Parallel()
	p, j := sampleDelta().AppendProto(nil), sampleDelta().AppendJSON(nil)
	for n := range p {
		if d, err := wire.ParseProto(p[:n]); !errors.Is(err, wire.ErrInvalid) {
			t.Errorf("protobuf cut at %d of %d gave %+v, %v", n, len(p), d, err)
		}
	}
	for n := range j {
		if d, err := wire.ParseJSON(j[:n]); !errors.Is(err, wire.ErrInvalid) {
			t.Errorf("JSON cut at %d of %d gave %+v, %v", n, len(j), d, err)
		}
	}
}

// TestParseJSONRefusesHostileInput checks that malicious JSON deltas are rejected.
func TestParseJSONRefusesHostileInput(t *testing.T) {
	t.Parallel()
	item := `{"seq":1,"kind":"token","target":"x"}`
	tests := []struct{ name, in string }{
		{"a page of HTML", "<html></html>"},
		{"null", "null"},
		{"an array", "[]"},
		{"epoch as a string", `{"epoch":"1","head":1,"items":[]}`},
		{"epoch missing", `{"head":1,"items":[]}`},
		{"items missing", `{"epoch":1,"head":1}`},
		{"items null", `{"epoch":1,"head":1,"items":null}`},
		{"items an object", `{"epoch":1,"head":1,"items":{}}`},
		{"a negative head", `{"epoch":1,"head":-1,"items":[]}`},
		{"a head with a fraction", `{"epoch":1,"head":1.0,"items":[]}`},
		{"a head with an exponent", `{"epoch":1,"head":1e3,"items":[]}`},
		{"a head of 2^64", `{"epoch":1,"head":18446744073709551616,"items":[]}`},
		{"head twice", `{"epoch":1,"head":1,"head":2,"items":[]}`},
		{"truncated as a number", `{"epoch":1,"head":1,"truncated":1,"items":[]}`},
		{"truncated without items", `{"epoch":1,"head":1,"truncated":true,"items":[]}`},
		{"something after the end", `{"epoch":1,"head":1,"items":[]}{}`},
		{"a negative seq", `{"epoch":1,"head":1,"items":[{"seq":-1,"kind":"token","target":"x"}]}`},
		{"seq zero", `{"epoch":1,"head":1,"items":[{"seq":0,"kind":"token","target":"x"}]}`},
		{"an item twice", `{"epoch":1,"head":9,"items":[` + item + `,` + item + `]}`},
		{"items out of order", `{"epoch":1,"head":9,"items":[{"seq":2,"kind":"token","target":"x"},` + item + `]}`},
		{"a head below the last item", `{"epoch":1,"head":0,"items":[` + item + `]}`},
		{"a target that is a number", `{"epoch":1,"head":1,"items":[{"seq":1,"kind":"token","target":7}]}`},
		{"a target that is missing", `{"epoch":1,"head":1,"items":[{"seq":1,"kind":"token"}]}`},
		{"an empty kind", `{"epoch":1,"head":1,"items":[{"seq":1,"kind":"","target":"x"}]}`},
		{"a target that is too long", `{"epoch":1,"head":1,"items":[{"seq":1,"kind":"token","target":"` + strings.Repeat("x", wire.MaxText+1) + `"}]}`},
		{"a negative time", `{"epoch":1,"head":1,"items":[{"seq":1,"kind":"token","target":"x","expires_at":-5}]}`},
		{"bytes that are not UTF-8", "{\"epoch\":1,\"head\":1,\"items\":[],\"x\":\"\xff\"}"},
		{"more items than allowed", `{"epoch":1,"head":1,"items":[` + strings.Repeat("0,", wire.MaxItems+1) + `0]}`},
		{"more bytes than allowed", `{"epoch":1,"head":1,"items":[]}` + strings.Repeat(" ", wire.MaxDeltaBytes)},
	}

	for _, tt := range tests {
		t.Run(tt.name, func(t *testing.T) {
			t.Parallel()
			d, err := wire.ParseJSON([]byte(tt.in))
			assert.ErrorIs(t, err, wire.ErrInvalid, "%+v", d)
		})
	}
}

func TestEventDataIsLeftToItsOwnParser(t *testing.T) {
	t.Parallel()
	want := &wire.Delta{Head: 2, Items: []wire.Event{
		{Seq: 1, Kind: wire.KindAPI, Data: []byte(`{"a":1, "a":"\ud800"}`)},
		{Seq: 2, Kind: wire.KindAPI, Data: []byte(`null`)},
	}}
	got, err := wire.ParseJSON(want.AppendJSON(nil))
	require.NoError(t, err)
	assert.Equal(t, want, got)
}

func TestJSONErrorsNameTheFaultWithoutQuotingInput(t *testing.T) {
	t.Parallel()
	var manyFields strings.Builder
	for i := range 64 {
		fmt.Fprintf(&manyFields, `"f%d":0,`, i)
	}
	for input, want := range map[string]string{
		`{"code":"a","secret":{},"code":"b"}`:     "a field appears twice",
		`{"code":"a","secret":1,"secret":2}`:      "a field appears twice",
		`{"code":"a","head":"secret"}`:            "expected a value of type uint64",
		`{"code":null}`:                           "expected a value of type string",
		`{"CODE":"secret"}`:                       "field code is missing",
		`{"secret":1,"code":"\ud800"}`:            "incomplete or malformed JSON",
		`{"code":"a",}`:                           "incomplete or malformed JSON",
		`{` + manyFields.String() + `"code":"a"}`: "more than 64 items",
	} {
		_, err := wire.ParseRefusal([]byte(input))
		assert.EqualError(t, err, "invalid response: "+want, input)
	}
}

func TestUnknownMembersArePassedOver(t *testing.T) {
	t.Parallel()
	d, err := wire.ParseJSON([]byte(`{"epoch":1,"later":{"a":[1]},"head":2,"items":[{"seq":2,"kind":"token","target":"x","new":true}]}`))
	require.NoError(t, err, "JSON of a newer node")
	assert.EqualValues(t, 2, d.Head, "JSON of a newer node")
	assert.Len(t, d.Items, 1, "JSON of a newer node")
	b := (&wire.Delta{Epoch: 1, Head: 2}).AppendProto(nil)
	b = protowire.AppendTag(b, 99, protowire.BytesType)
	b = protowire.AppendString(b, "later")
	d, err = wire.ParseProto(b)
	require.NoError(t, err, "protobuf of a newer node")
	assert.EqualValues(t, 2, d.Head, "protobuf of a newer node")
}

// TestParseProtoRefusesHostileInput checks that malicious protobuf deltas are rejected.
func TestParseProtoRefusesHostileInput(t *testing.T) {
	t.Parallel()
	varint := func(b []byte, field protowire.Number, v uint64) []byte {
		return protowire.AppendVarint(protowire.AppendTag(b, field, protowire.VarintType), v)
	}
	text := func(b []byte, field protowire.Number, v []byte) []byte {
		return protowire.AppendBytes(protowire.AppendTag(b, field, protowire.BytesType), v)
	}
	start := func() []byte { return varint(varint(varint(nil, 1, 1), 2, 9), 6, 1) }
	event := func(seq uint64) []byte {
		return text(text(varint(nil, 1, seq), 4, []byte("token")), 5, []byte("x"))
	}

	tests := []struct {
		name string
		in   []byte
	}{
		{"nothing", nil},
		{"random text", []byte("<html>")},
		{"a length of 2 GB", append(protowire.AppendTag(start(), 4, protowire.BytesType), 0xff, 0xff, 0xff, 0xff, 0x07)},
		{"a group", append(protowire.AppendTag(nil, 9, protowire.StartGroupType), protowire.AppendTag(nil, 9, protowire.EndGroupType)...)},
		{"head as a string", text(varint(varint(nil, 1, 1), 6, 0), 2, []byte("9"))},
		{"head as fixed64", append(protowire.AppendTag(varint(varint(nil, 1, 1), 6, 0), 2, protowire.Fixed64Type), make([]byte, 8)...)},
		{"epoch twice", varint(varint(varint(varint(nil, 1, 1), 2, 9), 6, 0), 1, 2)},
		{"fewer items than announced", start()},
		{"more items than announced", text(text(start(), 4, event(1)), 4, event(2))},
		{"an item twice", text(text(varint(varint(varint(nil, 1, 1), 2, 9), 6, 2), 4, event(1)), 4, event(1))},
		{"a head below the item", text(start(), 4, event(10))},
		{"seq zero", text(start(), 4, event(0))},
		{"seq twice in one item", text(start(), 4, varint(event(1), 1, 2))},
		{"a negative time", text(start(), 4, varint(event(1), 7, math.MaxUint64))},
		{"a target that is not UTF-8", text(start(), 4, text(text(varint(nil, 1, 1), 4, []byte("token")), 5, []byte{0xff}))},
		{"data that is not JSON", text(start(), 4, text(event(1), 8, []byte("{")))},
		{"truncated neither true nor false", varint(text(start(), 4, event(1)), 3, 2)},
	}

	for _, tt := range tests {
		t.Run(tt.name, func(t *testing.T) {
			t.Parallel()
			d, err := wire.ParseProto(tt.in)
			assert.ErrorIs(t, err, wire.ErrInvalid, "%+v", d)
		})
	}

	_, err := wire.ParseProto(text(start(), 4, event(1)))
	assert.NoError(t, err, "the form that the table breaks is not sound itself")
}

func TestParseKeysAcceptsOnlyCompleteDocuments(t *testing.T) {
	t.Parallel()
	k := &wire.Keys{Cluster: "c1", Epoch: 1, Head: 2, Issuers: []wire.Issuer{
		{Tenant: "default", Issuer: "https://a", JWKS: []byte(`{"keys":[]}`)},
		{
			Tenant: "acme", KeyManager: "okta", Issuer: "https://b", FormerIssuers: []string{"https://b1", `https://"b2`},
			JWKS: []byte(`{"keys":[{}]}`),
		},
	}}
	got, err := wire.ParseKeys(k.AppendJSON(nil))
	require.NoError(t, err)
	require.Equal(t, k, got)
	whole := k.AppendJSON(nil)
	for n := range whole {
		if _, err := wire.ParseKeys(whole[:n]); !errors.Is(err, wire.ErrInvalid) {
			t.Fatalf("cut at %d of %d is taken: %v", n, len(whole), err)
		}
	}
	for name, in := range map[string]string{
		"an issuer twice":      `{"cluster":"c","epoch":1,"head":1,"issuers":[{"tenant":"a","issuer":"i","jwks":{}},{"tenant":"b","issuer":"i","jwks":{}}]}`,
		"no cluster":           `{"cluster":"","epoch":1,"head":1,"issuers":[]}`,
		"an issuer without it": `{"cluster":"c","epoch":1,"head":1,"issuers":[{"tenant":"a","jwks":{}}]}`,
	} {
		_, err := wire.ParseKeys([]byte(in))
		assert.ErrorIs(t, err, wire.ErrInvalid, "%s is taken", name)
	}
}

// TestDeltaGolden pins the exact bytes of both encodings, which other programs read.
func TestDeltaGolden(t *testing.T) {
	t.Parallel()
	d := &wire.Delta{Epoch: 2, Head: 7, Items: []wire.Event{
		{Seq: 6, Tenant: "t", Kind: "token", Target: "j"},
		{Seq: 7, Tenant: "t", Kind: "keymanager", Target: "resident", ExpiresAt: 9},
	}}
	const wantJSON = `{"epoch":2,"head":7,"truncated":false,"items":[` +
		`{"seq":6,"tenant":"t","issuer":"","kind":"token","target":"j","issued_before":0,"expires_at":0},` +
		`{"seq":7,"tenant":"t","issuer":"","kind":"keymanager","target":"resident","issued_before":0,"expires_at":9}]}`
	assert.Equal(t, wantJSON, string(d.AppendJSON(nil)))
	const wantProto = "\x08\x02\x10\x07\x30\x02" +
		"\x22\x0f\x08\x06\x12\x01t\x22\x05token\x2a\x01j" +
		"\x22\x1d\x08\x07\x12\x01t\x22\x0akeymanager\x2a\x08resident\x38\x09"
	assert.Equal(t, wantProto, string(d.AppendProto(nil)))
}

func TestParseMembersAcceptsOnlyCompleteLists(t *testing.T) {
	t.Parallel()
	want := &wire.Members{Cluster: "c1", Items: []wire.Member{{ID: "n1", APIAddr: "10.0.0.1:9443", GossipAddr: "10.0.0.1:7947"}, {ID: "n2"}}}
	withItems := func(items string) string { return `{"cluster":"c1","items":` + items + `}` }

	tests := []struct {
		name, in string
		want     *wire.Members // nil: refused
	}{
		{"what we write ourselves", string(want.AppendJSON(nil)), want},
		{"a node's answer, with more than we know", `{"cluster":"c1","items":[{"id":"n1","api_addr":"10.0.0.1:9443","gossip_addr":"10.0.0.1:7947","voter":true},{"id":"n2","api_addr":""}],"new":{}}`, want},
		{"an empty list", withItems(`[]`), &wire.Members{Cluster: "c1"}},
		{"no items", `{"cluster":"c1"}`, nil},
		{"no cluster", `{"items":[]}`, nil},
		{"a node without a name", withItems(`[{"api_addr":"x"}]`), nil},
		{"an address that is no text", withItems(`[{"id":"a","api_addr":5}]`), nil},
		{"an address twice", withItems(`[{"id":"a","api_addr":"x","api_addr":"y"}]`), nil},
		{"something after the end", withItems(`[]`) + `{}`, nil},
		{"a list that is cut", `{"cluster":"c1","items":[{"id":"a"}`, nil},
		{"nothing", ``, nil},
		{"too many", withItems(`[` + strings.Repeat(`{"id":"a"},`, wire.MaxMembers) + `{"id":"a"}]`), nil},
		{"too long", withItems(`[]`) + strings.Repeat(" ", wire.MaxMembersDoc), nil},
	}

	for _, tt := range tests {
		t.Run(tt.name, func(t *testing.T) {
			t.Parallel()
			got, err := wire.ParseMembers([]byte(tt.in))
			if tt.want == nil {
				assert.ErrorIs(t, err, wire.ErrInvalid, "%+v", got)
				return
			}
			require.NoError(t, err)
			assert.Equal(t, tt.want, got)
		})
	}
}

func FuzzParseMembers(f *testing.F) {
	f.Add([]byte(`{"cluster":"c","items":[{"id":"a","api_addr":"b","gossip_addr":"c"}]}`))
	f.Fuzz(func(t *testing.T, in []byte) {
		if m, err := wire.ParseMembers(in); err == nil {
			again, err := wire.ParseMembers(m.AppendJSON(nil))
			require.NoError(t, err)
			require.Len(t, again.Items, len(m.Items))
		}
	})
}

func TestRefusalRoundTrips(t *testing.T) {
	t.Parallel()
	f := &wire.Refusal{Status: 409, Code: wire.Behind, Detail: "wait", Epoch: 2, Head: 3}
	got, err := wire.ParseRefusal(f.AppendJSON(nil))
	require.NoError(t, err)
	assert.Equal(t, f.Code, got.Code, "%+v", got)
	assert.EqualValues(t, 2, got.Epoch)
	assert.EqualValues(t, 3, got.Head)
	assert.Equal(t, "wait", got.Detail)
	for _, in := range []string{``, `{}`, `{"code":5}`, `{"code":"behind","code":"epoch"}`, `{"code":"behind","epoch":-1}`} {
		_, err := wire.ParseRefusal([]byte(in))
		assert.ErrorIs(t, err, wire.ErrInvalid, "%s is taken", in)
	}
}

func FuzzParseProto(f *testing.F) {
	f.Add(sampleDelta().AppendProto(nil))
	f.Add([]byte{8, 1, 16, 0, 48, 0})
	f.Fuzz(func(t *testing.T, in []byte) {
		d, err := wire.ParseProto(in)
		if err != nil {
			require.ErrorIs(t, err, wire.ErrInvalid, "another error")
			return
		}
		again, err := wire.ParseProto(d.AppendProto(nil))
		require.NoError(t, err)
		require.Equal(t, d, again)
		j, err := wire.ParseJSON(d.AppendJSON(nil))
		require.NoError(t, err)
		require.Equal(t, d.Next(), j.Next())
		require.Len(t, j.Items, len(d.Items))
	})
}

func FuzzParseJSON(f *testing.F) {
	f.Add(sampleDelta().AppendJSON(nil))
	f.Add([]byte(`{"epoch":1,"head":1,"items":[]}`))
	f.Fuzz(func(t *testing.T, in []byte) {
		d, err := wire.ParseJSON(in)
		if err != nil {
			require.ErrorIs(t, err, wire.ErrInvalid, "another error")
			return
		}
		again, err := wire.ParseProto(d.AppendProto(nil))
		require.NoError(t, err)
		require.Equal(t, d.Next(), again.Next())
		require.Len(t, again.Items, len(d.Items))
	})
}

func FuzzParseKeys(f *testing.F) {
	f.Add([]byte(`{"cluster":"c","epoch":1,"head":1,"issuers":[{"tenant":"a","issuer":"i","jwks":{"keys":[]}}]}`))
	f.Fuzz(func(t *testing.T, in []byte) {
		k, err := wire.ParseKeys(in)
		if err == nil {
			_, err := wire.ParseKeys(k.AppendJSON(nil))
			require.NoError(t, err)
		}
	})
}

func FuzzParseRefusal(f *testing.F) {
	f.Add([]byte(`{"code":"behind","epoch":1,"head":2}`))
	f.Fuzz(func(t *testing.T, in []byte) {
		if r, err := wire.ParseRefusal(in); err == nil {
			again, err := wire.ParseRefusal(r.AppendJSON(nil))
			require.NoError(t, err)
			require.Equal(t, r.Code, again.Code, "%+v %+v", r, again)
		}
	})
}

func BenchmarkParseProto(b *testing.B) {
	d := &wire.Delta{Epoch: 1, Head: 1000}
	for i := range 1000 {
		d.Items = append(d.Items, wire.Event{
			Seq: uint64(i + 1), Tenant: "default", Issuer: "https://sts.example", Kind: "token",
			Target: "n1-1f2e3d4c5b6a7988-1234567", ExpiresAt: 1800000000,
		})
	}
	in := d.AppendProto(nil)
	b.SetBytes(int64(len(in)))
	b.ReportAllocs()
	for b.Loop() {
		if _, err := wire.ParseProto(in); err != nil {
			b.Fatal(err)
		}
	}
}
