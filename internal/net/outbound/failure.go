package outbound

import (
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"slices"
	"strings"
	"syscall"
)

// connectionError is an ErrUnreachable that knows its cause. As with responseError, its message omits that, and
// Explain shows it.
type connectionError struct{ cause string }

func (e *connectionError) Error() string { return ErrUnreachable.Error() }
func (e *connectionError) Unwrap() error { return ErrUnreachable }

// withCause returns err with a message that says why the connection failed, if that is known.
func withCause(err error) error {
	if failure, ok := errors.AsType[*connectionError](err); ok && failure.cause != "" {
		return &explained{failure.cause, ErrUnreachable}
	}
	return err
}

// describeFailure says why a transport failed and what to do, or returns "". It names no address of a private network.
func describeFailure(err error) string {
	if refused, ok := errors.AsType[*tls.CertificateVerificationError](err); ok {
		return describeCertificate(refused.Err)
	}
	_, isLookup := errors.AsType[*net.DNSError](err)
	_, isPlain := errors.AsType[tls.RecordHeaderError](err)
	netErr, _ := errors.AsType[net.Error](err)
	switch alert := alertOf(err); {
	case isLookup:
		return "its host name does not resolve; check the address and the DNS of this node"
	case errors.Is(err, syscall.ECONNREFUSED):
		return "connection refused: nothing listens on that port; check the port, and whether the server runs"
	case errors.Is(err, syscall.EHOSTUNREACH), errors.Is(err, syscall.ENETUNREACH):
		return "there is no route to the server; check the address and any firewalls"
	case isPlain, errors.Is(err, http.ErrSchemeMismatch):
		return "the server does not speak TLS on that port; check the port"
	case strings.Contains(alert, "certificate"):
		return fmt.Sprintf("the server demands a client certificate that it trusts (%s); check client_certificate", alert)
	case alert != "":
		return fmt.Sprintf("the server refused the TLS handshake (%s); it must offer TLS 1.2 or newer, and may demand a client_certificate", alert)
	case netErr != nil && netErr.Timeout():
		return "the server did not answer in time; check the address and any firewalls"
	case errors.Is(err, syscall.ECONNRESET), errors.Is(err, syscall.EPIPE), errors.Is(err, io.EOF), errors.Is(err, io.ErrUnexpectedEOF):
		return "the server closed the connection without a full answer; some do that if they miss a client_certificate"
	}
	return ""
}

// alertOf returns the text of a TLS alert that the server has sent, or "". Package tls exports no type for it.
func alertOf(err error) string {
	if op, ok := errors.AsType[*net.OpError](err); ok && op.Op == "remote error" {
		return op.Err.Error()
	}
	return ""
}

func describeCertificate(err error) string {
	if _, ok := errors.AsType[x509.UnknownAuthorityError](err); ok {
		return "its TLS certificate is signed by an unknown authority; give that CA in ca_certificates"
	}
	if wrong, ok := errors.AsType[x509.HostnameError](err); ok {
		names := slices.Clone(wrong.Certificate.DNSNames)
		for _, address := range wrong.Certificate.IPAddresses {
			names = append(names, address.String())
		}
		return fmt.Sprintf("its TLS certificate is not for the host name %.100q, but for %.100q; use a name that it lists",
			wrong.Host, strings.Join(names, " "))
	}
	if invalid, ok := errors.AsType[x509.CertificateInvalidError](err); ok && invalid.Reason == x509.Expired {
		return "its TLS certificate has expired, or is not valid yet"
	}
	return fmt.Sprintf("its TLS certificate is not valid (%.200q); check ca_certificates", err.Error())
}
