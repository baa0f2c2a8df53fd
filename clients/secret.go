package clients

import (
	"cmp"
	"context"
	"crypto/hmac"
	"crypto/sha256"
	"crypto/subtle"
	"encoding/base64"
	"encoding/hex"
	"fmt"
	"strings"
	"time"

	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/internal/crypto/seal"
	"github.com/keyraft/keyraft/internal/oauth"
	"github.com/keyraft/keyraft/internal/refusals"
)

// maxSecrets is the maximum number of valid secrets per client.
const maxSecrets = 2

// hasSecret reports whether the authentication method uses a client secret.
func hasSecret(method string) bool {
	switch oauth.AuthMethod(method) {
	case oauth.AuthSecretBasic, oauth.AuthSecretPost, oauth.AuthSecretJWT:
		return true
	}
	return false
}

// generator creates the IDs, secrets and tokens for one API request. They are random, or derived from the
// request's Idempotency-Key and a secret cluster key so that a retry gets the same values.
type generator struct {
	hash     *seal.Key
	version  uint32
	seed     []byte
	derived  bool
	imported Secret // a secret to use instead of a generated one
	secretID string // an ID to use instead of a new one
}

// Secret is a client secret from a secret store or another server: the text, its unsalted SHA-256 in hex as WSO2
// stores it, or a hash that seal.CheckSecretHash accepts. The zero value means no secret.
type Secret struct{ Text, SHA256, SlowHash string }

// String hides the secret.
func (Secret) String() string { return hiddenSecret }

// digest returns the SHA-256 of a secret that is not given as a slow hash.
func (s Secret) digest() [sha256.Size]byte {
	digest := sha256.Sum256([]byte(s.Text))
	if s.SHA256 != "" {
		_, _ = hex.Decode(digest[:], []byte(s.SHA256)) // validated by checkImported
	}
	return digest
}

// slowHashID returns the ID for a secret that is given as a slow hash. By it, the hash is recognized even after its
// first use has replaced it. The hash's salt keeps the ID from helping anybody to guess.
func (s Secret) slowHashID() string {
	sum := sha256.Sum256([]byte(s.SlowHash))
	return base64.RawURLEncoding.EncodeToString(sum[:12])
}

func (r *Registry) newGenerator(ctx context.Context, v *state.View) (generator, error) {
	hash, version, err := r.cfg.Keys.Newest(v)
	if err != nil {
		return generator{}, err
	}
	seed, derived, err := r.cfg.Propose.Seed(ctx)
	return generator{hash: hash, version: version, seed: seed, derived: derived}, err
}

// bytes returns 256 secret bits, which are normally random. If the API request has an Idempotency-Key, they
// are instead derived from that key, a secret cluster key and the label `use`. A retry then gets the same
// bits, but nobody can guess them.
func (m generator) bytes(use string) [32]byte {
	if !m.derived {
		return seal.GenerateKey()
	}
	mac := hmac.New(sha256.New, m.hash[:])
	mac.Write([]byte("keyraft derived " + use + "\x00"))
	mac.Write(m.seed)
	return [32]byte(mac.Sum(nil))
}

func (m generator) id() string {
	// With a colon and a generated secret, it has 57 bytes. Beyond that, base64(1) breaks the line of a Basic header.
	b := m.bytes("client id")
	return "c" + base64.RawURLEncoding.EncodeToString(b[:9]) // always starts with a letter
}

// newSecret returns a client secret and the hash record to store. It uses the imported secret in m if there
// is one, and otherwise generates one. The secret is "" if only its hash was imported.
func (m generator) newSecret(now time.Time) (string, *state.SecretHash) {
	secret := m.imported
	if secret == (Secret{}) {
		b := m.bytes("client secret")
		secret.Text = seal.EncodeRandom(b[:])
	}
	digest := secret.digest()
	name := m.bytes("client secret id")
	hash := seal.HashDigest(m.hash, &digest)
	row := &state.SecretHash{Id: cmp.Or(m.secretID, state.NewSecretID([6]byte(name[:]))), KeyVersion: m.version, CreatedAt: now.UnixMilli()}
	if m.imported.SlowHash != "" {
		row.Id = secret.slowHashID()
		row.Phc = secret.SlowHash
		return "", row
	}
	row.Hash = hash[:]
	return secret.Text, row
}

// minSecret is the minimum length of an imported secret. Secrets are stored with a fast hash, so a short one
// could be found by brute force. WSO2 secrets have 28 characters.
const minSecret = refusals.MinSecret

func checkImported(method string, imported Secret) error {
	if imported.SlowHash != "" {
		return checkSlowHash(method, imported)
	}

	field := "client_secret"
	if imported.SHA256 != "" {
		field = "client_secret_sha256"
	}
	digest, err := hex.DecodeString(imported.SHA256)
	switch {
	case imported == Secret{}:
		return nil
	case !hasSecret(method):
		return fieldErrorf(field, "the client has no secret: it uses %s", method)
	case imported.SHA256 == "":
		isInvisible := func(r rune) bool { return r <= ' ' || r > '~' }
		if len(imported.Text) < minSecret || len(imported.Text) > maxSecret || strings.ContainsFunc(imported.Text, isInvisible) {
			return fieldErrorf(field, "must be %d to %d visible ASCII characters and machine-generated; leave it out to generate a secret", minSecret, maxSecret)
		}
	case imported.Text != "":
		return fieldErrorf(field, "client_secret is given too; keep one of them")
	case method == string(oauth.AuthSecretJWT):
		return fieldErrorf(field, "client_secret_jwt needs the secret itself; send client_secret, or omit both to generate a new one")
	case err != nil || len(digest) != sha256.Size:
		return fieldErrorf(field, "must be the unsalted SHA-256 of the secret, in %d hexadecimal digits", hex.EncodedLen(sha256.Size))
	}
	return nil // the length of a hashed secret cannot be checked
}

// containsSecret reports whether c has the secret, expired or not. An idempotent retry uses it to confirm
// that the secret it returns is still stored.
func (k Keys) containsSecret(v *state.View, c *state.Client, secret string) (bool, error) {
	for _, s := range c.GetSecrets() {
		if isSame, err := k.isStoredAs(v, Secret{Text: secret}, s); isSame || err != nil {
			return isSame, err
		}
	}
	return false, nil
}

// isStoredAs reports whether row is the record of the secret.
func (k Keys) isStoredAs(v *state.View, secret Secret, row *state.SecretHash) (bool, error) {
	switch {
	case secret.SlowHash != "":
		return row.GetPhc() == secret.SlowHash || row.GetId() == secret.slowHashID(), nil
	case secret == Secret{}, len(row.GetHash()) == 0:
		return false, nil
	}
	key, err := k.Version(v, row.GetKeyVersion())
	if err != nil {
		return false, err
	}
	hash := seal.HashDigest(key, new(secret.digest()))
	return subtle.ConstantTimeCompare(hash[:], row.GetHash()) == 1, nil
}

// hasExpired reports whether the secret has ended at now, in Unix milliseconds.
func hasExpired(s *state.SecretHash, now int64) bool {
	return s.GetExpiresAt() != 0 && s.GetExpiresAt() <= now
}

// check reports whether secret is an unexpired secret of c.
func (k Keys) check(v *state.View, c *state.Client, secret string, now int64) (bool, error) {
	found, _, err := k.match(v, c, secret, now)
	return found != nil, err
}

// match returns the unexpired secret of c that equals secret, or nil, and whether any of its secrets does. To prevent
// timing attacks, it does the same work even if c is nil or has no secrets. It does not allocate.
func (k Keys) match(v *state.View, c *state.Client, secret string, now int64) (found *state.SecretHash, isKnown bool, err error) {
	if secret == "" || len(secret) > maxSecret {
		return nil, false, nil
	}
	_, newest, err := k.Newest(v)
	if err != nil {
		return nil, false, err
	}

	var buf [maxSecret]byte
	given := buf[:copy(buf[:], secret)]
	digest := sha256.Sum256(given)
	var none [32]byte
	liveIndex, anyMatch := -1, 0
	for i := range maxSecrets {
		version, stored, live := newest, none[:], 0
		if secrets := c.GetSecrets(); i < len(secrets) && len(secrets[i].GetHash()) == len(none) {
			version, stored = secrets[i].GetKeyVersion(), secrets[i].GetHash()
			if !hasExpired(secrets[i], now) {
				live = 1
			}
		}
		key, err := k.Version(v, version)
		if err != nil {
			return nil, false, fmt.Errorf("check a client secret: %w", err)
		}
		hash := seal.HashDigest(key, &digest)
		equal := subtle.ConstantTimeCompare(hash[:], stored)
		liveIndex = subtle.ConstantTimeSelect(equal&live, i, liveIndex)
		anyMatch |= equal
	}

	if liveIndex >= 0 {
		found = c.GetSecrets()[liveIndex]
	}
	return found, anyMatch == 1, nil
}

// maxSecret is the maximum length of a presented secret. Generated secrets have 43 bytes.
const maxSecret = 128
