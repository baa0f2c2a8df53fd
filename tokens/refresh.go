package tokens

import (
	"crypto/hmac"
	"crypto/rand"
	"crypto/sha256"
	"crypto/subtle"
	"encoding/base64"
	"encoding/binary"
	"fmt"
	"strings"

	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/internal/crypto/seal"
)

// Layout of a refresh token, with sizes in bytes. A token is refreshPrefix followed by the base64url encoding
// of four parts: the ID of its family (its chain of rotated tokens), a 4-byte sequence number, 256 random
// bits, and a MAC (tag) over the first three.
const (
	refreshPrefix = "krr1_"
	familySize    = 16
	refreshBody   = familySize + 4 + randomSize
	refreshSize   = refreshBody + tagSize
	refreshLength = len(refreshPrefix) + (refreshSize*8+5)/6

	refreshTagLabel  = "refresh token"
	successorLabel   = "successor of a refresh token"
	successorKeyText = "keyraft refresh successor"
)

// RefreshTokens creates and parses refresh tokens. Only a keyed hash of each token is stored, in the record
// of its family (the successive tokens of one grant). It is safe for concurrent use.
type RefreshTokens struct{ shared *ClusterKeys }

// NewRefreshTokens returns a RefreshTokens that authenticates and hashes tokens with the cluster's keys.
func NewRefreshTokens(shared *ClusterKeys) *RefreshTokens { return &RefreshTokens{shared} }

// NewGrantID returns a new grant ID: 128 random bits in base64url. It links a grant's access tokens (the gid
// claim) and refresh tokens.
func NewGrantID() string {
	var id [familySize]byte
	rand.Read(id[:]) // never fails: crypto/rand ends the process instead
	return seal.EncodeRandom(id[:])
}

// AppendToken appends a new refresh token to dst and also returns the hash to store. family identifies the
// grant, and number is the token's position in the grant's sequence of rotated tokens.
func (r *RefreshTokens) AppendToken(dst []byte, v *state.View, family string, number uint64) ([]byte, [32]byte, error) {
	var raw [refreshSize]byte
	n, err := base64.RawURLEncoding.Strict().Decode(raw[:], []byte(family))
	if err != nil || n != familySize {
		return dst, [32]byte{}, fmt.Errorf("%q is not the id of a grant that can be refreshed", family)
	}

	tagKey, err := r.shared.NewestKey(v, KeyTag)
	if err != nil {
		return dst, [32]byte{}, fmt.Errorf("create a refresh token: %w", err)
	}
	hashKey, err := r.shared.NewestKey(v, KeyHash)
	if err != nil {
		return dst, [32]byte{}, fmt.Errorf("create a refresh token: %w", err)
	}

	binary.BigEndian.PutUint32(raw[familySize:], uint32(number))
	rand.Read(raw[familySize+4 : refreshBody])
	tag := seal.ComputeTag(tagKey, refreshTagLabel, raw[:refreshBody])
	copy(raw[refreshBody:], tag[:])

	start := len(dst)
	dst = base64.RawURLEncoding.AppendEncode(append(dst, refreshPrefix...), raw[:])
	return dst, seal.Hash(hashKey, dst[start:]), nil
}

// IsRefresh reports whether token has the length and prefix of a refresh token.
func IsRefresh(token string) bool {
	return len(token) == refreshLength && strings.HasPrefix(token, refreshPrefix)
}

// FamilyID returns the ID of a refresh token's family (its chain of rotated tokens), without a storage
// lookup. It verifies the MAC in the token and returns "" for a malformed or forged token.
func (r *RefreshTokens) FamilyID(v *state.View, token string) (string, error) {
	if !IsRefresh(token) || strings.ContainsAny(token, "\r\n") { // which the decoder would skip
		return "", nil
	}
	var raw [refreshSize + 3]byte
	n, err := base64.RawURLEncoding.Strict().Decode(raw[:], []byte(token[len(refreshPrefix):]))
	if err != nil || n != refreshSize {
		return "", nil
	}
	genuine := false
	err = r.shared.ForEachTrustedVersion(v, KeyTag, func(_ uint32, key *seal.Key) bool {
		tag := seal.ComputeTag(key, refreshTagLabel, raw[:refreshBody])
		genuine = subtle.ConstantTimeCompare(tag[:], raw[refreshBody:refreshSize]) == 1
		return !genuine
	})
	if err != nil || !genuine {
		return "", err
	}
	return base64.RawURLEncoding.EncodeToString(raw[:familySize]), nil
}

// RefreshNumber returns the position of a refresh token in its family, or 0 if it is malformed. It verifies nothing.
func RefreshNumber(token string) uint64 {
	raw, err := base64.RawURLEncoding.DecodeString(strings.TrimPrefix(token, refreshPrefix))
	if err != nil || len(raw) != refreshSize {
		return 0
	}
	return uint64(binary.BigEndian.Uint32(raw[familySize:]))
}

// Hash returns the keyed hash of a refresh token. It tries each version of the hashing key, and returns the
// hash that matches the current or previous token of family f. If none matches, it uses the newest version.
func (r *RefreshTokens) Hash(v *state.View, f *state.RefreshFamily, token string) (hash [32]byte, err error) {
	first := true
	err = r.shared.ForEachVersion(v, KeyHash, func(_ uint32, key *seal.Key) bool {
		h := seal.Hash(key, []byte(token))
		known := subtle.ConstantTimeCompare(h[:], f.GetHash())|subtle.ConstantTimeCompare(h[:], f.GetPrevious()) == 1
		if first || known {
			hash, first = h, false
		}
		return !known
	})
	return hash, err
}

// SealSuccessor encrypts a new refresh token with a key derived from the token that it replaces. Only the
// holder of the old token can then recover the new token.
func SealSuccessor(presented string, next []byte) ([]byte, error) {
	box, err := successorCipher(presented)
	if err != nil {
		return nil, err
	}
	return box.AppendSealed(nil, successorLabel, next)
}

// OpenSuccessor decrypts sealed, the refresh token that replaced `presented` during rotation. The decryption
// key is derived from `presented`.
func OpenSuccessor(presented string, sealed []byte) ([]byte, error) {
	box, err := successorCipher(presented)
	if err != nil {
		return nil, err
	}
	return box.Open(successorLabel, sealed)
}

func successorCipher(presented string) (*seal.Cipher, error) {
	mac := hmac.New(sha256.New, []byte(presented))
	mac.Write([]byte(successorKeyText))
	key := seal.Key(mac.Sum(nil))
	return seal.NewCipher(&key)
}
