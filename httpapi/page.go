package httpapi

import (
	"cmp"
	"fmt"
	"html"
	"strings"

	"github.com/valyala/fasthttp"

	"github.com/keyraft/keyraft/internal/i18n"
	"github.com/keyraft/keyraft/internal/l10n"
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

// errorPages holds the title and advice of the error page for each HTTP status.
var errorPages = map[int]struct {
	title, advice string `l10n:"text"`
}{
	fasthttp.StatusBadRequest:                  {"Bad Request", "The browser sent something that cannot be read. Start again at the application."},
	fasthttp.StatusForbidden:                   {"Forbidden", "That is not allowed here."},
	fasthttp.StatusNotFound:                    {"Not Found", "There is nothing at this address. Check the link, or start again at the application."},
	fasthttp.StatusMethodNotAllowed:            {"Method Not Allowed", "This address cannot be opened directly. Start again at the application."},
	fasthttp.StatusRequestTimeout:              {"Request Timeout", "The request did not arrive in time. Try again."},
	fasthttp.StatusRequestEntityTooLarge:       {"Request Entity Too Large", "The browser sent more than is accepted here."},
	fasthttp.StatusRequestURITooLong:           {"Request URI Too Long", "The address is longer than is accepted here."},
	fasthttp.StatusTooManyRequests:             {"Too Many Requests", "Wait a minute and try again."},
	fasthttp.StatusRequestHeaderFieldsTooLarge: {"Request Header Fields Too Large", "The browser sent too many headers. Delete this server's cookies and try again."},
	fasthttp.StatusInternalServerError:         {"Internal Server Error", "The server made a mistake. Give the request's number to the administrator."},
	fasthttp.StatusServiceUnavailable:          {"Service Unavailable", "The server cannot answer right now. Try again shortly."},
}

const errorPageHTML = `<!doctype html><html lang="%s"><head><meta charset="utf-8">` +
	`<meta name="viewport" content="width=device-width, initial-scale=1"><title>%d %s</title>%[9]s</head>` +
	`<body><main><h1>%[2]d %[3]s</h1>%[4]s<p lang="%[5]s">%[6]s</p><p>%[7]s %[8]s</p></main></body></html>`

// writePage sends a generic HTML error page. Page handlers render their own specific errors.
func writePage(c *fasthttp.RequestCtx, r *request, status int, detail l10n.Text) {
	SetPageHeaders(&c.Response.Header)
	c.SetStatusCode(status)
	c.SetContentType("text/html; charset=utf-8")
	lang := i18n.Language(string(c.QueryArgs().Peek("ui_locales")), string(c.Request.Header.Peek(fasthttp.HeaderAcceptLanguage)))
	page := errorPages[status]
	title, lang := i18n.Translate(lang, l10n.New(cmp.Or(page.title, fasthttp.StatusMessage(status))))
	var advice string
	if page.advice != "" {
		advice, _ = i18n.Translate(lang, l10n.New(page.advice))
		advice = "<p>" + advice + "</p>"
	}
	text, textLang := i18n.Translate(lang, detail)
	label, _ := i18n.Translate(lang, l10n.New("Request"))
	id := html.EscapeString(string(r.id[:r.idLen]))
	var links string
	if r.server != nil && r.server.cfg.PageStyle != "" {
		base := html.EscapeString(BasePath(c))
		links = `<link rel="stylesheet" href="` + base + r.server.cfg.PageStyle + `">` +
			`<link rel="icon" href="` + base + r.server.cfg.PageIcon + `">`
	}
	c.SetBodyString(fmt.Sprintf(errorPageHTML, lang, status, title, advice, textLang, html.EscapeString(text), label, id, links))
}
