package httpapi

import (
	"cmp"
	"fmt"
	"html"
	"strconv"
	"strings"

	"github.com/valyala/fasthttp"

	"github.com/keyraft/keyraft/internal/i18n"
)

// SetPageHeaders sets the security headers for an HTML page. They forbid cross-origin resources, inline
// scripts, framing, caching and forms that lead to other origins. It leaves window.opener intact, because
// applications sign users in through popups. Call IsolateWindow to clear window.opener.
func SetPageHeaders(h *fasthttp.ResponseHeader) {
	h.Set("Content-Security-Policy", "default-src 'none'; style-src 'self'; script-src 'self'; img-src 'self'; connect-src 'self'; "+ownFormsOnly+"frame-ancestors 'none'; base-uri 'none'")
	h.Set("X-Frame-Options", "DENY")
	h.Set("X-Content-Type-Options", "nosniff")
	h.Set(fasthttp.HeaderCacheControl, "no-store")
	// With no-referrer, browsers would post our forms with "Origin: null", like a sandboxed page. same-origin
	// also sends no referrer to other origins.
	h.Set(fasthttp.HeaderReferrerPolicy, "same-origin")
}

const ownFormsOnly = "form-action 'self'; "

// IsolateWindow cuts the link between the page's window and the window that opened it. Use it for pages that
// are never part of an application's login or logout.
func IsolateWindow(h *fasthttp.ResponseHeader) {
	h.Set("Cross-Origin-Opener-Policy", "same-origin")
}

// AllowFormRedirects lets a page's forms lead to any address. Browsers apply form-action to every redirect
// after a form, and an application's callback may redirect anywhere. Call it after SetPageHeaders.
func AllowFormRedirects(h *fasthttp.ResponseHeader) {
	policy := string(h.Peek("Content-Security-Policy"))
	h.Set("Content-Security-Policy", strings.Replace(policy, ownFormsOnly, "", 1))
}

// AllowFrames lets a page embed frames. Any origin is allowed, because browsers apply frame-src to the
// redirects of a frame too. Call it after SetPageHeaders.
func AllowFrames(h *fasthttp.ResponseHeader) {
	policy := string(h.Peek("Content-Security-Policy"))
	h.Set("Content-Security-Policy", policy+"; frame-src https: http:")
}

// AllowFraming lets same-origin pages embed this page in a frame. Call it after SetPageHeaders.
func AllowFraming(h *fasthttp.ResponseHeader) {
	policy := string(h.Peek("Content-Security-Policy"))
	h.Set("Content-Security-Policy", strings.Replace(policy, "frame-ancestors 'none'", "frame-ancestors 'self'", 1))
	h.Set("X-Frame-Options", "SAMEORIGIN")
}

// AllowAnyFraming lets any site embed this page in a frame. Use it only for a page without text or controls.
// Call it after SetPageHeaders.
func AllowAnyFraming(h *fasthttp.ResponseHeader) {
	policy := string(h.Peek("Content-Security-Policy"))
	h.Set("Content-Security-Policy", strings.Replace(policy, "frame-ancestors 'none'; ", "", 1))
	h.Del("X-Frame-Options")
}

// AllowImages lets a page load images from origin, unless origin is empty. Call it after SetPageHeaders.
func AllowImages(h *fasthttp.ResponseHeader, origin string) {
	if origin != "" {
		const own = "img-src 'self'"
		policy := string(h.Peek("Content-Security-Policy"))
		h.Set("Content-Security-Policy", strings.Replace(policy, own, own+" "+origin, 1))
	}
}

// Brand is what pages show of a tenant. Only Name and Logo are never "".
type Brand struct {
	Name               string
	Logo, Style        string // URLs
	LogoOrigin         string // for AllowImages
	Accent, Background string // #rrggbb
}

// Catalogues holds the texts of the pages, by language and key.
type Catalogues map[string]map[string]string

// Advice returns what a user can do about a response with this HTTP status, or "" if the catalogue does not say.
func (c Catalogues) Advice(lang string, status int) string {
	return c[lang]["status."+strconv.Itoa(status)+".advice"]
}

const errorPageHTML = `<!doctype html><html lang="%s"><head><meta charset="utf-8">` +
	`<meta name="viewport" content="width=device-width, initial-scale=1"><title>%d %s%s</title>%s</head>` +
	`<body><main>%s<h1>%[2]d %[3]s</h1><p>%[7]s</p>` +
	`<details><summary>%s</summary><p lang="en">%s</p></details><p>%s %s</p>%s</main></body></html>`

// writePage sends a generic HTML error page. It shows the catalogue's text for key, or else its advice for the status.
// detail is English, so it is folded away. Page handlers render their own specific errors.
func (s *Server) writePage(c *fasthttp.RequestCtx, r *request, status int, key, detail string) {
	SetPageHeaders(&c.Response.Header)
	c.SetStatusCode(status)
	c.SetContentType("text/html; charset=utf-8")
	lang := i18n.Language(string(c.QueryArgs().Peek("ui_locales")), string(c.Request.Header.Peek(fasthttp.HeaderAcceptLanguage)))
	words := s.cfg.PageTexts[lang]
	title := cmp.Or(words["status."+strconv.Itoa(status)+".title"], fasthttp.StatusMessage(status))
	advice := cmp.Or(words[key], s.cfg.PageTexts.Advice(lang, status))

	escape := html.EscapeString
	var owner, links, banner, onward string
	if r.server != nil && s.cfg.PageBrand != nil {
		brand := s.cfg.PageBrand(c)
		AllowImages(&c.Response.Header, brand.LogoOrigin)
		owner = " · " + escape(brand.Name)
		links = `<link rel="stylesheet" href="` + escape(BasePath(c)) + s.cfg.PageStyle + `"><link rel="icon" href="` + escape(brand.Logo) + `">`
		if brand.Style != "" {
			links += `<link rel="stylesheet" href="` + escape(brand.Style) + `">`
		}
		banner = `<p class="brand"><img src="` + escape(brand.Logo) + `" alt=""><bdi>` + escape(brand.Name) + `</bdi></p>`
		onward = `<p><a class="button first" href="` + escape(TenantPrefix(c)) + `/account">` + escape(words["account.title"]) + `</a></p>`
	}

	c.SetBodyString(fmt.Sprintf(errorPageHTML, lang, status, escape(title), owner, links, banner, escape(advice),
		escape(words["error.details"]), escape(detail), escape(words["error.request"]), escape(string(r.id[:r.idLen])), onward))
}
