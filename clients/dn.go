package clients

import (
	"cmp"
	"crypto/x509/pkix"
	"encoding/asn1"
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/go-ldap/ldap/v3"

	"github.com/keyraft/keyraft/internal/lazyregexp"
)

// attribute is one type and value of a distinguished name.
type attribute struct{ oid, value string }

// dnTypes maps short attribute type names (RFC 4514 §3, plus common extras) to OIDs.
var dnTypes = map[string]string{
	"CN": "2.5.4.3", "L": "2.5.4.7", "ST": "2.5.4.8", "O": "2.5.4.10", "OU": "2.5.4.11", "C": "2.5.4.6",
	"STREET": "2.5.4.9", "DC": "0.9.2342.19200300.100.1.25", "UID": "0.9.2342.19200300.100.1.1",
	"SERIALNUMBER": "2.5.4.5", "EMAILADDRESS": "1.2.840.113549.1.9.1", "E": "1.2.840.113549.1.9.1",
}

// dnPair matches a type without escapes, and a value that is not empty, not in the #hex form and has no bare semicolon.
const dnPair = ` *[^ =\\,+]+ *= *(\\.|[^ #\\,+;])(\\.|[^\\,+;])*`

var (
	// strictDN excludes the lax and legacy forms that ldap.ParseDN accepts. Its result does not show them.
	strictDN   = lazyregexp.New(`^` + dnPair + `([,+]` + dnPair + `)*$`)
	numericOID = lazyregexp.New(`^(0|[1-9][0-9]*)(\.(0|[1-9][0-9]*))+$`)
)

func validDN(s string) bool {
	_, ok := parseDN(s)
	return ok
}

// parseDN parses a distinguished name (RFC 4514 §3) into its relative distinguished names, in written order.
// It returns false if s is malformed or has a value in the #hex form, which is not supported.
func parseDN(s string) ([][]attribute, bool) {
	if len(s) > maxURI || !utf8.ValidString(s) || !strictDN.MatchString(s) {
		return nil, false
	}
	parsed, err := ldap.ParseDN(s)
	if err != nil {
		return nil, false
	}
	dn := make([][]attribute, len(parsed.RDNs))
	for i, rdn := range parsed.RDNs {
		for _, a := range rdn.Attributes {
			oid, ok := typeOID(a.Type)
			if !ok || !utf8.ValidString(a.Value) {
				return nil, false
			}
			dn[i] = append(dn[i], attribute{oid, a.Value})
		}
		slices.SortFunc(dn[i], compareAttributes)
	}
	return dn, true
}

func compareAttributes(a, b attribute) int {
	return cmp.Or(strings.Compare(a.oid, b.oid), strings.Compare(a.value, b.value))
}

func typeOID(name string) (string, bool) {
	name = strings.ToUpper(name)
	if oid, ok := dnTypes[name]; ok {
		return oid, true
	}
	oid := strings.TrimPrefix(name, "OID.")
	return oid, numericOID.MatchString(oid)
}

// subjectDN parses a certificate's DER-encoded subject into relative distinguished names (RDNs), last RDN
// first (RFC 4514 §2.1). It returns false if the subject is empty, is malformed or has a non-string value.
func subjectDN(raw []byte) ([][]attribute, bool) {
	var seq pkix.RDNSequence
	if rest, err := asn1.Unmarshal(raw, &seq); err != nil || len(rest) > 0 || len(seq) == 0 {
		return nil, false
	}
	dn := make([][]attribute, 0, len(seq))
	for _, set := range slices.Backward(seq) {
		var rdn []attribute
		for _, a := range set {
			value, ok := a.Value.(string)
			if !ok {
				return nil, false
			}
			rdn = append(rdn, attribute{a.Type.String(), value})
		}
		slices.SortFunc(rdn, compareAttributes)
		dn = append(dn, rdn)
	}
	return dn, true
}

// sameDN reports whether two distinguished names are equal. RDN order and letter case matter; value encoding
// and the order within an RDN do not.
func sameDN(a, b [][]attribute) bool {
	return len(a) > 0 && slices.EqualFunc(a, b, slices.Equal[[]attribute])
}
