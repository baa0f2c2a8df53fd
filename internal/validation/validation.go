// Package validation holds the error with which every service refuses a field of its input.
package validation

import "github.com/keyraft/keyraft/internal/l10n"

// FieldError names an invalid field and says how to fix it. The HTTP APIs answer it with status 400.
type FieldError struct {
	Field  string    `json:"field"` // as the API spells it, such as "redirect_uris[1]"
	Detail l10n.Text `json:"detail"`
	Rule   Rule      `json:"-"` // set only where callers treat some failures differently
}

// Rule identifies the rule that a field breaks. Each package declares its own.
type Rule string

// Errorf returns a *FieldError with a translatable detail.
func Errorf(field, format string, args ...any) error {
	return &FieldError{Field: field, Detail: l10n.Format(format, args...)}
}

// Error returns the field's name and the detail, in English.
func (e *FieldError) Error() string { return e.Message().String() }

// Message returns the text of Error in translatable form.
func (e *FieldError) Message() l10n.Text { return l10n.Format("%s: %s", e.Field, e.Detail) }
