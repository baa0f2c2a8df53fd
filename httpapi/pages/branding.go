package pages

import (
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"html"
	"strings"
	"sync"
	"unicode"
	"unicode/utf8"

	"github.com/valyala/fasthttp"

	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/httpapi"
	"github.com/keyraft/keyraft/tenants"
)

// The paths of a tenant's style sheet, and of the logo of a tenant that has none of its own. Both are relative to its issuer.
const (
	brandingPath = "/branding.css"
	monogramPath = "/branding.svg"
)

var productIcon = sync.OnceValue(func() string { return AssetPath("icon.svg") })

// NewBrandFinder returns brandOf for the error pages and the portal, which must work without a leader.
func NewBrandFinder(local func() *state.View) func(*fasthttp.RequestCtx) *httpapi.Brand {
	return func(c *fasthttp.RequestCtx) *httpapi.Brand { return brandOf(c, local()) }
}

// brandOf returns what pages show of the request's tenant. One without branding, or an unknown one, gets Keyraft's logo.
func brandOf(c *fasthttp.RequestCtx, v *state.View) *httpapi.Brand {
	t := v.Tenant(httpapi.TenantID(c))
	b := t.GetBranding()
	if b == nil {
		return &httpapi.Brand{Name: tenants.BrandName(t), Logo: httpapi.BasePath(c) + productIcon()}
	}

	out := &httpapi.Brand{
		Name: tenants.BrandName(t), Logo: b.GetLogoUri(), LogoOrigin: tenants.LogoOrigin(b), Accent: b.GetAccent(), Background: b.GetBackground(),
	}
	if out.Logo == "" {
		out.Logo = httpapi.TenantPrefix(c) + monogramPath + "?v=" + versionOf(drawMonogram(t))
	}
	if style := styleOf(b); style != "" {
		out.Style = httpapi.TenantPrefix(c) + brandingPath + "?v=" + versionOf(style)
	}
	return out
}

// drawMonogram returns an SVG image with the first letter of the tenant's name on its colour.
func drawMonogram(t *state.Tenant) string {
	const image = `<svg xmlns="http://www.w3.org/2000/svg" viewBox="0 0 32 32" width="32" height="32">` +
		`<rect width="32" height="32" rx="8" fill="%s"/>` +
		`<text x="16" y="23" text-anchor="middle" font-family="system-ui, sans-serif" font-size="20" font-weight="700" fill="%s">%s</text></svg>`
	first, _ := utf8.DecodeRuneInString(tenants.BrandName(t))
	accent := tenants.AccentOf(t)
	return fmt.Sprintf(image, accent, tenants.TextColourOn(accent), html.EscapeString(string(unicode.ToUpper(first))))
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

func versionOf(content string) string {
	sum := sha256.Sum256([]byte(content))
	return hex.EncodeToString(sum[:8])
}

// handleBranding handles GET /branding.css.
func (p *pages) handleBranding(c *fasthttp.RequestCtx, v *state.View) error {
	t := v.Tenant(httpapi.TenantID(c))
	writeVersioned(c, "text/css; charset=utf-8", styleOf(t.GetBranding()))
	return nil
}

// handleMonogram handles GET /branding.svg.
func (p *pages) handleMonogram(c *fasthttp.RequestCtx, v *state.View) error {
	t := v.Tenant(httpapi.TenantID(c))
	writeVersioned(c, "image/svg+xml", drawMonogram(t))
	return nil
}

// writeVersioned sends a file that may be cached for a year if the URL has the content's hash.
func writeVersioned(c *fasthttp.RequestCtx, mediaType, content string) {
	if string(c.QueryArgs().Peek("v")) == versionOf(content) {
		c.Response.Header.Set(fasthttp.HeaderCacheControl, "public, max-age=31536000, immutable")
	}
	c.Response.Header.Set("X-Content-Type-Options", "nosniff")
	c.SetContentType(mediaType)
	c.SetBodyString(content)
}
