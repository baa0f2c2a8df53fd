package httpapi

import (
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/valyala/fasthttp"

	"github.com/keyraft/keyraft/internal/l10n"
)

func TestErrorPageUsesTheBrowsersLanguage(t *testing.T) {
	t.Parallel()
	for lang, want := range map[string]string{
		"en": `<h1>403 Forbidden</h1><p>That is not allowed here.</p><p lang="en">a &lt; b</p><p>Request </p></main>`,
		"de": `<h1>403 Nicht erlaubt</h1><p>Das ist hier nicht erlaubt.</p><p lang="en">a &lt; b</p><p>Anfrage </p></main>`,
	} {
		var c fasthttp.RequestCtx
		c.Request.Header.Set(fasthttp.HeaderAcceptLanguage, lang)
		writePage(&c, new(request), fasthttp.StatusForbidden, l10n.New("a < b"))
		assert.Contains(t, string(c.Response.Body()), `<html lang="`+lang+`">`)
		assert.Contains(t, string(c.Response.Body()), want)
	}
}
