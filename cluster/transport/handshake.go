package transport

import (
	"crypto/tls"
	"errors"
	"fmt"
	"strings"
)

// explainHandshake returns the error for a failed handshake with addr. It adds advice if the other side is not
// a cluster port at all.
func explainHandshake(addr string, err error) error {
	_, noTLS := errors.AsType[tls.RecordHeaderError](err)
	if noTLS || strings.Contains(err.Error(), "no application protocol") { // crypto/tls does not export this alert
		return fmt.Errorf("handshake with the cluster port of %s: %w; another service answers there: check cluster_advertise_addr, and let load balancers pass TCP through", addr, err)
	}
	return fmt.Errorf("handshake with the cluster port of %s: %w", addr, err)
}
