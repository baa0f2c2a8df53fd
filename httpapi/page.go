package httpapi

import (
	"html"
	"strconv"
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

// german holds the German title and advice of the error page for each HTTP status.
var german = map[int][2]string{
	fasthttp.StatusBadRequest:                  {"Anfrage nicht lesbar", "Der Browser hat etwas geschickt, das hier nicht gelesen wird. Beginnen Sie bei der Anwendung noch einmal."},
	fasthttp.StatusForbidden:                   {"Nicht erlaubt", "Das ist hier nicht erlaubt."},
	fasthttp.StatusNotFound:                    {"Seite nicht gefunden", "Unter dieser Adresse gibt es nichts. Prüfen Sie den Link, oder beginnen Sie bei der Anwendung noch einmal."},
	fasthttp.StatusMethodNotAllowed:            {"So nicht erreichbar", "Diese Adresse lässt sich nicht direkt öffnen. Beginnen Sie bei der Anwendung noch einmal."},
	fasthttp.StatusRequestTimeout:              {"Zeit abgelaufen", "Die Anfrage kam nicht rechtzeitig an. Versuchen Sie es noch einmal."},
	fasthttp.StatusRequestEntityTooLarge:       {"Anfrage zu groß", "Der Browser hat mehr geschickt, als hier angenommen wird."},
	fasthttp.StatusRequestURITooLong:           {"Adresse zu lang", "Die Adresse ist länger, als hier angenommen wird."},
	fasthttp.StatusTooManyRequests:             {"Zu viele Anfragen", "Warten Sie eine Minute und versuchen Sie es noch einmal."},
	fasthttp.StatusRequestHeaderFieldsTooLarge: {"Anfrage zu groß", "Der Browser hat zu viele Kopfzeilen geschickt. Löschen Sie die Cookies dieses Servers und versuchen Sie es noch einmal."},
	fasthttp.StatusInternalServerError:         {"Fehler des Servers", "Der Server hat einen Fehler gemacht. Nennen Sie der Verwaltung die Nummer der Anfrage."},
	fasthttp.StatusServiceUnavailable:          {"Gerade nicht erreichbar", "Der Server kann gerade nicht antworten. Versuchen Sie es gleich noch einmal."},
}

// writePage sends a generic HTML error page. Page handlers render their own specific errors.
func writePage(c *fasthttp.RequestCtx, r *request, status int, detail l10n.Text) {
	SetPageHeaders(&c.Response.Header)
	c.SetStatusCode(status)
	c.SetContentType("text/html; charset=utf-8")
	lang := i18n.Language(string(c.QueryArgs().Peek("ui_locales")), string(c.Request.Header.Peek(fasthttp.HeaderAcceptLanguage)))
	title := fasthttp.StatusMessage(status)
	advice := ""
	number := "Request"
	if own, ok := german[status]; ok && lang == "de" {
		title = own[0]
		advice = "<p>" + own[1] + "</p>"
		number = "Anfrage"
	} else {
		lang = i18n.English
	}
	text, of := i18n.Translate(lang, detail)
	title = strconv.Itoa(status) + " " + title
	c.SetBodyString(`<!doctype html><html lang="` + lang + `"><head><meta charset="utf-8"><meta name="viewport" content="width=device-width, initial-scale=1"><title>` +
		title + `</title></head><body><main><h1>` + title + `</h1>` + advice + `<p lang="` + of + `">` + html.EscapeString(text) + `</p><p>` + number + ` ` + html.EscapeString(string(r.id[:r.idLen])) + `</p></main></body></html>`)
}
