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
	"github.com/keyraft/keyraft/tokens"
)

// brandingPath is the path of a tenant's style sheet, relative to its issuer.
const brandingPath = "/branding.css"

// brand holds the name, logo URL and style sheet URL of a tenant. The URLs may be "".
type brand struct{ Name, Logo, Style string }

// tenantBrand returns what the pages show of the tenant. One without branding gets Keyraft's logo.
func (x *pageRequest) tenantBrand() *brand {
	t, _ := x.view.Tenant(x.tenant)
	name := cmp.Or(t.GetDisplayName(), t.GetId(), tokens.DefaultTenant)
	if strings.EqualFold(name, tokens.DefaultTenant) { // nobody chose this name, and it means nothing to a user
		name = "Keyraft"
	}
	b := t.GetBranding()
	if b == nil {
		return &brand{Name: name, Logo: httpapi.BasePath(x.RequestCtx) + x.p.render.assetPath("icon.svg")}
	}
	out := &brand{Name: cmp.Or(b.GetName(), name), Logo: b.GetLogoUri()}
	if style := styleOf(b); style != "" {
		out.Style = x.tenantPath(brandingPath) + "?v=" + styleVersion(style)
	}
	return out
}

// styleOf returns the tenant's colours as CSS. The colours were validated when they were saved. Text on the
// accent colour is black or white, for contrast. Links take the text's colour, because the accent may be
// unreadable on their background.
func styleOf(b *state.Branding) string {
	var s strings.Builder
	if c := b.GetAccent(); c != "" {
		s.WriteString(":root { --accent: " + c + "; --on-accent: " + tenants.TextColourOn(c) + "; --link: var(--ink); }\n")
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
