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
	"github.com/keyraft/keyraft/internal/oauth"
)

// This file signs with keys in devices (ADR 21). Such a key works only while its signer is up.

// These errors do not say why a signer is down, because OAuth clients read them. The node's log says it.
var (
	errSignerDown = oauth.TemporarilyUnavailable.With("the device that holds the signing key is not available; try again later").WithRetryAfter(5)
	errSignerBusy = oauth.TemporarilyUnavailable.With("too many signatures are queued for this key; try again").WithRetryAfter(1)
)

// externalKey is a signing key together with a signer outside the node. It is immutable.
type externalKey struct {
	signer signers.Signer // nil if this node lacks the signer of a key in a device
	key    signers.Key
}

func isInDevice(row *state.SigningKey) bool { return len(row.GetDeviceId()) > 0 }

// openSigner prepares a stored key for signing. It does not call a device.
func (s *SigningKeys) openSigner(row *state.SigningKey) (*signer, error) {
	if isInDevice(row) {
		key, err := openDeviceKey(s.ring, row)
		if err != nil {
			return nil, err
		}
		opened := newKeylessSigner(row)
		opened.device = &externalKey{s.Signers[row.GetSigner()], key}
		return opened, nil
	}
	private, err := openSigningKey(s.ring, row)
	if err != nil {
		return nil, err
	}
	opened, err := newSigner(row, private)
	if err != nil || s.OpenSSL == nil || opened.rsa == nil {
		return opened, err
	}
	der, err := x509.MarshalPKCS8PrivateKey(private)
	if err != nil {
		return nil, fmt.Errorf("encode signing key %s: %w", row.GetId(), err)
	}
	opened.openssl = &externalKey{s.OpenSSL, signers.Key{Tenant: row.GetTenant(), Alg: row.GetAlg(), Private: der}}
	return opened, nil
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

// sign returns the JWS signature of message.
func (k *externalKey) sign(ctx context.Context, message []byte) ([]byte, error) {
	// The copy keeps message, which may be on the caller's stack, from escaping through the interface.
	return k.signer.Sign(ctx, &k.key, bytes.Clone(message))
}

func (k *externalKey) isUp() bool {
	return k != nil && k.signer != nil && k.signer.Describe().Err == nil
}

// appendFromDevice is appendSignature for a key in a device.
func (s *signer) appendFromDevice(ctx context.Context, dst []byte, start, end int) ([]byte, error) {
	if err := s.checkAvailable(); err != nil {
		return dst, err
	}
	sig, err := s.device.sign(ctx, dst[start:end])
	switch {
	case errors.Is(err, signers.ErrBusy):
		return dst, errSignerBusy
	case err != nil:
		return dst, errSignerDown
	}
	return base64.RawURLEncoding.AppendEncode(dst, sig), nil
}

// checkAvailable returns an error if the key is in a device that is known to be down.
func (s *signer) checkAvailable() error {
	if s.device != nil && !s.device.isUp() {
		return errSignerDown
	}
	return nil
}

// ListMissingSigners returns the names of the signers that an active or next key needs and that this node
// lacks. It reads the keys of all tenants.
func (s *SigningKeys) ListMissingSigners(v *state.View) map[string]bool {
	missing := map[string]bool{}
	for _, row := range v.SigningKeys("") {
		if isInDevice(row) && maySign(row) && s.Signers[row.GetSigner()] == nil {
			missing[row.GetSigner()] = true
		}
	}
	return missing
}

// maySign reports whether the key signs now or will sign later.
func maySign(row *state.SigningKey) bool {
	return row.GetStatus() == keyActive || row.GetStatus() == keyNext
}
