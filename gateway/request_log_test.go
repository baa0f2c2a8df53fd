package gateway

import (
	"testing"

	"github.com/stretchr/testify/assert"
)

func TestOnlyThePathOfAURLIsLogged(t *testing.T) {
	for _, target := range []string{"/x", "/x?password=hunter2", "/x#hunter2", "https://bob:hunter2@host/x"} {
		var in inputs
		in.values[inURI] = target
		assert.Equal(t, "/x", in.pathForLog(), target)
	}
}

func TestOnlyPlainWordsOfAPathAreLogged(t *testing.T) {
	for target, want := range map[string]string{
		"/v1/orders/42/": "/v1/orders/42/", "/keys/a~b.C9/rest": "/keys/REDACTED", "/keys/abcdefghijklmnopqrst": "/keys/REDACTED",
	} {
		var in inputs
		in.values[inURI] = target
		assert.Equal(t, want, in.pathForLog())
	}
}
