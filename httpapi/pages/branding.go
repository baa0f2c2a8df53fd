package pages

import (
	"cmp"
	"crypto/sha256"
	"encoding/hex"
	"strings"

	"github.com/valyala/fasthttp"

	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/httpapi"
	"github.com/keyraft/keyraft/tenants"
)

// brandingPath is the path of a tenant's style sheet, relative to its issuer.
const brandingPath = "/branding.css"

// brand holds the name, logo URL and style sheet URL of a tenant with custom branding.
type brand struct{ Name, Logo, Style string }

// tenantBrand returns the tenant's branding for templates, or nil for the default design.
func (x *pageRequest) tenantBrand() *brand {
	t, _ := x.view.Tenant(x.tenant)
	b := t.GetBranding()
	if b == nil {
		return nil
	}
	out := &brand{Name: b.GetName(), Logo: b.GetLogoUri()}
	out.Name = cmp.Or(out.Name, t.GetDisplayName())
	if style := styleOf(b); style != "" {
		out.Style = x.tenantPath(brandingPath) + "?v=" + styleVersion(style)
	}
	return out
}

// styleOf returns the tenant's colours as CSS. The colours were validated when they were saved. Text on the
// accent colour is black or white, for contrast. Links keep their colour, because the accent may be
// unreadable on their background.
func styleOf(b *state.Branding) string {
	var s strings.Builder
	if c := b.GetAccent(); c != "" {
		s.WriteString("button.first, form[data-passkey]:first-of-type button { background: " + c + "; border-color: " + c + "; color: " + tenants.TextColourOn(c) + "; }\n")
	}
	if c := b.GetBackground(); c != "" {
		s.WriteString("body { background: " + c + "; }\n")
	}
	return s.String()
}

func styleVersion(style string) string {
	sum := sha256.Sum256([]byte(style))
	return hex.EncodeToString(sum[:8])
}

// handleBranding handles GET /branding.css. The response may be cached for a year if the URL has the
// content's hash.
func (p *pages) handleBranding(c *fasthttp.RequestCtx, v *state.View) error {
	t, _ := v.Tenant(httpapi.TenantID(c))
	style := styleOf(t.GetBranding())
	if string(c.QueryArgs().Peek("v")) == styleVersion(style) {
		c.Response.Header.Set(fasthttp.HeaderCacheControl, "public, max-age=31536000, immutable")
	}
	c.Response.Header.Set("X-Content-Type-Options", "nosniff")
	c.SetContentType("text/css; charset=utf-8")
	c.SetBodyString(style)
	return nil
}
