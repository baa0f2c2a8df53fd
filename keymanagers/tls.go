package keymanagers

import (
	"cmp"

	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/identity/servertls"
	"github.com/keyraft/keyraft/internal/crypto/privatekey"
	"github.com/keyraft/keyraft/internal/net/outbound"
	"github.com/keyraft/keyraft/internal/validation"
	"github.com/keyraft/keyraft/tokens/destination"
)

func (r *Registry) dialer() servertls.Dialer {
	return servertls.Dialer{Outbound: r.cfg.Outbound, Secrets: r.boundSecrets()}
}

// SetTLS validates a key manager's TLS settings and stores them in m, whose addresses must be set. old is the previous
// record, or nil. signalsMoved says that its signals, which use these settings too, get a new address. Call it before
// PrepareRecord. Bad input gives a *validation.FieldError.
func (r *Registry) SetTLS(v *state.View, old, m *state.KeyManager, in servertls.Settings, signalsMoved bool) (err error) {
	addresses := func(m *state.KeyManager) destination.Set {
		return append(r.destinationOf(m), destination.NormalizeURL(KeysURL(m)))
	}
	m.Tls, err = r.dialer().Prepare(v, in, old.GetTls(), signalsMoved || !addresses(m).IsSubsetOf(addresses(old)))
	return err
}

// ClientFor returns the client for every call to m's server. The error is a *validation.FieldError.
func (r *Registry) ClientFor(v *state.View, m *state.KeyManager) (*outbound.Client, error) {
	client, err := r.dialer().Open(v, m.GetTls())
	if err != nil {
		return nil, validation.Errorf("client_key", "%v", err)
	}
	return client, nil
}

// PrivateKeyFields returns the connection fields of a vendor that accepts client assertions (RFC 7523 §2.2).
func PrivateKeyFields() []Field {
	return []Field{
		{Name: "private_key", Label: "Private key", Kind: KindText, Secret: true, Help: "As PEM or a JWK, in place of the secret. Register its public key for the client, and choose private_key_jwt there"},
		{Name: "private_key_id", Label: "Key ID", Kind: KindText, Help: "The kid of that key at the server, if it has one"},
	}
}

// PrivateKey returns the key in the PrivateKeyFields, or nil. The error is a *validation.FieldError.
func (s Settings) PrivateKey() (key *privatekey.Key, err error) {
	if err := servertls.CheckKeyID("connection.private_key_id", s.Get("private_key_id")); err != nil {
		return nil, err
	}
	if s.Get("private_key") == "" {
		return key, nil
	}
	if key, err = privatekey.Parse(s.Get("private_key")); err != nil {
		return nil, validation.Errorf("connection.private_key", "%v", err)
	}
	key.ID = cmp.Or(s.Get("private_key_id"), key.ID)
	return key, nil
}
