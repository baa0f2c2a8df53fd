package tokens

import (
	"cmp"
	"context"
	"crypto/rand"
	"crypto/subtle"
	"encoding/base64"
	"encoding/binary"
	"errors"
	"fmt"

	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/internal/crypto/seal"
	"github.com/keyraft/keyraft/internal/match"
	"github.com/keyraft/keyraft/internal/oauth"
)

// Layout of an opaque access token, with sizes in bytes. A token is match.OpaquePrefix followed by the base64url of
// three parts: the expiry time in minutes, 256 random bits, and a MAC (the tag) over the first two.
const (
	minuteSize   = 4
	randomSize   = 32
	tagSize      = 8
	bodySize     = minuteSize + randomSize
	opaqueSize   = bodySize + tagSize
	opaqueLength = len(match.OpaquePrefix) + (opaqueSize*8+5)/6

	// opaqueTagLabel separates the tags of access tokens from the tags of other opaque values.
	opaqueTagLabel = "opaque access token"
)

// Opaque issues opaque access tokens. Each token is stored as one replicated row.
type Opaque struct {
	minter  *Minter
	shared  *ClusterKeys
	propose command.Propose
}

// NewOpaque returns an issuer of opaque tokens. minter supplies the token ids and the issuer identifier.
func NewOpaque(minter *Minter, shared *ClusterKeys, propose command.Propose) (*Opaque, error) {
	if minter == nil || shared == nil || propose == nil {
		return nil, errors.New("tokens: opaque tokens need the minter, the cluster keys and a way to propose")
	}
	return &Opaque{minter, shared, propose}, nil
}

// proposal holds the Raft command that stores an opaque token and the command's data, in one allocation.
type proposal struct {
	command  command.IssueOpaque
	token    state.OpaqueToken
	hash     [32]byte
	audience [2]string
}

// AppendToken creates an opaque token, waits until it is committed, and appends it to dst. The error wraps
// command.Stale if the client or tenant changed since v, and command.EpochChanged after a restore. The caller
// should then authorize the request again.
func (o *Opaque) AppendToken(
	ctx context.Context, dst []byte, v *state.View, t *state.Tenant, client *state.Client, c *Claims,
) ([]byte, error) {
	set, err := o.minter.keys.keySetOf(v, c.Tenant)
	if err != nil {
		return dst, err
	}
	tagKey, err := o.shared.NewestKey(v, KeyTag)
	if err != nil {
		return dst, err
	}
	hashKey, err := o.shared.NewestKey(v, KeyHash)
	if err != nil {
		return dst, err
	}

	start := len(dst)
	dst = appendOpaque(dst, tagKey, state.ExpiryMinute(c.Expires))
	id := o.minter.NextID()
	if c.IssuedID != nil {
		*c.IssuedID = id
	}

	grant := cmp.Or(c.Grant, id)
	p := &proposal{hash: seal.Hash(hashKey, dst[start:])}
	p.token = state.OpaqueToken{
		Tenant: c.Tenant, Id: id, ClientId: c.ClientID, Subject: c.Subject, Scope: c.Scope,
		Audience: append(p.audience[:0], c.Audience...), IssuedAt: c.IssuedAt, ExpiresAt: c.Expires,
		Epoch: v.Epoch(), Head: v.Head(), Grant: grant, Root: c.Root, RootClient: c.RootClient,
		Application: c.Application, Issuer: set.issuerFor(v, c.Tenant),
		Jkt: c.JKT, X5T: c.X5T, AuthTime: c.AuthTime, Acr: c.ACR, Amr: c.AMR, Act: c.Act, Details: c.Details, UserinfoClaims: c.Userinfo,
		Claims: AppendObject(nil, c.Extra), DerivedFrom: c.DerivedFrom,
	}
	p.command = command.IssueOpaque{
		Hash: p.hash[:], Token: &p.token, ClientGeneration: client.GetGeneration(), TenantGeneration: t.GetGeneration(),
	}

	result, err := o.propose(ctx, &p.command)
	if err != nil {
		return dst[:start], fmt.Errorf("issue an opaque token: %w", err)
	}
	if result.Reject == command.AlreadyExpired {
		return dst[:start], oauth.TemporarilyUnavailable.With("this node's clock is behind the cluster's by more than the token's lifetime; try another node").WithRetryAfter(1)
	}
	if err := rejectError(result.Reject); err != nil {
		return dst[:start], fmt.Errorf("issue an opaque token: %w", err)
	}
	return dst, nil
}

func appendOpaque(dst []byte, tagKey *seal.Key, minute uint64) []byte {
	var raw [opaqueSize]byte
	binary.BigEndian.PutUint32(raw[:], uint32(minute)) // good for 8000 years
	rand.Read(raw[minuteSize:bodySize])                // never fails: crypto/rand ends the process instead
	tag := seal.ComputeTag(tagKey, opaqueTagLabel, raw[:bodySize])
	copy(raw[bodySize:], tag[:])
	return encodeOpaque(dst, &raw)
}

func encodeOpaque(dst []byte, raw *[opaqueSize]byte) []byte {
	return base64.RawURLEncoding.AppendEncode(append(dst, match.OpaquePrefix...), raw[:])
}

// IsOpaque reports whether token has the length and prefix of an opaque access token.
func IsOpaque(token string) bool {
	return len(token) == opaqueLength && token[:len(match.OpaquePrefix)] == match.OpaquePrefix
}

// parseOpaque decodes an opaque token, in its canonical encoding only. It does not verify the MAC.
func parseOpaque(token string) (raw [opaqueSize]byte, ok bool) {
	if !IsOpaque(token) {
		return raw, false
	}
	text := token[len(match.OpaquePrefix):]
	for i := range len(text) { // the decoder would skip line breaks
		if text[i] == '\n' || text[i] == '\r' {
			return raw, false
		}
	}
	var buf [opaqueSize + 3]byte
	n, err := base64.RawURLEncoding.Strict().Decode(buf[:], []byte(text))
	if err != nil || n != opaqueSize {
		return raw, false
	}
	return [opaqueSize]byte(buf[:opaqueSize]), true
}

// opaqueMinute verifies an opaque token's MAC and returns its expiry in minutes since the Unix epoch. It does
// not look up the token in storage. ok is false for a malformed or forged token.
func opaqueMinute(keys *ClusterKeys, v *state.View, token string) (minute uint64, ok bool, err error) {
	raw, ok := parseOpaque(token)
	if !ok {
		return 0, false, nil
	}
	ok = false
	err = keys.ForEachVersion(v, KeyTag, func(_ uint32, key *seal.Key) bool {
		tag := seal.ComputeTag(key, opaqueTagLabel, raw[:bodySize])
		ok = subtle.ConstantTimeCompare(tag[:], raw[bodySize:]) == 1
		return !ok
	})
	return uint64(binary.BigEndian.Uint32(raw[:])), ok, err
}
