package kerberos

import (
	"bytes"
	"encoding/asn1"
	"slices"

	"golang.org/x/crypto/cryptobyte"
	casn1 "golang.org/x/crypto/cryptobyte/asn1"
)

// Object identifiers of the GSS-API mechanisms.
var (
	oidSPNEGO   = asn1.ObjectIdentifier{1, 3, 6, 1, 5, 5, 2}
	oidKerberos = asn1.ObjectIdentifier{1, 2, 840, 113554, 1, 2, 2}
	oidLegacy   = asn1.ObjectIdentifier{1, 2, 840, 48018, 1, 2, 2} // Kerberos, as Windows 2000 wrote it
)

// unwrap extracts the AP-REQ from a GSS-API token (RFC 2743 §3.1) or an initial SPNEGO message (RFC 4178
// §4.2.1). Kerberos must be the first mechanism, because there is no negotiation.
func unwrap(token []byte) ([]byte, error) {
	if bytes.HasPrefix(token, []byte("NTLMSSP\x00")) {
		return nil, errNTLM
	}
	mechanism, rest := mechanismOf(token)
	switch {
	case mechanism == nil:
		return nil, newRefusal("the token is neither SPNEGO nor Kerberos")
	case mechanism.Equal(oidKerberos):
		return apReq(rest)
	case !mechanism.Equal(oidSPNEGO):
		return nil, newRefusal("the token uses another mechanism, %s", mechanism)
	}
	inner, err := parseNegTokenInit(rest)
	if err != nil {
		return nil, err
	}
	mechanism, rest = mechanismOf(inner)
	if !mechanism.Equal(oidKerberos) {
		return nil, newRefusal("the SPNEGO message announces Kerberos but contains no Kerberos token")
	}
	return apReq(rest)
}

var errNTLM = newRefusal("the client sent NTLM instead of Kerberos: it has no ticket for this service; check the host name that it uses and the service's SPN")

// mechanismOf splits a GSS-API token into its mechanism OID and payload. Both are nil if it is malformed.
func mechanismOf(token []byte) (mechanism asn1.ObjectIdentifier, rest []byte) {
	s, inner := cryptobyte.String(token), cryptobyte.String(nil)
	if !s.ReadASN1(&inner, casn1.Tag(0x60)) || !s.Empty() || !inner.ReadASN1ObjectIdentifier(&mechanism) {
		return nil, nil
	}
	return mechanism, inner
}

// apReq checks and removes the token ID that precedes an AP-REQ (RFC 4121 §4.1).
func apReq(rest []byte) ([]byte, error) {
	message, ok := bytes.CutPrefix(rest, []byte{1, 0})
	if !ok {
		return nil, newRefusal("the Kerberos token is not an AP-REQ")
	}
	return message, nil
}

// parseNegTokenInit returns the Kerberos token in a SPNEGO NegTokenInit.
func parseNegTokenInit(message []byte) ([]byte, error) {
	malformed := newRefusal("the SPNEGO message is malformed, or not the first one")
	s := cryptobyte.String(message)
	choice := cryptobyte.String(nil)
	seq := cryptobyte.String(nil)
	list := cryptobyte.String(nil)
	token := cryptobyte.String(nil)
	tag := func(n uint8) casn1.Tag { return casn1.Tag(n).ContextSpecific().Constructed() }
	var tagged cryptobyte.String
	hasMechanisms := s.ReadASN1(&choice, tag(0)) && s.Empty() &&
		choice.ReadASN1(&seq, casn1.SEQUENCE) && choice.Empty() &&
		seq.ReadASN1(&tagged, tag(0)) && tagged.ReadASN1(&list, casn1.SEQUENCE)
	if !hasMechanisms {
		return nil, malformed
	}
	var first asn1.ObjectIdentifier
	if !list.ReadASN1ObjectIdentifier(&first) {
		return nil, malformed
	}
	if !slices.ContainsFunc([]asn1.ObjectIdentifier{oidKerberos, oidLegacy}, first.Equal) {
		return nil, errNTLM // the other mechanism that browsers offer
	}
	hasToken := seq.SkipOptionalASN1(tag(1)) && seq.ReadASN1(&tagged, tag(2)) && tagged.ReadASN1(&token, casn1.OCTET_STRING)
	if !hasToken || !tagged.Empty() {
		return nil, malformed
	}
	// A mechListMIC only follows a negotiation (RFC 4178 §5), so none is expected.
	if !seq.Empty() {
		return nil, malformed
	}
	return token, nil
}
