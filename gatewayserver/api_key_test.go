package gatewayserver

import (
	"testing"

	"github.com/stretchr/testify/assert"
)

// FuzzPickAddress checks that nothing a client puts into X-Forwarded-For changes the address that proxies added.
func FuzzPickAddress(f *testing.F) {
	for _, seed := range []string{"", ",", "10.0.0.1", "10.0.0.1, [::1]:80,", "unknown"} {
		f.Add(seed)
	}
	f.Fuzz(func(t *testing.T, forged string) {
		one, _ := pickAddress([]string{forged + ", ::ffff:192.0.2.7"}, 1)
		two, _ := pickAddress([]string{forged, "192.0.2.7:4711, 10.0.0.2"}, 2)
		assert.Equal(t, "192.0.2.7", one.String())
		assert.Equal(t, one, two)
		got, _ := pickAddress([]string{"192.0.2.7"}, 2)
		assert.False(t, got.IsValid(), "a list that is too short gives %v", got)
	})
}
