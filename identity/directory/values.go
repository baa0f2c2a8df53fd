package directory

import (
	"encoding/base64"
	"encoding/binary"
	"fmt"
	"strings"
	"unicode"
	"unicode/utf8"

	"github.com/go-ldap/ldap/v3"
)

// syntax says how the values of an attribute become text.
type syntax int

const (
	syntaxText syntax = iota
	syntaxSID
	syntaxGUID
	syntaxOctets
)

// baseName returns an attribute's name in lower case, without options such as ";binary" (RFC 4512 §2.5).
func baseName(attribute string) string {
	name, _, _ := strings.Cut(strings.ToLower(attribute), ";")
	return name
}

// syntaxOf returns the syntax of the well-known binary attributes, and syntaxText for all others.
func syntaxOf(attribute string) syntax {
	switch baseName(attribute) {
	case "objectsid", "sidhistory", "securityidentifier", "tokengroups", "ms-ds-creatorsid", "msexchmasteraccountsid":
		return syntaxSID
	case "objectguid", "ms-ds-consistencyguid", "msexchmailboxguid", "msexcharchiveguid":
		return syntaxGUID
	case "usercertificate", "usersmimecertificate", "logonhours", "audio", "guid":
		return syntaxOctets
	}
	if IsPhotoAttribute(attribute) || strings.HasSuffix(strings.ToLower(attribute), ";binary") {
		return syntaxOctets
	}
	return syntaxText
}

// IsPhotoAttribute reports whether the attribute holds an image.
func IsPhotoAttribute(attribute string) bool {
	switch baseName(attribute) {
	case "jpegphoto", "thumbnailphoto", "thumbnaillogo", "photo":
		return true
	}
	return false
}

// IsSecretAttribute reports whether the attribute is known to hold a password, a password hash or a key.
func IsSecretAttribute(attribute string) bool {
	switch baseName(attribute) {
	case "userpassword", "authpassword", "unicodepwd", "unixuserpassword", "sambantpassword", "sambalmpassword",
		"ipanthash", "krbprincipalkey", "userpkcs12":
		return true
	}
	return false
}

// textValues returns the values of an entry's attribute as text. A server may add the option ";binary" (RFC
// 4522) or ";range=" (MS-ADTS §3.1.1.3.1.3.3) to the name that was requested.
func textValues(e *ldap.Entry, name string) (out []string) {
	for _, a := range e.Attributes {
		option, ok := strings.CutPrefix(strings.ToLower(a.Name), strings.ToLower(name))
		knownOption := option == "" || option == ";binary" || strings.HasPrefix(option, ";range=")
		if !ok || !knownOption {
			continue
		}
		for _, raw := range a.ByteValues {
			out = append(out, formatValue(syntaxOf(a.Name), raw))
		}
	}
	return out
}

// formatValue returns one attribute value as text. A SID and a GUID get their usual text form. Any other
// binary value becomes base64, so different values never give the same text.
func formatValue(s syntax, raw []byte) string {
	isControl := func(r rune) bool { return unicode.IsControl(r) && !unicode.IsSpace(r) }
	switch {
	case s == syntaxSID && FormatSID(raw) != "":
		return FormatSID(raw)
	case s == syntaxGUID && len(raw) == 16: // the first three fields are little-endian (MS-DTYP §2.3.4.2, §2.3.4.3)
		le := binary.LittleEndian
		return fmt.Sprintf("%08x-%04x-%04x-%x-%x", le.Uint32(raw), le.Uint16(raw[4:]), le.Uint16(raw[6:]), raw[8:10], raw[10:])
	case s != syntaxOctets && utf8.Valid(raw) && !strings.ContainsFunc(string(raw), isControl):
		return string(raw)
	}
	return base64.StdEncoding.EncodeToString(raw)
}

// FormatSID returns the string form of a binary security identifier (MS-DTYP §2.4.2.1), or "" if it is
// malformed.
func FormatSID(raw []byte) string {
	if len(raw) < 8 || len(raw) != 8+4*int(raw[1]) {
		return ""
	}
	var authority uint64
	for _, b := range raw[2:8] {
		authority = authority<<8 | uint64(b)
	}
	out := fmt.Appendf(nil, "S-%d-%d", raw[0], authority)
	for i := 8; i < len(raw); i += 4 {
		out = fmt.Appendf(out, "-%d", binary.LittleEndian.Uint32(raw[i:]))
	}
	return string(out)
}
