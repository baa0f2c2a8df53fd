package kerberos

import (
	"fmt"
	"slices"
	"strings"

	"golang.org/x/crypto/cryptobyte"
)

// Key is one key of a keytab.
type Key struct {
	Principal string // without the realm
	Realm     string
	Version   uint32
	Type      int32
	Value     []byte
}

// String describes the Kerberos key without revealing its value.
func (k Key) String() string {
	return fmt.Sprintf("%s@%s version %d %s", k.Principal, k.Realm, k.Version, typeName(k.Type))
}

// GoString returns the same as String, so that %#v does not reveal the Kerberos key.
func (k Key) GoString() string { return k.String() }

const (
	// maxKeytab and maxKeys limit a keytab's size in bytes and its number of keys.
	maxKeytab = 64 << 10
	maxKeys   = 256
)

// The supported encryption types (RFC 3962, 8009).
const (
	aes128SHA1   = 17
	aes256SHA1   = 18
	aes128SHA256 = 19
	aes256SHA384 = 20
)

func typeName(t int32) string {
	switch t {
	case aes128SHA1:
		return "aes128-cts-hmac-sha1-96"
	case aes256SHA1:
		return "aes256-cts-hmac-sha1-96"
	case aes128SHA256:
		return "aes128-cts-hmac-sha256-128"
	case aes256SHA384:
		return "aes256-cts-hmac-sha384-192"
	case 23:
		return "rc4-hmac"
	}
	return fmt.Sprintf("encryption type %d", t)
}

// keySize returns the key length of an encryption type, or 0 if the type is unsupported.
func keySize(t int32) int {
	switch t {
	case aes128SHA1, aes128SHA256:
		return 16
	case aes256SHA1, aes256SHA384:
		return 32
	}
	return 0
}

// ReadKeytab returns the AES keys in a keytab of format 5.2, as written by MIT, Heimdal and ktpass. The error
// is a *Refusal.
func ReadKeytab(data []byte) ([]Key, error) {
	if len(data) > maxKeytab {
		return nil, newRefusal("the keytab is longer than %d bytes", maxKeytab)
	}
	s := cryptobyte.String(data)
	var version uint16
	if !s.ReadUint16(&version) || version != 0x0502 {
		return nil, newRefusal("it is not a keytab of the format 5.2; export it with ktutil, kadmin ktadd or ktpass")
	}

	var out []Key
	var passed []string
	for !s.Empty() {
		var size uint32
		if !s.ReadUint32(&size) {
			return nil, errKeytab
		}
		hole := int32(size) < 0 // a deleted entry has a negative length
		if hole {
			size = -size
		}
		var raw []byte
		if size == 0 || size > maxKeytab || !s.ReadBytes(&raw, int(size)) {
			return nil, errKeytab
		}
		if hole {
			continue
		}

		k, err := readKey(raw)
		if err != nil {
			return nil, err
		}
		if keySize(k.Type) != len(k.Value) {
			passed = append(passed, typeName(k.Type))
			continue
		}
		if out = append(out, k); len(out) > maxKeys {
			return nil, newRefusal("the keytab holds more than %d keys", maxKeys)
		}
	}

	if len(out) == 0 && len(passed) > 0 {
		return nil, newRefusal("it has keys only for %s, which is insecure; give the service AES keys and export the keytab again", strings.Join(slices.Compact(passed), ", "))
	}
	if len(out) == 0 {
		return nil, newRefusal("the keytab holds no key")
	}
	return out, nil
}

var errKeytab = newRefusal("the keytab is damaged: a length in it is wrong")

func readKey(raw []byte) (k Key, err error) {
	s := cryptobyte.String(raw)
	text := func(to *string) bool {
		var t cryptobyte.String
		if !s.ReadUint16LengthPrefixed(&t) {
			return false
		}
		*to = string(t)
		return true
	}

	var parts, kind uint16
	var short uint8
	if !s.ReadUint16(&parts) || parts == 0 || parts > 8 || !text(&k.Realm) {
		return k, errKeytab
	}
	names := make([]string, parts)
	for i := range names {
		if !text(&names[i]) {
			return k, errKeytab
		}
	}
	k.Principal = strings.Join(names, "/")

	var value cryptobyte.String
	if !s.Skip(8) || !s.ReadUint8(&short) || !s.ReadUint16(&kind) || !s.ReadUint16LengthPrefixed(&value) {
		return k, errKeytab
	}
	k.Type = int32(kind)
	k.Value = slices.Clone([]byte(value))
	k.Version = uint32(short)
	if long := uint32(0); s.ReadUint32(&long) && long != 0 { // versions above 255
		k.Version = long
	}
	return k, nil
}
