package saml

import (
	"bytes"
	"compress/flate"
	"crypto"
	"crypto/rand"
	"crypto/rsa"
	"encoding/base64"
	"errors"
	"fmt"
	"io"
	"net/url"
	"strings"

	dsig "github.com/russellhaering/goxmldsig"

	"github.com/keyraft/keyraft/internal/anybase64"
)

// RedirectURL returns a signed URL that sends m over the HTTP-Redirect binding (SAML bindings §3.4.4.1).
// parameter is SAMLRequest or SAMLResponse.
func (s *Signer) RedirectURL(location, parameter string, m Sendable, relay string) (string, error) {
	data, err := write(m.toElement())
	if err != nil {
		return "", err
	}

	var packed bytes.Buffer
	w, err := flate.NewWriter(&packed, flate.BestCompression)
	if err != nil {
		return "", err
	}
	_, err1 := w.Write(data)
	if err := errors.Join(err1, w.Close()); err != nil {
		return "", fmt.Errorf("pack a SAML message: %w", err)
	}

	query := parameter + "=" + url.QueryEscape(base64.StdEncoding.EncodeToString(packed.Bytes()))
	if relay != "" {
		query += "&RelayState=" + url.QueryEscape(relay)
	}
	query += "&SigAlg=" + url.QueryEscape(dsig.RSASHA256SignatureMethod)
	signature, err := rsa.SignPKCS1v15(rand.Reader, s.Key, crypto.SHA256, hashBytes(crypto.SHA256, []byte(query)))
	if err != nil {
		return "", fmt.Errorf("sign a SAML message: %w", err)
	}
	query += "&Signature=" + url.QueryEscape(base64.StdEncoding.EncodeToString(signature))

	if strings.Contains(location, "?") {
		return location + "&" + query, nil
	}
	return location + "?" + query, nil
}

// DecodePost decodes an HTTP-POST message. The base64 text may be wrapped into lines (SAML bindings §3.5.4).
func DecodePost(value string) ([]byte, error) {
	data, err := anybase64.Decode(removeSpaces(value))
	if err != nil {
		return nil, errors.New("the message is not base64")
	}
	return data, nil
}

// DecodeRedirect decodes and inflates an HTTP-Redirect message. It rejects output larger than MaxRequest
// bytes.
func DecodeRedirect(value string) ([]byte, error) {
	packed, err := base64.StdEncoding.DecodeString(value)
	if err != nil {
		return nil, errors.New("the message is not base64")
	}
	data, err := io.ReadAll(io.LimitReader(flate.NewReader(bytes.NewReader(packed)), MaxRequest+1))
	if err != nil || len(data) > MaxRequest {
		return nil, fmt.Errorf("the message can't be unpacked into at most %d bytes", MaxRequest)
	}
	return data, nil
}

// VerifyQuery verifies an HTTP-Redirect signature with one of keys. It uses the raw query bytes, with the
// parameters in the order that the binding defines.
func VerifyQuery(raw, parameter string, keys []crypto.PublicKey) error {
	parts := map[string]string{}
	for part := range strings.SplitSeq(raw, "&") {
		name, _, _ := strings.Cut(part, "=")
		name, err := url.QueryUnescape(name) // as the reader of the values does
		if err != nil {
			return errors.New("the name of a parameter is malformed")
		}
		if _, isDuplicate := parts[name]; isDuplicate {
			return errors.New("a parameter of the message appears twice")
		}
		parts[name] = part
	}
	if parts["SAMLRequest"] != "" && parts["SAMLResponse"] != "" {
		return errors.New("the query has both a request and a response")
	}

	signed := parts[parameter]
	if parts["RelayState"] != "" {
		signed += "&" + parts["RelayState"]
	}
	signed += "&" + parts["SigAlg"]

	value := func(name string) string {
		_, text, _ := strings.Cut(parts[name], "=")
		text, err := url.QueryUnescape(text)
		if err != nil {
			return ""
		}
		return text
	}

	signature, err := base64.StdEncoding.DecodeString(value("Signature"))
	if err != nil || len(signature) == 0 || parts[parameter] == "" {
		return errors.New("the message is not signed; set its sender to sign what it sends by redirect")
	}
	method, ok := signatureMethods[value("SigAlg")]
	if !ok {
		return fmt.Errorf("the message is signed by %.80q; set its sender to RSA or ECDSA with SHA-256, SHA-384 or SHA-512", value("SigAlg"))
	}
	return method.verify(keys, []byte(signed), signature)
}
