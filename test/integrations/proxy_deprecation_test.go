package integrations

import (
	"net/http"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/test/testutil/testwait"
)

// setSunset deprecates the page's API with this sunset, or takes that back with the zero time. It waits for the gateway.
func (p *proxyGuide) setSunset(t *testing.T, token string, at time.Time) {
	change, want := object{"deprecated": false, "sunset_at": nil}, ""
	if !at.IsZero() {
		change = object{"deprecated": true, "sunset_at": at.Unix()}
		want = at.UTC().Format(http.TimeFormat)
	}

	require.NoError(t, p.admin.Write(t.Context(), "PATCH", "/admin/v1/apis/orders", change, nil))
	testwait.Within(t, patience, "the gateway has the sunset", func() bool {
		r := send(t, "GET", "http://"+p.addr(gatewayPort)+"/validate?api=orders", token,
			"X-Forwarded-Method", "GET", "X-Forwarded-Uri", "/orders/5")
		return r.header.Get("Sunset") == want
	})
}

// checkDeprecation checks what a caller learns before and after the API's sunset.
func (p *proxyGuide) checkDeprecation() {
	token := p.issue("read")
	defer p.setSunset(p.t, token, time.Time{})
	p.check("410 and deprecation headers", func(t *testing.T) {
		sunset := time.Now().AddDate(1, 0, 0)
		p.setSunset(t, token, sunset)
		for _, port := range p.fronts {
			r := send(t, "GET", "http://"+p.addr(port)+"/orders/5", token)
			require.Equal(t, http.StatusOK, r.status)
			if !p.dropsFigures {
				assert.Regexp(t, `^@\d+$`, r.header.Get("Deprecation"))
				assert.Equal(t, sunset.UTC().Format(http.TimeFormat), r.header.Get("Sunset"))
			}
		}

		p.setSunset(t, token, time.Now())
		for _, port := range p.fronts {
			r := send(t, "GET", "http://"+p.addr(port)+"/orders/5", token)
			assert.Equal(t, http.StatusGone, r.status)
			assert.Equal(t, "no-store", r.header.Get("Cache-Control"))
			assert.Empty(t, r.header.Get("X-Reached-Api"))
		}
	})
}
