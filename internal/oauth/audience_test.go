package oauth

import (
	"testing"

	"github.com/stretchr/testify/assert"
)

// URLs compare by RFC 3986 §6.2.3.
func TestSameAudience(t *testing.T) {
	for _, c := range []struct {
		a, b string
		same bool
	}{
		{"https://api.example", "https://api.example/", true},
		{"https://api.example", "HTTPS://API.Example", true},
		{"https://api.example/v1", "https://api.example:443/v1", true},
		{"http://api.example:80", "http://api.example:/", true},
		{"https://[::1]:443", "https://[::1]/", true},
		{"https://api.example?a=b", "https://api.example/?a=b", true},
		{"https://api.example/~a%2fb", "https://api.example/%7Ea%2Fb", true},
		{"https://api.example/a/./b/../c", "https://api.example/a/c", true},
		{"https://api.example/a/b/..", "https://api.example/a/", true},
		{"api://Orders", "api://orders/", true},
		{"rabbitmq", "rabbitmq", true},

		{"https://api.example/mcp", "https://api.example/mcp/", false},
		{"https://api.example/", "https://api.example//", false},
		{"https://api.example/v1", "https://api.example/V1", false},
		{"https://api.example/a/b", "https://api.example/a%2Fb", false},
		{"https://api.example", "http://api.example", false},
		{"https://api.example", "https://api.example:80", false},
		{"https://api.example", "https://api.example:8443", false},
		{"https://api.example", "https://api.example.", false},
		{"https://api.example", "https://api.example?", false},
		{"https://api.example", "https://a@api.example", false},
		{"https://A@api.example", "https://a@api.example", false},
		{"https://k.example", "https://\u212a.example", false},
		{"https://[::443]", "https://[:]", false},
		{"rabbitmq", "RabbitMQ", false},
		{"rabbitmq", "rabbitmq/", false},
		{"urn:example:a", "urn:example:A", false},
	} {
		assert.Equal(t, c.same, SameAudience(c.a, c.b), "%s and %s", c.a, c.b)
		assert.Equal(t, c.same, HasAudience([]string{"other", c.b}, c.a), "%s and %s", c.a, c.b)
		assert.Equal(t, c.same, ShareAudience([]string{"x", c.a}, []string{"y", c.b}), "%s and %s", c.a, c.b)
	}
}

// Gateways compare audiences for every request.
func TestComparingUsualAudiencesDoesNotAllocate(t *testing.T) {
	list := []string{"orders", "https://other.example:8443/v1", "https://api.example"}
	assert.Zero(t, testing.AllocsPerRun(10, func() { HasAudience(list, "https://api.example/") }))
}

func TestAURLWithABrokenEscapeIsNoAudience(t *testing.T) {
	assert.False(t, ValidAudience("https://api.example/%/../%61"))
	assert.True(t, ValidAudience("https://api.example/%61"))
	assert.True(t, ValidAudience("100%"))
}

func FuzzNormalizeAudience(f *testing.F) {
	for _, seed := range []string{"", "rabbitmq", "HTTPS://u@API.example:443/a/../%7e?%2f#x", "a://%", "a://[::1]:/.", "a://b/%%32e", "http://a:80:80"} {
		f.Add(seed)
	}
	f.Fuzz(func(t *testing.T, s string) {
		once := NormalizeAudience(s)
		assert.LessOrEqual(t, len(once), len(s), "%q grew to %q", s, once)
		if !hasBrokenEscape(s) { // ValidAudience refuses the others
			assert.Equal(t, once, NormalizeAudience(once), "%q", s)
		}
	})
}
