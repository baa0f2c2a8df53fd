package mergepatch

import (
	"bytes"
	"encoding/json"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

func FuzzMerge(f *testing.F) {
	f.Add([]byte(`{"a":1,"b":{"c":2}}`), []byte(`{"a":null,"b":{"c":3,"d":[1]},"e":"x"}`))
	f.Add([]byte(`{"jwks":{"keys":[]}}`), []byte(`{"jwks":{"keys":[{"kty":"EC"}]}}`))
	f.Add([]byte(`[]`), []byte(`{"a":{"b":null}}`))
	f.Fuzz(func(t *testing.T, target, patch []byte) {
		members := map[string]json.RawMessage{}
		if !json.Valid(target) || json.Unmarshal(patch, &members) != nil {
			return
		}
		once, err := ApplyToJSON(json.RawMessage(target), members)
		require.NoError(t, err, "%q with %q", target, patch)
		again, err := ApplyToJSON(once, members)
		require.NoError(t, err, "%q %q %q %q", target, patch, once, again)
		assert.True(t, bytes.Equal(once, again), "%q %q", once, again)
	})
}

func TestMergePatchReplacesAndRemovesFields(t *testing.T) {
	t.Parallel()
	for _, tt := range []struct{ name, target, patch, want string }{ // RFC 7396, appendix A
		{"a member is replaced", `{"a":"b"}`, `{"a":"c"}`, `{"a":"c"}`},
		{"a member is added", `{"a":"b"}`, `{"b":"c"}`, `{"a":"b","b":"c"}`},
		{"null removes", `{"a":"b","b":"c"}`, `{"a":null}`, `{"b":"c"}`},
		{"an array is replaced whole", `{"a":["b"]}`, `{"a":["c","d"]}`, `{"a":["c","d"]}`},
		{"objects are merged", `{"a":{"b":"c"}}`, `{"a":{"b":"d","c":null}}`, `{"a":{"b":"d"}}`},
		{"an object takes the place of an array", `{"a":["b"]}`, `{"a":{"c":1}}`, `{"a":{"c":1}}`},
		{"null in a new object is dropped", `{}`, `{"a":{"bb":{"ccc":null}}}`, `{"a":{"bb":{}}}`},
	} {
		patch := map[string]json.RawMessage{}
		require.NoError(t, json.Unmarshal([]byte(tt.patch), &patch))
		got, err := ApplyToJSON(json.RawMessage(tt.target), patch)
		require.NoError(t, err, "%s: %s", tt.name, got)
		assert.Equal(t, tt.want, string(got), tt.name)

		target, decodedPatch := decode(t, tt.target), decode(t, tt.patch)
		assert.Equal(t, decode(t, tt.want), Apply(target, decodedPatch), tt.name)
		assert.Equal(t, decode(t, tt.target), target, "%s: the target has changed", tt.name)
	}
}

func TestRawValuesThatThePatchDoesNotEnterKeepTheirText(t *testing.T) {
	t.Parallel()
	target := json.RawMessage(`{"a":{"z":1.0,"b":12345678901234567890},"c":1}`)
	got, err := ApplyToJSON(target, map[string]json.RawMessage{"c": json.RawMessage(`[{"z":null,"a":1e2}]`)})
	require.NoError(t, err)
	assert.Equal(t, `{"a":{"z":1.0,"b":12345678901234567890},"c":[{"z":null,"a":1e2}]}`, string(got))
}

func decode(t *testing.T, text string) (members map[string]any) {
	t.Helper()
	require.NoError(t, json.Unmarshal([]byte(text), &members))
	return members
}
