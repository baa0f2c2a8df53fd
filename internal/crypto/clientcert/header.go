package clientcert

import (
	"bytes"
	"crypto/sha256"
	"crypto/x509"
	"encoding/base64"
	"encoding/hex"
	"errors"
	"log/slog"
	"net/url"
	"strings"
	"sync"
	"time"
)

const (
	maxHeader       = 32 << 10 // bytes; Envoy's header has the certificate twice
	maxCertificates = 10       // in one header
)

// The errors of ParseHeader. They never quote the header.
var (
	ErrRepeated = errors.New("the header appears more than once; let the proxy overwrite the header instead of adding to it")

	errTooLong     = errors.New("the header is too long or has more than 10 certificates; let the proxy send only the client's certificate")
	errFormat      = errors.New("the header has an unknown format; let the proxy send RFC 9440, PEM, base64 DER or Envoy's x-forwarded-client-cert")
	errCertificate = errors.New("the header decodes to something that is not an X.509 certificate; let the proxy send the whole certificate")
	errNotChain    = errors.New("the certificates in the header do not form a chain; let the proxy overwrite the header instead of adding to it")
	errEnvoyList   = errors.New("the header describes more than one client; set Envoy's forward_client_cert_details to SANITIZE_SET")
	errEnvoyNoCert = errors.New("the header has no Cert or Chain field; set cert: true in Envoy's set_current_client_cert_details")
	errEnvoyHash   = errors.New("the Hash field of the header does not match its certificate; set Envoy's forward_client_cert_details to SANITIZE_SET")
)

// ParseHeader parses the header in which a proxy forwards a client certificate. The client's certificate
// comes first in the result, followed by its chain. The result is empty if the proxy reports that the client
// sent no certificate. An error says what to change at the proxy.
//
// ParseHeader recognizes these formats:
//   - a byte sequence between colons (RFC 9440 §2.2);
//   - PEM, percent-encoded (nginx, AWS) or with spaces instead of line breaks (Apache);
//   - base64 DER (HAProxy, Caddy), also as a comma-separated chain and percent-encoded (Traefik);
//   - Envoy's x-forwarded-client-cert with a Cert or Chain field.
func ParseHeader(value string) ([]*x509.Certificate, error) {
	value = strings.Trim(value, " \t")
	switch {
	case value == "", value == "::", value == "(null)": // nginx, HAProxy and Apache without a certificate
		return nil, nil
	case len(value) > maxHeader:
		return nil, errTooLong
	case value[0] == ':':
		encoded, closed := strings.CutSuffix(value[1:], ":")
		if !closed {
			return nil, errFormat
		}
		return parseBase64(encoded)
	case strings.HasPrefix(value, "-----BEGIN"):
		return parsePEM(value)
	case isEnvoyHeader(value):
		return parseEnvoy(value)
	}
	return parseBase64Chain(value)
}

// parseBase64 parses each item as one DER certificate in base64.
func parseBase64(items ...string) ([]*x509.Certificate, error) {
	if len(items) > maxCertificates {
		return nil, errTooLong
	}
	certs := make([]*x509.Certificate, 0, len(items))
	for _, item := range items {
		der, err := base64.StdEncoding.Strict().DecodeString(item)
		if err != nil || strings.ContainsAny(item, "\r\n") {
			return nil, errFormat
		}
		cert, err := x509.ParseCertificate(der)
		if err != nil {
			return nil, errCertificate
		}
		certs = append(certs, cert)
	}
	return certs, nil
}

// parseBase64Chain parses comma-separated base64 certificates. HTTP also joins repeated headers with commas,
// so a client could put somebody else's certificate before the proxy's value. Each certificate must therefore
// be signed by the next one. That only shows up such a proxy: to be safe, it must replace the header.
func parseBase64Chain(value string) ([]*x509.Certificate, error) {
	text, err := url.PathUnescape(value)
	if err != nil {
		return nil, errFormat
	}
	certs, err := parseBase64(strings.Split(text, ",")...)
	if err != nil {
		return nil, err
	}
	for i, parent := range certs[1:] {
		child := certs[i]
		if !bytes.Equal(child.RawIssuer, parent.RawSubject) ||
			parent.CheckSignature(child.SignatureAlgorithm, child.RawTBSCertificate, child.Signature) != nil {
			return nil, errNotChain
		}
	}
	return certs, nil
}

// parsePEM parses PEM certificates that may be percent-encoded. Package encoding/pem does not fit, because it
// needs line breaks and skips text between blocks.
func parsePEM(value string) ([]*x509.Certificate, error) {
	unescape := url.PathUnescape // keeps "+", which AWS does not encode
	if strings.HasPrefix(value, "-----BEGIN+") {
		unescape = url.QueryUnescape
	}
	text, err := unescape(value)
	if err != nil {
		return nil, errFormat
	}
	var items []string
	for rest := strings.Join(strings.Fields(text), ""); rest != ""; {
		block, begins := strings.CutPrefix(rest, "-----BEGINCERTIFICATE-----")
		item, after, ends := strings.Cut(block, "-----ENDCERTIFICATE-----")
		if !begins || !ends {
			return nil, errFormat
		}
		items = append(items, item)
		rest = after
	}
	return parseBase64(items...)
}

// isEnvoyHeader reports whether value starts with a field of x-forwarded-client-cert.
func isEnvoyHeader(value string) bool {
	name, _, _ := strings.Cut(value, "=")
	switch strings.ToLower(name) {
	case "by", "hash", "cert", "chain", "subject", "issuer", "uri", "dns":
		return true
	}
	return false
}

// parseEnvoy parses x-forwarded-client-cert. The header must describe exactly one client, because a client
// can forge the earlier items of a list.
func parseEnvoy(value string) ([]*x509.Certificate, error) {
	fields := map[string]string{}
	for rest := value; rest != ""; {
		end, err := findEnvoyFieldEnd(rest)
		if err != nil {
			return nil, err
		}
		name, text, _ := strings.Cut(rest[:end], "=")
		name = strings.ToLower(name)
		// A client chooses the names in its certificate, and a name may imitate a field.
		namesCertificate := name == "hash" || name == "cert" || name == "chain"
		if _, seen := fields[name]; seen && namesCertificate {
			return nil, errEnvoyList
		}
		fields[name] = strings.Trim(text, `"`)
		rest = rest[min(end+1, len(rest)):]
	}

	if fields["cert"] == "" && fields["chain"] == "" {
		return nil, errEnvoyNoCert
	}
	certs, err := parsePEM(fields["cert"] + fields["chain"])
	if err != nil {
		return nil, err
	}
	if len(certs) == 0 {
		return nil, errEnvoyNoCert
	}
	if len(certs) > 1 && certs[0].Equal(certs[1]) { // Chain starts with the client's certificate
		certs = certs[1:]
	}

	sum := sha256.Sum256(certs[0].Raw)
	if hash, ok := fields["hash"]; ok && !strings.EqualFold(hash, hex.EncodeToString(sum[:])) {
		return nil, errEnvoyHash
	}
	return certs, nil
}

// findEnvoyFieldEnd returns the index of the first semicolon outside quotes, or the length of text.
func findEnvoyFieldEnd(text string) (int, error) {
	quoted := false
	for i := 0; i < len(text); i++ {
		switch b := text[i]; {
		case quoted && b == '\\':
			i++
		case b == '"':
			quoted = !quoted
		case !quoted && b == ',':
			return 0, errEnvoyList
		case !quoted && b == ';':
			return i, nil
		}
	}
	if quoted {
		return 0, errFormat
	}
	return len(text), nil
}

// Warnings logs why certificate headers were not used. It logs each reason at most once a minute, because
// every request may have the same fault. The zero value is ready to use. It is safe for concurrent use.
type Warnings struct {
	mu     sync.Mutex
	logged map[error]time.Time
}

// Log warns that the client certificate header sent by peer was not used. It logs each reason at most once a
// minute. It remembers every reason, so reason must be a sentinel error, such as those of ParseHeader.
func (w *Warnings) Log(log *slog.Logger, header, peer string, reason error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if last, ok := w.logged[reason]; ok && time.Since(last) < time.Minute {
		return
	}
	if w.logged == nil {
		w.logged = map[error]time.Time{}
	}
	w.logged[reason] = time.Now()
	log.Warn("a client certificate header was not used", "header", header, "peer", peer, "reason", reason.Error())
}
