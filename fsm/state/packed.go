package state

import (
	"encoding/binary"
	"strings"
	"sync"
	"unicode/utf8"

	"google.golang.org/protobuf/encoding/protowire"
)

// A client's row in memory is packed (ADR 15). One byte, a code, replaces each field that the key already
// holds or that most clients have. All other fields keep their protobuf encoding. Packed rows are never stored
// or sent, so a release may change the codes.
//
// A code has the wire type 7 in its low three bits, which no protobuf tag has. Its high five bits are a number.
const (
	codeMask   = 7
	codeTenant = 0<<3 | codeMask
	codeID     = 1<<3 | codeMask
	firstCode  = 2 // the number of the first common field
)

// The protobuf field numbers of a Client that packing knows. Each has a tag of one byte, and the last is the highest.
const (
	fieldClientTenant  protowire.Number = 1
	fieldClientID      protowire.Number = 2
	fieldClientName    protowire.Number = 3
	fieldGrantTypes    protowire.Number = 5
	fieldResponseTypes protowire.Number = 6
	fieldScopes        protowire.Number = 7
	fieldAuthMethod    protowire.Number = 12
)

// packing holds what is needed to pack and check a client's record.
type packing struct {
	fields wireFields
	common []string                    // encoded fields, by the number of their code
	codes  [fieldAuthMethod + 1][]byte // by field number
}

// clientPacking returns the packing of a Client. There is room for 30 common fields.
var clientPacking = sync.OnceValue(func() *packing {
	p := &packing{fields: clientFields(), common: make([]string, firstCode)}
	add := func(number protowire.Number, values ...string) {
		for _, value := range values {
			p.codes[number] = append(p.codes[number], byte(len(p.common)<<3|codeMask))
			p.common = append(p.common, string(protowire.AppendString(protowire.AppendTag(nil, number, protowire.BytesType), value)))
		}
	}
	add(fieldAuthMethod, "client_secret_basic", "client_secret_post", "private_key_jwt", "tls_client_auth", "none")
	add(fieldScopes, "openid", "profile", "email", "offline_access")
	add(fieldGrantTypes, "client_credentials", "authorization_code", "refresh_token",
		"urn:ietf:params:oauth:grant-type:device_code", "urn:ietf:params:oauth:grant-type:token-exchange", "urn:ietf:params:oauth:grant-type:jwt-bearer")
	add(fieldResponseTypes, "code")
	return p
})

// splitClientKey returns the tenant and the ID in the key of a client. Both are empty if the key is malformed.
func splitClientKey[T string | []byte](key T) (tenant, id T) {
	if len(key) < 3 {
		return tenant, id
	}
	end := 3 + int(key[1])<<8 + int(key[2])
	if len(key) < end+2 {
		return tenant, id
	}
	return key[3:end], key[end+2:]
}

// appendPacked appends the packed form of a client's record to dst. It returns an error if the record cannot
// be decoded. It allocates only if dst is too small.
func appendPacked(dst, key, record []byte) ([]byte, error) {
	p := clientPacking()
	tenant, id := splitClientKey(key)
	copied := 0 // the bytes of record before this offset are in dst
	for at := 0; at < len(record); {
		rest := record[at:]
		if size := shortText(rest); size > 0 {
			if code := p.findCode(rest[:size], tenant, id); code != 0 {
				if copied < at {
					dst = append(dst, record[copied:at]...)
				}
				dst = append(dst, code)
				at += size
				copied = at
				continue
			}
		}
		size, err := checkField(rest, p.fields)
		if err != nil {
			return dst, err
		}
		at += size
	}
	return append(dst, record[copied:]...), nil
}

// findCode returns the code that replaces a field that shortText has measured, or 0 if there is none. A field
// with a code is valid.
func (p *packing) findCode(field, tenant, id []byte) byte {
	switch number := protowire.Number(field[0] >> 3); {
	case number == fieldClientTenant && string(field[2:]) == string(tenant) && utf8.Valid(tenant):
		return codeTenant
	case number == fieldClientID && string(field[2:]) == string(id) && utf8.Valid(id):
		return codeID
	case number <= fieldAuthMethod:
		for _, code := range p.codes[number] {
			if p.common[code>>3] == string(field) {
				return code
			}
		}
	}
	return 0
}

// unpackClient appends the protobuf encoding of the client in a row to dst. The row must be valid.
func unpackClient(dst []byte, row string) []byte {
	tenant, id := splitClientKey(rowKey(row))
	for rest := rowValue(row); rest != ""; {
		size := 1
		switch code := rest[0]; {
		case code == codeTenant:
			dst = protowire.AppendString(protowire.AppendTag(dst, fieldClientTenant, protowire.BytesType), tenant)
		case code == codeID:
			dst = protowire.AppendString(protowire.AppendTag(dst, fieldClientID, protowire.BytesType), id)
		case code&codeMask == codeMask:
			dst = append(dst, clientPacking().common[code>>3]...)
		default:
			size = measureField(rest)
			dst = append(dst, rest[:size]...)
		}
		rest = rest[size:]
	}
	return dst
}

// measureField returns the size in bytes of the valid protobuf field at the start of data.
func measureField(data string) int {
	var buf [2 * binary.MaxVarintLen64]byte
	head := buf[:copy(buf[:], data)]
	number, wire, tag := protowire.ConsumeTag(head)
	switch wire {
	case protowire.BytesType:
		length, n := protowire.ConsumeVarint(head[tag:])
		return tag + n + int(length)
	case protowire.StartGroupType: // Keyraft writes none
		return tag + protowire.ConsumeFieldValue(number, wire, []byte(data[tag:]))
	default:
		return tag + protowire.ConsumeFieldValue(number, wire, head[tag:])
	}
}

// clientName reads the ID and the name in a client's row, without decoding the other fields.
func clientName(row string) ClientName {
	_, id := splitClientKey(rowKey(row))
	// A part of the row would keep its whole leaf in memory.
	return ClientName{ID: strings.Clone(id), Name: strings.Clone(packedName(rowValue(row)))}
}

// packedName returns the part of a client's packed record that holds its name.
func packedName(record string) string {
	const nameTag = byte(fieldClientName)<<3 | byte(protowire.BytesType)
	for rest := record; rest != ""; {
		switch tag := rest[0]; {
		case tag&codeMask == codeMask:
			rest = rest[1:]
		case tag > nameTag: // fields are in order
			return ""
		case tag < nameTag:
			rest = rest[measureField(rest):]
		case rest[1] < 0x80: // the length takes one byte
			return rest[2 : 2+rest[1]]
		default:
			name, _ := protowire.ConsumeString([]byte(rest[1:measureField(rest)]))
			return name
		}
	}
	return ""
}
