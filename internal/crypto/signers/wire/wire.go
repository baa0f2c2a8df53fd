// Package wire defines the messages between a node and the program keyraft-signer (ADR 21).
//
// The node writes Setup to the program's standard input and reads one Reply from SetupReplyFile. Each session
// then has two pipes of its own, and carries one Request and one Reply at a time. All messages use
// encoding/gob. The program exits when its standard input closes.
package wire

// Version must be equal in both programs. Raise it when a message changes its meaning.
const Version = 2

// The kinds of signer.
const (
	OpenSSL = "openssl"
	PKCS11  = "pkcs11"
)

// The JWS algorithms (RFC 7518, RFC 8037).
const (
	ES256 = "ES256"
	EdDSA = "EdDSA"
	PS256 = "PS256"
	RS256 = "RS256"
)

// SetupReplyFile is the file descriptor for the reply to Setup. It is not standard output, because a module
// may print there. Session i reads from descriptor SetupReplyFile+1+2i and writes to the next one.
const SetupReplyFile = 3

// Setup tells the program which library to load. It holds no secret.
type Setup struct {
	Version  int
	Kind     string
	Module   string // path of the PKCS #11 module
	Token    string // label of the PKCS #11 token
	PINFile  string
	Sessions int
}

// Op is the operation that a Request asks for.
type Op uint8

// The operations. OpenSSL has only Ping and SignAll, and a device has all the others.
const (
	Ping     Op = iota + 1
	Sign        // Alg, Key, Label, Data → Data: the signature in the form of JWS
	Generate    // Alg, Key, Label → Data: the public key as PKIX DER
	List        // Label as a prefix → Keys
	Destroy     // Key, Label
	SignAll     // Alg, Key, Digests → Signatures, in the same order; it makes all of them or fails
)

// Request is one call in a session.
type Request struct {
	Op    Op
	Alg   string
	Key   []byte // OpenSSL: the private key as PKCS #8; PKCS #11: CKA_ID
	Label string // CKA_LABEL
	Data  []byte // a SHA-256 digest; for EdDSA, the whole message

	Digests [][]byte
}

// Reply answers Setup or a Request.
type Reply struct {
	Data []byte
	Keys []Object
	Algs []string // after Setup: the algorithms that the signer supports

	Signatures [][]byte

	Error    string // empty on success; never contains a secret
	Broken   bool   // the error concerns the whole device, so the program must start again
	WrongPIN bool   // another attempt with this PIN could lock the token
}

// Object names a key pair in a device.
type Object struct {
	ID    []byte
	Label string
}
