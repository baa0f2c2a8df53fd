// Package federation lets users sign in through external OpenID Connect and SAML providers, and acts as
// identity provider for SAML applications.
//
// Nodes hold no login state. The browser carries it, sealed with keys that all nodes share. Single-use values
// are consumed through a replicated write. Errors shown to users are *oauth.Error values; provider failures
// are also reported to the operator.
//
// Sources: OpenID Connect Core §3.1, Discovery; RFC 7636, 9207, RFC 9700 §4; saml-bindings and saml-profiles.
package federation

import (
	"context"
	"crypto/rand"
	"crypto/rsa"
	"crypto/x509"
	"crypto/x509/pkix"
	"errors"
	"fmt"
	"math/big"
	"time"

	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/identity/saml"
	"github.com/keyraft/keyraft/internal/crypto/seal"
	"github.com/keyraft/keyraft/internal/limit/bounded"
	"github.com/keyraft/keyraft/internal/limit/fairshare"
	"github.com/keyraft/keyraft/tenants/authz"
)

const (
	keyBits = 3072 // the key is used for years
	// keyLife is a certificate's lifetime in years. Providers pin the certificate and do not check its
	// issuer.
	keyLife = 10
)

// ErrNoKey means that a tenant has no SAML key yet. The first request for its metadata creates the key.
var ErrNoKey = errors.New("the tenant has no SAML key yet; open its SAML metadata once")

// Keys manages the tenants' SAML signing and decryption keys. Only an administrator rotates a key, because
// other servers pin its certificate. Keys is safe for concurrent use.
type Keys struct {
	Ring    *seal.Keyring
	Propose command.Propose
	View    state.ViewFunc
	Now     func() time.Time
	RSAKeys func(bits int) (*rsa.PrivateKey, error) // generates a key
	// Queue limits concurrent key generation per tenant. Nil means no limit.
	Queue *fairshare.Queue

	signers bounded.Map[string, *saml.Signer] // by certificate
}

// keyName returns the name under which a tenant's SAML key is stored among the cluster's keys.
func keyName(tenant string) string { return state.SAMLKeyPrefix + tenant }

// keyLabel returns the label used to encrypt one version of a tenant's SAML key. All cluster keys use this
// label format, so a restore from backup can handle SAML keys like the others.
func keyLabel(tenant string, version uint32) string {
	return fmt.Sprintf("cluster-key/%s/%d", keyName(tenant), version)
}

// States of a SAML key.
const (
	Next    = "next"    // published, so that others learn it before it signs
	Active  = "active"  // signs
	Retired = "retired" // only decrypts
	revoked = "revoked" // is neither listed nor used
)

// publishAhead is how long a new SAML key appears in the metadata before it is used for signing, in
// milliseconds. Service providers and identity providers need this time to reload the metadata.
const publishAhead = 14 * 24 * 3600 * 1000

// Key is the public part and the state of a tenant's SAML key.
type Key struct {
	State       string
	Certificate []byte // DER
	CreatedAt   int64  // Unix milliseconds, like SignsFrom
	SignsFrom   int64

	row *state.ClusterKey
}

// List returns a tenant's SAML keys, oldest first. It skips revoked keys.
func (k *Keys) List(v *state.View, tenant string) (out []Key) {
	active := -1
	for _, row := range v.ClusterKeys(keyName(tenant)) {
		if row.GetStatus() == revoked {
			continue
		}
		entry := Key{State: Next, Certificate: row.GetPublicPart(), CreatedAt: row.GetCreatedAt(), SignsFrom: row.GetCreatedAt(), row: row}
		if row.GetStatus() == Next {
			entry.SignsFrom += publishAhead
		}
		if row.GetStatus() != Next || entry.SignsFrom <= v.Clock() {
			active = len(out)
		}
		out = append(out, entry)
	}
	for i := range out[:active+1] {
		out[i].State = Retired
	}
	if active >= 0 {
		out[active].State = Active
	}
	return out
}

// ActiveSigner returns the signer for a tenant's active SAML key, or ErrNoKey.
func (k *Keys) ActiveSigner(v *state.View, tenant string) (*saml.Signer, error) {
	for _, entry := range k.List(v, tenant) {
		if entry.State == Active {
			return k.open(tenant, entry.row)
		}
	}
	return nil, ErrNoKey
}

func (k *Keys) open(tenant string, row *state.ClusterKey) (*saml.Signer, error) {
	if kept, ok := k.signers.Load(string(row.GetPublicPart())); ok {
		return kept, nil
	}
	der, err := k.Ring.Open(keyLabel(tenant, row.GetVersion()), row.GetSealed())
	if err != nil {
		return nil, fmt.Errorf("open the SAML key of tenant %q: %w", tenant, err)
	}
	defer clear(der)
	private, err := x509.ParsePKCS1PrivateKey(der)
	if err != nil {
		return nil, fmt.Errorf("the SAML key of tenant %q is damaged", tenant) // the library's error could quote the key
	}
	s := &saml.Signer{Key: private, Certificate: row.GetPublicPart()}
	k.signers.Store(string(row.GetPublicPart()), s)
	return s, nil
}

// maxDecryptionKeys is how many of a tenant's newest SAML keys are used to decrypt SAML messages.
const maxDecryptionKeys = 3

// DecryptionKeys returns the private keys that may decrypt assertions sent to a tenant.
func (k *Keys) DecryptionKeys(v *state.View, tenant string) ([]*rsa.PrivateKey, error) {
	all := k.List(v, tenant)
	var out []*rsa.PrivateKey
	for _, entry := range all[max(len(all)-maxDecryptionKeys, 0):] {
		s, err := k.open(tenant, entry.row)
		if err != nil {
			return nil, err
		}
		out = append(out, s.Key)
	}
	return out, nil
}

// ErrRotationPending means that the tenant's next SAML key is already published.
var ErrRotationPending = errors.New("the next SAML key is already published and will become active automatically")

// RotateKey publishes a new SAML key that starts signing in two weeks, or returns ErrRotationPending. With
// emergency, the key signs immediately and all other SAML keys are revoked. Partners then reject signatures
// until they reload the metadata.
func (k *Keys) RotateKey(ctx context.Context, v *state.View, tenant string, emergency bool) error {
	if emergency {
		key, err := k.GenerateReplacement(ctx, v, tenant)
		if err != nil {
			return err
		}
		result, err := k.Propose(ctx, &command.ReplaceKeys{Tenant: tenant, SamlKey: key})
		if err != nil {
			return err
		}
		return result.Err()
	}
	status := Active
	if all := k.List(v, tenant); len(all) > 0 {
		if status = Next; all[len(all)-1].State == Next {
			return ErrRotationPending
		}
	}
	return k.add(ctx, v, tenant, status, false)
}

// GenerateReplacement generates a SAML key for an emergency rotation, and does not store it.
func (k *Keys) GenerateReplacement(ctx context.Context, v *state.View, tenant string) (*state.ClusterKey, error) {
	release, err := k.Queue.AcquireSlot(ctx, tenant, 1)
	if err != nil {
		return nil, fmt.Errorf("create a SAML key for tenant %q: %w", tenant, err)
	}
	defer release()
	return k.generateKey(tenant, nextVersion(v, tenant))
}

func nextVersion(v *state.View, tenant string) uint32 {
	last := uint32(0)
	for _, row := range v.ClusterKeys(keyName(tenant)) { // includes keys of an earlier tenant with this name
		last = max(last, row.GetVersion())
	}
	return last + 1
}

// add generates and stores the tenant's next SAML key with the given status, unless another node does so
// concurrently. If the argument "first" is true, it adds a key only if the tenant has none.
func (k *Keys) add(ctx context.Context, v *state.View, tenant, status string, first bool) error {
	release, err := k.Queue.AcquireSlot(ctx, tenant, 1)
	if err != nil {
		return fmt.Errorf("create a SAML key for tenant %q: %w", tenant, err)
	}
	defer release()

	if first {
		if v, err = k.View(ctx, state.Linearizable); err != nil {
			return err
		}
		if len(k.List(v, tenant)) > 0 {
			return nil
		}
	}

	newKey, err := k.generateKey(tenant, nextVersion(v, tenant))
	if err != nil {
		return err
	}
	newKey.Status = status

	if first {
		// On a busy node, key generation can outlast the request. Store the key anyway, so that a retry
		// finds it. Propose applies its own timeout.
		ctx = context.WithoutCancel(ctx)
	}
	result, err := k.Propose(ctx, &command.PutClusterKey{Key: newKey, NewVersion: true})
	if err != nil {
		return fmt.Errorf("create a SAML key for tenant %q: %w", tenant, err)
	}
	if err := result.Err(); err != nil && result.Reject != command.Exists {
		return fmt.Errorf("create a SAML key for tenant %q: %w", tenant, err)
	}
	return nil
}

// EnsureSigner returns the tenant's active SAML signer, and creates the first key if there is none.
func (k *Keys) EnsureSigner(ctx context.Context, v *state.View, tenant string) (*saml.Signer, error) {
	s, err := k.ActiveSigner(v, tenant)
	if !errors.Is(err, ErrNoKey) {
		return s, err
	}
	if err := k.add(authz.AsServer(ctx), v, tenant, Active, true); err != nil {
		return nil, err
	}
	if v, err = k.View(ctx, state.Linearizable); err != nil {
		return nil, err
	}
	return k.ActiveSigner(v, tenant)
}

func (k *Keys) generateKey(tenant string, version uint32) (*state.ClusterKey, error) {
	private, err := k.RSAKeys(keyBits)
	if err != nil {
		return nil, fmt.Errorf("create a SAML key: %w", err)
	}
	now := k.Now()
	c := &x509.Certificate{
		SerialNumber: big.NewInt(now.UnixNano()), Subject: pkix.Name{CommonName: "Keyraft SAML", OrganizationalUnit: []string{tenant}},
		NotBefore: now.Add(-time.Hour), NotAfter: now.AddDate(keyLife, 0, 0),
		KeyUsage: x509.KeyUsageDigitalSignature | x509.KeyUsageKeyEncipherment,
	}
	certificate, err := x509.CreateCertificate(rand.Reader, c, c, &private.PublicKey, private)
	if err != nil {
		return nil, fmt.Errorf("create a SAML certificate: %w", err)
	}
	der := x509.MarshalPKCS1PrivateKey(private)
	defer clear(der)
	sealed, err := k.Ring.Seal(keyLabel(tenant, version), der)
	if err != nil {
		return nil, fmt.Errorf("seal the SAML key of tenant %q: %w", tenant, err)
	}
	return &state.ClusterKey{Name: keyName(tenant), Version: version, Sealed: sealed, PublicPart: certificate, CreatedAt: now.UnixMilli()}, nil
}
