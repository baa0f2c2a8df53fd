package audit_test

import (
	"bytes"
	"errors"
	"slices"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/tenants/audit"
)

func TestAReaderTellsHiddenRowsFromTamperedOnes(t *testing.T) {
	t.Parallel()
	n := newLogNode(t)
	n.MustPropose(t, &command.AppendAudit{Tenant: "acme", Rows: [][]byte{
		[]byte(`{"actor":"one","kind":"role"}`),
		[]byte(`{"actor":"two","kind":"webhook","after":{"url":"https://a.example/?secret"}}`),
		[]byte(`{"actor":"three","kind":"webhook","after":{"url":"https://b.example/?hidden-01234567"}}`),
		[]byte(`{"actor":"four","kind":"webhook","before":{"url":"https://a.example/?secret"}}`),
		[]byte(`{"actor":"five","kind":"role"}`),
	}})
	var stored bytes.Buffer
	require.NoError(t, audit.Export(t.Context(), n.LocalView(), "acme", audit.Filter{}, &stored))
	verify := func(log []byte, show func([]byte) []byte) error {
		var shown []byte
		for line := range bytes.Lines(log) {
			shown = append(shown, show(line)...)
		}
		_, err := audit.Verify(bytes.NewReader(shown))
		return err
	}

	require.NoError(t, verify(stored.Bytes(), audit.ForAdministrator))
	assert.Equal(t, &audit.UnverifiableError{Seqs: []uint64{2, 4}}, verify(stored.Bytes(), audit.ForReader))

	replace := func(old, next string) []byte { return bytes.Replace(stored.Bytes(), []byte(old), []byte(next), 1) }
	for name, tt := range map[string]struct {
		log []byte
		seq uint64
	}{
		"a row that is hidden":            {replace("two", "owt"), 2},
		"a webhook's row that is not":     {replace("three", "eerht"), 3},
		"a row after the hidden ones":     {replace("five", "evif"), 5},
		"a row that claims to be hidden":  {replace("01234567", "01234567#hidden-from-reader"), 3},
		"a hidden row that has been lost": {bytes.Join(slices.Delete(slices.Collect(bytes.Lines(stored.Bytes())), 3, 4), nil), 4},
	} {
		for who, show := range map[string]func([]byte) []byte{"reader": audit.ForReader, "administrator": audit.ForAdministrator} {
			tampered, ok := errors.AsType[*audit.TamperedError](verify(tt.log, show))
			require.True(t, ok, "%s, for the %s", name, who)
			assert.Equal(t, tt.seq, tampered.Seq, "%s, for the %s", name, who)
		}
	}
}
