// Package testfactor simulates authentication factors for tests, using only the standard library. It
// generates TOTP codes (RFC 6238) and valid or forged WebAuthn responses (ES256, attestation "none").
package testfactor

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/sha256"
	"encoding/base64"
	"encoding/binary"
	"encoding/json"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"
)

// Authenticator simulates a WebAuthn authenticator with its passkeys. Unless Counts is set, the signature
// counter stays 0, as with synced passkeys.
type Authenticator struct {
	Origin string // origin of the requesting page
	Counts bool

	keys []*passkey
}

type passkey struct {
	id      []byte
	private *ecdsa.PrivateKey
	party   string
	handle  []byte
	count   uint32
}

// Response holds the values of a WebAuthn response before signing. Tests modify it to forge a response.
type Response struct {
	DeviceBound bool // clears the flags for backups
	Unsorted    bool // writes the members of the public key in another order than CTAP2's

	Type, Challenge, Origin string
	CrossOrigin             bool
	Party                   string // relying party ID
	Present, Verified       bool
	Count                   uint32
	Handle                  []byte
	ID                      []byte
	BadSignature            bool
	Padding                 int // extra CBOR bytes after the public key
}

// ceremonyOptions holds the WebAuthn options for registration or authentication.
type ceremonyOptions struct {
	Challenge string `json:"challenge"`
	RPID      string `json:"rpId"`
	RP        struct {
		ID string `json:"id"`
	} `json:"rp"`
	User struct {
		ID string `json:"id"`
	} `json:"user"`
	Allow []struct {
		ID string `json:"id"`
	} `json:"allowCredentials"`
	Exclude []struct {
		ID string `json:"id"`
	} `json:"excludeCredentials"`
}

func read(t testing.TB, options string) *ceremonyOptions {
	t.Helper()
	a := &ceremonyOptions{}
	require.NoError(t, json.Unmarshal([]byte(options), a), "the page's options are %.200q", options)
	require.NotEmpty(t, a.Challenge, "the page's options are %.200q", options)
	return a
}

func encode(b []byte) string { return base64.RawURLEncoding.EncodeToString(b) }

func decode(t testing.TB, text string) []byte {
	t.Helper()
	b, err := base64.RawURLEncoding.DecodeString(text)
	if err != nil {
		t.Fatalf("base64url %.100q: %v", text, err)
	}
	return b
}

// Create creates a passkey for the given registration options and returns the browser's response as JSON. The
// forge functions can tamper with the response.
func (a *Authenticator) Create(t testing.TB, options string, forge ...func(*Response)) string {
	t.Helper()
	o := read(t, options)
	private, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	require.NoError(t, err)
	k := &passkey{id: []byte(rand.Text()), private: private, party: o.RP.ID, handle: decode(t, o.User.ID)}
	for _, e := range o.Exclude {
		if slices.ContainsFunc(a.keys, func(k *passkey) bool { return encode(k.id) == e.ID }) {
			t.Fatal("this authenticator has a passkey of the user already")
		}
	}

	w := &Response{Type: "webauthn.create", Challenge: o.Challenge, Origin: a.Origin, Party: o.RP.ID, Present: true, Verified: true, ID: k.id}
	if a.Counts {
		k.count++
		w.Count = k.count
	}
	for _, f := range forge {
		f(w)
	}
	k.id = w.ID
	a.keys = append(a.keys, k)

	data := w.authData(0x40)
	data = append(data, make([]byte, 16)...)                                   // AAGUID
	data = binary.BigEndian.AppendUint16(data, uint16(len(w.ID)))              // attested credential data
	data = append(append(data, w.ID...), coseKey(t, k.private, w.Unsorted)...) // RFC 9053 §7.1.1
	data = append(data, slices.Repeat([]byte{0x81}, w.Padding)...)             // arrays in arrays
	object := []byte("\xa3\x63fmt\x64none\x67attStmt\xa0\x68authData")
	if len(data) < 256 { // a length has its shortest form
		object = append(object, 0x58, byte(len(data)))
	} else {
		object = binary.BigEndian.AppendUint16(append(object, 0x59), uint16(len(data)))
	}
	return w.toJSON(t, map[string]any{
		"clientDataJSON": encode(w.clientData(t)), "attestationObject": encode(append(object, data...)), "transports": []string{"internal"},
	})
}

// Get signs a user-verified WebAuthn assertion for the given options and returns the browser's response as
// JSON. The forge functions can tamper with the response before it is signed.
func (a *Authenticator) Get(t testing.TB, options string, forge ...func(*Response)) string {
	t.Helper()
	o := read(t, options)
	at := slices.IndexFunc(a.keys, func(k *passkey) bool {
		if len(o.Allow) == 0 {
			return k.party == o.RPID
		}
		for _, e := range o.Allow {
			if e.ID == encode(k.id) {
				return true
			}
		}
		return false
	})
	if at < 0 {
		t.Fatal("this authenticator has no passkey for the page")
	}

	k := a.keys[at]
	if a.Counts {
		k.count++
	}
	w := &Response{
		Type: "webauthn.get", Challenge: o.Challenge, Origin: a.Origin, Party: o.RPID, Present: true,
		Verified: true, Count: k.count, Handle: k.handle, ID: k.id,
	}
	for _, f := range forge {
		f(w)
	}

	data, client := w.authData(0), w.clientData(t)
	hash := sha256.Sum256(client)
	digest := sha256.Sum256(append(slices.Clone(data), hash[:]...))
	if w.BadSignature {
		digest[0]++
	}
	signature, err := ecdsa.SignASN1(rand.Reader, k.private, digest[:])
	require.NoError(t, err)
	return w.toJSON(t, map[string]any{
		"clientDataJSON": encode(client), "authenticatorData": encode(data), "signature": encode(signature), "userHandle": encode(w.Handle),
	})
}

// authData builds the authenticator data (WebAuthn L2 §6.1). It sets both backup flags, as a synced passkey
// does, unless w is DeviceBound.
func (w *Response) authData(flags byte) []byte {
	if !w.DeviceBound {
		flags |= 0x08 | 0x10
	}
	if w.Present {
		flags |= 0x01
	}
	if w.Verified {
		flags |= 0x04
	}
	party := sha256.Sum256([]byte(w.Party))
	return binary.BigEndian.AppendUint32(append(party[:], flags), w.Count)
}

func (w *Response) clientData(t testing.TB) []byte {
	t.Helper()
	data, err := json.Marshal(map[string]any{"type": w.Type, "challenge": w.Challenge, "origin": w.Origin, "crossOrigin": w.CrossOrigin})
	require.NoError(t, err)
	return data
}

func (w *Response) toJSON(t testing.TB, response map[string]any) string {
	t.Helper()
	data, err := json.Marshal(map[string]any{
		"id": encode(w.ID), "rawId": encode(w.ID), "type": "public-key", "response": response,
		"clientExtensionResults": map[string]any{}, "authenticatorAttachment": "platform",
	})
	require.NoError(t, err)
	return string(data)
}

func coseKey(t testing.TB, k *ecdsa.PrivateKey, isUnsorted bool) []byte {
	t.Helper()
	point, err := k.PublicKey.Bytes()
	require.NoError(t, err)
	kind, algorithm := "\x01\x02", "\x03\x26"
	if isUnsorted {
		kind, algorithm = algorithm, kind
	}
	out := append([]byte("\xa5"+kind+algorithm+"\x20\x01\x21\x58\x20"), point[1:33]...)
	return append(append(out, "\x22\x58\x20"...), point[33:]...)
}
