package tickets

import (
	"bytes"
	"crypto/tls"
	"encoding/binary"
	"strings"
	"sync/atomic"
	"time"
)

// A ticket is the key's ID, followed by the AES-256-GCM encryption of two things: the time of the full
// handshake, and the session as crypto/tls encodes it.
const timeBytes = 8 // Unix seconds

type counters struct {
	full, resumed                atomic.Uint64
	unknownKey, invalid, expired atomic.Uint64
	failedExchanges              atomic.Uint64
}

// Counts holds the number of keys, and counters since the start of the process.
type Counts struct {
	Keys          int    // of all nodes
	Full, Resumed uint64 // handshakes
	// UnknownKey, Invalid and Expired count the tickets that were refused. An invalid ticket is damaged, or was
	// issued for another server name or another setting for client certificates.
	UnknownKey, Invalid, Expired uint64
	FailedExchanges              uint64
}

// Counts returns the current values for the metrics.
func (r *Keyring) Counts() Counts {
	c := &r.counts
	return Counts{
		Keys: len(*r.byID.Load()), Full: c.full.Load(), Resumed: c.resumed.Load(),
		UnknownKey: c.unknownKey.Load(), Invalid: c.invalid.Load(), Expired: c.expired.Load(), FailedExchanges: c.failedExchanges.Load(),
	}
}

// Attach returns a copy of a server's TLS settings that uses the Keyring for session tickets. base must be
// complete, because handshakes do not see later changes to the copy. base must not set VerifyConnection.
func (r *Keyring) Attach(base *tls.Config) *tls.Config {
	attached := base.Clone()
	shared := base.Clone()
	shared.VerifyConnection = r.countHandshake
	attached.GetConfigForClient = func(hello *tls.ClientHelloInfo) (*tls.Config, error) {
		// The server name keeps the sessions of the tenants' hosts apart (RFC 6066 §3). A session from a node that
		// asks for no client certificate must not resume at a node that does: the certificate would be missing.
		scope := append([]byte{byte(shared.ClientAuth)}, strings.ToLower(hello.ServerName)...)
		h := &handshake{ring: r, scope: scope}
		conf := shared.Clone()
		conf.WrapSession = h.encryptTicket
		conf.UnwrapSession = h.decryptTicket
		return conf, nil
	}
	return attached
}

func (r *Keyring) countHandshake(state tls.ConnectionState) error {
	if state.DidResume {
		r.counts.resumed.Add(1)
	} else {
		r.counts.full.Add(1)
	}
	return nil
}

// handshake reads and issues the tickets of one connection.
type handshake struct {
	ring  *Keyring
	scope []byte    // a ticket decrypts only with the same scope
	began time.Time // the full handshake of the oldest session that the client has offered; zero: none
}

// encryptTicket returns the ticket for a session. A resumed session keeps the time of its full handshake.
// Otherwise a client could renew its ticket for ever, and never show again that it holds its private key.
func (h *handshake) encryptTicket(state tls.ConnectionState, session *tls.SessionState) ([]byte, error) {
	encoded, err := session.Bytes()
	if err != nil {
		return nil, err
	}
	start := time.Now()
	if state.DidResume {
		start = h.began
	}
	plain := binary.BigEndian.AppendUint64(make([]byte, 0, timeBytes+len(encoded)), uint64(start.Unix()))
	k := h.ring.current.Load()
	return k.aead.Seal(bytes.Clone(k.id[:]), nil, append(plain, encoded...), h.scope), nil
}

// decryptTicket returns the session in a ticket. It returns nil for a ticket that it refuses, and the handshake
// then is a full one. It never returns an error, which would end the connection.
func (h *handshake) decryptTicket(ticket []byte, _ tls.ConnectionState) (*tls.SessionState, error) {
	counts := &h.ring.counts
	var id keyID
	sealed := ticket[copy(id[:], ticket):]
	k := (*h.ring.byID.Load())[id]
	if k == nil || !time.Now().Before(k.expires) {
		counts.unknownKey.Add(1)
		return nil, nil
	}

	plain, err := k.aead.Open(nil, nil, sealed, h.scope)
	if err != nil || len(plain) < timeBytes {
		counts.invalid.Add(1)
		return nil, nil
	}

	start := time.Unix(int64(binary.BigEndian.Uint64(plain)), 0)
	if time.Since(start).Abs() > SessionLifetime { // the other node's clock may be ahead
		counts.expired.Add(1)
		return nil, nil
	}

	session, err := tls.ParseSessionState(plain[timeBytes:])
	if err != nil { // another version of Go may encode sessions in another way
		counts.invalid.Add(1)
		return nil, nil
	}

	// A client may offer several tickets, and crypto/tls does not say which one it takes.
	if h.began.IsZero() || start.Before(h.began) {
		h.began = start
	}
	return session, nil
}
