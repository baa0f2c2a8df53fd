// Package validation holds the error with which every service refuses a field of its input.
package validation

import "fmt"

// FieldError names an invalid field and says how to fix it. The HTTP APIs answer it with status 400.
type FieldError struct {
	Field  string `json:"field"` // as the API spells it, such as "redirect_uris[1]"
	Detail string `json:"detail"`
	Rule   Rule   `json:"-"` // set only where callers treat some failures differently
}

// Rule identifies the rule that a field breaks. Each package declares its own.
type Rule string

// Errorf returns a *FieldError with a formatted detail.
func Errorf(field, format string, args ...any) error {
	return &FieldError{Field: field, Detail: fmt.Sprintf(format, args...)}
}

// Error returns the field's name and the detail.
func (e *FieldError) Error() string { return e.Field + ": " + e.Detail }
