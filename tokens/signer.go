package tokens

import (
	"bytes"
	"context"
	"crypto"
	"crypto/ecdsa"
	"crypto/ed25519"
	"crypto/mldsa"
	"crypto/rand"
	"crypto/rsa"
	"crypto/sha256"
	"encoding/base64"
	"errors"
	"fmt"
	"runtime"

	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/internal/crypto/seal"
	"github.com/keyraft/keyraft/internal/crypto/signers"
	"github.com/keyraft/keyraft/internal/limit/fairshare"
	"github.com/keyraft/keyraft/internal/oauth"
	"github.com/keyraft/keyraft/internal/verify"
)

// signer is a decrypted private key with its precomputed JWT header. It is immutable. It has no exported
// fields and no String method, to keep the key out of output.
type signer struct {
	header []byte // base64url of an access token's JOSE header, with the trailing dot
	plain  []byte // the same header with the typ JWT
	id     string // kid
	tenant string

	fingerprintKey seal.Key // see issuedTokens

	device  *externalKey // nil unless the key is in a device
	openssl *externalKey // for an RSA key, if the node has started OpenSSL

	// Exactly one of these keys is set, unless the key is in a device.
	ec  *ecdsa.PrivateKey
	ed  ed25519.PrivateKey
	rsa *rsa.PrivateKey
	pss bool

	mldsa *mldsa.PrivateKey
}

func newKeylessSigner(row *state.SigningKey) *signer {
	s := &signer{id: row.GetId(), tenant: row.GetTenant(), pss: row.GetAlg() == verify.PS256}
	rand.Read(s.fingerprintKey[:]) // never fails: crypto/rand ends the process instead
	s.header = encodeHeader(row, oauth.TypAccessToken)
	s.plain = encodeHeader(row, oauth.TypJWT)
	return s
}

func newSigner(row *state.SigningKey, private crypto.Signer) (*signer, error) {
	s := newKeylessSigner(row)
	switch k := private.(type) {
	case *ecdsa.PrivateKey:
		s.ec = k
	case ed25519.PrivateKey:
		s.ed = k
	case *rsa.PrivateKey:
		k.Precompute()
		s.rsa = k
	case *mldsa.PrivateKey:
		s.mldsa = k
	default:
		return nil, fmt.Errorf("signing key %s is of a type that can't sign tokens: rotate it", row.GetId())
	}
	return s, nil
}

// encodeHeader returns the JOSE header for the key in base64url, with the trailing dot.
func encodeHeader(row *state.SigningKey, typ string) []byte {
	header := appendString([]byte(`{"typ":"`+typ+`","alg":"`+row.GetAlg()+`","kid":`), row.GetId())
	return append(base64.RawURLEncoding.AppendEncode(nil, append(header, '}')), '.')
}

// appendSignature signs dst[start:end] and appends the signature in base64url. l throttles RSA and ML-DSA.
func (s *signer) appendSignature(ctx context.Context, l *fairshare.Queue, dst []byte, start, end int) ([]byte, error) {
	if s.device != nil {
		return s.appendFromDevice(ctx, dst, start, end)
	}
	if s.mldsa != nil {
		return s.appendMLDSA(ctx, l, dst, start, end)
	}
	if s.ed != nil {
		return base64.RawURLEncoding.AppendEncode(dst, ed25519.Sign(s.ed, dst[start:end])), nil
	}
	if s.ec != nil {
		return s.appendECDSA(dst, sha256.Sum256(dst[start:end]))
	}
	sig, err := s.signRSA(ctx, l, dst[start:end])
	if err != nil {
		return dst, err
	}
	return base64.RawURLEncoding.AppendEncode(dst, sig), nil
}

// appendMLDSA appends a hedged ML-DSA signature with an empty context (RFC 9964). It costs almost as much as one of
// RSA, so it waits in the same queue.
func (s *signer) appendMLDSA(ctx context.Context, l *fairshare.Queue, dst []byte, start, end int) ([]byte, error) {
	release, err := l.AcquireSlotFor(ctx, s.tenant, fairshare.CallerOf(ctx), 1)
	if errors.Is(err, fairshare.ErrFull) {
		return dst, errSignerBusy
	}
	if err != nil {
		return dst, fmt.Errorf("wait for an ML-DSA signature: %w", err)
	}
	defer release()
	sig, err := s.mldsa.Sign(nil, bytes.Clone(dst[start:end]), nil) // the copy keeps dst from escaping
	if err != nil {
		return dst, fmt.Errorf("sign with ML-DSA: %w", err)
	}
	return base64.RawURLEncoding.AppendEncode(dst, sig), nil
}

// appendECDSA appends a deterministic ECDSA signature (RFC 6979, FIPS 186-5 §6.3). It needs no entropy and is
// an eighth cheaper than randomized signing.
func (s *signer) appendECDSA(dst []byte, digest [32]byte) ([]byte, error) {
	der, err := s.ec.Sign(nil, digest[:], crypto.SHA256)
	if err != nil {
		return dst, fmt.Errorf("sign with ES256: %w", err)
	}
	var raw [64]byte
	if !rawECDSA(&raw, der) {
		return dst, errors.New("sign with ES256: the library's signature has an unknown form")
	}
	return base64.RawURLEncoding.AppendEncode(dst, raw[:]), nil
}

// rawECDSA converts a DER-encoded P-256 signature to the fixed-width r‖s form of JWS (RFC 7518 §3.4) and
// writes it to raw. It returns false if der is malformed.
func rawECDSA(raw *[64]byte, der []byte) bool {
	if len(der) < 8 || der[0] != 0x30 || int(der[1]) != len(der)-2 {
		return false
	}
	rest := der[2:]
	for part := range 2 {
		if len(rest) < 3 || rest[0] != 2 || int(rest[1]) > len(rest)-2 {
			return false
		}
		n := rest[2 : 2+int(rest[1])]
		rest = rest[2+len(n):]
		for len(n) > 0 && n[0] == 0 {
			n = n[1:]
		}
		if len(n) == 0 || len(n) > 32 {
			return false
		}
		copy(raw[32*part+32-len(n):], n)
	}
	return len(rest) == 0
}

// rsaQueuePerSlot is how many RSA signatures may wait per concurrent signer, about 64 ms of work.
const rsaQueuePerSlot = 64

// newRSAQueue returns the queue for the RSA signatures that the node makes itself. They cost thirty times as much as
// ECDSA, so one thread stays free for other requests, and excess ones are refused.
func newRSAQueue() *fairshare.Queue {
	slots := max(1, runtime.GOMAXPROCS(0)-1)
	return fairshare.NewBrief(slots, slots*rsaQueuePerSlot)
}

var errRSABusy = oauth.TemporarilyUnavailable.With("too many RSA signatures are queued; try again, or register the client for ES256").WithRetryAfter(1)

// signRSA signs with OpenSSL, which is about twice as fast, or else by itself.
func (s *signer) signRSA(ctx context.Context, l *fairshare.Queue, message []byte) ([]byte, error) {
	if s.openssl.isUp() {
		switch sig, err := s.openssl.sign(ctx, message); {
		case err == nil:
			return sig, nil
		case errors.Is(err, signers.ErrBusy):
			return nil, errRSABusy
		}
	}

	release, err := l.AcquireSlotFor(ctx, s.tenant, fairshare.CallerOf(ctx), 1)
	if errors.Is(err, fairshare.ErrFull) {
		return nil, errRSABusy
	}
	if err != nil {
		return nil, fmt.Errorf("wait for an RSA signature: %w", err)
	}
	defer release()

	digest := sha256.Sum256(message)
	var sig []byte
	if s.pss {
		sig, err = rsa.SignPSS(rand.Reader, s.rsa, crypto.SHA256, digest[:], &rsa.PSSOptions{SaltLength: rsa.PSSSaltLengthEqualsHash})
	} else {
		sig, err = rsa.SignPKCS1v15(nil, s.rsa, crypto.SHA256, digest[:])
	}
	if err != nil {
		return nil, fmt.Errorf("sign with RSA: %w", err)
	}
	return sig, nil
}
