package oauth

import (
	"testing"

	"github.com/stretchr/testify/assert"
)

func TestOriginIsWrittenAsBrowsersDo(t *testing.T) {
	t.Parallel()
	for _, tt := range []struct{ name, uri, want string }{
		{"user, path and query go", "https://ann@app.example/cb?a=b", "https://app.example"},
		{"capitals go", "HTTPS://App.Example", "https://app.example"},
		{"the default port goes", "https://app.example:0443", "https://app.example"},
		{"the default port of another scheme stays", "http://app.example:443", "http://app.example:443"},
		{"an IPv6 address gets its short form", "http://[0:0:0:0:0:0:0:1]:8080/", "http://[::1]:8080"},
		{"an app's own scheme has no origin", "com.example.app://host/cb", ""},
		{"nor has a URL without a host", "https://:443/", ""},
	} {
		assert.Equal(t, tt.want, Origin(tt.uri), tt.name)
	}
}
