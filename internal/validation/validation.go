// Package validation holds the error with which every service refuses a field of its input.
package validation

import "github.com/keyraft/keyraft/internal/oauth"

// FieldError names an invalid field and says how to fix it. The HTTP APIs answer it with status 400.
type FieldError struct {
	Field  string `json:"field"` // as the API spells it, such as "redirect_uris[1]"
	Detail string `json:"detail"`
	Rule   Rule   `json:"-"` // set only where callers treat some failures differently

	text oauth.Text // of Detail, if it comes from Errorf
}

// Rule identifies the rule that a field breaks. Each package declares its own.
type Rule string

// Errorf returns a *FieldError with a formatted detail.
func Errorf(field, format string, args ...any) error {
	text := oauth.Textf(format, args...)
	return &FieldError{Field: field, Detail: text.String(), text: text}
}

// DetailText returns Detail with its insertions marked, as far as they are known.
func (e *FieldError) DetailText() oauth.Text {
	if e.text.String() != e.Detail {
		return oauth.Textf("%s", e.Detail)
	}
	return e.text
}

// Text is like Error, with the insertions marked.
func (e *FieldError) Text() oauth.Text { return oauth.Textf("%s: %s", e.Field, e.DetailText()) }

// Error returns the field's name and the detail.
func (e *FieldError) Error() string { return e.Field + ": " + e.Detail }
