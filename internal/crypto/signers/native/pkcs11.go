//go:build (linux || darwin) && (amd64 || arm64)

package native

import (
	"bytes"
	"crypto/ecdsa"
	"crypto/ed25519"
	"crypto/elliptic"
	"crypto/rsa"
	"crypto/sha256"
	"crypto/x509"
	"encoding/asn1"
	"errors"
	"fmt"
	"maps"
	"math/big"
	"runtime"
	"slices"
	"strings"
	"unsafe"

	"github.com/keyraft/keyraft/internal/crypto/signers/wire"
	"github.com/keyraft/keyraft/internal/limit/bounded"
	"github.com/keyraft/keyraft/internal/textfile"
)

const (
	rsaBits = 2048 // as in package tokens
	// maxKeysPerLabel limits the keys of one tenant, so that its rotations cannot fill a shared device.
	maxKeysPerLabel = 64
	maxHandles      = 4096 // object handles that a session remembers
)

// algorithm says how a device generates keys and signs for one JWS algorithm.
type algorithm struct {
	generate, sign uintptr  // mechanisms
	parameter      []byte   // of the mechanism sign
	prefix         []byte   // goes before the data
	public         template // describes the key to generate
}

var rsaTemplate = template{ckaModulusBits: encodeNumbers(rsaBits), ckaPublicExponent: {1, 0, 1}}

var algorithms = map[string]algorithm{
	// the OID of P-256
	wire.ES256: {generate: ckmECKeyPairGen, sign: ckmECDSA, public: template{ckaECParams: {6, 8, 0x2a, 0x86, 0x48, 0xce, 0x3d, 3, 1, 7}}},
	// the OID of Ed25519
	wire.EdDSA: {generate: ckmEdwardsKeyPairGen, sign: ckmEdDSA, public: template{ckaECParams: {6, 3, 0x2b, 0x65, 0x70}}},
	wire.PS256: {
		generate: ckmRSAKeyPairGen, sign: ckmRSAPKCSPSS, public: rsaTemplate, parameter: encodeNumbers(ckmSHA256, ckgMGF1SHA256, sha256.Size),
	},
	wire.RS256: {
		generate: ckmRSAKeyPairGen, sign: ckmRSAPKCS, public: rsaTemplate,
		// DigestInfo of SHA-256 (RFC 8017 §9.2)
		prefix: []byte{0x30, 0x31, 0x30, 0x0d, 6, 9, 0x60, 0x86, 0x48, 1, 0x65, 3, 4, 2, 1, 5, 0, 4, 0x20},
	},
}

func loadPKCS11(setup wire.Setup) (_ *library, err error) {
	m, err := openModule(setup.Module)
	if err != nil {
		return nil, err
	}
	lib := &library{close: func() { _ = m.call(cFinalize, 0) }}
	defer func() {
		if err != nil {
			lib.close()
		}
	}()

	slot, err := m.findSlot(setup.Token)
	if err != nil {
		return nil, err
	}
	var handle uintptr
	for range setup.Sessions {
		if err := m.call(cOpenSession, slot, ckfSerialSession|ckfRWSession, 0, 0, uintptr(unsafe.Pointer(&handle))); err != nil {
			return nil, fmt.Errorf("open %d sessions: %w", setup.Sessions, err)
		}
		lib.sessions = append(lib.sessions, &deviceSession{
			module: m, slot: slot, handle: handle, keys: bounded.Map[string, uintptr]{Max: maxHandles},
		})
	}
	if err := m.logIn(handle, setup.PINFile); err != nil { // one login covers all sessions
		return nil, err
	}

	mechanisms, err := m.listMechanisms(slot)
	if err != nil {
		return nil, err
	}
	for _, name := range slices.Sorted(maps.Keys(algorithms)) {
		if slices.Contains(mechanisms, algorithms[name].generate) && slices.Contains(mechanisms, algorithms[name].sign) {
			lib.algs = append(lib.algs, name)
		}
	}
	return lib, nil
}

// findSlot returns the slot of the only token with the label.
func (m *module) findSlot(label string) (uintptr, error) {
	var count uintptr
	if err := m.call(cGetSlotList, 1, 0, uintptr(unsafe.Pointer(&count))); err != nil {
		return 0, fmt.Errorf("count the slots: %w", err)
	}
	slots := make([]uintptr, count+1)
	if err := m.call(cGetSlotList, 1, uintptr(unsafe.Pointer(&slots[0])), uintptr(unsafe.Pointer(&count))); err != nil {
		return 0, fmt.Errorf("list the slots: %w", err)
	}
	slots = slices.DeleteFunc(slots[:count], func(slot uintptr) bool {
		found, err := m.readTokenLabel(slot)
		return err != nil || found != label
	})
	if len(slots) != 1 {
		return 0, fmt.Errorf("the module has %d tokens with the label %q, but must have one", len(slots), label)
	}
	return slots[0], nil
}

func (m *module) readTokenLabel(slot uintptr) (string, error) {
	var info struct { // CK_TOKEN_INFO
		label [32]byte
		_     [22]uintptr
	}
	err := m.call(cGetTokenInfo, slot, uintptr(unsafe.Pointer(&info)))
	return strings.TrimRight(string(info.label[:]), " \x00"), err
}

// listMechanisms returns the token's mechanisms. A failure must not look like a missing algorithm, because the
// node would then generate first keys outside the device.
func (m *module) listMechanisms(slot uintptr) ([]uintptr, error) {
	var count uintptr
	if err := m.call(cGetMechanismList, slot, 0, uintptr(unsafe.Pointer(&count))); err != nil {
		return nil, fmt.Errorf("count the mechanisms: %w", err)
	}
	mechanisms := make([]uintptr, count+1)
	if err := m.call(cGetMechanismList, slot, uintptr(unsafe.Pointer(&mechanisms[0])), uintptr(unsafe.Pointer(&count))); err != nil {
		return nil, fmt.Errorf("list the mechanisms: %w", err)
	}
	return mechanisms[:count], nil
}

func (m *module) logIn(session uintptr, pinFile string) error {
	text, err := textfile.ReadFile(pinFile)
	if err != nil {
		return fmt.Errorf("read the PIN: %w", err)
	}
	defer clear(text)
	pin := bytes.TrimRight(text, "\r\n")
	if len(pin) == 0 {
		return fmt.Errorf("the PIN file %s is empty", pinFile)
	}
	err = m.call(cLogin, session, ckuUser, uintptr(unsafe.Pointer(&pin[0])), uintptr(len(pin)))
	switch {
	case err == nil || errors.Is(err, ckrAlreadyLoggedIn):
		return nil
	case isAny(err, ckrPINIncorrect, ckrPINInvalid, ckrPINLenRange, ckrPINExpired, ckrPINLocked):
		return fmt.Errorf("%w (%w); the next attempt follows when the file %s changes", errWrongPIN, err, pinFile)
	}
	return fmt.Errorf("log in: %w", err)
}

func isAny(err error, values ...returnValue) bool {
	found, ok := errors.AsType[returnValue](err)
	return ok && slices.Contains(values, found)
}

// deviceSession is one PKCS #11 session.
type deviceSession struct {
	*module
	slot, handle uintptr
	keys         bounded.Map[string, uintptr] // handles of private keys, by label and ID
}

func (s *deviceSession) answer(req *wire.Request) (reply wire.Reply, err error) {
	switch req.Op {
	case wire.Ping:
	case wire.Sign:
		reply.Data, err = s.sign(req)
	case wire.Generate:
		reply.Data, err = s.generateKey(req)
	case wire.List:
		reply.Keys, err = s.listKeys(req.Label)
	case wire.Destroy:
		err = s.destroyKey(req)
	default:
		err = fmt.Errorf("the operation %d is not known", req.Op)
	}
	if isAny(err, ckrDeviceError, ckrDeviceRemoved, ckrTokenNotPresent, ckrOperationActive) {
		return reply, fmt.Errorf("%w: %w", errBroken, err)
	}
	// Modules report a lost device in many ways. A problem of one key must not interrupt the other keys.
	if err != nil || req.Op == wire.Ping {
		if lost := s.checkDevice(); lost != nil {
			return reply, fmt.Errorf("%w: %w", errBroken, lost)
		}
	}
	return reply, err
}

// checkDevice returns an error unless the token is present and the session is logged in.
func (s *deviceSession) checkDevice() error {
	if _, err := s.readTokenLabel(s.slot); err != nil {
		return fmt.Errorf("ask for the token: %w", err)
	}
	var info [4]uintptr // CK_SESSION_INFO: slot, state, flags, device error
	if err := s.call(cGetSessionInfo, s.handle, uintptr(unsafe.Pointer(&info))); err != nil {
		return fmt.Errorf("ask for the session: %w", err)
	}
	if info[1] != cksRWUserFunctions {
		return errors.New("the session is no longer logged in")
	}
	return nil
}

func (s *deviceSession) sign(req *wire.Request) ([]byte, error) {
	alg, ok := algorithms[req.Alg]
	if !ok || len(req.Data) == 0 || len(req.Key) == 0 {
		return nil, errors.New("the request to sign is incomplete")
	}

	name := req.Label + "\x00" + string(req.Key)
	if key, ok := s.keys.Load(name); ok {
		signature, err := s.signWith(key, alg, req.Data)
		if err == nil {
			return signature, nil
		}
		s.keys.Delete(name)
		if !isAny(err, ckrKeyHandleInvalid, ckrObjectHandleInvalid) {
			return nil, err
		}
	}

	found, err := s.findObjects(template{ckaClass: encodeNumbers(ckoPrivateKey), ckaID: req.Key, ckaLabel: []byte(req.Label)})
	if err != nil {
		return nil, err
	}
	if len(found) == 0 {
		return nil, fmt.Errorf("the device has no key with the ID %x and the label %s", req.Key, req.Label)
	}
	s.keys.Store(name, found[0])
	return s.signWith(found[0], alg, req.Data)
}

func (s *deviceSession) signWith(key uintptr, alg algorithm, data []byte) ([]byte, error) {
	var pins runtime.Pinner
	defer pins.Unpin()
	mechanism := newField(&pins, alg.sign, alg.parameter)
	if err := s.call(cSignInit, s.handle, uintptr(unsafe.Pointer(&mechanism)), key); err != nil {
		return nil, fmt.Errorf("start a signature: %w", err)
	}
	data = slices.Concat(alg.prefix, data)
	signature := make([]byte, maxSignature)
	size := uintptr(len(signature))
	err := s.call(cSign, s.handle, uintptr(unsafe.Pointer(&data[0])), uintptr(len(data)),
		uintptr(unsafe.Pointer(&signature[0])), uintptr(unsafe.Pointer(&size)))
	if err != nil {
		return nil, fmt.Errorf("sign: %w", err)
	}
	return signature[:size], nil
}

// generateKey creates a private key that can only sign and cannot leave the device. It returns the public key
// as PKIX DER. The device does not keep the public key, because the cluster stores it.
func (s *deviceSession) generateKey(req *wire.Request) ([]byte, error) {
	alg, ok := algorithms[req.Alg]
	if !ok || len(req.Key) == 0 || req.Label == "" {
		return nil, errors.New("the request for a key is incomplete")
	}

	found, err := s.findObjects(template{ckaClass: encodeNumbers(ckoPrivateKey), ckaLabel: []byte(req.Label)})
	if err != nil {
		return nil, err
	}
	if len(found) >= maxKeysPerLabel {
		return nil, fmt.Errorf("the device already has %d keys with the label %s", len(found), req.Label)
	}

	var pins runtime.Pinner
	defer pins.Unpin()
	yes, no := []byte{1}, []byte{0}
	wanted := template{ckaToken: no, ckaVerify: yes, ckaEncrypt: no, ckaWrap: no}
	maps.Copy(wanted, alg.public)
	public := wanted.toFields(&pins)
	private := template{
		ckaToken: yes, ckaPrivate: yes, ckaSensitive: yes, ckaExtractable: no, ckaSign: yes, ckaDecrypt: no, ckaUnwrap: no,
		ckaID: req.Key, ckaLabel: []byte(req.Label),
	}.toFields(&pins)

	mechanism := field{kind: alg.generate}
	var publicKey, privateKey uintptr
	if err := s.call(cGenerateKeyPair, s.handle, uintptr(unsafe.Pointer(&mechanism)),
		uintptr(unsafe.Pointer(&public[0])), uintptr(len(public)), uintptr(unsafe.Pointer(&private[0])), uintptr(len(private)),
		uintptr(unsafe.Pointer(&publicKey)), uintptr(unsafe.Pointer(&privateKey))); err != nil {
		return nil, fmt.Errorf("generate a key for %s: %w", req.Alg, err)
	}
	defer func() { _ = s.call(cDestroyObject, s.handle, publicKey) }() // otherwise it ends with the session

	key, err := s.readPublicKey(req.Alg, publicKey)
	if err != nil {
		return nil, fmt.Errorf("read the new public key: %w", err)
	}
	return x509.MarshalPKIXPublicKey(key)
}

func (s *deviceSession) readPublicKey(alg string, object uintptr) (any, error) {
	if alg == wire.RS256 || alg == wire.PS256 {
		modulus, err := s.readAttribute(object, ckaModulus)
		return &rsa.PublicKey{N: new(big.Int).SetBytes(modulus), E: 65537}, err
	}
	point, err := s.readAttribute(object, ckaECPoint)
	if err != nil {
		return nil, err
	}
	size := ed25519.PublicKeySize
	if alg == wire.ES256 {
		size = 65
	}
	if len(point) != size { // modules differ in whether they wrap the point in an OCTET STRING
		var inner []byte
		if _, err := asn1.Unmarshal(point, &inner); err != nil || len(inner) != size {
			return nil, errors.New("the point has an unknown form")
		}
		point = inner
	}
	if alg == wire.EdDSA {
		return ed25519.PublicKey(point), nil
	}
	return ecdsa.ParseUncompressedPublicKey(elliptic.P256(), point)
}

// listKeys returns the private keys whose label starts with prefix.
func (s *deviceSession) listKeys(prefix string) (keys []wire.Object, err error) {
	found, err := s.findObjects(template{ckaClass: encodeNumbers(ckoPrivateKey)})
	if err != nil {
		return nil, err
	}
	for _, object := range found {
		label, err := s.readAttribute(object, ckaLabel)
		if err != nil || !bytes.HasPrefix(label, []byte(prefix)) {
			continue // another program's key, which may be unreadable or gone by now
		}
		id, err := s.readAttribute(object, ckaID)
		if err != nil {
			return nil, err
		}
		keys = append(keys, wire.Object{ID: id, Label: string(label)})
	}
	return keys, nil
}

func (s *deviceSession) destroyKey(req *wire.Request) error {
	if len(req.Key) == 0 || req.Label == "" {
		return errors.New("the request to destroy a key is incomplete")
	}
	found, err := s.findObjects(template{ckaClass: encodeNumbers(ckoPrivateKey), ckaID: req.Key, ckaLabel: []byte(req.Label)})
	if err != nil {
		return err
	}
	for _, object := range found {
		if err := s.call(cDestroyObject, s.handle, object); err != nil {
			return fmt.Errorf("destroy the key: %w", err)
		}
	}
	return nil
}

// findObjects returns the handles of all objects that match t, which must not be empty.
func (s *deviceSession) findObjects(t template) (found []uintptr, err error) {
	var pins runtime.Pinner
	defer pins.Unpin()
	fields := t.toFields(&pins)
	if err := s.call(cFindObjectsInit, s.handle, uintptr(unsafe.Pointer(&fields[0])), uintptr(len(fields))); err != nil {
		return nil, fmt.Errorf("start a search: %w", err)
	}
	defer func() { _ = s.call(cFindObjectsFinal, s.handle) }() // if this fails, the next search reports it
	var batch [64]uintptr
	var count uintptr
	for {
		err := s.call(cFindObjects, s.handle, uintptr(unsafe.Pointer(&batch)), uintptr(len(batch)), uintptr(unsafe.Pointer(&count)))
		if err != nil {
			return nil, fmt.Errorf("search: %w", err)
		}
		if count == 0 {
			return found, nil
		}
		found = append(found, batch[:count]...)
	}
}

// readAttribute returns an attribute of at most 1 KiB.
func (s *deviceSession) readAttribute(object, kind uintptr) ([]byte, error) {
	var pins runtime.Pinner
	defer pins.Unpin()
	value := make([]byte, 1024)
	attribute := newField(&pins, kind, value)
	if err := s.call(cGetAttributeValue, s.handle, object, uintptr(unsafe.Pointer(&attribute)), 1); err != nil {
		return nil, fmt.Errorf("read the attribute %#x: %w", kind, err)
	}
	if attribute.size > uintptr(len(value)) {
		return nil, fmt.Errorf("the attribute %#x is not available", kind)
	}
	return value[:attribute.size], nil
}
