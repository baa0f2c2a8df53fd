package oauth

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
)

func TestRisksOfAClientAreNamed(t *testing.T) {
	t.Parallel()
	ofGrants := func(grants ...string) string { return strings.Join(GrantRisks(grants), "\n") }
	for _, tt := range []struct{ name, got, want string }{
		{"a code with refresh tokens has none", ofGrants("authorization_code", "refresh_token"), ""},
		{"implicit exposes tokens", ofGrants("implicit"), "exposes tokens"},
		{"password exposes the password", ofGrants("password"), "shows the user's password"},
		{"a machine gets no refresh tokens", ofGrants("client_credentials", "refresh_token"), "has no effect"},
		{"https has none", RedirectRisk("https://app.example/cb"), ""},
		{"http has none at a loopback address", RedirectRisk("http://[::1]:8080/cb"), ""},
		{"localhost may be another host", RedirectRisk("http://localhost/cb"), "use 127.0.0.1"},
		{"http elsewhere can be read", RedirectRisk("http://app.example/cb"), "use https"},
		{"a star is no wildcard", RedirectRisk("https://app.example/*"), "no wildcard"},
		{"a variable was not replaced", RedirectRisk("https://${HOST}/cb"), "variable"},
	} {
		assert.Equal(t, tt.want == "", tt.got == "", "%s: %s", tt.name, tt.got)
		assert.Contains(t, tt.got, tt.want, tt.name)
	}
}
