// Package servertls holds the TLS settings that key managers, trusted issuers and identity providers share: CAs of
// their own, and a client certificate for mutual TLS. Every call to such a server uses a client from Dialer.Open.
package servertls

import (
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"encoding/pem"
	"errors"
	"slices"
	"strings"

	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/internal/crypto/privatekey"
	"github.com/keyraft/keyraft/internal/crypto/seal"
	"github.com/keyraft/keyraft/internal/net/outbound"
	"github.com/keyraft/keyraft/internal/validation"
	"github.com/keyraft/keyraft/tokens/destination"
)

const (
	maxCertificates = 10       // in one field
	maxPEM          = 32 << 10 // bytes of one field
	maxKeyID        = 200      // bytes
)

// Settings is the JSON form of a state.ServerTLS. Its members stand among those of the record.
type Settings struct {
	CACertificates    string          `json:"ca_certificates,omitempty"`
	ClientCertificate string          `json:"client_certificate,omitempty"`
	ClientKey         json.RawMessage `json:"client_key,omitempty"` // see ReadSecret
}

// SettingsOf returns stored settings without the key. t may be nil.
func SettingsOf(t *state.ServerTLS) Settings {
	return Settings{formatPEM(t.GetCaCertificates()), formatPEM(t.GetClientCertificate()), HideSecret(t.GetClientKey())}
}

// HideSecret returns what a response shows of a stored private key: {"set":true}, or nil if there is none.
func HideSecret(sealed []byte) json.RawMessage {
	if len(sealed) == 0 {
		return nil
	}
	return json.RawMessage(`{"set":true}`)
}

// ReadSecret reads the member of a request that holds a private key. isKept means that the member is missing, or is
// the result of HideSecret. The error is a *validation.FieldError.
func ReadSecret(field string, raw json.RawMessage) (text string, isKept bool, err error) {
	var placeholder struct{ Set bool }
	switch {
	case len(raw) == 0, string(raw) == "null", json.Unmarshal(raw, &placeholder) == nil && placeholder.Set:
		return "", true, nil
	case json.Unmarshal(raw, &text) != nil || len(text) > maxPEM:
		return "", false, validation.Errorf(field, "give the private key as a text of at most %d bytes", maxPEM)
	}
	return text, false, nil
}

// CheckKeyID returns a *validation.FieldError for field unless id is empty or can be the kid of a private key. The ID
// is shown to readers, so a key that is pasted in its place, as PEM or as a JWK, must not pass.
func CheckKeyID(field, id string) error {
	isForbidden := func(c rune) bool { return c <= ' ' || c > '~' || c == '"' }
	if len(id) > maxKeyID || strings.ContainsFunc(id, isForbidden) {
		return validation.Errorf(field, "the key's kid, not the key: at most %d bytes of printable ASCII without spaces and quotes", maxKeyID)
	}
	return nil
}

func formatPEM(all [][]byte) string {
	var text strings.Builder
	for _, der := range all {
		text.Write(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der}))
	}
	return text.String()
}

// parsePEM returns the DER certificates in text, which may be empty.
func parsePEM(field, text string) (all [][]byte, err error) {
	if strings.TrimSpace(text) == "" {
		return nil, nil
	}

	invalid := validation.Errorf(field, "give 1 to %d certificates in PEM format, and no keys", maxCertificates)
	for block, rest := pem.Decode([]byte(strings.TrimPrefix(text, "\ufeff"))); block != nil; block, rest = pem.Decode(rest) {
		if _, err := x509.ParseCertificate(block.Bytes); err != nil {
			return nil, invalid
		}
		all = append(all, block.Bytes)
	}
	if len(all) == 0 || len(all) > maxCertificates || len(formatPEM(all)) > maxPEM || len(all) != strings.Count(text, "-----BEGIN") {
		return nil, invalid
	}
	return all, nil
}

// Authorities returns the part of a secret's destination that comes from t, which may be nil. It belongs there
// because another CA could vouch for another server.
func Authorities(t *state.ServerTLS) (set destination.Set) {
	for _, der := range t.GetCaCertificates() {
		set = append(set, "CA "+seal.Fingerprint(string(der)))
	}
	if set == nil {
		return destination.Set{"system CAs"}
	}
	return set
}

// Variant tells apart the cache entries of one URL that were fetched with different settings. It is "" for nil.
func Variant(t *state.ServerTLS) string {
	if t == nil {
		return ""
	}
	return seal.Fingerprint(string(slices.Concat(t.GetCaCertificates()...)), string(slices.Concat(t.GetClientCertificate()...)))
}

// Dialer stores TLS settings and turns them into clients. Both fields are required. It is safe for concurrent use.
type Dialer struct {
	Outbound *outbound.Client
	Secrets  destination.Secrets
}

// keyLabel ties a sealed key to its certificate, and not to a record: a stream and a token exchange work with copies.
func keyLabel(t *state.ServerTLS) string {
	return "client key\x00" + seal.Fingerprint(string(t.GetClientCertificate()[0]))
}

// Prepare validates settings and returns them for storage, or nil if they are empty. If they leave out the key, the
// one in old is kept, unless hasMoved says that the record has a new address: whoever may edit a record must not
// lend its certificate to calls elsewhere. Bad input gives a *validation.FieldError.
func (d Dialer) Prepare(v *state.View, in Settings, old *state.ServerTLS, hasMoved bool) (t *state.ServerTLS, err error) {
	next := &state.ServerTLS{}
	if next.CaCertificates, err = parsePEM("ca_certificates", in.CACertificates); err != nil {
		return nil, err
	}
	if next.ClientCertificate, err = parsePEM("client_certificate", in.ClientCertificate); err != nil {
		return nil, err
	}
	key, isKept, err := ReadSecret("client_key", in.ClientKey)
	switch {
	case err != nil:
	case next.ClientCertificate == nil && key != "":
		err = validation.Errorf("client_certificate", "give the certificate that belongs to client_key")
	case next.ClientCertificate == nil && next.CaCertificates == nil:
		return t, nil
	case next.ClientCertificate == nil:
	case !isKept || len(old.GetClientKey()) == 0:
		err = d.sealKey(v, next, key)
	case hasMoved || keyLabel(old) != keyLabel(next) || !Authorities(next).IsSubsetOf(Authorities(old)):
		err = validation.Errorf("client_key", "send it again, because the stored one is only for the certificate, the addresses and the CAs that it was saved with")
	default:
		next.ClientKey = old.GetClientKey()
	}
	return next, err
}

func (d Dialer) sealKey(v *state.View, t *state.ServerTLS, text string) error {
	key, err := privatekey.Parse(text)
	if err != nil {
		return validation.Errorf("client_key", "%v", err)
	}
	if leaf, err := x509.ParseCertificate(t.GetClientCertificate()[0]); err != nil || !key.Fits(leaf) {
		return validation.Errorf("client_key", "it is not the key of the first certificate in client_certificate")
	}
	der, err := x509.MarshalPKCS8PrivateKey(key.Signer)
	if err != nil {
		return err
	}
	sealed, err := d.Secrets.Sealer(v, keyLabel(t), der)
	t.ClientKey = []byte(sealed)
	return err
}

var errSealed = errors.New("client_key can't be opened with the keys of this cluster; give it again")

// Open returns the client for a server with the settings t, which may be nil.
func (d Dialer) Open(v *state.View, t *state.ServerTLS) (*outbound.Client, error) {
	if t == nil {
		return d.Outbound, nil
	}
	var settings outbound.TLS
	if len(t.GetCaCertificates()) > 0 {
		settings.RootCAs = x509.NewCertPool()
		settings.RootCAs.AppendCertsFromPEM([]byte(formatPEM(t.GetCaCertificates())))
	}
	if len(t.GetClientCertificate()) > 0 {
		der, err := d.Secrets.Opener(v, keyLabel(t), string(t.GetClientKey()))
		if err != nil {
			return nil, errSealed
		}
		key, err := x509.ParsePKCS8PrivateKey(der)
		if err != nil {
			return nil, errSealed
		}
		settings.Certificate = &tls.Certificate{Certificate: t.GetClientCertificate(), PrivateKey: key}
	}
	return d.Outbound.WithTLS(settings), nil
}
