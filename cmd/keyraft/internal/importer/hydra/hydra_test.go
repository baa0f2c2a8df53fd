package hydra

import (
	"os"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/cmd/keyraft/internal/importer"
)

func FuzzHydraClients(f *testing.F) {
	for _, name := range []string{"clients.json", "api.json"} {
		text, err := os.ReadFile("testdata/" + name)
		require.NoError(f, err)
		f.Add(text)
	}
	f.Add([]byte(`{"client_id":"a","client_secret":"$2a$10$","jwks":{"keys":1}} {"items":null} null`))
	f.Fuzz(func(t *testing.T, text []byte) {
		h, err := parseClients(text)
		if err != nil {
			return
		}
		for _, c := range h.clients {
			r := h.convertClient(importer.NewMigration(&importer.Importer{}, false), c, nil)
			require.NotContains(t, " "+r.Body["scope"].(string), " keyraft:", r.Name)
		}
	})
}
