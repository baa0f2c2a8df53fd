// Package retryafter reads the HTTP header Retry-After (RFC 9110 §10.2.3).
package retryafter

import (
	"net/http"
	"strconv"
	"time"
)

// Parse returns the wait that a response asks for, as seconds or as a date. A date in the past gives 0. ok is false
// if the header is missing or malformed. The wait can be years long, so the caller must limit it.
func Parse(header http.Header) (wait time.Duration, ok bool) {
	value := header.Get("Retry-After")
	if seconds, err := strconv.ParseUint(value, 10, 31); err == nil {
		return time.Duration(seconds) * time.Second, true
	}
	if date, err := http.ParseTime(value); err == nil {
		return max(0, time.Until(date)), true
	}
	return 0, false
}
