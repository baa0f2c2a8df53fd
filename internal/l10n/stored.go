package l10n

import (
	"cmp"
	"slices"
	"strings"
)

const (
	// A stored text can quote another server, so the work spent on it is limited.
	maxStored = 1024 // bytes
	maxDepth  = 6
	// Formats with less literal text, such as "%s or %s", would match unrelated text.
	minLiteral = 8 // bytes
)

// template is a parsed English format string, used to find the format that produced a stored message.
type template struct {
	format   string
	literals []string
	verbs    []Verb
}

// formatted is an argument value that was parsed out of an already formatted English message. It is
// translated and inserted as text, without applying the format verb (such as %q) again.
type formatted Text

// newTemplates parses the English format strings that have placeholders and returns them, longest first.
func newTemplates(translations map[string]string) (out []template) {
	for format := range translations {
		if literals, verbs := ParseFormat(format); len(verbs) > 0 && len(strings.Join(literals, "")) >= minLiteral {
			out = append(out, template{format, literals, verbs})
		}
	}
	slices.SortFunc(out, func(a, b template) int {
		return cmp.Or(len(b.format)-len(a.format), cmp.Compare(a.format, b.format))
	})
	return out
}

// parseStored turns a stored English message back into a format string and arguments, so that it can be
// translated. Arguments are parsed recursively, up to depth levels.
func (c *Catalogue) parseStored(text string, depth int) Text {
	if !strings.Contains(text, " ") { // a name or a number
		return Format("%s", text)
	}
	if depth == 0 || len(text) > maxStored || c.translations[text] != "" {
		return New(text)
	}
	for _, t := range c.templates {
		if values, ok := t.match(text); ok {
			args := make([]any, len(values))
			for i, value := range values {
				args[t.verbs[i].Arg] = formatted(c.parseStored(value, depth-1))
			}
			return Text{english: text, source: &source{format: t.format, args: args}}
		}
	}
	for _, separator := range []string{": ", " ("} {
		if before, after, ok := strings.Cut(text, separator); ok {
			return Format("%v%s%v", c.parseStored(before, depth-1), separator, c.parseStored(after, depth-1))
		}
	}
	return New(text)
}

// match reports whether text fits this format string, and returns the substring for each placeholder.
func (t template) match(text string) (values []string, ok bool) {
	last := len(t.literals) - 1
	text, hasPrefix := strings.CutPrefix(text, t.literals[0])
	text, hasSuffix := strings.CutSuffix(text, t.literals[last])
	if !hasPrefix || !hasSuffix {
		return nil, false
	}
	for _, literal := range t.literals[1:last] {
		var value string
		if value, text, ok = strings.Cut(text, literal); !ok {
			return nil, false
		}
		values = append(values, value)
	}
	values = append(values, text)
	for i, value := range values { // only a verb after a colon or a bracket stands for a nested error
		nested := strings.HasSuffix(t.literals[i], ": ") || strings.HasSuffix(t.literals[i], "(")
		if !nested && (strings.Contains(value, ": ") || strings.Contains(value, " (")) {
			return nil, false
		}
	}
	return values, true
}
