// Package pasted reads values that people copy from a request or a log.
package pasted

import (
	"strings"

	"github.com/keyraft/keyraft/internal/lazyregexp"
)

var beforeToken = lazyregexp.New(`(?i)^(authorization:\s*)?(bearer|dpop)\s+`)

// Token returns a token without the white space around it, and without the scheme and name of its Authorization header.
func Token(text string) string {
	return beforeToken.ReplaceAllString(strings.TrimSpace(text), "")
}
