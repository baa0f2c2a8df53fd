package httpapi

import (
	"bytes"
	"encoding/json"
	"fmt"
	"reflect"
	"slices"

	"github.com/valyala/fasthttp"

	"github.com/keyraft/keyraft/internal/i18n"
	"github.com/keyraft/keyraft/internal/l10n"
)

// WriteTranslatedJSON sends v as JSON. It translates the fields named in members, at any depth, according to
// Accept-Language (RFC 9110 §12.5.4). The default language is English.
func WriteTranslatedJSON(c *fasthttp.RequestCtx, status int, v any, members ...string) error {
	lang := preferredLanguage(c)
	if lang == i18n.English {
		return WriteJSON(c, status, v)
	}
	text, err := json.Marshal(v)
	if err != nil {
		return fmt.Errorf("encode response: %w", err)
	}
	in := json.NewDecoder(bytes.NewReader(text))
	in.UseNumber() // preserve numbers exactly
	var doc any
	if err := in.Decode(&doc); err != nil {
		return fmt.Errorf("decode response for translation: %w", err)
	}
	c.Response.Header.Set(fasthttp.HeaderContentLanguage, lang)
	messages := map[string]l10n.Text{}
	collectMessages(reflect.ValueOf(v), messages)
	return WriteJSON(c, status, translateFields(doc, func(english string) string {
		m, ok := messages[english]
		if !ok { // a string field
			m = l10n.New(english)
		}
		translated, _ := i18n.Translate(lang, m)
		return translated
	}, members, false))
}

// collectMessages adds each translatable message in v to messages, keyed by its English text.
func collectMessages(v reflect.Value, messages map[string]l10n.Text) {
	switch v.Kind() {
	case reflect.Pointer, reflect.Interface:
		collectMessages(v.Elem(), messages)
	case reflect.Slice, reflect.Map:
		for _, element := range v.Seq2() {
			collectMessages(element, messages)
		}
	case reflect.Struct:
		if v.Type() == reflect.TypeFor[l10n.Text]() {
			text, _ := reflect.TypeAssert[l10n.Text](v)
			messages[text.String()] = text
			return
		}
		for field, value := range v.Fields() {
			if field.IsExported() || field.Anonymous {
				collectMessages(value, messages)
			}
		}
	default: // other kinds hold no messages
	}
}

// translateFields translates the strings in the decoded JSON value v that belong to fields named in members.
// It modifies v in place and returns the result. translate translates one string. isMember is true if v is itself the
// value of such a field.
func translateFields(v any, translate func(string) string, members []string, isMember bool) any {
	switch v := v.(type) {
	case string:
		if isMember {
			return translate(v)
		}
	case []any:
		for i := range v {
			v[i] = translateFields(v[i], translate, members, isMember)
		}
	case map[string]any:
		for name := range v {
			v[name] = translateFields(v[name], translate, members, slices.Contains(members, name))
		}
	}
	return v
}

// preferredLanguage returns the supported language that best matches the Accept-Language header.
func preferredLanguage(c *fasthttp.RequestCtx) string {
	return i18n.Language("", string(c.Request.Header.Peek(fasthttp.HeaderAcceptLanguage)))
}
