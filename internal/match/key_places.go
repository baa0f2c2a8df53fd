package match

import (
	"strings"

	"github.com/keyraft/keyraft/internal/lazyregexp"
)

// MaxKeyPlaces is how many headers an API may name for its API keys, and how many query parameters.
const MaxKeyPlaces = 8

var (
	keyHeaderName = lazyregexp.New(`^[A-Za-z0-9][A-Za-z0-9-]{0,63}$`)
	keyQueryName  = lazyregexp.New(`^[A-Za-z0-9][\w.-]{0,63}$`)
	// reservedHeader matches the headers that have another meaning for proxies or gateways.
	reservedHeader = lazyregexp.New(`(?i)^(?:(?:(?:x-)?keyraft|x-forwarded|content|access-control|proxy|mcp|sec)-.*|x-jwt-assertion|x-request-id|x-http-method.*|x-method-override|upgrade|host|cookie|connection|origin|dpop|forwarded|transfer-encoding)$`)
)

// IsCredentialHeader reports whether an API may take a token or an API key from this header.
func IsCredentialHeader(name string) bool {
	return keyHeaderName.MatchString(name) && !reservedHeader.MatchString(name)
}

// IsKeyHeader is IsCredentialHeader for API keys, whose header may also have underscores, as api_key does.
func IsKeyHeader(name string) bool { return IsCredentialHeader(strings.ReplaceAll(name, "_", "-")) }

// IsKeyQuery reports whether an API may take an API key from this query parameter.
func IsKeyQuery(name string) bool { return keyQueryName.MatchString(name) && name != "access_token" }
