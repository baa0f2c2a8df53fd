package gatewayserver

import (
	"encoding/json"
	"net/http"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// TestWhichIDsARunningCallTakes starts with the calls 0 and 7 in the session s1 of the server shop.
func TestWhichIDsARunningCallTakes(t *testing.T) {
	t.Parallel()
	s1 := []string{"s1"}

	for _, tt := range []struct {
		name, server string
		sessions     []string
		ids          string
		isFree       bool
	}{
		{"another ID is free", "shop", s1, `[8]`, true},
		{"its own is taken", "shop", s1, `[7]`, false},
		{"it is taken as a fraction", "shop", s1, `[7.0]`, false},
		{"it is taken as a text", "shop", s1, `["7"]`, false},
		{"zero has no sign", "shop", s1, `[-0]`, false},
		{"a batch cannot repeat an ID", "shop", s1, `[8,8]`, false},
		{"it is free in another session", "shop", []string{"s2"}, `[7]`, true},
		{"it is free without a session", "shop", nil, `[7]`, true},
		{"it is free at another server", "other", s1, `[7]`, true},
		{"a second session header gets round nothing", "shop", []string{"s2", "s1"}, `[7]`, false},
	} {
		var calls runningCalls
		claim := func(server string, sessions []string, text string) error {
			var ids []json.RawMessage
			require.NoError(t, json.Unmarshal([]byte(text), &ids))
			_, err := calls.claim(server, http.Header{"Mcp-Session-Id": sessions}, ids)
			return err
		}

		require.NoError(t, claim("shop", s1, `[0,7]`))
		assert.Equal(t, tt.isFree, claim(tt.server, tt.sessions, tt.ids) == nil, tt.name)
		assert.Equal(t, tt.ids == `[8]`, claim("shop", s1, `[8]`) != nil, "%s: a refused request keeps no ID", tt.name)
	}
}
