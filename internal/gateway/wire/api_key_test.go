package wire

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
)

func FuzzParseAPIKey(f *testing.F) {
	id := strings.Repeat("a", 24)
	start := `{"hash":"` + strings.Repeat("a", 64) + `","tenant":"default","application":"a1"`
	for _, seed := range []string{"", "null", start + `}`, start + `,"networks":["192.0.2.0/24"]}`, start + `,"referrers":["a"]}`} {
		f.Add([]byte(seed))
	}
	f.Fuzz(func(t *testing.T, data []byte) {
		k, err := ParseAPIKey(&Event{Tenant: "default", Target: id, Data: data})
		if err == nil {
			assert.Equal(t, id, k.Hash.ID())
			assert.Equal(t, "default", k.Tenant)
			assert.NotEqual(t, start+`,"referrers":["a"]}`, string(data), "an unknown restriction was ignored")
		}
	})
}
