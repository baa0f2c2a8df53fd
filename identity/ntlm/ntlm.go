// Package ntlm authenticates users with NTLMv2. It encodes and parses the messages, and has the domain verify
// responses through Samba's ntlm_auth.
//
// A challenge carries the server's sealed state in a field that clients must echo, so any node can verify the
// response. A response is accepted if the domain confirms it and the client's signature (MIC) over all three
// messages is valid.
//
// NTLMv1, LM and anonymous responses are rejected without contacting the domain. Message size is limited, and
// parsing never panics.
//
// Errors: *Refusal with a reason for the operator's log, or ErrUnavailable. No error contains a secret.
// Everything is safe for concurrent use.
//
// Sources: MS-NLMP; ntlm_auth(1), protocol ntlm-server-1.
package ntlm

import (
	"cmp"
	"crypto/hmac"
	"crypto/md5"
	"crypto/rc4"
	"encoding/binary"
	"fmt"
	"net/url"
	"slices"
	"strings"
	"time"
	"unicode/utf16"
	"unicode/utf8"

	"github.com/keyraft/keyraft/identity/spnego"
)

// Refusal is the reason why an NTLM message was rejected.
type Refusal struct{ Why string }

// Error returns the reason.
func (r *Refusal) Error() string { return r.Why }

func newRefusal(format string, args ...any) error { return &Refusal{fmt.Sprintf(format, args...)} }

const (
	// MaxToken is the maximum size of a client message in bytes. maxFirst applies to the first message.
	MaxToken  = 16 << 10
	maxFirst  = 256
	signature = "NTLMSSP\x00"
)

// Negotiation flags (MS-NLMP §2.2.2.5).
const (
	flagUnicode    = 1 << 0
	flagRequest    = 1 << 2
	flagNTLM       = 1 << 9
	flagDomain     = 1 << 16
	flagSession    = 1 << 19 // extended session security
	flagTargetInfo = 1 << 23
	flagVersion    = 1 << 25
	flagKey        = 1 << 30 // the client chooses the session's key
	// echoedFlags are the client flags that the challenge repeats, including signing, sealing and key
	// lengths.
	echoedFlags = flagUnicode | flagRequest | flagNTLM | flagSession | flagVersion | flagKey | 1<<4 | 1<<5 | 1<<15 | 1<<29 | 1<<31
)

// AV pair IDs in the target information (MS-NLMP §2.2.2.1).
const (
	pairEnd      = 0
	pairComputer = 1
	pairDomain   = 2
	pairTree     = 5 // normally the forest name; here the sealed state, which clients echo
	pairTime     = 7
	pairTarget   = 9
)

// Kind returns the type of a client's NTLM message: 1 for negotiate, 3 for authenticate, 0 for anything else.
func Kind(message []byte) int {
	if len(message) < 12 || string(message[:8]) != signature {
		return 0
	}
	if kind := binary.LittleEndian.Uint32(message[8:]); kind == 1 || kind == 3 {
		return int(kind)
	}
	return 0
}

// Unwrap returns the NTLM message in token, and whether it came inside SPNEGO, as from Windows' Negotiate package.
// The error is a *Refusal if the client has chosen another mechanism there.
func Unwrap(token []byte) (message []byte, isWrapped bool, err error) {
	switch first, message := spnego.ReadInit(token); {
	case spnego.IsKerberos(first):
		return nil, true, newRefusal("the client has a Kerberos ticket; send this token as kerberos_token with grant_type=kerberos")
	case first != nil && (!first.Equal(spnego.NTLM) || message == nil):
		return nil, true, newRefusal("the SPNEGO message does not begin with NTLM; use the client's NTLM package instead of Negotiate")
	case first != nil:
		return message, true, nil
	}
	if message := spnego.ReadResponse(token); message != nil {
		return message, true, nil
	}
	return token, false, nil
}

// Challenge is an NTLM challenge (type 2) message.
type Challenge struct {
	First  []byte // the client's negotiate message
	Nonce  [8]byte
	Made   time.Time // with 100 ns precision
	Domain string    // the domain's short name
	State  string    // sealed; echoed in the response
}

// Marshal encodes the challenge. The output is deterministic.
func (c *Challenge) Marshal() ([]byte, error) {
	if Kind(c.First) != 1 || len(c.First) < 16 || len(c.First) > maxFirst {
		return nil, newRefusal("the first message is malformed")
	}
	flags := binary.LittleEndian.Uint32(c.First[12:])
	if flags&flagUnicode == 0 || flags&flagSession == 0 {
		return nil, newRefusal("the client must support both Unicode and NTLMv2")
	}

	domain := encodeUTF16(c.Domain)
	var info []byte
	for _, p := range []struct {
		kind  uint16
		value []byte
	}{
		{pairDomain, domain}, {pairComputer, encodeUTF16("KEYRAFT")}, {pairTree, encodeUTF16(c.State)},
		{pairTime, binary.LittleEndian.AppendUint64(nil, toFileTime(c.Made))}, {pairEnd, nil},
	} {
		info = binary.LittleEndian.AppendUint16(info, p.kind)
		info = binary.LittleEndian.AppendUint16(info, uint16(len(p.value)))
		info = append(info, p.value...)
	}

	const head = 56
	out := binary.LittleEndian.AppendUint32([]byte(signature), 2)
	field := func(size, at int) {
		out = binary.LittleEndian.AppendUint16(out, uint16(size))
		out = binary.LittleEndian.AppendUint16(out, uint16(size))
		out = binary.LittleEndian.AppendUint32(out, uint32(at))
	}
	field(len(domain), head)
	out = binary.LittleEndian.AppendUint32(out, flags&echoedFlags|flagDomain|flagTargetInfo|flagNTLM)
	out = append(append(out, c.Nonce[:]...), make([]byte, 8)...)
	field(len(info), head+len(domain))
	out = append(out, 6, 1, 0, 0, 0, 0, 0, 15) // version: Windows 7, NTLM revision 15
	return append(append(out, domain...), info...), nil
}

// Response is a client's NTLM authenticate (type 3) message.
type Response struct {
	Domain, User string
	State        string // of the challenge
	Target       string // the intended service, such as HTTP/login.example.com, or ""
	MajorVersion byte   // of the client's system, or of pyspnego; the MIC covers it

	timestamp uint64
	response  []byte
	key       []byte // the encrypted session key, if the client chose one
	raw       []byte
}

const (
	header   = 64 // without the version and the MIC
	signedAt = 72 // offset of the client's MIC
	payload  = signedAt + 16
	proof    = 16 // HMAC at the beginning of an NTLMv2 response
	blobHead = 28 // bytes between that HMAC and the AV pairs
)

// ReadResponse parses a client's authenticate (type 3) message.
func ReadResponse(message []byte) (*Response, error) {
	if Kind(message) != 3 || len(message) < header || len(message) > MaxToken {
		return nil, newRefusal("the message is neither an NTLM negotiate message nor an authenticate message")
	}

	var isMalformed bool
	hasRoomForMIC := len(message) >= payload
	field := func(at int) []byte {
		size, from := uint64(binary.LittleEndian.Uint16(message[at:])), uint64(binary.LittleEndian.Uint32(message[at+4:]))
		if size == 0 {
			return nil
		}
		hasRoomForMIC = hasRoomForMIC && from >= payload
		if from < header || from+size > uint64(len(message)) {
			isMalformed = true
			return nil
		}
		return message[from : from+size]
	}

	a := &Response{response: field(20), key: field(52), raw: message}
	domain, user := field(28), field(36)
	field(12) // the LM response and the workstation may also stand where the MIC would be
	field(44)
	if isMalformed || binary.LittleEndian.Uint32(message[60:])&flagUnicode == 0 {
		return nil, newRefusal("the response is malformed")
	}
	if len(user) == 0 || len(a.response) == 0 {
		return nil, newRefusal("the response names no user: anonymous logins are not accepted")
	}
	if len(a.response) <= 24 {
		return nil, newRefusal("the response uses NTLMv1, which an eavesdropper can forge; let the client use NTLMv2 (LmCompatibilityLevel 3 or more)")
	}

	var ok1, ok2 bool
	if a.Domain, ok1 = decodeName(domain); !ok1 {
		return nil, newRefusal("the domain's name is invalid")
	}
	if a.User, ok2 = decodeName(user); !ok2 {
		return nil, newRefusal("the user's name is invalid")
	}

	if len(a.response) < proof+blobHead || a.response[proof] != 1 || a.response[proof+1] != 1 {
		return nil, newRefusal("the response is malformed")
	}
	if !hasRoomForMIC || [16]byte(message[signedAt:]) == [16]byte{} {
		return nil, newRefusal("the response has no signature (MIC), so it could be relayed; use a library that sends one, such as Windows' SSPI, Samba, pyspnego or jcifs")
	}

	a.MajorVersion = message[header]
	return a, a.readAVPairs(a.response[proof+blobHead:])
}

// oldestWindows is the lowest major version that Windows reports (MS-NLMP §2.2.2.10).
const oldestWindows = 5

// IsFor reports whether the client means the service at a URL, or names none. Clients write the host with or without
// its port, and pyspnego writes "unspecified" if it was told no host. From Windows, that is a real host name, which a
// relay can take for itself.
func (a *Response) IsFor(service *url.URL) bool {
	_, wanted, hasHost := strings.Cut(a.Target, "/")
	wanted, _, _ = strings.Cut(wanted, "@") // a realm
	port := cmp.Or(service.Port(), map[string]string{"http": "80", "https": "443"}[service.Scheme])
	host := strings.TrimSuffix(service.Host, ":"+port)
	placeholder := wanted == "unspecified" && a.MajorVersion < oldestWindows
	return !hasHost || placeholder || strings.EqualFold(strings.TrimSuffix(wanted, ":"+port), host)
}

// readAVPairs reads an NTLM attribute-value list into a: the timestamp, the target service name, and the
// encrypted state that Keyraft put in its challenge and the client echoed.
func (a *Response) readAVPairs(data []byte) error {
	var seen []uint16
	for {
		if len(data) < 4 {
			return newRefusal("the response is malformed")
		}
		kind, size := binary.LittleEndian.Uint16(data), int(binary.LittleEndian.Uint16(data[2:]))
		if data = data[4:]; kind == pairEnd {
			return nil
		}
		if size > len(data) || slices.Contains(seen, kind) {
			return newRefusal("the response is malformed")
		}

		seen = append(seen, kind)
		value := data[:size]
		data = data[size:]

		switch kind {
		case pairTree:
			a.State = decodeUTF16(value)
		case pairTarget:
			a.Target = decodeUTF16(value)
		case pairTime:
			if size == 8 {
				a.timestamp = binary.LittleEndian.Uint64(value)
			}
		}
	}
}

// verifyMIC reports whether the client's signature over all three NTLM messages is present and valid (MS-NLMP
// §3.1.5.1.2). first is the negotiate message, second the challenge, session the session key.
func (a *Response) verifyMIC(first, second, session []byte) bool {
	if len(session) != 16 {
		return false
	}
	key := session
	if binary.LittleEndian.Uint32(a.raw[60:])&flagKey != 0 {
		if len(a.key) != 16 {
			return false
		}
		cipher, err := rc4.NewCipher(session)
		if err != nil {
			return false
		}
		key = make([]byte, 16)
		cipher.XORKeyStream(key, a.key)
	}
	mac := hmac.New(md5.New, key)
	for _, part := range [][]byte{first, second, a.raw[:signedAt], make([]byte, 16), a.raw[payload:]} {
		mac.Write(part)
	}
	return hmac.Equal(mac.Sum(nil), a.raw[signedAt:payload])
}

// decodeName decodes a UTF-16 name and reports whether it is safe to pass to ntlm_auth and a directory.
func decodeName(raw []byte) (string, bool) {
	s := decodeUTF16(raw)
	isForbidden := func(r rune) bool { return r < ' ' || r == utf8.RuneError || strings.ContainsRune("/\\\x7f", r) }
	return s, len(raw)%2 == 0 && utf8.ValidString(s) && len(s) <= 256 && !strings.ContainsFunc(s, isForbidden)
}

func encodeUTF16(s string) []byte {
	var out []byte
	for _, u := range utf16.Encode([]rune(s)) {
		out = binary.LittleEndian.AppendUint16(out, u)
	}
	return out
}

func decodeUTF16(raw []byte) string {
	units := make([]uint16, len(raw)/2)
	for i := range units {
		units[i] = binary.LittleEndian.Uint16(raw[2*i:])
	}
	return string(utf16.Decode(units))
}

// toFileTime converts t to a Windows FILETIME (100 ns units since 1601).
func toFileTime(t time.Time) uint64 { return uint64(t.UnixNano()/100 + 116444736000000000) }
