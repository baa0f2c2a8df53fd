package access

import (
	"strconv"
	"time"

	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/httpapi"
)

// How long a request waits for gateways to confirm a revocation.
const (
	defaultReceiptTimeout = 5 * time.Second
	MaxReceiptTimeout     = 60 * time.Second
)

// ReceiptTimeout returns how long to wait for a receipt. It returns 0 unless the query has wait=gateways.
func ReceiptTimeout(query httpapi.Values) (time.Duration, error) {
	switch query.Get("wait") {
	case "":
		return 0, nil
	case "gateways":
	default:
		return 0, InvalidField("wait", "gateways, or leave it out")
	}
	text := query.Get("timeout")
	if text == "" {
		return defaultReceiptTimeout, nil
	}
	timeout, err := ParseDuration("timeout", text)
	return min(max(timeout, time.Millisecond), MaxReceiptTimeout), err
}

// ParseDuration parses seconds or a Go duration, up to a hundred years.
func ParseDuration(field, text string) (time.Duration, error) {
	if _, err := strconv.ParseUint(text, 10, 64); err == nil {
		text += "s"
	}
	d, err := time.ParseDuration(text)
	if err != nil || d < 0 || d > time.Duration(state.Never)*time.Second {
		return 0, InvalidField(field, `a duration of at most a hundred years is needed, in seconds or such as "720h"`)
	}
	return d, nil
}
