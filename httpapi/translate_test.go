package httpapi

import (
	"encoding/json"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/valyala/fasthttp"

	"github.com/keyraft/keyraft/internal/i18n"
	"github.com/keyraft/keyraft/internal/l10n"
)

func TestJSONMessagesAreTranslated(t *testing.T) {
	t.Parallel()
	type finding struct{ Detail l10n.Text }
	type line struct {
		finding
		Name string
	}
	detail := l10n.Format("<%s>", l10n.New("role"))
	for _, lang := range i18n.Languages() {
		var c fasthttp.RequestCtx
		c.Request.Header.Set(fasthttp.HeaderAcceptLanguage, lang)
		err := WriteTranslatedJSON(&c, fasthttp.StatusOK, map[string]any{"Items": []*line{{finding{detail}, "role"}, nil}}, "Detail")
		require.NoError(t, err)
		var got struct{ Items []line }
		err = json.Unmarshal(c.Response.Body(), &got)
		require.NoError(t, err, lang)
		want, _ := i18n.Translate(lang, detail)
		assert.Equal(t, want, got.Items[0].Detail.String(), lang)
		assert.Equal(t, "role", got.Items[0].Name, lang)
	}
}
