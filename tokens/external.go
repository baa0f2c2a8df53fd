package tokens

import (
	"bytes"
	"context"
	"crypto/x509"
	"encoding/base64"
	"errors"
	"fmt"

	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/internal/crypto/seal"
	"github.com/keyraft/keyraft/internal/crypto/signers"
	"github.com/keyraft/keyraft/internal/limit/fairshare"
	"github.com/keyraft/keyraft/internal/oauth"
)

// This file signs through external signers (ADR 21). A key in a device works only while its signer is up. A
// key for OpenSSL is stored like any other, so the node signs with it whenever OpenSSL is missing.

// These errors do not say why a signer is down, because OAuth clients read them. The node's log says it.
var (
	errSignerDown = oauth.TemporarilyUnavailable.With("the device that holds the signing key is not available; try again later").WithRetryAfter(5)
	errSignerBusy = oauth.TemporarilyUnavailable.With("too many signatures are queued for this key; try again").WithRetryAfter(1)
)

// externalKey is a signing key together with its external signer. It is immutable.
type externalKey struct {
	signer signers.Signer // nil if this node lacks the signer of a key in a device
	key    signers.Key
}

func isInDevice(row *state.SigningKey) bool { return len(row.GetDeviceId()) > 0 }

// findSigner returns this node's signer for the key, or nil. A signer of the wrong kind does not count, so a
// private key is never sent to a device.
func findSigner(all signers.Set, row *state.SigningKey) signers.Signer {
	if s := all[row.GetSigner()]; s != nil && s.Describe().HoldsKeys() == isInDevice(row) {
		return s
	}
	return nil
}

// openSigner prepares a stored key for signing. It does not call a device.
func openSigner(ring *seal.Keyring, all signers.Set, row *state.SigningKey) (*signer, error) {
	external := findSigner(all, row)
	if isInDevice(row) {
		key, err := openDeviceKey(ring, row)
		if err != nil {
			return nil, err
		}
		s := newKeylessSigner(row)
		s.external = &externalKey{external, key}
		return s, nil
	}
	private, err := openSigningKey(ring, row)
	if err != nil {
		return nil, err
	}
	s, err := newSigner(row, private)
	if err != nil || external == nil || s.rsa == nil {
		return s, err
	}
	der, err := x509.MarshalPKCS8PrivateKey(private)
	if err != nil {
		return nil, fmt.Errorf("encode signing key %s: %w", row.GetId(), err)
	}
	s.external = &externalKey{external, signers.Key{Tenant: row.GetTenant(), Alg: row.GetAlg(), Private: der}}
	return s, nil
}

// deviceKeyLabel returns the associated data that ties a key in a device to its tenant, kid and algorithm. The
// sealed value is the key's CKA_ID followed by its CKA_LABEL. An edited backup thus cannot give one tenant's
// key to another.
func deviceKeyLabel(row *state.SigningKey) string {
	return "device-" + signingKeyLabel(row.GetTenant(), row.GetId(), row.GetAlg())
}

func openDeviceKey(ring *seal.Keyring, row *state.SigningKey) (signers.Key, error) {
	plain, err := ring.Open(deviceKeyLabel(row), row.GetSealed())
	if err != nil {
		return signers.Key{}, fmt.Errorf("open signing key %s: %w", row.GetId(), err)
	}
	label, ok := bytes.CutPrefix(plain, row.GetDeviceId())
	if !ok {
		return signers.Key{}, fmt.Errorf("signing key %s does not match its ID in the device: rotate it", row.GetId())
	}
	public, err := publicKey(row)
	return signers.Key{Tenant: row.GetTenant(), Alg: row.GetAlg(), ID: row.GetDeviceId(), Label: string(label), Public: public.Public}, err
}

// appendExternal is appendSignature for a key with an external signer.
func (s *signer) appendExternal(ctx context.Context, l *fairshare.Queue, dst []byte, start, end int) ([]byte, error) {
	if err := s.checkAvailable(); err != nil {
		return dst, err
	}
	// The copy keeps dst, which may be on the caller's stack, from escaping through the interface.
	sig, err := s.external.signer.Sign(ctx, &s.external.key, bytes.Clone(dst[start:end]))
	switch {
	case err == nil:
		return base64.RawURLEncoding.AppendEncode(dst, sig), nil
	case errors.Is(err, signers.ErrBusy):
		return dst, errSignerBusy
	case s.rsa == nil:
		return dst, errSignerDown
	}
	clone := *s
	clone.external = nil
	return clone.appendSignature(ctx, l, dst, start, end)
}

// checkAvailable returns an error if the key is in a device that is known to be down.
func (s *signer) checkAvailable() error {
	isExternal := s.external != nil && s.rsa == nil
	if isExternal && (s.external.signer == nil || s.external.signer.Describe().Err != nil) {
		return errSignerDown
	}
	return nil
}

// ListMissingSigners returns the names of the signers that an active or next key needs and that this node
// lacks. It reads the keys of all tenants.
func (s *SigningKeys) ListMissingSigners(v *state.View) map[string]bool {
	missing := map[string]bool{}
	for _, row := range v.SigningKeys("") {
		if row.GetSigner() != "" && maySign(row) && findSigner(s.Signers, row) == nil {
			missing[row.GetSigner()] = true
		}
	}
	return missing
}

// maySign reports whether the key signs now or will sign later.
func maySign(row *state.SigningKey) bool {
	return row.GetStatus() == keyActive || row.GetStatus() == keyNext
}
