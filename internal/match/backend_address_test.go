package match

import (
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

func TestBackendPatternCovers(t *testing.T) {
	for _, tt := range []struct {
		pattern, backend string
		want             bool
	}{
		{"http://10.0.0.5:*", "http://10.0.0.5:3000/v2", true},
		{"http://10.0.0.5:*", "http://10.0.0.50:3000", false},
		{"http://10.0.0.5:*", "https://10.0.0.5", false},
		{"http://[::1]:*", "http://[::1]:3000", true},
		{"http://*:3000", "http://orders:3000", true},
		{"https://*.shop.internal", "https://Orders.Shop.internal:443", true},
		{"https://*.shop.internal", "https://orders.shop.internal:8443", false},
		{"https://*.shop.internal", "https://workshop.internal", false},
		{"https://*.shop.internal", "https://orders.shop.internal.example", false},
		{"https://api.example/", "https://api.example", true},
		{"https://api.example/v1", "https://api.example/v1/chat", true},
		{"https://api.example/v1", "https://api.example/v10", false},
		{"https://api.example/v1", "https://api.example", false},
	} {
		pattern, err := ParseBackendPattern(tt.pattern)
		require.NoError(t, err, tt.pattern)
		backend, err := ParseBackend(tt.backend)
		require.NoError(t, err, tt.backend)
		assert.Equal(t, tt.want, pattern.Covers(backend), "%s covers %s", tt.pattern, tt.backend)
	}
}

func TestUnclearBackendsAreRefused(t *testing.T) {
	for _, address := range []string{
		"orders:3000", "ftp://orders", "http://", "http://ann:secret@orders", "http://orders/?a", "http://orders#a", "http://*.shop",
		"http://orders/v1/../admin", "http://orders/v1/%2e%2e/admin", "http://orders/a b", "http://ördner",
	} {
		_, err := ParseBackend(address)
		assert.Error(t, err, address)
	}
	for _, pattern := range []string{"*", "*.shop", "http://*shop", "http://a.*.shop", "http://shop:80*"} {
		_, err := ParseBackendPattern(pattern)
		assert.Error(t, err, pattern)
	}
}

func FuzzParseBackendPattern(f *testing.F) {
	f.Add("http://*.shop:*/v1", "http://a.shop:1/v1/b")
	f.Fuzz(func(t *testing.T, text, address string) {
		backend, err := ParseBackend(address)
		if err != nil {
			return
		}
		assert.True(t, PatternOf(backend).Covers(backend))
		if pattern, err := ParseBackendPattern(text); err == nil && pattern.Covers(backend) {
			assert.Equal(t, pattern.scheme, backend.Scheme)
		}
	})
}
