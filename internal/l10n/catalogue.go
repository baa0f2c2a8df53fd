package l10n

import (
	"cmp"
	"fmt"
	"regexp"
	"strconv"
	"strings"
)

// Catalogue translates messages into one language.
type Catalogue struct {
	translations map[string]string
	templates    []template // only for Stored messages
}

// NewCatalogue returns a catalogue for a map from English format strings to their translations.
func NewCatalogue(translations map[string]string) *Catalogue {
	return &Catalogue{translations, newTemplates(translations)}
}

// Translate returns the translation of t. Parts without a translation stay in English.
// ok reports whether any part was translated.
func (c *Catalogue) Translate(t Text) (text string, ok bool) {
	return c.translate(t, func(s string) string { return s })
}

func (c *Catalogue) translate(t Text, filter func(string) string) (text string, ok bool) {
	switch {
	case t.source == nil:
		text = c.translations[t.english]
		ok = text != ""
	case t.source.stored:
		return c.translate(c.parseStored(t.english, maxDepth), filter)
	case t.source.filter != nil:
		text, ok = c.render(t.source, func(s string) string { return filter(t.source.filter(s)) })
	default:
		text, ok = c.render(t.source, filter)
	}
	if !ok {
		return filter(t.english), false
	}
	return text, true
}

// render formats the message s in the catalogue's language. ok reports whether any part was translated.
func (c *Catalogue) render(s *source, filter func(string) string) (text string, ok bool) {
	format := cmp.Or(c.translations[s.format], s.format)
	ok = format != s.format
	literals, verbs := ParseFormat(format)
	var out strings.Builder
	out.WriteString(literals[0])
	for i, verb := range verbs {
		if verb.Arg >= len(s.args) {
			return "", false
		}
		arg, translated := c.renderArg(verb.Spec, s.args[verb.Arg], filter)
		// A nested sentence keeps its full stop at the end, and before a space in a translated format.
		atEnd := i == len(verbs)-1 && literals[i+1] == ""
		beforeSpace := format != s.format && strings.HasPrefix(literals[i+1], " ")
		if translated && !atEnd && !beforeSpace {
			arg = strings.TrimSuffix(arg, ".")
		}
		ok = ok || translated
		out.WriteString(arg + literals[i+1])
	}
	return out.String(), ok
}

func (c *Catalogue) renderArg(spec string, arg any, filter func(string) string) (text string, ok bool) {
	switch arg := arg.(type) {
	case formatted:
		return c.translate(Text(arg), filter)
	case Text:
		text, ok = c.translate(arg, filter)
	case error:
		text, ok = c.translate(FromError(arg), filter)
	default:
		return filter(fmt.Sprintf(spec, arg)), false
	}
	return fmt.Sprintf(strings.Replace(spec, "w", "v", 1), text), ok
}

// Verb is a fmt placeholder, such as %q, in the format string of a translatable message.
type Verb struct {
	Spec string // without an argument index, such as "%q"
	Arg  int    // index of the argument, from 0
}

var verbPattern = regexp.MustCompile(`%([-+#0]*\d*(?:\.\d+)?)(?:\[([1-9])\])?([a-zA-Z%])`)

// ParseFormat splits a format string into its n verbs and the n+1 literal texts around them.
// It supports argument indexes such as %[2]s, but not * as a width.
func ParseFormat(format string) (literals []string, verbs []Verb) {
	between := verbPattern.Split(format, -1)
	literals = []string{between[0]}
	arg := 0
	for i, match := range verbPattern.FindAllStringSubmatch(format, -1) {
		if match[3] == "%" {
			literals[len(literals)-1] += "%" + between[i+1]
			continue
		}
		if index, err := strconv.Atoi(match[2]); err == nil {
			arg = index - 1
		}
		verbs = append(verbs, Verb{"%" + match[1] + match[3], arg})
		literals = append(literals, between[i+1])
		arg++
	}
	return literals, verbs
}
