//go:build (linux || darwin) && (amd64 || arm64)

package native

import (
	"bytes"
	"crypto/sha256"
	"errors"
	"fmt"
	"runtime"
	"time"
	"unsafe"

	"github.com/ebitengine/purego"

	"github.com/keyraft/keyraft/internal/crypto/signers/wire"
)

// Constants of openssl/rsa.h.
const (
	paddingPKCS1 = 1
	paddingPSS   = 6
)

const (
	maxSignature = 1024 // bytes; enough for RSA with 8192 bits
	// A session keeps parsed keys, because the first signature of a key costs about twice as much.
	maxParsedKeys = 1024
	keepParsedFor = 10 * time.Minute // after the last use, so that retired keys leave the memory
)

// libcrypto holds the addresses of the functions of OpenSSL 3 or 4 that the signer calls.
type libcrypto struct {
	parseKey, freeKey, newContext, freeContext, signInit, sign uintptr
	setPadding, setDigest, setSaltLength, sha256               uintptr
	getError, clearErrors                                      uintptr
}

func loadOpenSSL(setup wire.Setup) (*library, error) {
	name := "libcrypto.so.%d"
	if runtime.GOOS == "darwin" {
		name = "libcrypto.%d.dylib"
	}
	handle, err := purego.Dlopen(fmt.Sprintf(name, 3), purego.RTLD_NOW|purego.RTLD_LOCAL)
	if err != nil {
		if handle, _ = purego.Dlopen(fmt.Sprintf(name, 4), purego.RTLD_NOW|purego.RTLD_LOCAL); handle == 0 {
			return nil, fmt.Errorf("load OpenSSL 3 or 4: %w", err)
		}
	}

	c := new(libcrypto)
	for symbol, to := range map[string]*uintptr{
		"d2i_AutoPrivateKey": &c.parseKey, "EVP_PKEY_free": &c.freeKey, "EVP_PKEY_CTX_new": &c.newContext, "EVP_PKEY_CTX_free": &c.freeContext,
		"EVP_PKEY_sign_init": &c.signInit, "EVP_PKEY_sign": &c.sign, "EVP_PKEY_CTX_set_rsa_padding": &c.setPadding,
		"EVP_PKEY_CTX_set_signature_md": &c.setDigest, "EVP_PKEY_CTX_set_rsa_pss_saltlen": &c.setSaltLength, "EVP_sha256": &c.sha256,
		"ERR_get_error": &c.getError, "ERR_clear_error": &c.clearErrors,
	} {
		if *to, err = purego.Dlsym(handle, symbol); err != nil {
			return nil, fmt.Errorf("the library is not the libcrypto of OpenSSL: %w", err)
		}
	}

	lib := &library{algs: []string{wire.PS256, wire.RS256}, close: func() {}, yields: true}
	for range setup.Sessions {
		lib.sessions = append(lib.sessions, &opensslSession{libcrypto: c, keys: map[parsedName]*parsedKey{}})
	}
	return lib, nil
}

// call calls a C function. The directive keeps Go memory in place whose address is among the arguments.
//
//go:uintptrescapes
func call(function uintptr, args ...uintptr) uintptr {
	result, _, _ := purego.SyscallN(function, args...)
	return result
}

// succeeded reports whether the C int that an OpenSSL function has returned means success.
func succeeded(result uintptr) bool { return int32(result) > 0 }

// takeError returns OpenSSL's first error on this thread, and clears the others.
func (c *libcrypto) takeError(step string) error {
	code := call(c.getError)
	call(c.clearErrors)
	return fmt.Errorf("%s: OpenSSL error %08X; 'openssl errstr' explains it", step, code)
}

type opensslSession struct {
	*libcrypto
	keys map[parsedName]*parsedKey

	// OpenSSL writes here.
	signature [maxSignature]byte
	size      uintptr
}

// parsedName identifies a key by its content, so that a request can use only a key that it brings along.
type parsedName struct {
	alg  string
	hash [sha256.Size]byte
}

type parsedKey struct {
	context uintptr // EVP_PKEY_CTX, ready to sign
	used    time.Time
}

func (s *opensslSession) answer(req *wire.Request) (wire.Reply, error) {
	defer clear(req.Key)
	switch {
	case req.Op == wire.Ping:
		for name, k := range s.keys {
			if time.Since(k.used) > keepParsedFor {
				s.forgetKey(name)
			}
		}
		return wire.Reply{}, nil
	case req.Op != wire.SignAll || req.Alg != wire.RS256 && req.Alg != wire.PS256 || len(req.Key) == 0:
		return wire.Reply{}, errors.New("OpenSSL only signs with RS256 and PS256")
	}

	k, err := s.findKey(req.Alg, req.Key)
	if err != nil {
		return wire.Reply{}, err
	}
	k.used = time.Now()

	signatures := make([][]byte, len(req.Digests))
	for i, digest := range req.Digests {
		if i > 0 {
			yieldCore()
		}
		if signatures[i], err = s.signDigest(k, digest); err != nil {
			return wire.Reply{}, err
		}
	}
	return wire.Reply{Signatures: signatures}, nil
}

func (s *opensslSession) signDigest(k *parsedKey, digest []byte) ([]byte, error) {
	if len(digest) != sha256.Size {
		return nil, errors.New("OpenSSL only signs SHA-256 digests")
	}
	s.size = maxSignature
	if !succeeded(call(s.sign, k.context, uintptr(unsafe.Pointer(&s.signature)), uintptr(unsafe.Pointer(&s.size)),
		uintptr(unsafe.Pointer(&digest[0])), sha256.Size)) {
		return nil, s.takeError("sign")
	}
	return bytes.Clone(s.signature[:s.size]), nil
}

// findKey returns the parsed form of a PKCS #8 key, and parses the key on first use.
func (s *opensslSession) findKey(alg string, der []byte) (*parsedKey, error) {
	name := parsedName{alg, sha256.Sum256(der)}
	if k := s.keys[name]; k != nil {
		return k, nil
	}
	context, err := s.prepareContext(alg, der)
	if err != nil {
		return nil, err
	}
	for other := range s.keys {
		if len(s.keys) < maxParsedKeys {
			break
		}
		s.forgetKey(other)
	}
	s.keys[name] = &parsedKey{context: context}
	return s.keys[name], nil
}

func (s *opensslSession) forgetKey(name parsedName) {
	call(s.freeContext, s.keys[name].context)
	delete(s.keys, name)
}

// prepareContext returns an EVP_PKEY_CTX that signs SHA-256 digests with the key (RFC 7518 §3.3, §3.5).
func (s *opensslSession) prepareContext(alg string, der []byte) (uintptr, error) {
	var pins runtime.Pinner
	defer pins.Unpin()

	// OpenSSL moves the cursor behind the key. It is no Go pointer, because it then points outside of der.
	cursor := pinBytes(&pins, der)
	key := call(s.parseKey, 0, uintptr(unsafe.Pointer(&cursor)), uintptr(len(der)))
	if key == 0 {
		return 0, s.takeError("parse the key")
	}
	defer call(s.freeKey, key) // the context has its own reference

	context := call(s.newContext, key, 0)
	if context == 0 {
		return 0, s.takeError("create a context")
	}

	padding := uintptr(paddingPKCS1)
	if alg == wire.PS256 {
		padding = paddingPSS
	}
	ok := succeeded(call(s.signInit, context)) &&
		succeeded(call(s.setPadding, context, padding)) &&
		succeeded(call(s.setDigest, context, call(s.sha256)))
	if ok && alg == wire.PS256 {
		ok = succeeded(call(s.setSaltLength, context, sha256.Size))
	}
	if !ok {
		call(s.freeContext, context)
		return 0, s.takeError("prepare the key")
	}
	return context, nil
}

// pinBytes returns the address of b for a C structure, or 0 if b is empty. The address is valid until
// pins.Unpin.
func pinBytes(pins *runtime.Pinner, b []byte) uintptr {
	if len(b) == 0 {
		return 0
	}
	pins.Pin(&b[0])
	return uintptr(unsafe.Pointer(&b[0]))
}
