package gatewayserver

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"

	"github.com/keyraft/keyraft/internal/match"
)

func TestAPIKeysAreCutFromEveryQuery(t *testing.T) {
	t.Parallel()
	key := match.APIKeyPrefix + strings.Repeat("a", 49)
	for _, tt := range []struct{ name, query, want string }{
		{"the other parameters stay as they were written", "b=%20+&key=" + key + "&a", "b=%20+&a"},
		{"an escaped underscore hides no key", "key=" + strings.Replace(key, "_", "%5F", 1), ""},
		{"nor does one in lower case", "key=" + strings.Replace(key, "_", "%5f", 1), ""},
		{"a key may be part of a value", "auth=Bearer+" + key, ""},
		{"a key may be a name", key + "&a=1", "a=1"},
		{"a key takes no neighbour along", "a=1;key=" + key + ";b=2", "a=1;b=2"},
		{"the prefix alone is no key", "q=" + match.APIKeyPrefix, "q=" + match.APIKeyPrefix},
	} {
		assert.Equal(t, tt.want, cutOwnKeys(tt.query), tt.name)
	}
}
