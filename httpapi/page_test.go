package httpapi

import (
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/valyala/fasthttp"
)

func TestErrorPageUsesTheBrowsersLanguage(t *testing.T) {
	t.Parallel()
	s := &Server{cfg: Config{PageTexts: Catalogues{
		"en": {"status.403.advice": "Not here.", "error.details": "Details", "error.request": "Request"},
		"de": {
			"status.403.title": "Nicht erlaubt", "status.403.advice": "Nicht hier.", "refusal.off": "Abgeschaltet.",
			"error.details": "Einzelheiten", "error.request": "Anfrage",
		},
	}}}
	const detail = `</summary><p lang="en">a &lt; b</p></details>`
	for _, tt := range []struct{ lang, key, want string }{
		{"en", "", `<h1>403 Forbidden</h1><p>Not here.</p><details><summary>Details` + detail + `<p>Request </p>`},
		{"de", "", `<h1>403 Nicht erlaubt</h1><p>Nicht hier.</p><details><summary>Einzelheiten` + detail + `<p>Anfrage </p>`},
		{"de", "refusal.off", `<h1>403 Nicht erlaubt</h1><p>Abgeschaltet.</p><details>`},
	} {
		var c fasthttp.RequestCtx
		c.Request.Header.Set(fasthttp.HeaderAcceptLanguage, tt.lang)
		s.writePage(&c, new(request), fasthttp.StatusForbidden, tt.key, "a < b")
		assert.Contains(t, string(c.Response.Body()), `<html lang="`+tt.lang+`">`)
		assert.Contains(t, string(c.Response.Body()), tt.want)
	}
}
