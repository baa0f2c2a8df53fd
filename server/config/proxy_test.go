package config

import (
	"testing"

	"github.com/stretchr/testify/assert"
)

func TestProxySettingsAreValidated(t *testing.T) {
	for _, tt := range []struct{ listen, backend, want string }{
		{":8080", "http://a:1", "item 1 names no API"},
		{":8080", "http://a:1/x=y", "item 1 names no API"},
		{":8080", "a=http://a:1/x=y", ""},
		{":8080", "a=http://a:1/mcp,b=https://b", ""},
		{":8080", "", "is missing although proxy_listen"},
		{"", "a=http://a:1", "is missing although backend"},
		{":8080", "a:1", "item 1 is not"},
		{":8080", "a=http://user:hidden@a", "item 1 is not"},
		{":8080", "a=http://a,http://b", "item 2 names no API"},
		{":8080", "a=http://a,a=http://b", "item 2 names the same API"},
	} {
		_, _, err := LoadGateway(Sources{
			Flags: map[string]string{"nodes": "http://n:1", "credential-file": "c", "proxy-listen": tt.listen, "backend": tt.backend},
		})
		if tt.want == "" {
			assert.NoError(t, err, "%+v", tt)
		} else if assert.ErrorContains(t, err, tt.want) {
			assert.NotContains(t, err.Error(), "hidden")
		}
	}
}

func TestBackendCredentialsAreValidated(t *testing.T) {
	const two = "a=http://a,b=http://b"
	for _, tt := range []struct{ backend, file, header, want string }{
		{two, "a=f,b=g", "b=X-API-Key", ""},
		{"a=http://a", "f", "api-key", ""},
		{"a=http://a", "f", "", ""},
		{two, "https://c/v1=f", "https://c/v1=X-API-Key", ""},
		{two, "https://*.c=hidden", "", "item 1 lacks the name"},
		{two, "hidden", "", "item 1 lacks the name"},
		{two, "c=hidden", "", "item 1 lacks the name"},
		{two, "a=f,a=g", "", "item 2 names the same"},
		{two, "a=f", "b=X-Key", "without a credential"},
		{two, "a=f", "a=X-Key: hidden", "names no header"},
		{two, "a=f", "a=X-Keyraft-Subject", "names no header"},
	} {
		_, _, err := LoadGateway(Sources{Flags: map[string]string{
			"nodes": "http://n:1", "credential-file": "c", "proxy-listen": ":8080", "backend": tt.backend,
			"backend-credential-file": tt.file, "backend-credential-header": tt.header,
		}})
		if tt.want == "" {
			assert.NoError(t, err, "%+v", tt)
		} else if assert.ErrorContains(t, err, tt.want) {
			assert.NotContains(t, err.Error(), "hidden")
		}
	}
}

func FuzzBackendCredentials(f *testing.F) {
	f.Add("a=key=file")
	f.Add("a")
	f.Fuzz(func(t *testing.T, item string) {
		settings := Gateway{Backend: []string{"a=http://a", "b=http://b"}, BackendCredentialFile: []string{item}}
		production, _ := settings.BackendCredentials()
		for name, credential := range production {
			assert.Equal(t, item, name+"="+credential.File)
		}
	})
}

func FuzzBackends(f *testing.F) {
	f.Add("a=http://a:1/mcp")
	f.Add("=://=")
	f.Fuzz(func(t *testing.T, item string) {
		all, _ := Gateway{Backend: []string{item}}.Backends()
		for _, u := range all {
			assert.NotEmpty(t, u.Host, "%q gives %v", item, u)
			assert.Nil(t, u.User, "%v", u)
			assert.Empty(t, u.RawQuery, "%v", u)
		}
	})
}

func TestSandboxBackendsAreValidated(t *testing.T) {
	for _, tt := range []struct{ sandbox, file, want string }{
		{"a=http://s", "a=f", ""}, {"http://s", "f", ""}, {"b=http://s", "", ""}, {"a=s", "", "item 1 is not"},
		{"", "a=f", "lacks the name"},
	} {
		_, _, err := LoadGateway(Sources{Flags: map[string]string{
			"nodes": "http://n:1", "credential-file": "c", "proxy-listen": ":8080", "backend": "a=http://a",
			"sandbox-backend": tt.sandbox, "sandbox-backend-credential-file": tt.file,
		}})
		if tt.want == "" {
			assert.NoError(t, err, "%+v", tt)
		} else {
			assert.ErrorContains(t, err, tt.want, "%+v", tt)
		}
	}
}
