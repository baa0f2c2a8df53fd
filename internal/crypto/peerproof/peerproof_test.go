package peerproof

import (
	"errors"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/internal/crypto/seal"
)

func newTestKeys(t testing.TB, joinSecret string, sealing ...seal.Key) Keys {
	t.Helper()
	ring, err := seal.NewKeyring(sealing...)
	require.NoError(t, err)
	keys, err := NewKeys(ring, joinSecret)
	require.NoError(t, err)
	return keys
}

func TestOnlyBothSecretsOpenAMessage(t *testing.T) {
	old, next := seal.Key{1}, seal.Key{2}
	q := Question{Nonce: "nonce", Node: "a:1"}
	sealed, err := newTestKeys(t, "token", old, next).SealQuestion(q)
	require.NoError(t, err)
	for name, tt := range map[string]struct {
		keys Keys
		want error
	}{
		"the same secrets":            {newTestKeys(t, "token", old), nil},
		"during a change of the keys": {newTestKeys(t, "token", next, old), nil},
		"only the join secret":        {newTestKeys(t, "token", next), ErrNoProof},
		"only the sealing key":        {newTestKeys(t, "other", old), ErrNoProof},
	} {
		got, err := tt.keys.OpenQuestion(sealed)
		assert.ErrorIs(t, err, tt.want, "%s: %+v", name, got)
		assert.Equal(t, tt.want == nil, got == q, "%s: %+v", name, got)
	}
}

// FuzzOpen checks that nothing but the real answer to a question opens as its answer.
func FuzzOpen(f *testing.F) {
	keys := newTestKeys(f, "token", seal.Key{1})
	q, want := Question{Nonce: "nonce"}, Answer{Addr: "a:1", Empty: true}
	right, err1 := keys.SealAnswer(q, want)
	earlier, err2 := keys.SealAnswer(Question{Nonce: "earlier"}, Answer{Addr: "b:1"})
	reflected, err3 := keys.SealQuestion(q)
	require.NoError(f, errors.Join(err1, err2, err3))
	for _, seed := range []string{right.Sealed, right.Sealed[:80], earlier.Sealed, reflected.Sealed, "", "!"} {
		f.Add(seed)
	}
	f.Fuzz(func(t *testing.T, sealed string) {
		got, err := keys.OpenAnswer(q, Envelope{Sealed: sealed})
		if err == nil {
			assert.Equal(t, want, got)
			return
		}
		assert.ErrorIs(t, err, ErrNoProof)
		assert.NotEqual(t, right.Sealed, sealed, "the genuine answer was refused")
	})
}
