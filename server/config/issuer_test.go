package config_test

import (
	"testing"

	"github.com/stretchr/testify/assert"

	"github.com/keyraft/keyraft/server/config"
)

// TestIssuerIsNormalizedOrRefused checks that a node starts only with an issuer that browsers can use. An empty
// result means that the issuer is refused.
func TestIssuerIsNormalizedOrRefused(t *testing.T) {
	for given, want := range map[string]string{
		"https://login.example.com:443":           "https://login.example.com",
		"HTTPS://Login.Example.COM/Auth":          "https://login.example.com/Auth",
		"http://LOCALHOST:80":                     "http://localhost",
		"https://login.example.com:":              "https://login.example.com",
		"https://login.example.com:08443/a.b/c":   "https://login.example.com:8443/a.b/c",
		"https://login.example.com:80":            "https://login.example.com:80",
		"https://[2001:DB8:0::1]:443":             "https://[2001:db8::1]",
		"https://IS.example.com:443/oauth2/token": "https://IS.example.com:443/oauth2/token",
		"https://a/t/carbon.super/oauth2/token":   "https://a/t/carbon.super/oauth2/token",
		"https://bücher.example":                  "",
		"https://a:0":                             "",
		"https://a:70000":                         "",
		"https://a//auth":                         "",
		"https://a/x/../auth":                     "",
		"https://a/my%20auth":                     "",
		"https://a/auth;v=1":                      "",
		"https://a/portal":                        "",
		"https://a/t/acme":                        "",
	} {
		c, _, err := config.Load(config.Sources{Flags: map[string]string{"issuer": given}})
		if want == "" {
			assert.Error(t, err, given)
		} else if assert.NoError(t, err, given) {
			assert.Equal(t, want, c.Issuer)
		}
	}
}
