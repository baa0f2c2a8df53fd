// Package spnego reads and writes the wrappers around Kerberos and NTLM messages: GSS-API tokens (RFC 2743 §3.1)
// and SPNEGO (RFC 4178).
//
// Nothing is negotiated. A caller takes one mechanism, and only as the client's first choice, so there is no list of
// mechanisms that a mechListMIC would have to protect (RFC 4178 §5). All functions are safe for concurrent use.
package spnego

import (
	"encoding/asn1"

	"golang.org/x/crypto/cryptobyte"
	casn1 "golang.org/x/crypto/cryptobyte/asn1"
)

// Object identifiers of the GSS-API mechanisms.
var (
	SPNEGO         = asn1.ObjectIdentifier{1, 3, 6, 1, 5, 5, 2}
	Kerberos       = asn1.ObjectIdentifier{1, 2, 840, 113554, 1, 2, 2}
	NTLM           = asn1.ObjectIdentifier{1, 3, 6, 1, 4, 1, 311, 2, 2, 10}
	legacyKerberos = asn1.ObjectIdentifier{1, 2, 840, 48018, 1, 2, 2} // as Windows 2000 wrote it
)

// State is the negState of a server's message.
type State int64

// The states that a server reports (RFC 4178 §4.2.2).
const (
	Completed  State = 0
	Incomplete State = 1
)

const tokenTag = casn1.Tag(0x60)

func field(n uint8) casn1.Tag { return casn1.Tag(n).ContextSpecific().Constructed() }

// IsKerberos reports whether mechanism is one of the names of Kerberos.
func IsKerberos(mechanism asn1.ObjectIdentifier) bool {
	return mechanism.Equal(Kerberos) || mechanism.Equal(legacyKerberos)
}

// ReadToken splits a GSS-API token into its mechanism and payload. Both are nil if it is malformed.
func ReadToken(token []byte) (mechanism asn1.ObjectIdentifier, payload []byte) {
	s, inner := cryptobyte.String(token), cryptobyte.String(nil)
	if !s.ReadASN1(&inner, tokenTag) || !s.Empty() || !inner.ReadASN1ObjectIdentifier(&mechanism) {
		return nil, nil
	}
	return mechanism, inner
}

// WriteToken is the inverse of ReadToken.
func WriteToken(mechanism asn1.ObjectIdentifier, payload []byte) ([]byte, error) {
	var b cryptobyte.Builder
	b.AddASN1(tokenTag, func(b *cryptobyte.Builder) {
		b.AddASN1ObjectIdentifier(mechanism)
		b.AddBytes(payload)
	})
	return b.Bytes()
}

// ReadInit returns the client's first choice in a token with a NegTokenInit, or nil if token is something else.
// message is that mechanism's first message, or nil if it is missing.
func ReadInit(token []byte) (mechanism asn1.ObjectIdentifier, message []byte) {
	outer, payload := ReadToken(token)
	fields, ok := readChoice(payload, 0)
	if !ok || !outer.Equal(SPNEGO) {
		return nil, nil
	}
	var tagged, list cryptobyte.String
	if !fields.ReadASN1(&tagged, field(0)) || !tagged.ReadASN1(&list, casn1.SEQUENCE) || !list.ReadASN1ObjectIdentifier(&mechanism) {
		return nil, nil
	}
	message = readMessage(&fields)
	if !fields.Empty() { // a mechListMIC only follows a negotiation
		return mechanism, nil
	}
	return mechanism, message
}

// ReadResponse returns the mechanism's message in a NegTokenResp, or nil if token is something else.
func ReadResponse(token []byte) []byte {
	fields, ok := readChoice(token, 1)
	if !ok || !fields.SkipOptionalASN1(field(0)) {
		return nil
	}
	message := readMessage(&fields)
	if !fields.SkipOptionalASN1(field(3)) || !fields.Empty() {
		return nil
	}
	return message
}

// readChoice returns the fields of a NegotiationToken that makes the choice n.
func readChoice(s cryptobyte.String, n uint8) (fields cryptobyte.String, ok bool) {
	var choice cryptobyte.String
	if !s.ReadASN1(&choice, field(n)) || !s.Empty() {
		return nil, false
	}
	ok = choice.ReadASN1(&fields, casn1.SEQUENCE) && choice.Empty()
	return fields, ok
}

// readMessage reads the fields 1 and 2 of either choice, and returns the content of the second.
func readMessage(fields *cryptobyte.String) []byte {
	var tagged, message cryptobyte.String
	if !fields.SkipOptionalASN1(field(1)) || !fields.ReadASN1(&tagged, field(2)) ||
		!tagged.ReadASN1(&message, casn1.OCTET_STRING) || !tagged.Empty() {
		return nil
	}
	return message
}

// WriteResponse returns the NegTokenResp that accepts the client's first choice and carries the server's message.
func WriteResponse(state State, mechanism asn1.ObjectIdentifier, message []byte) ([]byte, error) {
	var b cryptobyte.Builder
	b.AddASN1(field(1), func(b *cryptobyte.Builder) {
		b.AddASN1(casn1.SEQUENCE, func(b *cryptobyte.Builder) {
			b.AddASN1(field(0), func(b *cryptobyte.Builder) { b.AddASN1Enum(int64(state)) })
			b.AddASN1(field(1), func(b *cryptobyte.Builder) { b.AddASN1ObjectIdentifier(mechanism) })
			b.AddASN1(field(2), func(b *cryptobyte.Builder) { b.AddASN1OctetString(message) })
		})
	})
	return b.Bytes()
}
